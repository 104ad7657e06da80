import t from 'tap'
import { ConfigError } from '../../broker/assembly/options.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { batchOf, Client, SimulatedBroker } from '../harness/broker.ts'

const PROPERTIES = {
  listeners: 'INSIDE://:9092,OUTSIDE://:9094,UNTOLD://:9096',
  'listener.security.protocol.map': 'INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT,UNTOLD:PLAINTEXT',
  'advertised.listeners': 'INSIDE://broker:9092,OUTSIDE://example.com:443',
}

async function connect({ simulation }: SimulatedBroker, port: number): Promise<Client> {
  const { host } = simulation.node('client')
  return new Client(simulation, await simulation.complete(host.network.connect({ host: 'broker', port })), 'test')
}

t.test('whoever connects to a listener is told the addresses of that listener', async (t) => {
  const world = await SimulatedBroker.start(t, PROPERTIES)
  const inside = await world.connect()
  await inside.createTopic('t')
  for (const [port, address] of [
    [9092, { host: 'broker', port: 9092 }],
    [9094, { host: 'example.com', port: 443 }],
  ] as const) {
    const client = await connect(world, port)
    const { brokers, topics } = await client.request('Metadata', 12, {
      topics: [{ name: 't' }],
      allowAutoTopicCreation: false,
    })
    t.match(brokers, [address])
    t.match(topics, [{ partitions: [{ errorCode: ErrorCode.NONE, leaderId: 1 }] }])
    t.match((await client.request('DescribeCluster', 2, { includeClusterAuthorizedOperations: false })).brokers, [
      address,
    ])
    const asked = { keyType: 0, coordinatorKeys: ['g'] }
    t.match((await client.request('FindCoordinator', 4, asked)).coordinators, [address])
    t.equal((await client.produce('t', batchOf(['v']))).errorCode, ErrorCode.NONE)
  }
  t.equal(world.broker.bootstrap, 'broker:9092')
  const untold = await connect(world, 9096)
  const { brokers, topics } = await untold.request('Metadata', 12, {
    topics: [{ name: 't' }],
    allowAutoTopicCreation: false,
  })
  t.same(brokers, [])
  t.match(topics, [{ partitions: [{ errorCode: ErrorCode.LISTENER_NOT_FOUND }] }])
  await world.stop()
})

t.test('a listener may have fewer connections than the broker', async (t) => {
  const world = await SimulatedBroker.start(t, { ...PROPERTIES, 'listener.name.outside.max.connections': '1' })
  const metadata = { topics: null, allowAutoTopicCreation: false }
  await (await connect(world, 9094)).request('Metadata', 12, metadata)
  await t.rejects((await connect(world, 9094)).request('Metadata', 12, metadata))
  await (await connect(world, 9092)).request('Metadata', 12, metadata)
  t.match(world.logLines(), /connection refused .*OUTSIDE/)
  await world.stop()
})

t.test('clients that use up the broker-wide limits do not exclude the inter-broker listener', async (t) => {
  const world = await SimulatedBroker.start(t, { ...PROPERTIES, 'max.connections': '1' })
  const metadata = { topics: null, allowAutoTopicCreation: false }
  const outside = await connect(world, 9094)
  await outside.request('Metadata', 12, metadata)
  const inside = await connect(world, 9092)
  await inside.request('Metadata', 12, metadata)
  await world.simulation.run(1500)
  await inside.request('Metadata', 12, metadata)
  await t.rejects(outside.request('Metadata', 12, metadata))
  await world.stop()
})

t.test('a listener without a host is advertised under the name of the machine, as in Kafka', async (t) => {
  const world = await SimulatedBroker.start(t, { listeners: 'PLAINTEXT://:9092' })
  t.equal(world.broker.bootstrap, 'broker:9092')
  await world.stop()
})

t.test('a mistake in the listeners is one in the properties', async (t) => {
  await t.rejects(SimulatedBroker.start(t, { listeners: 'CONTROLLER://:9093' }), {
    constructor: ConfigError,
    message: /clients/,
  })
})
