// Recovery tells a gap that compaction has made from a lost segment by the cleaner's checkpoint.

import t from 'tap'
import { simulate } from '../../../host/simulated/simulation.ts'
import { SEGMENT_SUFFIXES } from '../../../storage/file-names.ts'
import { batchOf } from '../every-call/stored-log.ts'
import { openLog } from '../logs.ts'

const COMPACTED = { cleanupPolicy: ['compact'] }

/** The log has a segment for each of the offsets 0 and 2, and none for offset 1. */
async function recoveredEndOffset(cleanedOffset: number): Promise<number> {
  const simulation = simulate(1)
  const node = simulation.node('a')
  const log = openLog(node, COMPACTED)
  for (let offset = 0; offset < 3; offset++) {
    log.roll()
    log.append(batchOf('key=value'), 0, 'client')
  }
  log.requestSync()
  await simulation.run(100)
  node.kill()
  const { disk } = node.restart()
  for (const suffix of SEGMENT_SUFFIXES) disk.remove(log.segments[1]!.path(suffix))
  return openLog(node, COMPACTED, { recoveryPoint: 0, cleanedOffset }).logEndOffset
}

t.test('a gap that ends at the cleaned offset is kept, and one that reaches beyond it ends the log', async (t) => {
  t.equal(await recoveredEndOffset(2), 3)
  t.equal(await recoveredEndOffset(1), 1)
})
