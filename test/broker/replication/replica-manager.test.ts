import t from 'tap'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { ZERO_UUID } from '../../../protocol/wire.ts'
import { createReplicated, Nodes } from '../../harness/nodes.ts'

t.test('a replica that has moved away is found neither by its name nor by its id', async (t) => {
  const nodes = await Nodes.start(2, {})
  const client = await nodes.connect(1)
  await createReplicated(client, 't', [2])
  await nodes.simulation.run(500)
  const { replicas } = nodes.services(2)
  const { topicId } = replicas.partition('t', 0)!
  const topics = [{ name: 't', partitions: [{ partitionIndex: 0, replicas: [1] }] }]
  await client.request('AlterPartitionReassignments', 0, { timeoutMs: 10_000, topics })
  await nodes.simulation.run(3000)
  t.ok(replicas.find('t', ZERO_UUID, 0) === ErrorCode.NOT_LEADER_OR_FOLLOWER)
  t.ok(replicas.find('', topicId, 0) === ErrorCode.NOT_LEADER_OR_FOLLOWER)
})
