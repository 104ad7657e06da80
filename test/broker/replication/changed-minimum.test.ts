// min.insync.replicas changes while node 2 leads alone. Node 3 was the last to leave the ISR.

import t from 'tap'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { batchOf, countLines, put, read, stop, UNCLEAN } from './compacted.ts'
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

/** Nodes 2 and 3 have a record that waits for node 4. Node 4 has then stopped, and is in the ELR. */
async function withWaitingRecord() {
  const cluster = await threeReplicas({ 'min.insync.replicas': '3' })
  cluster.simulation.network.partition(cluster.machine(2), cluster.machine(4))
  const topicData = [{ name: 't', partitionData: [{ index: 0, records: batchOf(cluster, 'late', 'value') }] }]
  const client = await cluster.connect(2)
  const produced = client.request('Produce', 9, { acks: -1, timeoutMs: 15_000, transactionalId: null, topicData })
  const isAcknowledged = produced.then(
    ({ responses }) => responses[0].partitionResponses[0].errorCode === ErrorCode.NONE,
    () => false,
  )
  await cluster.simulation.run(100)
  await stop(cluster, 4)
  await cluster.simulation.run(300)
  return { cluster, isAcknowledged }
}

for (const isFenced of [false, true]) {
  const leader = isFenced ? 'a leader that was fenced' : 'the leader'
  await t.test(`${leader} learns of a lower minimum and a smaller ISR at once, and commits nothing`, async (t) => {
    const { cluster, isAcknowledged } = await withWaitingRecord()
    const { network } = cluster.simulation
    network.partition(cluster.machine(1), cluster.machine(2))
    // This change completes the leader's waiting fetch of the metadata, so that the later changes arrive together.
    await cluster.configure({ 'retention.ms': '999999999' })
    await cluster.simulation.run(600)
    cluster.takeDown(3, 'stop')
    await cluster.until(({ isr, leaderId }) => (isFenced ? leaderId === -1 : isr.length === 1))
    await cluster.configure({ 'min.insync.replicas': '2' })
    for (const id of [1, 4]) network.heal(cluster.machine(id), cluster.machine(2))
    t.equal(await cluster.simulation.complete(isAcknowledged), false)
    await powerFailure(cluster)
    t.not(await servingAfterStart(cluster, [4, 3]), null)
  })
}
