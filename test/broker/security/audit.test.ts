import { Readable } from 'node:stream'
import t, { type Test } from 'tap'
import { RESOURCE } from '../../../broker/metadata/image.ts'
import { catalogConfigs } from '../../../broker/metadata/reserved-topic-configs.ts'
import { formatRecord, parseRecord } from '../../../broker/security/audit/record.ts'
import { WINDOW_MS } from '../../../broker/security/audit/repeats.ts'
import { SPOOL_FILE } from '../../../broker/security/audit/spool.ts'
import { verifyAuditLog } from '../../../broker/security/audit/verify.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import type { Simulation } from '../../../host/simulated/simulation.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { AUDIT_TOPIC, CATALOG_TOPIC } from '../../../protocol/internal-topics.ts'
import { batchOf, type Client, SimulatedBroker } from '../../harness/broker.ts'
import { SimulatedCluster } from '../../harness/cluster.ts'
import { withConstants } from '../../harness/constants.ts'
import { logIn } from '../../harness/sasl-client.ts'
import { get, HTTP_PORT } from '../metrics/endpoints/scraper.ts'
import { allow, grant, SECURED, setConfig } from './secured.ts'

const AUDITED = { 'milena.audit.enable': 'true' }
const DENIED = ErrorCode.TOPIC_AUTHORIZATION_FAILED

const advance = (simulation: Simulation, ms: number) =>
  simulation.complete(sleep(simulation.node('client').host.timers, ms))

async function readLines(client: Client): Promise<string[]> {
  const lines: string[] = []
  for (;;) {
    const { read, highWatermark, errorCode } = await client.fetch(AUDIT_TOPIC, lines.length)
    if (errorCode !== ErrorCode.NONE) throw new Error(`the audit topic cannot be read: ${errorCode}`)
    lines.push(...read.map(({ value }) => Buffer.from(value!).toString()))
    if (lines.length >= highWatermark) return lines
  }
}

const recordsOf = (lines: readonly string[], event: string) =>
  lines.map((line) => JSON.parse(line)).filter((record) => record.event === event)

async function start(t: Test, properties = {}): Promise<SimulatedBroker> {
  const world = await SimulatedBroker.start(t, { ...AUDITED, ...properties })
  t.teardown(() => world.stop())
  await advance(world.simulation, 1000)
  return world
}

t.test('operations, denials and failed logins are recorded, without secrets or messages', async (t) => {
  const world = await start(t, SECURED)
  const admin = await logIn(await world.connect('tool'), 'admin')
  const alice = await logIn(await world.connect(), 'alice')
  await admin.createTopic('orders', 2, { 'retention.ms': '5000' })
  await admin.request('DeleteTopics', 5, { topicNames: ['absent'], timeoutMs: 10_000 })
  await grant(admin, allow('describe', 'topic', 'orders'))
  await setConfig(admin, RESOURCE.broker, '1', 'listener.name.plaintext.ssl.key.password', 'hunter2')
  await setConfig(admin, RESOURCE.topic, 'orders', 'pasword', 'hunter2')
  const secret = Buffer.from('hunter2')
  const upsertions = [{ name: 'bob\u2028', mechanism: 1, iterations: 4096, salt: secret, saltedPassword: secret }]
  await admin.request('AlterUserScramCredentials', 0, { deletions: [{ name: 'x', mechanism: 1 }], upsertions })
  for (let count = 0; count < 5; count++) await alice.produce('orders', batchOf(['hunter2']))
  await t.rejects(logIn(await world.connect(), 'alice', 'hunter2'))
  await advance(world.simulation, WINDOW_MS + 1000)
  const lines = await readLines(admin)
  t.notMatch(lines.join(), /hunter2|-secret|\u2028/)
  const [created, , acl] = recordsOf(lines, 'operation')
  t.has(created, { version: 1, node: 1, principal: 'User:admin', clientId: 'tool', listener: 'PLAINTEXT' })
  t.strictSame(created.resources, [
    { topic: 'orders', partitions: 2, replicationFactor: 1 },
    { topic: 'orders', config: 'retention.ms', value: '5000' },
  ])
  t.has(acl.resources[0], {
    permission: 'allow',
    principal: 'User:alice',
    operation: 'describe',
    resourceName: 'orders',
  })
  const outcomes = recordsOf(lines, 'outcome')
  t.equal(outcomes[0].operation, created.sequence)
  t.strictSame(outcomes[1].errors, [{ name: 'absent', error: 'UNKNOWN_TOPIC_OR_PARTITION' }])
  t.strictSame(
    [0, 1, 2, 4, 5].map((index) => outcomes[index].outcome),
    ['success', 'failure', 'success', 'failure', 'partial'],
  )
  const denials = recordsOf(lines, 'denial').map((one) => [
    one.principal,
    one.api,
    one.action,
    one.resourceName,
    one.count,
  ])
  t.strictSame(
    denials,
    [1, 4].map((count) => ['User:alice', 'Produce', 'write', 'orders', count]),
  )
  t.strictSame(
    recordsOf(lines, 'login-failure').map(({ user, mechanism }) => [user, mechanism]),
    [['alice', 'PLAIN']],
  )
  t.equal((await alice.fetch(AUDIT_TOPIC, 0)).errorCode, DENIED, 'reading needs an ACL')
  t.has(await verifyAuditLog(Readable.from(lines)), { isIntact: true, recordCount: lines.length })
})

