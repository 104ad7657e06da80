// Who may learn which transaction holds the offsets of a group.

import t from 'tap'
import { loadOperatorCalls } from '../../../broker/api/handlers/cluster/milena-call.ts'
import { BROKER } from '../../../broker/api/local-client/local-client.ts'
import { createTopic } from '../../../client/admin/topics.ts'
import { DescribePendingOffsets } from '../../../protocol/messages/cluster/describe-pending-offsets.ts'
import { OperatorReply } from '../../../protocol/messages/cluster/operator-call.ts'
import { openTransaction } from '../../harness/open-transaction.ts'
import { logIn } from '../../harness/sasl-client.ts'
import { QueueCluster } from '../../service/queues/queue-cluster.ts'
import { allow, grant, revoke, SECURED } from '../security/secured.ts'

await loadOperatorCalls()

await t.test('pending offsets are shown to those who may describe both the group and the topic', async (t) => {
  const cluster = await QueueCluster.start(1, { ...SECURED, 'transaction.state.log.num.partitions': '1' })
  const kafka = cluster.nodes.localClient(1).as(BROKER)
  await cluster.complete(createTopic(kafka, { name: 'input', partitions: 1 }))
  const transaction = await cluster.complete(openTransaction(kafka, 'writer', 'input', 1))
  await cluster.complete(transaction.addOffset('readers', 'input', 7n))
  const admin = await logIn(await cluster.nodes.connect(1), 'admin')
  const alice = await logIn(await cluster.nodes.connect(1), 'alice')
  const seen = async () => {
    const body = DescribePendingOffsets.request.encodeBytes({ groupId: 'readers' }, 0)
    const call = { brokerProof: null, callName: DescribePendingOffsets.name, callVersion: 0, body }
    const { result } = OperatorReply.decode((await alice.request('MilenaCall', 0, call)).body, 0)
    return DescribePendingOffsets.result.decode(result, 0).offsets.map(({ topic, offset }) => `${topic} ${offset}`)
  }
  await grant(admin, allow('describe', 'topic', 'input'))
  t.strictSame(await seen(), [])
  await grant(admin, allow('describe', 'group', 'readers'))
  t.strictSame(await seen(), ['input 7'])
  await revoke(admin, 'input')
  t.strictSame(await seen(), [])
})
