// A leader that alone cannot get a topic's key hands over. A master key that fails everywhere moves nothing.

import t from 'tap'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { batchOf } from '../../../harness/broker.ts'
import { createReplicated, KEY_PATH, masterKey, Nodes } from '../../../harness/nodes.ts'

const ENCRYPTED = { 'milena.encryption.enable': 'true', 'min.insync.replicas': '2' }

const nodes = await Nodes.start(3)
const stateOf = (topic: string) => nodes.services(1).metadata.image.topics.partition(topic, 0)!

/** Resolves to whether a write succeeds within 15 s. */
async function write(topic: string): Promise<boolean> {
  for (const endMs = nodes.simulation.nowMs + 15_000; nodes.simulation.nowMs < endMs; await nodes.simulation.run(500)) {
    const client = await nodes.connect(stateOf(topic).leader)
    const { errorCode } = await client.produce(topic, batchOf(['x']), { acks: -1 })
    client.close()
    if (errorCode === ErrorCode.NONE) return true
  }
  return false
}

await t.test(
  'a master key that fails on all nodes moves nothing, also to a node that holds the data key',
  async (t) => {
    await createReplicated(await nodes.connect(1), 'used', [3, 2, 1], ENCRYPTED)
    t.ok(await write('used'))
    const client = await nodes.connect(1)
    for (const id of [1, 2, 3]) nodes.writeFile(id, KEY_PATH, masterKey(2))
    const topics = [{ name: 'used', partitions: [{ partitionIndex: 0, replicas: [2, 3, 1] }] }]
    await client.request('AlterPartitionReassignments', 0, { timeoutMs: 5000, topics })
    await client.request('ElectLeaders', 2, { electionType: 0, topicPartitions: null, timeoutMs: 5000 })
    const before = stateOf('used')
    t.notOk(await write('used'))
    t.has(stateOf('used'), { leader: 2, partitionEpoch: before.partitionEpoch })
    for (const id of [1, 2, 3]) t.notMatch(nodes.log(id), /unhealthy/)
  },
)

await t.test('the one node whose master key still fails hands over, and returns when it is corrected', async (t) => {
  for (const id of [1, 3]) nodes.writeFile(id, KEY_PATH, masterKey(1))
  t.ok(await write('used'))
  await nodes.simulation.run(20_000)
  t.strictSame([stateOf('used').leader, stateOf('used').isr.toSorted()], [3, [1, 3]])
  t.match(nodes.log(2), /unhealthy.*cannot get an encryption key.*wrong master key/)
  nodes.writeFile(2, KEY_PATH, masterKey(1))
  await nodes.simulation.run(5000)
  t.strictSame(stateOf('used').isr.toSorted(), [1, 2, 3])
})