t.test('a flood of different denials is summarized', async (t) => {
  const world = await start(t, SECURED)
  const alice = await logIn(await world.connect(), 'alice')
  await alice.request('Metadata', 4, { topics: Array.from({ length: 3000 }, (_, index) => ({ name: `t${index}` })) })
  await advance(world.simulation, WINDOW_MS + 1000)
  const denials = recordsOf(await readLines(await logIn(await world.connect(), 'admin')), 'denial')
  t.strictSame([denials.length, denials.at(-1).count, denials.at(-1).principal], [101, 2900, 'User:alice'])
})

for (const [who, properties] of Object.entries({ 'a super user': SECURED, 'a client without an authorizer': {} })) {
  t.test(`${who} cannot write, trim, reconfigure or delete the audit topic`, async (t) => {
    const world = await start(t, { ...properties, 'log.retention.check.interval.ms': '1000' })
    const client = await world.connect('__admin_client')
    if (properties === SECURED) await logIn(client, 'admin')
    const name = AUDIT_TOPIC
    const { topicId } = (await client.request('Metadata', 12, { topics: [{ name }] })).topics[0]!
    const timeoutMs = 10_000
    const topicData = [{ topicId, partitionData: [{ index: 0, records: batchOf(['forged']) }] }]
    const producer = { producerId: 1n, producerEpoch: 0 }
    const responses = [
      await client.produce(name, batchOf(['forged'])),
      await client.request('Produce', 13, {
        transactionalId: `__milena_broker:1:${topicId}`,
        acks: 1,
        timeoutMs,
        topicData,
      }),
      await client.request('DeleteRecords', 2, {
        topics: [{ name, partitions: [{ partitionIndex: 0, offset: -1n }] }],
        timeoutMs,
      }),
      await client.request('DeleteTopics', 5, { topicNames: [name], timeoutMs }),
      await client.request('DeleteTopics', 6, { topics: [{ topicId }], timeoutMs }),
      await client.request('CreatePartitions', 3, {
        topics: [{ name, count: 2, assignments: null }],
        timeoutMs,
        validateOnly: false,
      }),
      await client.request('AlterConfigs', 2, {
        resources: [{ resourceType: RESOURCE.topic, resourceName: name, configs: [] }],
        validateOnly: false,
      }),
      { errorCode: await setConfig(client, RESOURCE.topic, name, 'retention.ms', '1') },
      await client.request('WriteTxnMarkers', 1, {
        markers: [
          { ...producer, transactionResult: false, coordinatorEpoch: 0, topics: [{ name, partitionIndexes: [0] }] },
        ],
      }),
      await client.request('AddPartitionsToTxn', 4, {
        transactions: [{ transactionalId: 't', ...producer, verifyOnly: false, topics: [{ name, partitions: [0] }] }],
      }),
    ]
    for (const [index, response] of responses.entries()) {
      const text = JSON.stringify(response, (_key, value) => (typeof value === 'bigint' ? 0 : value))
      t.match(text, new RegExp(`rrorCode":${DENIED}\\b`), `request ${index}`)
    }
    for (const reserved of [CATALOG_TOPIC, '__milena.catalog']) await t.rejects(client.createTopic(reserved), /: 29/)
    const defaults = {
      'log.retention.ms': '1',
      'log.retention.bytes': '1',
      'message.max.bytes': '1',
      'log.roll.ms': '1',
    }
    for (const [key, value] of Object.entries(defaults))
      t.equal(await setConfig(client, RESOURCE.broker, '', key, value), 0)
    await advance(world.simulation, 120_000)
    const lines = await readLines(client)
    t.equal(recordsOf(lines, 'outcome').length, 4)
    t.has(await verifyAuditLog(lines), { isIntact: true, chains: [{ firstSequence: 0 }] })
  })
}

