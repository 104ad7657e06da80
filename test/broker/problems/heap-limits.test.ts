// The limits that follow the heap's size, on a simulated broker that is told of a small heap.

import t from 'tap'
import { loadOperatorCalls } from '../../../broker/api/handlers/cluster/milena-call.ts'
import { errorName } from '../../../protocol/error-codes.ts'
import { SimulatedCluster } from '../../harness/cluster.ts'
import { createReplicated } from '../../harness/nodes.ts'
import { problemsAt, textOf } from '../../harness/problems.ts'

await loadOperatorCalls()

/** A quarter of this heap, 1 MiB, is there for the limits. */
const HEAP = { maxSize: () => 4 * 1024 * 1024, oldSize: () => 0, collect: () => {} }
const many = <T>(count: number, make: (index: number) => T): T[] => Array.from({ length: count }, (_, at) => make(at))
const long = (number: number, length = 10_000) => `${number}`.padEnd(length, 'x')

async function start() {
  const cluster = new SimulatedCluster()
  Object.assign(cluster.node(1).host, { heap: HEAP })
  await cluster.start(1)
  const client = await cluster.connect(1, 'web')
  await client.createTopic('a')
  return { cluster, client }
}

const fetchOf = (topic: string, count: number, fields: object) => ({
  ...{ maxWaitMs: 0, minBytes: 1, maxBytes: 1000, isolationLevel: 0, sessionId: 0, sessionEpoch: -1, rackId: '' },
  topics: [{ topic, partitions: many(count, () => ({ partition: 0, fetchOffset: 0n, partitionMaxBytes: 1 })) }],
  forgottenTopicsData: [],
  ...fields,
})

t.test('the names of unknown topics count towards the limit of fetch sessions', async (t) => {
  const { client } = await start()
  const hasSession: boolean[] = []
  for (const topic of [...many(7, long), 'a']) {
    hasSession.push((await client.request('Fetch', 11, fetchOf(topic, 1, { sessionEpoch: 0 }))).sessionId !== 0)
  }
  t.same(hasSession, [...many(6, () => true), false, true])
})

t.test('the oldest of the fetches that wait ends early when they take too much', async (t) => {
  const { cluster } = await start()
  const ended: number[] = []
  for (let number = 0; number < 4; number++) {
    const client = await cluster.connect(1, 'web')
    void client.send('Fetch', 11, fetchOf('a', 100, { maxWaitMs: 600_000 })).then(() => ended.push(number))
    await cluster.simulation.run(100)
  }
  t.same(ended, [0, 1])
})

for (const [kind, replicaId] of [
  ['consumer', -1],
  ['follower', 2],
] as const) {
  t.test(`a ${kind}'s fetch stops waiting when another connection uses or closes its session`, async (t) => {
    const { cluster, client } = await start()
    await cluster.start(2)
    await createReplicated(client, 'b', [1, 2])
    await cluster.simulation.run(1000)
    const { sessionId } = await client.request('Fetch', 11, fetchOf('b', 1, { replicaId, sessionEpoch: 0 }))
    const ended: number[] = []
    const endedAfter: string[] = []
    for (const sessionEpoch of [1, 2, 3, -1]) {
      const fetch = fetchOf('b', 1, { replicaId, sessionId, sessionEpoch, maxWaitMs: 600_000 })
      void (await cluster.connect(1, 'web')).send('Fetch', 11, fetch).then(() => ended.push(sessionEpoch))
      await cluster.simulation.run(100)
      endedAfter.push(ended.join())
    }
    t.same(endedAfter, ['', '1', '1,2', '1,2,3'])
  })
}

t.test('a request that would take too much of the heap once decoded closes its connection', async (t) => {
  const { cluster, client } = await start()
  const ask = (names: string[]) => ({ topics: names.map((name) => ({ name })), allowAutoTopicCreation: false })
  t.equal((await client.request('Metadata', 4, ask(many(300, String)))).topics.length, 300)
  for (const names of [many(500, String), many(11, long)]) {
    const other = await cluster.connect(1, 'web')
    void other.send('Metadata', 4, ask(names))
    await cluster.simulation.run(2000)
    t.ok(other.isClosed)
  }
})

