// A lock that was given out just before its leader went away. The leader has delivered enough by then to persist first
// deliveries only after the response.

import t from 'tap'
import { BROKER } from '../../../broker/api/service-port.ts'
import { bodies, QueueCluster } from './queue-cluster.ts'

type Change = (cluster: QueueCluster, topic: string) => Promise<void>

const stateOf = ({ nodes }: QueueCluster, topic: string) =>
  nodes.services(1).metadata.image.topics.byName(topic).partitions[0]

const crash: Change = (cluster, topic) => cluster.startNode(stateOf(cluster, topic).leader)

const restart: Change = async (cluster, topic) => {
  const { leader } = stateOf(cluster, topic)
  await cluster.nodes.stop(leader)
  await cluster.startNode(leader)
}

const move: Change = async (cluster, name) => {
  const { leader, replicas } = stateOf(cluster, name)
  const partitions = [{ partitionIndex: 0, replicas: replicas.filter((id) => id !== leader) }]
  const request = { timeoutMs: 10_000, allowReplicationFactorChange: true, topics: [{ name, partitions }] }
  await cluster.complete(cluster.nodes.localClient(1).as(BROKER).toBroker(1, 'AlterPartitionReassignments', request))
}

const CASES = [
  [1, 'NORMAL', restart],
  [3, 'NORMAL', restart],
  [3, 'NORMAL', move],
  [3, 'FIFO', crash],
] as const

for (const [count, queue_mode, change] of CASES) {
  await t.test(`a ${queue_mode} message stays hidden through a ${change.name}, on ${count} nodes`, async (t) => {
    const cluster = await QueueCluster.start(count, { 'milena.queues.partitions': '1' })
    const { nodes } = cluster
    const { queue, group, groupId, topic } = await cluster.createQueue({ queue_mode })
    await cluster.receive(group, 'time_wait=2')
    t.equal(stateOf(cluster, '__share_group_state').replicas.length, count)
    await cluster.send(queue, ['done', 'dropped'])
    const { shares, metadata } = nodes.services(stateOf(cluster, topic).leader)
    const share = shares.find(groupId, metadata.image.topics.byName(topic).id, 0)
    share.deliveredCount = 1_000_000
    const [done] = await cluster.receive(group, 'lock_seconds=60')
    await change(cluster, topic)
    await nodes.simulation.run(15_000)
    if (count > 1) t.ok(stateOf(cluster, topic).leaderEpoch > share.leaderEpoch)
    t.strictSame(await cluster.receive(group, 'time_wait=5'), [])
    t.equal((await cluster.ack(group, [done])).body.success, 1)
    t.strictSame(bodies(await cluster.receive(group, 'time_wait=45')), ['dropped'])
  })
}
