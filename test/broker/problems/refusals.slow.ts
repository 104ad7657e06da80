// What a node keeps refusing is a problem: on the Kafka wire, before a login, over HTTP and between nodes.

import t from 'tap'
import { loadOperatorCalls } from '../../../broker/api/handlers/cluster/milena-call.ts'
import { listProblems } from '../../../client/admin/problems.ts'
import { PROBE_MARK } from '../../../host/probe-mark.ts'
import { batchOf, SimulatedBroker } from '../../harness/broker.ts'
import { SimulatedCluster } from '../../harness/cluster.ts'
import { logIn } from '../../harness/sasl-client.ts'
import { SqsClient } from '../../service/api/sqs/sqs-client.ts'
import { QueueCluster } from '../../service/queues/queue-cluster.ts'
import { allow, grant, SECURED } from '../security/secured.ts'

await loadOperatorCalls()

async function forAMinute(simulation, step: (round: number) => Promise<unknown>): Promise<void> {
  for (let round = 0; round < 12; round++) {
    await step(round)
    await simulation.run(5000)
  }
}

const linesOf = (problems): string[] =>
  problems
    .filter(({ name }) => name.endsWith('_refused'))
    .map(
      ({ name, subjectType, subjectId, part, detail }) => `${name} ${subjectType} ${subjectId} | ${part} | ${detail}`,
    )
    .sort()

const kindsSeenBy = async (client) =>
  (await listProblems({ toBroker: (_id, name, request) => client.request(name, 0, request) }, [1])).kinds

const problemsIn = async (client) =>
  (await kindsSeenBy(client)).flatMap(({ name, findings }) => findings.map((finding) => ({ name, ...finding })))

const listed = async (client) => linesOf(await problemsIn(client))

t.test('Kafka requests are listed with their client, subject and error, until they succeed', async (t) => {
  const world = await SimulatedBroker.start(t, { 'auto.create.topics.enable': 'false' })
  const { simulation } = world
  const [app, doctor] = [await world.connect('app'), await world.connect(PROBE_MARK)]
  const topicId = await app.createTopic('small', 1, { 'max.message.bytes': '100' })
  await app.createTopic('keyed', 1, { 'cleanup.policy': 'compact' })
  await app.request('FindCoordinator', 3, { key: 'g', keyType: 0 })
  const protocols = [{ name: 'range', metadata: new Uint8Array() }]
  await forAMinute(simulation, async (round) => {
    const partitionData = [{ index: 0, records: batchOf(['x'.repeat(200)]) }]
    await app.request('Produce', 13, { acks: -1, timeoutMs: 1000, topicData: [{ topicId, partitionData }] })
    const unacknowledged = await world.connect('acks0')
    await unacknowledged.produce('keyed', batchOf(['no key']), { acks: 0 }).catch(() => {})
    await app.request('Metadata', 12, { topics: [{ name: 'typo' }, { name: `once-${round}` }] })
    await doctor.request('Metadata', 12, { topics: [{ name: 'probed' }] })
    const join = { groupId: 'g', sessionTimeoutMs: 1, memberId: '', protocolType: 'consumer', protocols }
    await app.request('JoinGroup', 3, { ...join, rebalanceTimeoutMs: 1000 })
    await app.request('Heartbeat', 3, { groupId: 'g', generationId: 1, memberId: 'gone' })
    const topics = [{ name: `new-${round}`, numPartitions: 1, replicationFactor: 3, assignments: [], configs: [] }]
    await app.request('CreateTopics', 7, { topics, timeoutMs: 1000, validateOnly: false })
  })
  t.match(await listed(app), [
    /^requests_refused group g \| JoinGroup: INVALID_SESSION_TIMEOUT \| client "app" at \S+ on PLAINTEXT$/,
    'requests_refused node 1 | CreateTopics: INVALID_REPLICATION_FACTOR | client "app"',
    'requests_refused topic keyed | Produce: INVALID_RECORD | client "acks0"',
    'requests_refused topic small | Produce: MESSAGE_TOO_LARGE | client "app"',
    'requests_refused topic typo | Metadata: UNKNOWN_TOPIC_OR_PARTITION | client "app"',
  ])
  await simulation.run(30_000)
  t.strictSame(await listed(app), [])
  await world.stop()
})