t.test(
  'configs and partitions are refused when their parts of the heap are full, until some are deleted',
  async (t) => {
    const { client } = await start()
    const alter = async (number: number, configOperation = 0) => {
      const configs = [{ name: 'consumer.session.timeout.ms', configOperation, value: '50000' }]
      const resources = [{ resourceType: 32, resourceName: long(number), configs }]
      const { responses } = await client.request('IncrementalAlterConfigs', 1, { resources, validateOnly: false })
      return errorName(responses[0]!.errorCode)
    }
    t.same([await alter(0), await alter(1), await alter(2)], ['NONE', 'NONE', 'NONE'])
    t.same([await alter(3), await alter(0, 1), await alter(3)], ['POLICY_VIOLATION', 'NONE', 'NONE'])
    const create = async (name: string, numPartitions: number) => {
      const topics = [{ name, numPartitions, replicationFactor: 1, assignments: [], configs: [] }]
      const response = await client.request('CreateTopics', 7, { topics, timeoutMs: 1000, validateOnly: false })
      return response.topics[0]!.errorMessage
    }
    t.equal(await create('b', 50), null)
    t.match(await create('c', 10), /^Broker 1 would have more than the 56 replicas that its heap holds/)
    await client.request('DeleteTopics', 5, { topicNames: ['b'], timeoutMs: 1000 })
    t.equal(await create('c', 10), null)
  },
)

t.test('a broker without room for connections lets the command line in, and names who holds them', async (t) => {
  const { cluster } = await start()
  const gets = async (clientId: string) => {
    const client = await cluster.connect(1, clientId)
    void client.send('ApiVersions', 0, {})
    await cluster.simulation.run(3000)
    return !client.isClosed
  }
  const admitted: boolean[] = []
  for (let count = 0; count < 33; count++) admitted.push(await gets('leaky'))
  t.same([admitted.indexOf(false), await gets('milena')], [31, true])
  const listed = textOf(await cluster.simulation.complete(problemsAt(cluster, 1, 'milena')))
  t.match(listed, /connections_exhausted 1 client "leaky" at \S+ on PLAINTEXT holds 32 connections/)
  const spares = []
  for (let count = 0; count < 20; count++) {
    spares.push(await cluster.connect(1, 'milena'))
    await spares.at(-1)!.request('ApiVersions', 0, {})
  }
  await cluster.simulation.run(100)
  t.equal(spares.filter(({ isClosed }) => !isClosed).length, 16)
  await cluster.simulation.run(60_000)
  t.equal(spares.filter(({ isClosed }) => !isClosed).length, 0)
})

t.test('the client whose unfinished requests fill the memory for requests is named', async (t) => {
  const cluster = await SimulatedCluster.start(1, { 'queued.max.request.bytes': '1000000' })
  await (await cluster.connect(1, 'neighbour')).request('ApiVersions', 0, {})
  const client = await cluster.connect(1, 'slow')
  await client.request('ApiVersions', 0, {})
  const frame = Buffer.alloc(960_000)
  frame.writeInt32BE(980_000)
  client.write(frame)
  for (let seconds = 0; seconds < 660; seconds += 10) {
    client.write(new Uint8Array(1))
    await cluster.simulation.run(10_000)
  }
  const listed = textOf(await cluster.simulation.complete(problemsAt(cluster, 1, 'milena')))
  t.match(listed, /memory_exhausted 1 requests client "slow" at \S+ on PLAINTEXT holds 0\.9 MiB$/m)
})

t.test('an address that may have no connection gets no spare one', async (t) => {
  const { cluster, client } = await start()
  const configs = [
    { name: 'max.connections.per.ip.overrides', configOperation: 0, value: '10.9.9.9:1' },
    { name: 'max.connections.per.ip', configOperation: 0, value: '0' },
  ]
  const resources = [{ resourceType: 4, resourceName: '', configs }]
  await client.request('IncrementalAlterConfigs', 1, { resources, validateOnly: false })
  t.equal(await cluster.simulation.complete(problemsAt(cluster, 1, 'milena')), null)
})
