// A client that creates state for each request reaches a limit, is listed, and leaves the other clients working.

import t from 'tap'
import { loadOperatorCalls } from '../../../broker/api/handlers/cluster/milena-call.ts'
import { errorName } from '../../../protocol/error-codes.ts'
import { batchOf, type Client } from '../../harness/broker.ts'
import { SimulatedCluster } from '../../harness/cluster.ts'
import { createReplicated } from '../../harness/nodes.ts'
import { problemsAt, textOf } from '../../harness/problems.ts'

await loadOperatorCalls()

const METRICS = { 'milena.http.listeners': 'http://:9644' }

async function listed(cluster: SimulatedCluster, id = 1): Promise<string> {
  await cluster.simulation.run(2000)
  const problems = await cluster.simulation.complete(problemsAt(cluster, id))
  return textOf(problems!.filter(({ name }) => name.startsWith('client_state')))
}

async function metric(cluster: SimulatedCluster, id: number, series: string): Promise<number> {
  const { body } = await cluster.simulation.complete(cluster.node(id).http.request(9644, 'GET', '/metrics'))
  const line = String(body)
    .split('\n')
    .find((one) => one.startsWith(`${series} `))
  return Number(line?.slice(series.length))
}

/** The first batch of a new producer. */
async function firstBatch(client: Client, timestamp: number): Promise<Uint8Array> {
  const { producerId } = await client.request('InitProducerId', 2, { transactionalId: null, transactionTimeoutMs: 1 })
  return batchOf(['click'], { producerId, producerEpoch: 0, baseSequence: 0, timestamp })
}

async function produce(client: Client, name: string, records: Uint8Array): Promise<string | number> {
  const topicData = [{ name, partitionData: [{ index: 0, records }] }]
  const response = await client.request('Produce', 9, { acks: -1, timeoutMs: 10_000, topicData })
  const { errorCode, baseOffset } = response.responses[0]!.partitionResponses[0]!
  return errorCode === 0 ? Number(baseOffset) : errorName(errorCode)
}

t.test('a new producer for each request is refused and listed, and a follower with less room takes over', async (t) => {
  const cluster = await SimulatedCluster.start(3, { ...METRICS, 'milena.max.producer.ids': '50' })
  const { simulation } = cluster
  await cluster.stop(2)
  await cluster.start(2, { 'milena.max.producer.ids': '10' })
  const client = await cluster.connect(1, 'web')
  await createReplicated(client, 'clicks', [1, 2, 3])
  await simulation.run(2000)
  const batches: Uint8Array[] = []
  const outcomes: (string | number)[] = []
  for (let count = 0; count < 52; count++) {
    batches.push(await firstBatch(client, cluster.node(1).host.clock.now()))
    outcomes.push(await produce(client, 'clicks', batches[count]!))
  }
  await firstBatch(await cluster.connect(1, 'neighbour'), 0)
  t.same(outcomes.slice(49), [49, 'THROTTLING_QUOTA_EXCEEDED', 'THROTTLING_QUOTA_EXCEEDED'])
  t.match(
    await listed(cluster),
    /client_state_refused 1 producers 100 % of the limit, most in topic clicks, lately created by client "web" at /,
  )
  t.equal(await metric(cluster, 1, 'kafka_server_replicamanager_produceridcount'), 50)
  t.equal(await metric(cluster, 1, 'milena_client_state_refusals_total{kind="producers"}'), 2)
  t.equal(await metric(cluster, 2, 'kafka_server_replicamanager_produceridcount'), 13)
  t.equal(await metric(cluster, 2, 'milena_producer_evictions_total'), 37)

  await cluster.stop(1)
  await simulation.run(3000)
  const successor = await cluster.connect(2, 'web')
  t.equal(await produce(successor, 'clicks', batches[5]!), 'REQUEST_TIMED_OUT')
  await simulation.run(100)
  t.equal(await produce(successor, 'clicks', batches[5]!), 5, 'a retry gets the offset of its original')
  await simulation.run(320_000)
  const later = await cluster.connect(2, 'web')
  t.equal(await produce(later, 'clicks', batches[50]!), 50, 'a refused producer gets in once others are idle')
})

const ROOM = 200_000
const ONE_NODE = {
  ...METRICS,
  'milena.max.coordinator.bytes': String(ROOM),
  'group.initial.rebalance.delay.ms': '0',
  'offsets.topic.num.partitions': '2',
  'transaction.state.log.num.partitions': '2',
  'share.coordinator.state.topic.num.partitions': '2',
}

async function startNode(properties = {}) {
  const cluster = await SimulatedCluster.start(1, { ...ONE_NODE, ...properties })
  const connect = async () => {
    await cluster.simulation.run(2000)
    return requestsOf(await cluster.connect(1, 'web'))
  }
  const client = await cluster.connect(1)
  await client.createTopic('a')
  await client.createTopic('wide', 50)
  for (const keyType of [0, 1]) await client.request('FindCoordinator', 3, { key: 'any', keyType })
  return { cluster, connect, web: await connect() }
}