t.test('denials and failed logins are listed, and each caller sees only its part', async (t) => {
  const world = await SimulatedBroker.start(t, SECURED)
  const { simulation } = world
  const admin = await logIn(await world.connect('operator'), 'admin')
  const alice = await logIn(await world.connect('app'), 'alice')
  for (const name of ['payroll', 'orders']) await admin.createTopic(name)
  await grant(admin, allow('describe', 'topic', 'orders'))
  await forAMinute(simulation, async () => {
    for (const name of ['payroll', 'orders']) await alice.produce(name, batchOf(['x']))
    await logIn(await world.connect('stale'), 'alice', 'old').catch(() => {})
    await logIn(await world.connect('swapped'), 'her-password', 'alice').catch(() => {})
    await logIn(await world.connect('broker-2'), 'admin', 'old').catch(() => {})
    const oversized = await world.connect()
    oversized.write(Uint8Array.of(0x7f, 0, 0, 0))
  })
  const all = await listed(admin)
  t.match(all, [
    /^connections_refused node 1 \| a frame of \d+ bytes .*sasl.server.max.receive.size/,
    /^connections_refused node 1 \| a login has failed: .*password \| client "stale" .*: as alice$/,
    /^nodes_refused node 1 \| a login has failed: .* client "broker-2" .*: as admin$/,
    'requests_refused topic orders | Produce: may not write the topic | client "app" of User:alice',
    'requests_refused topic payroll | Produce: may not write the topic | client "app" of User:alice',
  ])
  t.has(await kindsSeenBy(alice), [
    { name: 'requests_refused', severity: 'warning', findings: [{ subjectId: 'orders', detail: '' }] },
  ])
  await world.stop()
})

t.test('a name that no account has is not shown', async (t) => {
  const world = await SimulatedBroker.start(t, SECURED)
  await forAMinute(world.simulation, async () => logIn(await world.connect('app'), 'secret', 'alice').catch(() => {}))
  t.match(await listed(await logIn(await world.connect(), 'admin')), [
    /a login has failed: [^|]*password \| client "app" at \S+ on \w+$/,
  ])
  await world.stop()
})

t.test('a connection limit is listed', async (t) => {
  const world = await SimulatedBroker.start(t, { 'max.connections.per.ip': '1' })
  const first = await world.connect()
  await forAMinute(world.simulation, () => world.connect())
  t.match(await listed(first), [/^connections_refused .*max.connections.per.ip \| a client at/])
  await world.stop()
})

t.test('too few replicas are listed, and so is a second node with an id, but no former leader', async (t) => {
  const cluster = await SimulatedCluster.start(3, { 'min.insync.replicas': '2' })
  const { simulation } = cluster
  const [app, stale] = [await cluster.connect(2, 'app'), await cluster.connect(1, 'stale')]
  const assignments = [{ partitionIndex: 0, brokerIds: [2, 3] }]
  const topics = [{ name: 't', numPartitions: -1, replicationFactor: -1, assignments, configs: [] }]
  await app.request('CreateTopics', 7, { topics, timeoutMs: 10_000, validateOnly: false })
  await cluster.stop(3)
  let isTwinUp = false
  await forAMinute(simulation, async () => {
    await app.produce('t', batchOf(['x']))
    await stale.produce('t', batchOf(['x']))
    if (isTwinUp) return
    isTwinUp = true
    cluster.launch(4, { 'node.id': '2' }).catch(() => {
      isTwinUp = false
    })
  })
  t.match(await listed(stale), [
    'nodes_refused node 1 | BrokerRegistration: DUPLICATE_BROKER_REGISTRATION | client "broker-2"',
    'requests_refused topic t | Produce: NOT_ENOUGH_REPLICAS | client "app"',
  ])
  t.equal((await problemsIn(stale)).find(({ name }) => name === 'requests_refused').cause, 'broker_down')
})

t.test('REST, SQS and registry calls are listed, also the entries of a batch', async (t) => {
  const cluster = await QueueCluster.start(1)
  const { admin, nodes } = cluster
  const sqs = await SqsClient.of(cluster)
  const jobs = await sqs.createQueue('jobs')
  const forged = new SqsClient(cluster, admin, { access: sqs.key.secret, secret: sqs.key.access })
  const reader = await admin.addUser('ada', 'read-only', 'other')
  await forAMinute(nodes.simulation, async (round) => {
    await sqs.call('GetQueueUrl', { QueueName: 'typo' })
    await sqs.call('GetQueueUrl', { QueueName: `once-${round}` })
    await jobs.ok('SendMessageBatch', { Entries: [{ Id: 'a', MessageBody: '\0' }] })
    await forged.call('ListQueues')
    await reader.call('GET', '/milena/v1/problems')
    await admin.call('POST', '/milena/v1/registry/subjects/s/versions', { schema: 'no schema' })
    await admin.call('GET', '/milena/v1/registry/config/s')
  })
  const all = await listed(await nodes.connect(1))
  t.match(all, [
    /GET \/milena\/v1\/problems: status 403.* of RestUser:ada .*needs the role/,
    /POST \/subjects\/\{subject\}\/versions: status 422, code 42201 \| .*subjects\/s\/versions/,
    /SQS GetQueueUrl: QueueDoesNotExist \| .* of RestUser:admin .*: typo: /,
    /SQS ListQueues: (InvalidClientTokenId|IncompleteSignature)/,
    /SQS SendMessageBatch: InvalidMessageContents \| .*\/jobs: /,
  ])
  t.notMatch(all.join(), sqs.key.secret)
})
