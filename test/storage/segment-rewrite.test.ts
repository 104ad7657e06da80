// The repair of a missing segment checks each chunk that the other replica sends.

import t from 'tap'
import { checkSegment } from '../../storage/cleaner/checked-cleaning.ts'
import { SEGMENT_SUFFIXES } from '../../storage/file-names.ts'
import { fillDamage } from '../../storage/scrub/segment-rewrite.ts'
import { batchOf, StoredLog } from './every-call/stored-log.ts'

/** The segment with offsets 1 to 3 is missing, and the source sends the batches at these offsets, one in each chunk. */
async function repairedFrom(offsets: number[]) {
  const stored = await new StoredLog(1).open()
  const { simulation, node } = stored
  await stored.append(batchOf('a'))
  await stored.appendSegments(batchOf('b'))
  for (const value of ['c', 'd']) await stored.append(batchOf(value))
  await stored.appendSegments(batchOf('e'), batchOf('f'))
  const bytes = Buffer.concat(stored.log.segments.map((segment) => node.disk.bytes(segment.path('.log'))))
  const size = batchOf('a').length
  await simulation.complete(stored.directory.close(1))
  for (const suffix of SEGMENT_SUFFIXES) node.host.disk.remove(stored.log.segments[1]!.path(suffix))
  const { log, pace } = await stored.open()
  for (const segment of log.segments) await simulation.complete(checkSegment(log, segment, pace, () => {}))
  async function* source() {
    for (const offset of offsets) yield bytes.subarray(offset * size, (offset + 1) * size)
  }
  const isFilled = await simulation.complete(
    log.integrity.exclusively(() => fillDamage(log, log.damage[0]!, source, pace)),
  )
  return { stored, isFilled }
}

t.test('chunks that continue each other restore the records', async (t) => {
  const { stored, isFilled } = await repairedFrom([1, 2, 3])
  t.ok(isFilled)
  t.strictSame(await stored.records(), ['0:a', '1:b', '2:c', '3:d', '4:e', '5:f'])
})

t.test('chunks that skip, repeat or exceed the missing offsets, or end early, leave the damage known', async (t) => {
  for (const offsets of [[1, 3], [1, 2, 2, 3], [1, 2, 3, 4], [1, 2], []]) {
    const { stored, isFilled } = await repairedFrom(offsets)
    const damage = stored.log.damage.map(({ damage }) => [damage.offset, damage.nextOffset])
    t.strictSame([isFilled, damage], [false, [[1, 4]]], `offsets ${offsets}`)
  }
})
