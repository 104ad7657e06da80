// Shows that a power failure has met logs that fsync whole blocks (storage/durability/journal/batch-ends.ts).

import { globSync, readFileSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { JournalContents } from '../../../storage/durability/journal/journal-contents.ts'
import { decodeHead, JOURNAL_FILES } from '../../../storage/durability/journal/journal-layout.ts'
import { LOG_SUFFIX, segmentFileName } from '../../../storage/file-names.ts'

/** The number of the topic's logs below `root` that end within a batch whose last bytes are in the journal. */
export function countSplitLogs(root: string, topic: string): number {
  const logs = globSync(join(root, '**', `${topic}-+([0-9])`))
  const directory = dirname(logs[0]!)
  const files = JOURNAL_FILES.map((name) => readFileSync(join(directory, name)))
  const used = files.filter((bytes) => decodeHead(bytes)?.isInUse)
  const contents = new JournalContents()
  used.sort((a, b) => decodeHead(a)!.generation - decodeHead(b)!.generation)
  for (const bytes of used) contents.addFile(bytes, decodeHead(bytes)!)
  return logs.filter((log) => {
    const topicId = readFileSync(join(log, 'partition.metadata'), 'utf8').trim().split(' ').at(-1)!
    return contents.batchEndsOf(topicId, Number(log.split('-').at(-1))).some(({ segmentOffset, position }) => {
      return statSync(join(log, segmentFileName(segmentOffset, LOG_SUFFIX))).size === position
    })
  }).length
}