t.test('the chain continues through crashes, and no operation takes effect unrecorded', async (t) => {
  const world = await start(t)
  for (let round = 0; round < 8; round++) {
    const client = await world.connect()
    const topics = [{ name: `t${round}`, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }]
    const creation = client.send('CreateTopics', 7, { topics, validateOnly: false })
    await (round % 2 === 0 ? world.simulation.complete(creation) : advance(world.simulation, round))
    world.node.crash()
    await world.restart()
  }
  await advance(world.simulation, 1000)
  const client = await world.connect()
  const lines = await readLines(client)
  const recorded = recordsOf(lines, 'operation').map(({ resources }) => resources[0].topic)
  const created = (await client.request('Metadata', 12, { topics: null })).topics.filter((one) => !one.isInternal)
  t.ok(created.length >= 4)
  t.strictSame(
    created.filter(({ name }) => !recorded.includes(name)),
    [],
  )
  const { problems, chains } = await verifyAuditLog(lines)
  t.strictSame([problems, chains.length], [[], 1])
})

t.test('operations go on while the spool file cannot be written, and their records are kept', async (t) => {
  const world = await start(t)
  const client = await world.connect()
  world.node.disk.fault = (_operation, path) => (path.includes(SPOOL_FILE) ? 'failed' : null)
  await client.createTopic('during')
  t.match(world.logLines(), /the audit spool file cannot be written/)
  world.node.disk.fault = null
  await client.createTopic('after')
  world.node.crash()
  await world.restart()
  await advance(world.simulation, 1000)
  const lines = await readLines(await world.connect())
  const recorded = recordsOf(lines, 'operation').map(({ resources }) => resources[0].topic)
  t.strictSame([...new Set(recorded)], ['during', 'after'])
  const { problems, chains } = await verifyAuditLog(lines)
  t.strictSame([problems, chains.length], [[], 1])
})

t.test('records wait in a bounded file until the topic exists, and every node writes to it', async (t) => {
  using _ = withConstants({ auditSpoolSize: 65_536 })
  const properties = { ...AUDITED, 'offsets.topic.replication.factor': 2 }
  const cluster = await SimulatedCluster.start(1, properties)
  const first = await cluster.connect(1)
  for (let count = 0; count < 40; count++) await first.request('DeleteGroups', 2, { groupsNames: ['g'.repeat(900)] })
  await cluster.stop(1)
  for (const id of [1, 2]) await cluster.start(id)
  await advance(cluster.simulation, 20_000)
  const second = await cluster.connect(2)
  await second.createTopic('forwarded')
  await advance(cluster.simulation, 1000)
  const { topics } = await second.request('Metadata', 12, { topics: [{ name: AUDIT_TOPIC }] })
  const lines = await readLines(await cluster.connect(topics[0]!.partitions[0]!.leaderId))
  const ofGroups = lines.filter((line) => line.includes('"api":"DeleteGroups"')).length
  const [dropped] = recordsOf(lines, 'records-dropped')
  t.ok(ofGroups > 30 && ofGroups < 80, `${ofGroups} records were kept`)
  t.equal(dropped.count, 80 - ofGroups + 1, 'the others are counted, with node-stop')
  const creations = recordsOf(lines, 'operation').filter(({ resources }) => resources[0].topic === 'forwarded')
  t.strictSame(creations.map(({ node, forwarded }) => [node, forwarded]).sort(), [
    [1, true],
    [2, undefined],
  ])
  const { problems, chains } = await verifyAuditLog(lines)
  t.strictSame([problems, chains.length], [[], 2])
  for (const id of [2, 1]) await cluster.stop(id)
})