/** Each request resolves to the name of its error. */
function requestsOf(client: Client) {
  const ask = async (api, version, request) => errorName((await client.request(api, version, request)).errorCode)
  const protocols = [{ name: 'range', metadata: new Uint8Array() }]
  return {
    client,
    async commit(groupId: string, name = 'a', committedMetadata = '') {
      const topics = [{ name, partitions: [{ partitionIndex: 0, committedOffset: 7n, committedMetadata }] }]
      const response = await client.request('OffsetCommit', 8, { groupId, memberId: '', topics })
      return errorName(response.topics[0]!.partitions[0]!.errorCode)
    },
    initialize: (transactionalId: string) => ask('InitProducerId', 2, { transactionalId, transactionTimeoutMs: 1000 }),
    classic: (groupId: string) =>
      ask('JoinGroup', 5, { groupId, sessionTimeoutMs: 45_000, memberId: '', protocolType: 'consumer', protocols }),
    oldClassic: (groupId: string) =>
      ask('JoinGroup', 2, { groupId, sessionTimeoutMs: 45_000, memberId: '', protocolType: 'consumer', protocols }),
    consumer: (groupId: string, memberId = 'm', subscribedTopicNames = ['a']) =>
      ask('ConsumerGroupHeartbeat', 1, {
        ...{ groupId, memberId, memberEpoch: 0, rebalanceTimeoutMs: 1000 },
        ...{ subscribedTopicNames, topicPartitions: [] },
      }),
    share: (groupId: string, topic = 'a') =>
      ask('ShareGroupHeartbeat', 1, { groupId, memberId: 'm', memberEpoch: 0, subscribedTopicNames: [topic] }),
    streams: (groupId: string) =>
      ask('StreamsGroupHeartbeat', 0, {
        ...{ groupId, memberId: 'm', memberEpoch: 0, rebalanceTimeoutMs: 1000, processId: 'p' },
        ...{ activeTasks: [], standbyTasks: [], warmupTasks: [], endpointInformationEpoch: 0 },
        topology: { epoch: 0, subtopologies: [] },
      }),
  }
}

/** Resolves to the number of successes, and to the error that has ended them. */
async function untilRefused(create: (id: string) => Promise<string>, success = 'NONE') {
  for (let count = 0; count < 1000; count++) {
    const error = await create(`request-${count}`)
    if (error !== success) return [count, error]
  }
  return [1000, success]
}

t.test('a group for each request is refused, and deleting groups makes room', async (t) => {
  const { cluster, web } = await startNode()
  t.same(await untilRefused(web.commit), [60, 'POLICY_VIOLATION'])
  for (const kind of ['classic', 'consumer', 'share', 'streams'] as const) {
    t.equal(await web[kind]('new'), 'POLICY_VIOLATION', kind)
  }
  t.same([await web.commit('request-0'), await web.commit('request-0', 'wide')], ['NONE', 'NONE'])
  t.same([await web.consumer('request-1'), await web.initialize('new')], ['NONE', 'NONE'])
  t.match(await listed(cluster), /client_state_refused 1 groups \d+ % of the limit, lately created by client "web" at /)
  t.equal(await metric(cluster, 1, 'milena_client_state_refusals_total{kind="groups"}'), 5)
  const groupsNames = Array.from({ length: 58 }, (_, index) => `request-${index + 2}`)
  await web.client.request('DeleteGroups', 2, { groupsNames })
  t.same([await web.commit('new'), await listed(cluster)], ['NONE', ''])
  t.ok((await metric(cluster, 1, 'milena_client_state_usage_ratio{kind="groups"}')) < 0.06)
})

t.test('a broker that starts far over its limit serves what it has, and refuses further offsets', async (t) => {
  const { cluster, connect, web } = await startNode()
  t.equal(await web.initialize('old'), 'NONE')
  t.same(await untilRefused((id) => web.commit(id, 'a', 'x'.repeat(4000))), [17, 'POLICY_VIOLATION'])
  await cluster.stop(1)
  await cluster.start(1, { 'milena.max.coordinator.bytes': '1000' })
  const again = await connect()
  const { topics } = await again.client.request('OffsetFetch', 7, { groupId: 'request-16', topics: null })
  t.equal(topics[0]!.partitions[0]!.committedOffset, 7n)
  t.same([await again.commit('request-16'), await again.initialize('old')], ['NONE', 'NONE'])
  const refused = [await again.commit('request-16', 'wide'), await again.commit('new'), await again.initialize('new')]
  t.same(refused, Array(3).fill('POLICY_VIOLATION'))
  t.notMatch(await listed(cluster), 'created by', 'a client that is only refused is not blamed')
})

