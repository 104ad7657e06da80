// A group coordinator that has been replaced, and does not know it yet, must not respond with outdated offsets.

import t from 'tap'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { createTopics } from '../../sim/cluster/workload.ts'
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

async function fetch(cluster, id) {
  const request = { groupId: 'g', topics: [{ name: 't', partitionIndexes: [0] }], requireStable: false }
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
