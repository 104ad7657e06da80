import t from 'tap'
import { FirstGroups, UNKNOWN_LAG } from '../../../broker/metrics/instance-report.ts'
import { MeasureNode } from '../../../broker/metrics/node-report.ts'
import { WireClient } from '../../../client/connection/wire-client.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { boundedForOperation, boundedForSession } from '../../../service/instances/bounded-client.ts'
import type { Instance } from '../../../service/instances/definition.ts'
import { batchOf } from '../../harness/broker.ts'
import { createReplicated, Nodes } from '../../harness/nodes.ts'

const INSTANCE = { partitionLimit: 0 } as Instance
const TOO_LARGE = { errorCode: ErrorCode.MESSAGE_TOO_LARGE }

const nodes = await Nodes.start(1, { 'offsets.topic.replication.factor': '1' })
const { simulation } = nodes
const calls = nodes.services(1).privateCalls
const client = await nodes.connect(1)
await client.createTopic('a')
await client.produce('a', batchOf(['x', 'y']))
await client.request('FindCoordinator', 3, { key: 'any', keyType: 0 })
await simulation.run(1000)
const commit = (groupId: string, name = 'a') => {
  const topics = [{ name, partitions: [{ partitionIndex: 0, committedOffset: 0n, committedMetadata: '' }] }]
  return client.request('OffsetCommit', 8, { groupId, memberId: '', topics })
}
for (const id of ['one', 'two', 'three', 'four']) await commit(id)
for (let index = 0; index < 150; index++) await commit(String(index).padEnd(15_000, 'x'))
const wire = new WireClient(simulation.node('service').host, { bootstrap: [{ host: 'node1', port: 9092 }] })

t.test('a broker sends its first groups, and only counts the others', async (t) => {
  const response = await simulation.complete(calls.toBroker(1, FirstGroups, { containing: 'o', count: 2 }))
  const groups = ['four', 'one'].map((id) => ({ id, type: 'classic', state: 'Empty' }))
  t.strictSame(response, { errorCode: 0, totalCount: 154, matchCount: 3, groups })
})

t.test('the responses of one operation share an allowance of bytes, and those of a session do not', async (t) => {
  const listSixTimes = async (bounded: KafkaClient) => {
    for (let count = 0; count < 6; count++) await bounded.send('ListGroups', {})
  }
  const operation = boundedForOperation(wire, INSTANCE)
  await t.rejects(simulation.complete(listSixTimes(operation)), TOO_LARGE)
  await t.resolves(simulation.complete(operation.send('Metadata', { topics: [] })))
  await t.resolves(simulation.complete(listSixTimes(boundedForSession(wire, INSTANCE))))
})

t.test('a response with too many entries is not decoded', async (t) => {
  const list = (elementCount: number) =>
    simulation.complete(wire.send('ListGroups', {}, { allowance: { size: 2 ** 30, elementCount } }))
  await t.rejects(list(153), TOO_LARGE)
  t.equal((await list(154)).groups.length, 154)
})

t.test('the lag is that of all groups, and unknown while a partition of one is offline', async (t) => {
  const lag = async () => (await simulation.complete(calls.toBroker(1, MeasureNode, {})))?.lag
  t.equal(await lag(), 2 * 154)
  await nodes.start(2, {})
  await createReplicated(client, 'b', [2])
  await commit('one', 'b')
  await nodes.stop(2)
  await simulation.run(5000)
  t.equal(await lag(), UNKNOWN_LAG)
})
