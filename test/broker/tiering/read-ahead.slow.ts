// A backlog is read from the bucket in runs of blocks.

import t from 'tap'
import { EAGER, TieredCluster } from './harness.ts'

const BLOCKS = 12

/** One segment in the bucket, with one record in each block. */
async function withLargeSegment(): Promise<TieredCluster> {
  const cluster = await TieredCluster.start({ 'retention.ms': '-1' })
  for (let count = 0; count < BLOCKS; count++) await cluster.produce(1, { size: 900_000 })
  await cluster.configure(EAGER)
  await cluster.evicted()
  return cluster
}

t.test('a reader that goes on in order needs fewer requests than blocks', async (t) => {
  const cluster = await withLargeSegment()
  t.equal(cluster.keys.length, 1)
  const before = cluster.bucket.counts.get
  t.ok((await cluster.consume()).join() === cluster.written.join())
  t.equal(cluster.bucket.counts.get - before, 4, 'the head, the first block, and two runs')
})

t.test('a damaged block does not hide the others of its run', async (t) => {
  const cluster = await withLargeSegment()
  cluster.bucket.objects.get(cluster.keys[0]!)![3.5 * 900_000]! ^= 1
  await t.rejects(cluster.consume(), /fetch of 3: CORRUPT_MESSAGE/)
  t.ok((await cluster.consume(4)).join() === cluster.written.slice(4).join())
})
