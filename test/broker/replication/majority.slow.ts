// Any two of three replicas serve after a power failure, unless there is a sign of a loss.

import t from 'tap'
import { StoppedDisk } from '../../sim/stopped-disk.ts'
import { countLines, put, read, stop, UNCLEAN } from './compacted.ts'
import { KEYS, powerFailure, REPLICAS, servingAfterStart, threeReplicas } from './majority.ts'
import type { Replicated } from './replicated.ts'

const PAIRS = REPLICAS.flatMap((first) => REPLICAS.filter((id) => id !== first).map((second) => [first, second]))
const thirdOf = (pair: readonly number[]) => REPLICAS.find((id) => !pair.includes(id))!

async function checkServes(t, cluster: Replicated, ids: readonly number[], keys = KEYS) {
  const leaderId = await servingAfterStart(cluster, ids)
  t.not(leaderId, null)
  await put(cluster, 'after', 'value')
  t.strictSame((await read(cluster, leaderId!)).live, [...keys, 'after'].sort())
  t.equal(countLines(cluster, UNCLEAN), 0)
}

for (const minimum of ['1', '2']) {
  for (const pair of PAIRS) {
    await t.test(`nodes ${pair} return with min.insync.replicas=${minimum}`, async (t) => {
      const cluster = await threeReplicas({ 'min.insync.replicas': minimum })
      await powerFailure(cluster)
      await checkServes(t, cluster, pair)
    })
  }
}

for (const pair of PAIRS) {
  const order = [...pair, thirdOf(pair)]
  for (const deadId of REPLICAS) {
    await t.test(`nodes lose power in the order ${order}, and node ${deadId} stays dead`, async (t) => {
      const cluster = await threeReplicas()
      for (const id of order) {
        cluster.takeDown(id, 'crash')
        await cluster.until(({ isr }) => !isr.includes(id))
        if (id === order[0]) await put(cluster, 'late', 'value')
      }
      const survivors = order.filter((id) => id !== deadId)
      await checkServes(t, cluster, survivors, [...KEYS, 'late'])
    })
  }
}

await t.test('a second power failure follows while the third node is still dead', async (t) => {
  const cluster = await threeReplicas()
  await powerFailure(cluster)
  await servingAfterStart(cluster, [3, 4])
  await powerFailure(cluster)
  await checkServes(t, cluster, [4, 3])
})

await t.test('with min.insync.replicas=1, a leader that has committed alone is awaited', async (t) => {
  const cluster = await threeReplicas({ 'min.insync.replicas': '1' })
  for (const id of [3, 4]) cluster.takeDown(id, 'crash')
  await put(cluster, 'alone', 'value')
  await powerFailure(cluster)
  t.equal(await servingAfterStart(cluster, [3, 4]), null)
  await checkServes(t, cluster, REPLICAS, [...KEYS, 'alone'])
})

await t.test('with min.insync.replicas=1, a leader that was alone and idle is not awaited', async (t) => {
  const cluster = await threeReplicas({ 'min.insync.replicas': '1' })
  for (const id of [3, 4]) await stop(cluster, id)
  await cluster.simulation.run(2000)
  await powerFailure(cluster)
  await checkServes(t, cluster, [3, 4])
})

await t.test('one replica is no majority', async (t) => {
  const cluster = await threeReplicas()
  await powerFailure(cluster)
  t.equal(await servingAfterStart(cluster, [3]), null)
})

await t.test('a topic without fsyncs waits for the absent replica', async (t) => {
  const cluster = await threeReplicas({ 'milena.flush.on.acks.all': 'false' })
  for (const id of [4, 3, 2]) {
    cluster.takeDown(id, 'crash')
    await cluster.until(({ isr }) => !isr.includes(id))
  }
  t.equal(await servingAfterStart(cluster, [3, 4]), null)
})

const LOSSES = {
  'an empty disk': new Map(),
  'a directory from a clean stop long ago': 'backup',
}

for (const [what, loss] of Object.entries(LOSSES)) {
  await t.test(`a replica with ${what} waits for the absent one`, async (t) => {
    const cluster = await threeReplicas()
    await stop(cluster, 3)
    const backup = StoppedDisk.copyOf(cluster, 3)
    await servingAfterStart(cluster, REPLICAS)
    await stop(cluster, 4)
    await put(cluster, 'late', 'value')
    await powerFailure(cluster)
    new StoppedDisk(cluster.node(3)).restore(loss === 'backup' ? backup : loss)
    t.equal(await servingAfterStart(cluster, [3, 4]), null)
    await checkServes(t, cluster, REPLICAS, [...KEYS, 'late'])
  })
}