t.test('verification finds changed, removed, reordered and replaced records, and tolerates repetitions', async (t) => {
  const recordAfter = (line: string | undefined, event: string) => {
    const last = line === undefined ? undefined : parseRecord(line)
    if (typeof last === 'string') throw new Error(last)
    const place = { node: 1, chain: 'c', time: '', sequence: (last?.sequence ?? -1) + 1, previous: last?.hash ?? null }
    return formatRecord(place, { event }).line
  }
  const a = recordAfter(undefined, 'a')
  const b = recordAfter(a, 'b')
  const c = recordAfter(b, 'c')
  const problems = async (...lines: string[]) => (await verifyAuditLog(lines)).problems
  t.strictSame(await problems(a, b, a, b, '', `${c}\r`), [])
  t.strictSame(await problems(a, b.replace('"b"', '"x"')), ['line 2: its content does not match its hash'])
  t.strictSame(await problems(a, c), ['line 2: node 1 lacks the records 1 to 1'])
  t.strictSame(await problems(b, a), ['line 2: record 0 of node 1 comes after record 1'])
  t.strictSame(await problems(a, recordAfter(a, 'x'), c), [
    'line 3: record 2 of node 1 does not follow the one before it',
  ])
  t.strictSame(await problems(a, b, recordAfter(a, 'x')), ['line 3: node 1 has two different records 1'])
  t.strictSame(await problems('{}'), ['line 1: it is not an audit record'])
})

t.test('a client that poses as a broker cannot create the catalog with configs that lose its entries', async (t) => {
  const impostor = await (await start(t)).connect('broker-1')
  for (const configs of [{}, { ...catalogConfigs(1), 'cleanup.policy': 'delete' }]) {
    await t.rejects(impostor.createTopic(CATALOG_TOPIC, 1, configs), new RegExp(`: ${DENIED} `))
  }
})

t.test('a metric counts the records that a full spool drops', async (t) => {
  using _ = withConstants({ auditSpoolSize: 65_536 })
  const world = await start(t, {
    'offsets.topic.replication.factor': 2,
    'milena.http.listeners': `http://0.0.0.0:${HTTP_PORT}`,
  })
  const client = await world.connect()
  for (let count = 0; count < 60; count++) await client.request('DeleteGroups', 2, { groupsNames: ['g'.repeat(900)] })
  t.match(await get(world, '/metrics'), /^milena_audit_dropped_records_total [1-9]/m)
})

t.test('neither padding nor a flood of requests keeps an operation out of the log', async (t) => {
  using _ = withConstants({ auditSpoolSize: 65_536 })
  const world = await start(t)
  const names = (count: number) => Array.from({ length: count }, (_, index) => `${index}${'x'.repeat(990)}`)
  const client = await world.connect()
  await client.createTopic('orders')
  const deletion = async (topicNames: string[]) => {
    const sender = await world.connect()
    return () => sender.send('DeleteTopics', 5, { topicNames, timeoutMs: 10_000 })
  }
  t.equal(await world.simulation.complete((await deletion([...names(4500), 'orders']))()), null)
  t.equal((await client.fetch('orders', 0)).errorCode, ErrorCode.NONE, 'the padded request was not run')

  const flood = [await deletion(names(100)), await deletion(names(100)), await deletion(['orders'])]
  await world.simulation.complete(Promise.all(flood.map((send) => send())))
  await advance(world.simulation, 1000)
  const lines = await readLines(client)
  const deletions = recordsOf(lines, 'operation').filter(({ api }) => api === 'DeleteTopics')
  t.equal(deletions.filter(({ resources }) => resources[0].topic === 'orders').length, 1)
  t.strictSame([deletions.length, recordsOf(lines, 'records-dropped')], [4, []])
})
