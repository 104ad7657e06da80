// A log that the disk gives only after the start, and that is long to recover: others are served meanwhile.

import t, { type Test } from 'tap'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { batchOf, type Client, SimulatedBroker } from '../../harness/broker.ts'

const RECORDS = 40
const VALUE = 'v'.repeat(200_000)

/** A broker whose recovery of `late` has begun and will take a while: the disk is slow to read. */
async function recovering(t: Test): Promise<{ world: SimulatedBroker; client: Client }> {
  const world = await SimulatedBroker.start(t)
  const before = await world.connect()
  for (const topic of ['late', 'other']) await before.createTopic(topic)
  for (let record = 0; record < RECORDS; record++) await before.produce('late', batchOf([VALUE]))
  world.node.kill()
  const { disk } = world.node
  disk.fault = (_operation, path) => (path.startsWith('/data/late-0') ? 'exhausted' : null)
  await world.restart()
  const client = await world.connect()
  t.equal((await client.fetch('late', 0)).errorCode, ErrorCode.KAFKA_STORAGE_ERROR)
  disk.options.readLatencyMs = [20, 20]
  let readCount = 0
  disk.fault = (operation, path) => {
    if (operation === 'read' && /^\/data\/late-0.*\.log$/.test(path)) readCount++
    return null
  }
  while (readCount < 2) await world.simulation.run(1)
  return { world, client }
}

t.test('other partitions are served while it is recovered, and then it is too', async (t) => {
  const { world, client } = await recovering(t)
  t.equal((await client.produce('other', batchOf(['v']))).errorCode, ErrorCode.NONE)
  t.equal((await client.fetch('late', 0)).errorCode, ErrorCode.KAFKA_STORAGE_ERROR, 'it is under way still')
  await world.simulation.run(1000)
  t.equal((await client.fetch('late', RECORDS - 1)).read.length, 1)
  await world.stop()
})

t.test('a topic that is deleted meanwhile leaves nothing, and one that is created is there', async (t) => {
  const { world, client } = await recovering(t)
  await client.request('DeleteTopics', 5, { topicNames: ['late'], timeoutMs: 1000 })
  await client.createTopic('late')
  t.equal((await client.fetch('late', 0)).errorCode, ErrorCode.NOT_LEADER_OR_FOLLOWER, 'it is under way still')
  await world.simulation.run(1000)
  t.equal((await client.produce('late', batchOf(['anew']))).baseOffset, 0n)
  await world.simulation.run(70_000)
  const names = world.node.host.disk.list('/data').map(({ name }) => name)
  t.same(
    names.filter((name) => name.startsWith('late')),
    ['late-0'],
  )
  await world.stop()
})

t.test('what is acknowledged meanwhile of a topic that was made anew is kept', async (t) => {
  const { world, client } = await recovering(t)
  await client.request('DeleteTopics', 5, { topicNames: ['other'], timeoutMs: 1000 })
  await client.createTopic('other')
  let acknowledged = 0
  for (let sent = 0; sent < 200; sent++) {
    const { errorCode } = await client.produce('other', batchOf(['v']))
    if (errorCode === ErrorCode.NONE) acknowledged++
  }
  t.ok(acknowledged > 0)
  t.equal((await client.fetch('other', 0)).highWatermark, BigInt(acknowledged))
  await world.stop()
})

t.test('a broker that is stopped meanwhile leaves the log to the next start', async (t) => {
  const { world } = await recovering(t)
  await world.stop()
  await world.simulation.run(1000)
  await world.restart()
  t.equal((await (await world.connect()).fetch('late', RECORDS - 1)).read.length, 1)
  await world.stop()
})
