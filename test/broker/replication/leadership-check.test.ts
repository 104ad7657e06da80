// A leader that has been replaced, and does not know it yet, must not make a consumer lose its position.

import t from 'tap'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { batchOf } from '../../harness/broker.ts'
import { seed } from '../../host/implementations.ts'
import { createTopics } from '../../sim/cluster/workload.ts'
import { FaultyCluster } from '../../sim/faulty-cluster.ts'
import { Replicated } from './replicated.ts'

/** Node 1 is the controller, and node 2 the coordinator. */
async function start(minIsr) {
  const cluster = await Replicated.with([1], {}, { 'min.insync.replicas': minIsr, 'offsets.topic.num.partitions': 1 })
  await createTopics({ cluster, placement: () => [2, 3, 1] }, { __consumer_offsets: 1 })
  await cluster.simulation.run(1000)
  return cluster
}

async function commit(cluster, id, committedOffset) {
  const topics = [{ name: 't', partitions: [{ partitionIndex: 0, committedOffset, committedMetadata: null }] }]
  const member = { groupId: 'g', generationIdOrMemberEpoch: -1, memberId: '', groupInstanceId: null }
  const response = await (await cluster.connect(id)).request('OffsetCommit', 8, { ...member, topics })
  return response.topics[0].partitions[0].errorCode
}

async function fetch(cluster, id, asked = [{ name: 't', partitionIndexes: [0] }]) {
  const request = { groupId: 'g', topics: asked, requireStable: false }
  const { errorCode, topics } = await (await cluster.connect(id)).request('OffsetFetch', 7, request)
  return errorCode === ErrorCode.NONE ? topics[0].partitions[0].committedOffset : errorCode
}

for (const minIsr of ['1', '2']) {
  for (const lost of [['node1'], ['node1', 'node3']]) {
    await t.test(`a replaced coordinator that has lost ${lost}, with min.insync.replicas=${minIsr}`, async (t) => {
      const cluster = await start(minIsr)
      t.equal(await fetch(cluster, 2), -1n)
      for (const node of lost) cluster.simulation.network.cut('node2', node)
      await cluster.simulation.run(2800)
      t.equal(await commit(cluster, 3, 7n), ErrorCode.NONE)
      t.equal(await fetch(cluster, 2), ErrorCode.NOT_COORDINATOR)
      t.equal(await fetch(cluster, 3), 7n)
    })
  }
}

await t.test('a coordinator does not wait for more replicas than a successor would need', async (t) => {
  const cluster = await start('2')
  t.equal(await commit(cluster, 2, 7n), ErrorCode.NONE)
  for (const id of [1, 3]) {
    cluster.node(id).pause()
    t.equal(await fetch(cluster, 2), 7n)
    cluster.node(id).resume()
  }
})

async function startOn(ids, replicas, minIsr) {
  const cluster = new FaultyCluster({ 'min.insync.replicas': minIsr, 'offsets.topic.num.partitions': 1 }, seed)
  await cluster.startAll(ids)
  await createTopics({ cluster, placement: () => [1] }, { t: 1 })
  await createTopics({ cluster, placement: () => replicas }, { __consumer_offsets: 1 })
  await cluster.simulation.run(1000)
  return cluster
}

await t.test('a coordinator that was the last in sync is replaced from the ELR', async (t) => {
  const cluster = await startOn([1, 2, 3, 4], [2, 3, 4], '2')
  const state = async () => (await cluster.partitions()).find(({ topic }) => topic === '__consumer_offsets')
  const { network } = cluster.simulation
  for (const id of [3, 4]) cluster.node(id).pause()
  await cluster.simulation.run(4000)
  t.same((await state()).isr, [2])
  for (const other of ['node1', 'node3', 'node4']) {
    network.cut('node2', other)
    network.cut(other, 'node2')
  }
  for (const id of [3, 4]) cluster.node(id).resume()
  await cluster.simulation.run(15_000)
  t.equal(await commit(cluster, (await state()).leaderId, 7n), ErrorCode.NONE)
  t.equal(await fetch(cluster, 2), ErrorCode.NOT_COORDINATOR)
})

await t.test('the fetches of a follower count if the coordinator cannot connect to it', async (t) => {
  const cluster = await startOn([1, 2], [1, 2], '1')
  cluster.simulation.network.block('node1', { host: 'node2', port: 9092 })
  await cluster.simulation.run(20_000)
  t.equal(await commit(cluster, 1, 7n), ErrorCode.NONE)
  t.equal(await fetch(cluster, 1), 7n)
})

await t.test('a tool can list the offsets of a group while no commit would succeed', async (t) => {
  const cluster = await start('1')
  t.equal(await commit(cluster, 2, 7n), ErrorCode.NONE)
  cluster.takeDown(1, 'kill')
  t.equal(await fetch(cluster, 2), ErrorCode.NOT_COORDINATOR)
  t.equal(await fetch(cluster, 2, null), 7n)
})

await t.test('only a leader that has no successor tells a consumer that its offset is beyond the end', async (t) => {
  const cluster = await Replicated.with([2, 3, 1], { 'min.insync.replicas': '2' })
  const fetchError = async (id, offset) => (await (await cluster.connect(id)).fetch('t', offset)).errorCode
  t.equal(await fetchError(2, 1), ErrorCode.OFFSET_OUT_OF_RANGE)
  for (const node of ['node1', 'node3']) cluster.simulation.network.cut('node2', node)
  await cluster.simulation.run(2800)
  t.equal((await (await cluster.connect(3)).produce('t', batchOf(['a']))).errorCode, ErrorCode.NONE)
  t.equal(await fetchError(2, 1), ErrorCode.NOT_LEADER_OR_FOLLOWER)
  t.equal(await fetchError(3, 1), ErrorCode.NONE)
  t.equal(await fetchError(3, 2), ErrorCode.OFFSET_OUT_OF_RANGE)
})
