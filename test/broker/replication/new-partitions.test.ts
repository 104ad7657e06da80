// A partition is created on nodes 2, 3 and 4 while only node 2 runs, as can happen when a cluster returns from a power
// failure. Node 1 is the controller.

import t from 'tap'
import { creatableTopic } from '../../sim/placement.ts'
import { countLines, put, read, UNCLEAN } from './compacted.ts'
import { powerFailure, REPLICAS, servingAfterStart } from './majority.ts'
import { Replicated } from './replicated.ts'

/** Longer than a broker's session. */
const FENCED_MS = 15_000

async function createdOnOneNode(minimum, end = 'stop', configs = []) {
  const cluster = new Replicated({})
  await cluster.startAll([1, ...REPLICAS])
  for (const id of [3, 4]) cluster.takeDown(id, end)
  await cluster.simulation.run(FENCED_MS)
  const topic = {
    ...creatableTopic('t', 1, () => REPLICAS),
    configs: [{ name: 'min.insync.replicas', value: minimum }, ...configs],
  }
  const client = await cluster.connect(1)
  await client.request('CreateTopics', 7, { topics: [topic], timeoutMs: 10_000, validateOnly: false })
  await cluster.until(({ leaderId, isr }) => leaderId === 2 && isr.length === 1)
  return cluster
}

for (const [minimum, end] of [
  ['1', 'stop'],
  ['1', 'crash'],
  ['2', 'stop'],
  ['2', 'crash'],
]) {
  for (const loss of ['node', 'disk']) {
    await t.test(`min.insync.replicas=${minimum}, after a ${end}: it outlives its leader's ${loss}`, async (t) => {
      const cluster = await createdOnOneNode(minimum, end)
      await powerFailure(cluster)
      if (loss === 'disk') cluster.wipe(2)
      const leaderId = await servingAfterStart(cluster, loss === 'disk' ? REPLICAS : [3, 4])
      t.not(leaderId, null)
      await put(cluster, 'first', 'value')
      t.strictSame((await read(cluster, leaderId)).live, ['first'])
      t.equal(countLines(cluster, UNCLEAN), 0)
    })
  }
}

await t.test('the other replicas wait for a leader that has committed a record alone', async (t) => {
  const cluster = await createdOnOneNode('1')
  await put(cluster, 'first', 'value')
  await powerFailure(cluster)
  t.equal(await servingAfterStart(cluster, [3, 4]), null)
  t.equal(await servingAfterStart(cluster, REPLICAS), 2)
  t.strictSame((await read(cluster, 2)).live, ['first'])
})

await t.test(
  'a topic without fsyncs lists no other replica, so its crashed leader waits for all of them',
  async (t) => {
    const cluster = await createdOnOneNode('2', 'stop', [{ name: 'milena.flush.on.acks.all', value: 'false' }])
    await powerFailure(cluster)
    t.equal(await servingAfterStart(cluster, [2, 3]), null)
    t.equal(await servingAfterStart(cluster, REPLICAS), 2)
  },
)
