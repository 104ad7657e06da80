// Reads the journal's files after an unclean stop, and reports what is damaged: after a loss of power, acknowledged
// records may have been there alone.

import type { Logger } from '../../../host/host.ts'
import { headOfRecords, type JournalContents } from './journal-contents.ts'
import type { JournalFile } from './journal-file.ts'
import { SECTOR_SIZE } from './journal-layout.ts'

/** The heads of `files` have been read. */
export function readJournal<Log>(files: readonly JournalFile<Log>[], contents: JournalContents, logger: Logger): void {
  for (const file of files) if (file.exists && !file.hasHead) restoreHead(file, logger)
  // Both files are created together, so one alone means that the other was removed, or never reached the disk.
  const missing = files.filter((file) => !file.exists)
  if (missing.length === 1) logger.warn('a journal file is missing', { path: missing[0]!.path })
  for (const file of files.toSorted((a, b) => a.lap - b.lap)) {
    const { path } = file
    if (file.size % SECTOR_SIZE !== 0) logger.warn('a journal file is truncated', { path, size: file.size })
    if (!file.isInUse) continue
    const { end, unsound } = contents.addFile(file.readAll(), file)
    file.position = end
    if (unsound.length === 0) continue
    logger.warn('journal records are torn or damaged, and are skipped', {
      path,
      count: unsound.length,
      at: unsound[0]!,
    })
  }
}

/** Every record repeats the lap and the salt under its own checksum. */
function restoreHead<Log>(file: JournalFile<Log>, logger: Logger): void {
  const bytes = file.readAll()
  const head = headOfRecords(bytes)
  if (head === null) {
    const isUsed = Buffer.compare(bytes, new Uint8Array(bytes.length)) !== 0
    if (isUsed) logger.warn('a journal file is torn or damaged, and is not replayed', { path: file.path })
    return
  }
  logger.warn('the head of a journal file is damaged: its records are replayed', { path: file.path, lap: head.lap })
  file.adoptHead(head)
}
