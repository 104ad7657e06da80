// A swap closes a segment's file in order to rename it, even while a repair scans that file.

import t from 'tap'
import { DiskError } from '../../../host/disk.ts'
import { TimeBudget } from '../../../host/scheduling/coroutines.ts'
import { simulate } from '../../../host/simulated/simulation.ts'
import { CLEANED_SUFFIX, LOG_SUFFIX } from '../../../storage/file-names.ts'
import { Segment } from '../../../storage/segment/segment.ts'
import { append, DIRECTORY, openLog } from '../logs.ts'

/** Resolves to the damage that the scan finds, or to its error. The file cannot be reopened at the first attempt. */
async function scan(hasBadSector: boolean, renameAfterMs: number | null) {
  const simulation = simulate(1)
  const node = simulation.node('a', { disk: { readLatencyMs: [1, 1] } })
  const log = openLog(node)
  for (let count = 0; count < 4; count++) append(log, 'v'.repeat(300_000))
  await simulation.run(1000)
  const segment = new Segment(log.integrity.environment, DIRECTORY, 0, CLEANED_SUFFIX)
  log.segments[0].closeFile()
  node.host.disk.rename(log.segments[0].path(LOG_SUFFIX), segment.path(LOG_SUFFIX))
  if (hasBadSector) node.disk.makeUnreadable(segment.path(LOG_SUFFIX), 0)
  const repair = new TimeBudget(node.host, 'cluster', 'test').run(log.integrity.rebuildIndexes(segment, 'a test'))
  const outcome = repair.then(
    () => segment.damage.map(({ offset, nextOffset }) => [offset, nextOffset]),
    (error) => error,
  )
  if (renameAfterMs !== null) {
    await simulation.run(renameAfterMs)
    segment.renameFile(LOG_SUFFIX, '')
    let openCount = 0
    node.disk.fault = (operation) => (operation === 'open' && openCount++ === 0 ? 'failed' : null)
  }
  return await simulation.complete(outcome)
}

t.test('a file that cannot be reopened fails the scan, and no sound batch counts as damaged', async (t) => {
  t.strictSame(await scan(false, null), [])
  t.type(await scan(false, 0.5), DiskError)
})

t.test('the same holds for the search behind a bad sector', async (t) => {
  t.strictSame(await scan(true, null), [[0, 1]])
  t.type(await scan(true, 1.5), DiskError)
})
