import t from 'tap'
import { PeerClient } from '../../../client/connection/peer-client.ts'
import { release } from '../../../host/memory/slab.ts'
import { readRecords } from '../../../protocol/records/record.ts'
import { batchOf, SimulatedBroker } from '../../harness/broker.ts'

const METADATA = { topics: [], allowAutoTopicCreation: false }

function fetchOf(topicId: string, maxWaitMs: number) {
  const partitions = [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 1 << 20 }]
  return { maxWaitMs, minBytes: 1, isolationLevel: 0, topics: [{ topicId, partitions }] }
}

function clientOf(world: SimulatedBroker, port = 9092) {
  return new PeerClient(world.simulation.node('peer').host, { host: 'broker', port }, 'peer')
}

t.test('uses the highest common version within the given bounds', async (t) => {
  const world = await SimulatedBroker.start(t)
  const client = clientOf(world)
  const send = (options = {}) => world.simulation.complete(client.send('Metadata', METADATA, options))
  t.equal((await send()).clusterId, world.broker.clusterId)
  t.equal((await send({ maxVersion: 1 })).clusterId, null, 'version 1 has no cluster id')
  await t.rejects(send({ minVersion: 99 }), { name: 'PeerError', reason: 'unsupported', mayHaveTakenEffect: false })
})

t.test('receives a large response into pooled memory', async (t) => {
  const world = await SimulatedBroker.start(t)
  const producer = await world.connect()
  const topicId = await producer.createTopic('t')
  const value = 'x'.repeat(700_000)
  await producer.produce('t', batchOf([value]))
  const { response, frame } = await world.simulation.complete(clientOf(world).sendPooled('Fetch', fetchOf(topicId, 0)))
  const [record] = readRecords(response.responses[0]!.partitions[0]!.records!)
  t.ok(Buffer.from(record!.value!).toString() === value)
  release(frame)
})

t.test('long polls beyond the limit queue, and hold up no other API', async (t) => {
  const world = await SimulatedBroker.start(t)
  const topicId = await (await world.connect()).createTopic('t')
  const client = clientOf(world)
  let done = 0
  const polls = Array.from({ length: 20 }, () => client.send('Fetch', fetchOf(topicId, 1000)).then(() => done++))
  await world.simulation.complete(client.send('Metadata', METADATA))
  t.equal(done, 0)
  await world.simulation.run(1500)
  t.equal(done, 16)
  await world.simulation.complete(Promise.all(polls))
  t.equal(done, 20)
})

t.test('a request times out, and the next one connects again', async (t) => {
  const world = await SimulatedBroker.start(t)
  const topicId = await (await world.connect()).createTopic('t')
  const client = clientOf(world)
  const late = world.simulation.complete(client.send('Fetch', fetchOf(topicId, 5000), { timeoutMs: 100 }))
  await t.rejects(late, { name: 'PeerError', reason: 'timeout', mayHaveTakenEffect: true })
  t.equal((await world.simulation.complete(client.send('Metadata', METADATA))).errorCode, 0)
})

t.test('backs off after a refused connection, and recovers when the peer is back', async (t) => {
  const world = await SimulatedBroker.start(t)
  const client = clientOf(world)
  const send = () => world.simulation.complete(client.send('Metadata', METADATA))
  await send()
  world.node.kill()
  await world.simulation.run(10)
  await t.rejects(send(), { name: 'PeerError', reason: 'refused' })
  await t.rejects(send(), { name: 'PeerError', reason: 'unreachable' })
  await world.restart()
  await world.simulation.run(200)
  t.equal((await send()).errorCode, 0)
})

t.test('closing fails what is in flight and what is queued', async (t) => {
  const world = await SimulatedBroker.start(t)
  const topicId = await (await world.connect()).createTopic('t')
  const client = clientOf(world)
  const polls = Array.from({ length: 20 }, () => client.send('Fetch', fetchOf(topicId, 5000)).catch((e) => e.reason))
  await world.simulation.run(100)
  client.close()
  t.strictSame(await Promise.all(polls), Array(20).fill('closed'))
})

t.test('a peer that speaks another protocol is an error, not an allocation', async (t) => {
  const world = await SimulatedBroker.start(t)
  await world.node.host.network.listen({ host: 'broker', port: 80 }, (connection) => {
    const onBytes = () => connection.write([Buffer.from('HTTP/1.1 400 Bad Request\r\n\r\n')])
    connection.start({ onBytes, onDrain() {}, onClose() {} })
  })
  await t.rejects(world.simulation.complete(clientOf(world, 80).send('Metadata', METADATA)), /is it a Kafka listener/)
})
