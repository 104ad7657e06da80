// min.insync.replicas changes while node 2 leads alone. Node 3 was the last to leave the ISR.

import t from 'tap'
import { countLines, put, read, stop, UNCLEAN } from './compacted.ts'
import { KEYS, powerFailure, REPLICAS, servingAfterStart, threeReplicas } from './majority.ts'

async function changedWhileAlone(from, to) {
  const cluster = await threeReplicas({ 'min.insync.replicas': from })
  for (const id of [4, 3]) await stop(cluster, id)
  await cluster.until(({ isr }) => isr.length === 1)
  await cluster.configure({ 'min.insync.replicas': to })
  await cluster.simulation.run(2000)
  return cluster
}

for (const [from, to] of [
  ['2', '1'],
  ['1', '2'],
  ['3', '2'],
]) {
  await t.test(`from ${from} to ${to}: the partition outlives its leader's node`, async (t) => {
    const cluster = await changedWhileAlone(from, to)
    await powerFailure(cluster)
    const leaderId = await servingAfterStart(cluster, [3, 4])
    t.not(leaderId, null)
    await put(cluster, 'after', 'value')
    t.strictSame((await read(cluster, leaderId)).live, [...KEYS, 'after'].sort())
    t.equal(countLines(cluster, UNCLEAN), 0)
  })
}

await t.test('with the new minimum of 1 the leader commits alone, and the others then wait for it', async (t) => {
  const cluster = await changedWhileAlone('2', '1')
  await put(cluster, 'alone', 'value')
  await powerFailure(cluster)
  t.equal(await servingAfterStart(cluster, [3, 4]), null)
  t.equal(await servingAfterStart(cluster, REPLICAS), 2)
  t.strictSame((await read(cluster, 2)).live, [...KEYS, 'alone'].sort())
})
