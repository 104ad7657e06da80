import t from 'tap'
import { batchOf, by, StoredLog } from '../every-call/stored-log.ts'

t.test('a search for a marker that keeps meeting new damage repairs the segment once a minute', async (t) => {
  const stored = await new StoredLog(1).open()
  const { simulation, node } = stored
  await stored.append(batchOf('aborted', { ...by(2n), transactional: true }))
  await stored.appendSegments(batchOf('a'))
  for (const value of 'bcdefg') await stored.append(batchOf(value))
  await stored.abort(2n)
  await stored.appendSegments(batchOf('h'), batchOf('i'))
  await simulation.complete(stored.directory.close(1))
  const { log } = await stored.open()
  const segment = log.segments[1]!
  const damage = (batchIndex: number) =>
    node.disk.flipBit(segment.path('.log'), (batchIndex + 1) * batchOf('a').length - 2, 0)
  const repairCountAfterRead = async () => {
    await simulation.complete(new Promise((done) => log.read(0, 1, log.logEndOffset, true, done, true)))
    return segment.repairCount
  }
  const counts = []
  for (const batchIndex of [5, 3, 1]) {
    damage(batchIndex)
    counts.push(await repairCountAfterRead())
  }
  t.strictSame(counts, [1, 2, 2], 'the first repair does not count towards the limit')
  await simulation.run(61_000)
  t.equal(await repairCountAfterRead(), 3)
})
