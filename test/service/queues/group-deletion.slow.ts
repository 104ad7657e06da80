// Kafka's requests that delete a share group or its offsets, aimed at the groups of a queue.

import t from 'tap'
import { BROKER } from '../../../broker/api/local-client/local-client.ts'
import { alterConfigs } from '../../../client/admin/configs.ts'
import { deleteGroupOffsets } from '../../../client/admin/group-offsets.ts'
import { deleteGroup, describeGroup } from '../../../client/admin/groups.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { createReplicated } from '../../harness/nodes.ts'
import { jobClient, LETTERS } from './job-client.ts'
import { QueueCluster } from './queue-cluster.ts'

const cluster = await QueueCluster.start(3)
const { nodes } = cluster
const { send, receive, answer, status, drain, wait } = jobClient(cluster)
const operator = nodes.localClient(1).as({ ...BROKER, principal: 'User:admin' })

async function startGroup(groupId: string, topicName: string): Promise<void> {
  const request = { groupId, topics: [{ topicName, partitions: [{ partitionIndex: 0, startOffset: 0n }] }] }
  await cluster.complete(operator.toGroupCoordinator(groupId, 'AlterShareGroupOffsets', request))
}

await t.test("a queue's groups are not deleted, so their jobs keep their states and do not run again", async (t) => {
  const { queue, group, groupId, topic } = await cluster.createQueue({ ...LETTERS, partition_count: 1 })
  const [dead, done] = await send(queue, { body: 0 }, { body: 1 })
  const [first, second] = await receive(group)
  await answer(group, first, 'reject')
  await answer(group, second, 'success', { result: 'first' })
  const refusal = { errorCode: ErrorCode.POLICY_VIOLATION, message: /belongs to a queue/ }
  for (const [id, source] of [
    [groupId, topic],
    [`dlq.${groupId}`, `dlq.${groupId}`],
  ]) {
    await t.rejects(cluster.complete(deleteGroup(operator, id)), refusal)
    await t.rejects(cluster.complete(deleteGroupOffsets(operator, { id, type: 'share' }, [source])), refusal)
  }
  await send(queue, { body: 2 })
  t.strictSame(await drain(group), [2])
  t.has([await status(queue, dead), await status(queue, done)], [{ state: 'dead' }, { state: 'done', result: 'first' }])
})

await t.test('the queue deletes its group, and one that a client then brings back can be deleted', async (t) => {
  const { group, groupId, topic } = await cluster.createQueue({})
  await cluster.ok('DELETE', group)
  await wait(5000)
  await t.rejects(cluster.complete(describeGroup(operator, groupId)), { errorCode: ErrorCode.GROUP_ID_NOT_FOUND })
  await startGroup(groupId, topic)
  await t.resolves(cluster.complete(deleteGroup(operator, groupId)))
})

await t.test('a group of an ordinary topic is deleted, whatever its name', async (t) => {
  const name = 'g-47bbea3b-429b-4581-a6a5-3409400c5dd0'
  await cluster.complete(createReplicated(await nodes.connect(1), 'plain', [1, 2, 3]))
  await wait(1000)
  await cluster.complete(alterConfigs(operator, { type: 'group', name }, { 'share.auto.offset.reset': 'earliest' }))
  await startGroup(name, 'plain')
  await t.resolves(cluster.complete(deleteGroup(operator, name)))
})