t.test('a transactional id for each request is refused until ids expire', async (t) => {
  const { cluster, web } = await startNode({
    'transactional.id.expiration.ms': '60000',
    'transaction.remove.expired.transaction.cleanup.interval.ms': '10000',
  })
  t.same(await untilRefused(web.initialize), [262, 'POLICY_VIOLATION'])
  t.same([await web.initialize('request-0'), await web.commit('new')], ['NONE', 'NONE'])
  t.match(await listed(cluster), /client_state_refused 1 transactional ids .* by client "web" at /)
  await cluster.simulation.run(80_000)
  t.equal(await web.initialize('new'), 'NONE')
})

for (const [kind, success] of [
  ['consumer', 'NONE'],
  ['classic', 'MEMBER_ID_REQUIRED'],
] as const) {
  t.test(`a member of a ${kind} group for each request is refused until sessions expire`, async (t) => {
    const { cluster, web } = await startNode({ 'milena.max.coordinator.bytes': String(2 * ROOM) })
    await web[kind]('small', 'first')
    const [count, error] = await untilRefused((id) => web[kind]('crowd', id), success)
    t.same([count > 100 && count < 170, error], [true, 'GROUP_MAX_SIZE_REACHED'], `${count} members`)
    t.equal(await web[kind]('small', 'second'), success)
    if (kind === 'consumer') t.equal(await web.consumer('crowd', 'request-0'), 'NONE', 'a member can join again')
    t.match(await listed(cluster), /client_state_refused 1 group members .* by client "web" at /)
    await cluster.simulation.run(50_000)
    t.equal(await web[kind]('crowd', 'late'), success)
  })
}

t.test('a share group for each request is refused when its partitions have no room', async (t) => {
  const { cluster, web } = await startNode({ 'milena.max.coordinator.bytes': String(6 * ROOM) })
  t.same(await untilRefused((id) => web.share(id, 'wide')), [5, 'POLICY_VIOLATION'])
  t.equal(await web.share('request-0', 'wide'), 'NONE')
  t.match(await listed(cluster), /client_state_refused 1 share partitions .* most in group request-\d/)
})

t.test('long ids use up the limit by their bytes', async (t) => {
  const { web } = await startNode()
  const long = (id: string) => id.padEnd(10_000, 'x')
  t.same(await untilRefused((id) => web.commit(long(id))), [8, 'POLICY_VIOLATION'])
  t.same(await untilRefused((id) => web.initialize(long(id))), [1, 'POLICY_VIOLATION'])
  const { transactionStates } = await web.client.request('ListTransactions', 0, {
    stateFilters: [],
    producerIdFilters: [],
  })
  t.equal(transactionStates[0]!.transactionalId, long('request-0'))
  t.same(
    [await web.consumer('new', long('member')), await web.initialize(long('request-0'))],
    ['POLICY_VIOLATION', 'NONE'],
  )
})

t.test('offsets and members that exist grow only up to the ceiling, and go on unchanged', async (t) => {
  const { web } = await startNode()
  for (let count = 0; count < 40; count++) await web.commit(`request-${count}`)
  const topics = (count: number) => Array.from({ length: count }, (_, index) => `topic-${index}`)
  t.equal(await web.consumer('member', 'm', topics(100)), 'NONE')
  const [count, error] = await untilRefused((id) => web.commit(id, 'a', 'x'.repeat(4000)))
  t.same([count > 15 && count < 25, error], [true, 'POLICY_VIOLATION'], `${count} offsets`)
  t.same([await web.commit('request-0', 'a', 'y'.repeat(4000)), await web.commit('request-39')], ['NONE', 'NONE'])
  const joined = [await web.consumer('member', 'm', topics(1000)), await web.consumer('member', 'm', topics(100))]
  t.same(joined, ['COORDINATOR_NOT_AVAILABLE', 'NONE'])
})

t.test('groups of every type give back all that they have counted', async (t) => {
  const { cluster, web } = await startNode()
  const usage = (kind: string) => metric(cluster, 1, `milena_client_state_usage_ratio{kind="${kind}"}`)
  const kinds = ['consumer', 'share', 'streams', 'oldClassic'] as const
  const idle = await usage('group members')
  for (const kind of kinds) t.equal(await web[kind](kind), 'NONE')
  t.ok((await usage('group members')) > idle + 0.05)
  await cluster.simulation.run(120_000)
  await web.client.request('DeleteGroups', 2, { groupsNames: [...kinds] })
  await cluster.simulation.run(10_000)
  t.same([await usage('groups'), await usage('group members'), await usage('share partitions')], [0, idle, 0])
})

t.test('a topic for each request is not created beyond the limit, except by hand', async (t) => {
  const { cluster, web } = await startNode({ 'milena.max.partitions.for.auto.create': '60' })
  const ask = async (name: string) => {
    const { topics } = await web.client.request('Metadata', 4, { topics: [{ name }], allowAutoTopicCreation: true })
    return errorName(topics[0]!.errorCode)
  }
  t.same(await untilRefused(ask), [5, 'UNKNOWN_TOPIC_OR_PARTITION'])
  t.match(await listed(cluster), /client_state_refused 1 topics 100 % of the limit, lately created by client "web" at /)
  await web.client.createTopic('wanted')
  t.equal(await ask('wanted'), 'NONE')
})
