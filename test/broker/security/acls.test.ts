// What the conformance run cannot show of ACLs: sessions, work on a client's behalf, clusters, and the reasons of
// decisions. The response of each API to each permission is compared with Kafka's in test/conformance/acls/.

import t, { type Test } from 'tap'
import { BrokerConfig } from '../../../broker/config/broker-config.ts'
import { checkProperties } from '../../../broker/config/properties.ts'
import { matchesHost } from '../../../broker/metadata/acl-hosts.ts'
import { MetadataDelta } from '../../../broker/metadata/delta.ts'
import { VIEW_SOURCE } from '../../../broker/metadata/derived-topics.ts'
import { MetadataImage, RESOURCE } from '../../../broker/metadata/image.ts'
import { newRecord } from '../../../broker/metadata/records.ts'
import { Access } from '../../../broker/security/acl/access.ts'
import { Authorizer } from '../../../broker/security/acl/authorizer.ts'
import { NO_AUDIT } from '../../../broker/security/audit/audit.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { PERMISSION } from '../../../protocol/acl.ts'
import { CONTROLLER_ANNOTATIONS } from '../../../protocol/controller-annotations.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { CATALOG_TOPIC, METADATA_TOPIC_ID } from '../../../protocol/internal-topics.ts'
import { REJECT } from '../../../protocol/share-record-state.ts'
import { batchOf, type Client, SimulatedBroker } from '../../harness/broker.ts'
import { SimulatedCluster } from '../../harness/cluster.ts'
import { logIn } from '../../harness/sasl-client.ts'
import { acknowledge, batch, fetch, joined, PROPERTIES, prepareGroup } from '../delivery/share/harness.ts'
import { allow, grant, revoke, SECURED, setConfig } from './secured.ts'

const { NONE, TOPIC_AUTHORIZATION_FAILED: DENIED } = ErrorCode

async function start(t: Test, properties = {}) {
  const world = await SimulatedBroker.start(t, { ...SECURED, ...properties })
  t.teardown(() => world.stop())
  const admin = await logIn(await world.connect(), 'admin')
  const alice = await logIn(await world.connect(), 'alice')
  const advance = (ms: number) => world.simulation.complete(sleep(world.node.host.timers, ms))
  return { world, admin, alice, advance }
}

async function topicNames(client: Client): Promise<string[]> {
  const { topics } = await client.request('Metadata', 12, { topics: null })
  return topics
    .map(({ name }) => name ?? '')
    .filter((name) => !name.startsWith('__'))
    .sort()
}

t.test('mistakes in the properties of the authorizer stop the start', async (t) => {
  t.strictSame(checkProperties({ 'super.users': 'User:CN=a,O=b; User:c' }), { errors: [], warnings: [] })
  for (const value of ['admin', 'User:a,User:b', 'User:']) {
    const properties = {
      'super.users': value,
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    }
    t.match(checkProperties(properties).errors.join(), /separated by semicolons/, value)
    t.strictSame(checkProperties({ 'super.users': value }).errors, [], 'only an authorizer reads them')
  }
  t.match(checkProperties({ 'allow.everyone.if.no.acl.found': 'yes' }).errors.join(), /true or false/)
  const zooKeeper = { 'authorizer.class.name': 'kafka.security.authorizer.AclAuthorizer' }
  t.match(checkProperties(zooKeeper).errors.join(), /the only authorizer is/)
})

t.test('a decision names its reason and its ACL, and only super users pass before the ACLs are loaded', async (t) => {
  const metadata = { image: MetadataImage.empty }
  const config = new BrokerConfig({ ...SECURED, 'allow.everyone.if.no.acl.found': 'true' })
  const services = { authorizer: new Authorizer(config, metadata), audit: NO_AUDIT, metadata }
  const decide = (user: string, type: 'topic' | 'group', name: string) => {
    const caller = {
      principal: `User:${user}`,
      groups: [],
      clientHost: '127.0.0.1',
      clientPort: 1,
      listener: 'X',
      clientId: null,
    }
    const { isAllowed, reason, acl } = new Access(services, caller, 'test').decide('read', type, name)
    return [isAllowed, reason, acl?.resourceName]
  }
  t.strictSame(decide('alice', 'topic', 'free'), [false, 'ACLs not loaded', undefined])
  t.strictSame(decide('admin', 'topic', 'free'), [true, 'super user', undefined])
  const delta = new MetadataDelta(metadata.image)
  const deny = { ...allow('all', 'topic', 'orders-secret'), permissionType: PERMISSION.deny }
  for (const [index, acl] of [allow('read', 'topic', 'orders*'), deny, allow('read', 'group', 'g')].entries()) {
    const id = `${index}AAAAAAAAAAAAAAAAAAAAA`
    delta.apply(newRecord('AccessControlEntryRecord', 33, { ...acl, patternType: acl.resourcePatternType, id }))
  }
  metadata.image = delta.finish(2, 0, 0)
  t.strictSame(decide('alice', 'topic', 'free'), [true, 'resource without ACLs', undefined])
  t.strictSame(decide('alice', 'topic', 'orders-1'), [true, 'ACL', 'orders'])
  t.strictSame(decide('alice', 'topic', 'orders-secret'), [false, 'ACL', 'orders-secret'])
  t.strictSame(decide('bob', 'topic', 'orders-1'), [false, 'no matching ACL', undefined])
  t.strictSame(decide('bob', 'group', 'g#subscriber=x'), [false, 'no matching ACL', undefined])
  t.strictSame(decide('admin', 'topic', '__milena_catalog'), [false, 'reserved topic', undefined])
})

t.test('a deny beats an allow, whichever principal, pattern and operation each of them has', async (t) => {
  const forms = ['User:alice', 'User:*'].flatMap((principal) =>
    ['orders', 'ord*', '*'].flatMap((name) =>
      ['read', 'all'].map((operation) => ({ ...allow(operation, 'topic', name), principal })),
    ),
  )
  const mayRead = (...acls) => {
    const delta = new MetadataDelta(MetadataImage.empty)
    for (const [index, acl] of acls.entries()) {
      const id = `${index}AAAAAAAAAAAAAAAAAAAAA`
      delta.apply(newRecord('AccessControlEntryRecord', 33, { ...acl, patternType: acl.resourcePatternType, id }))
    }
    const authorizer = new Authorizer(new BrokerConfig(SECURED), { image: delta.finish(1, 0, 0) })
    return authorizer.decide({ principal: 'User:alice', clientHost: '127.0.0.1' }, 'read', 'topic', 'orders').isAllowed
  }
  const denials = forms.map((form) => ({ ...form, permissionType: PERMISSION.deny }))
  for (const allowing of forms) {
    t.ok(mayRead(allowing))
    const ignored = denials.filter((denying) => mayRead(allowing, denying) || mayRead(denying, allowing))
    t.strictSame(ignored, [], JSON.stringify(allowing))
  }
})

t.test('a host matches in any spelling, and by CIDR block', async (t) => {
  const cases = [
    ['0:0:0:0:0:0:0:1', '::1', true],
    ['2001:DB8::A', '2001:db8:0:0:0:0:0:a', true],
    ['::ffff:10.0.0.1', '10.0.0.1', true],
    ['10.0.0.1', '::ffff:10.0.0.1', true],
    ['10.0.0.0/8', '::ffff:10.0.0.1', true],
    ['::ffff:10.0.0.0/104', '10.1.2.3', true],
    ['::ffff:10.0.0.0/104', '11.1.2.3', false],
    ['::/0', '10.0.0.1', false],
    ['::10.0.0.1', '10.0.0.1', false],
    ['fe80::1', 'fe80::1%eth0', true],
    ['fe80:0:0:0:0:0:0:1%eth0', 'fe80::1%eth0', true],
    ['fe80::1%eth0', 'fe80::1%eth1', false],
    ['2001:db8::/32', '2001:db8:1::5', true],
    ['2001:db8::/32', '2001:db9::5', false],
    ['fe80::/10', 'fe80::1%eth0', true],
    ['10.16.0.0/12', '10.31.255.255', true],
    ['10.16.0.0/12', '10.32.0.0', false],
    ['0.0.0.0/0', '::1', false],
    ['10.0.0.300/8', '10.0.0.1', false],
    ['localhost', '127.0.0.1', false],
  ] as const
  for (const [pattern, host, expected] of cases) t.equal(matchesHost(pattern, host), expected, `${pattern} ${host}`)
})

t.test('a fetch and a share fetch that are waiting get no records after a revocation', async (t) => {
  const { world, admin, alice, advance } = await start(t)
  const topicId = await admin.createTopic('orders')
  await grant(admin, allow('read', 'topic', 'orders'), allow('read', 'group', 'g'))
  await alice.request('FindCoordinator', 4, { coordinatorKeys: ['g'] })
  await admin.request('FindCoordinator', 6, { keyType: 2, coordinatorKeys: [`g:${topicId}:0`] })
  await advance(1000)
  const member = { groupId: 'g', memberId: 'm' }
  await alice.request('ShareGroupHeartbeat', 1, { ...member, memberEpoch: 0, subscribedTopicNames: ['orders'] })
  const partitions = [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 1000 }]
  const wait = { maxWaitMs: 20_000, minBytes: 1 }
  const fetching = alice.send('Fetch', 13, { ...wait, isolationLevel: 0, topics: [{ topicId, partitions }] })
  const sharer = await logIn(await world.connect(), 'alice')
  const topics = [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches: [] }] }]
  const share = { ...member, ...wait, maxRecords: 10, batchSize: 10, forgottenTopicsData: [] }
  const sharing = sharer.send('ShareFetch', 1, { ...share, shareSessionEpoch: 0, topics })
  await advance(1000)
  await revoke(admin, 'orders')
  await admin.produce('orders', batchOf(['secret']))
  const next = () => sharer.request('ShareFetch', 1, { ...share, shareSessionEpoch: 1, topics: [] })
  for (const response of [
    await world.simulation.complete(fetching),
    await world.simulation.complete(sharing),
    await next(),
  ]) {
    const { errorCode, records } = response!.responses[0]!.partitions[0]!
    t.strictSame([errorCode, records?.length], [DENIED, 0])
  }
})

t.test('a fetch and a share fetch wait no longer than their SASL session lasts', async (t) => {
  const { world, admin, alice, advance } = await start(t, { 'connections.max.reauth.ms': '10000' })
  const topicId = await admin.createTopic('orders')
  await grant(admin, allow('read', 'topic', 'orders'), allow('read', 'group', 'g'))
  await alice.request('FindCoordinator', 4, { coordinatorKeys: ['g'] })
  await admin.request('FindCoordinator', 6, { keyType: 2, coordinatorKeys: [`g:${topicId}:0`] })
  await advance(1000)
  const member = { groupId: 'g', memberId: 'm' }
  await alice.request('ShareGroupHeartbeat', 1, { ...member, memberEpoch: 0, subscribedTopicNames: ['orders'] })
  const newSession = async (user: string) => logIn(await world.connect(), user)
  const wait = { maxWaitMs: 3_600_000, minBytes: 1 }
  const partitions = [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 1000 }]
  const topics = [{ topic: 'orders', topicId, partitions }]
  const shared = [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches: [] }] }]
  const share = { ...member, ...wait, maxRecords: 10, batchSize: 10, forgottenTopicsData: [], shareSessionEpoch: 0 }
  const waiting = [
    (await newSession('alice')).send('Fetch', 13, { ...wait, isolationLevel: 0, topics }),
    (await newSession('alice')).send('Fetch', 3, { ...wait, topics }),
    (await newSession('alice')).send('ShareFetch', 1, { ...share, topics: shared }),
  ]
  await advance(15_000)
  await (await newSession('admin')).produce('orders', batchOf(['secret']))
  for (const { responses } of await world.simulation.complete(Promise.all(waiting))) {
    const received = responses.flatMap(({ partitions }) => partitions)
    t.notOk(received.some(({ errorCode, records }) => errorCode !== NONE || records?.length > 0))
  }
})

t.test('a regular expression matches only the topics that the member may describe', async (t) => {
  const { admin, alice, advance } = await start(t)
  const visible = await admin.createTopic('a-visible')
  await admin.createTopic('a-hidden')
  await grant(admin, allow('read', 'topic', 'a-visible'), allow('read', 'group', 'g'))
  await alice.request('FindCoordinator', 4, { coordinatorKeys: ['g'] })
  const member = { groupId: 'g', memberId: 'm', rebalanceTimeoutMs: 60_000, subscribedTopicRegex: 'a-.*' }
  let [memberEpoch, assigned] = [0, [] as string[]]
  for (let round = 0; round < 20 && assigned.length === 0; round++) {
    await advance(1000)
    const response = await alice.request('ConsumerGroupHeartbeat', 1, { ...member, memberEpoch, topicPartitions: [] })
    memberEpoch = response.memberEpoch
    assigned = response.assignment?.topicPartitions.map(({ topicId }) => topicId) ?? []
  }
  t.strictSame(assigned, [visible])
})

t.test('the broker creates and writes nothing on behalf of a client that could not do so itself', async (t) => {
  const { world, admin, alice, advance } = await start(t)
  await admin.createTopic('input')
  await grant(admin, allow('describe', 'topic', '*'), allow('all', 'group', 'app'))
  await alice.request('FindCoordinator', 4, { coordinatorKeys: ['app'] })
  await advance(1000)
  const changelog = { name: 'app-changelog', partitions: 0, replicationFactor: 0, topicConfigs: [] }
  const none = { sourceTopicRegex: [], repartitionSinkTopics: [], repartitionSourceTopics: [], copartitionGroups: [] }
  const subtopologies = [{ subtopologyId: '0', sourceTopics: ['input'], stateChangelogTopics: [changelog], ...none }]
  const attempt = async () => {
    const { status } = await alice.request('StreamsGroupHeartbeat', 0, {
      ...{ groupId: 'app', memberId: 'm', memberEpoch: 0, rebalanceTimeoutMs: 60_000, processId: 'p' },
      ...{ activeTasks: [], standbyTasks: [], warmupTasks: [], endpointInformationEpoch: 0 },
      ...{ topology: { epoch: 0, subtopologies }, shutdownApplication: false },
    })
    await alice.request('Metadata', 4, { topics: [{ name: 'auto' }] })
    const deadLetters = await setConfig(alice, RESOURCE.group, 'app', 'errors.deadletterqueue.topic.name', 'dlq.app')
    await advance(1000)
    const isTold = status?.some(({ statusDetail }) => statusDetail.includes('Unauthorized to CREATE on topics app-'))
    return [isTold, deadLetters, await topicNames(admin)]
  }
  t.strictSame(await attempt(), [true, DENIED, ['input']])
  await grant(admin, allow('create', 'topic', '*'), allow('write', 'topic', 'dlq.*'))
  t.strictSame(await attempt(), [false, NONE, ['app-changelog', 'auto', 'input']])
  const posing = await logIn(await world.connect('__admin_client'), 'alice')
  t.equal((await posing.produce('__consumer_offsets', batchOf(['x']))).errorCode, DENIED, 'the admin client id')
})

t.test('a config that is exempt from a check takes no other config past that check', async (t) => {
  const { admin, alice } = await start(t)
  for (const name of ['own', 'secret']) await admin.createTopic(name)
  await grant(admin, allow('all', 'topic', 'own'))
  const isDenied = async (client: Client, resourceName: string, values: Record<string, string>) => {
    const configs = Object.entries(values).map(([name, value]) => ({ name, value, configOperation: 0 }))
    const resources = [{ resourceType: RESOURCE.topic, resourceName, configs }]
    const { responses } = await client.request('IncrementalAlterConfigs', 1, { resources, validateOnly: true })
    return responses[0].errorCode === DENIED
  }
  const checked = [
    [admin, CATALOG_TOPIC, { 'retention.ms': '1' }],
    [alice, 'own', { [VIEW_SOURCE]: 'secret' }],
  ] as const
  for (const exempt of [
    { 'leader.replication.throttled.replicas': '*' },
    { 'follower.replication.throttled.replicas': '*' },
    { 'min.insync.replicas': '2' },
  ]) {
    for (const [client, topic, other] of checked) {
      const requests = [exempt, { ...exempt, ...other }, { ...other, ...exempt }]
      const denials = []
      for (const values of requests) denials.push(await isDenied(client, topic, values))
      t.strictSame(denials, [false, true, true], `${Object.keys(exempt)} of ${topic}`)
    }
    t.ok(await isDenied(alice, 'secret', exempt))
  }
})

t.test('a dead letter gets no content that the client who set it up may not read', async (t) => {
  const TOPIC = 'errors.deadletterqueue.topic.name'
  const { world, admin, alice, advance } = await start(t, PROPERTIES)
  const topicId = await admin.createTopic('q')
  await admin.createTopic('dlq.q', 1, { 'errors.deadletterqueue.group.enable': 'true' })
  await grant(admin, allow('alterConfigs', 'group', 'g'), allow('all', 'topic', 'dlq.q'))
  await prepareGroup(world, admin, 'g')
  const member = await joined(world, admin, 'g', 'a', ['q'])
  await advance(1000)
  await world.simulation.complete(member.heartbeat())
  const set = (client: Client, name: string, value: string) => setConfig(client, RESOURCE.group, 'g', name, value)
  const letters = async () => {
    await advance(12_000)
    return (await alice.fetch('dlq.q', 0)).read.map(({ value }) => value && Buffer.from(value).toString())
  }
  const reject = async (value: string) => {
    const offset = Number((await admin.produce('q', batchOf([value]))).baseOffset)
    await world.simulation.complete(member.heartbeat())
    await fetch(world, member)
    await acknowledge(world, member, topicId, batch(offset, offset, REJECT))
    return await letters()
  }
  t.equal(await set(admin, TOPIC, 'dlq.q'), NONE)
  t.equal(await set(alice, 'milena.delivery.limit', '3'), NONE)
  t.strictSame(await reject('a'), [], 'she has only turned copying on')
  const resources = [
    {
      resourceType: RESOURCE.group,
      resourceName: 'g',
      configs: [{ name: CONTROLLER_ANNOTATIONS, value: null, configOperation: 1 }],
    },
  ]
  const { responses } = await alice.request('IncrementalAlterConfigs', 1, { resources, validateOnly: false })
  t.equal(responses[0]!.errorCode, ErrorCode.INVALID_CONFIG)
  t.equal(await set(admin, TOPIC, 'dlq.q'), NONE)
  t.strictSame(await letters(), ['a'], 'a client that may read has confirmed the topic')

  for (const name of ['', 'dlq.q']) t.equal(await set(alice, TOPIC, name), NONE)
  t.strictSame(await reject('b'), ['a'], 'she has named the topic')
  t.match(world.node.logger.lines().join(), /User:alice has set up the group's dead letters, and may not read q/)
  await grant(admin, { ...allow('read', 'topic', 'q'), host: 'client' })
  t.strictSame(await letters(), ['a', 'b'])
})

t.test('dead letters of an unknown setter wait while someone could gain access through them', async (t) => {
  const TOPIC = 'errors.deadletterqueue.topic.name'
  // The names only resemble those of a queue.
  const GROUP = 'billing-00000000-0000-0000-0000-000000000000'
  const LETTERS = `dlq.${GROUP}`
  // A controller without an authorizer leaves no annotation, as do an earlier release and Kafka's controller.
  const { world, admin: author } = await start(t, { ...PROPERTIES, 'authorizer.class.name': '' })
  const topicId = await author.createTopic('q')
  await author.createTopic(LETTERS, 1, { 'errors.deadletterqueue.group.enable': 'true' })
  await setConfig(author, RESOURCE.group, GROUP, TOPIC, LETTERS)
  await setConfig(author, RESOURCE.group, GROUP, 'errors.deadletterqueue.copy.record.enable', 'true')
  await world.stop()
  Object.assign(world.properties, SECURED)
  await world.restart()
  const admin = await logIn(await world.connect(), 'admin')
  const alice = await logIn(await world.connect(), 'alice')
  const advance = (ms: number) => world.simulation.run(ms)
  await prepareGroup(world, admin, GROUP)
  const member = await joined(world, admin, GROUP, 'a', ['q'])
  await advance(1000)
  const letters = async () => {
    await advance(12_000)
    return (await admin.fetch(LETTERS, 0)).read.map(({ value }) => value && Buffer.from(value).toString()).join('')
  }
  const reject = async (value: string) => {
    const offset = Number((await admin.produce('q', batchOf([value]))).baseOffset)
    await world.simulation.complete(member.heartbeat())
    await fetch(world, member)
    await acknowledge(world, member, topicId, batch(offset, offset, REJECT))
    return await letters()
  }
  await grant(admin, allow('all', 'topic', LETTERS))
  t.equal(await reject('a'), 'a', 'she cannot have set the group up')
  const ofEverybody = { ...allow('alterConfigs', 'group', '*'), principal: 'User:*' }
  await grant(admin, ofEverybody)
  t.equal(await reject('b'), 'a')
  t.match(world.node.logger.lines().join(), /User:alice may configure the group and read dlq.\S+, but may not read q/)
  t.equal(await setConfig(alice, RESOURCE.group, GROUP, TOPIC, LETTERS), NONE)
  t.equal(await letters(), 'a', 'she cannot confirm the topic')
  await grant(admin, { ...allow('read', 'topic', 'q'), host: 'client' })
  t.equal(await letters(), 'ab')
  await revoke(admin, 'q')
  t.equal(await reject('c'), 'ab')
  t.equal(await setConfig(admin, RESOURCE.group, GROUP, TOPIC, LETTERS), NONE)
  t.equal(await letters(), 'abc', 'a super user has confirmed the topic')
})

t.test('a cluster enforces ACLs on every node, replicates, and keeps them through a cold start', async (t) => {
  const cluster = await SimulatedCluster.start(3, {
    ...SECURED,
    'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
    'sasl.mechanism.controller.protocol': 'PLAIN',
    'listener.name.controller.plain.sasl.jaas.config': SECURED['listener.name.plaintext.plain.sasl.jaas.config'],
  })
  const as = async (user: string, id: number) => logIn(await cluster.connect(id), user)
  await grant(await as('admin', 2), allow('all', 'topic', 'alice-*'))
  const assignments = [{ partitionIndex: 0, brokerIds: [2, 1, 3] }]
  const topics = ['alice-1', 'other'].map((name) => {
    return { name, numPartitions: -1, replicationFactor: -1, assignments, configs: [] }
  })
  const alice = await as('alice', 2)
  const created = await alice.request('CreateTopics', 7, { topics, validateOnly: false })
  t.strictSame(
    created.topics.map(({ errorCode }) => errorCode),
    [NONE, DENIED],
  )
  t.equal((await alice.produce('alice-1', batchOf(['x']))).errorCode, NONE)
  const partitions = [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 1000 }]
  const asFollower = { replicaId: 3, maxWaitMs: 0, minBytes: 0, isolationLevel: 0 }
  const fetched = await alice.request('Fetch', 12, { ...asFollower, topics: [{ topic: 'alice-1', partitions }] })
  t.equal(fetched.responses[0]?.partitions[0]?.errorCode, DENIED, 'Read does not make a follower')
  await (await as('admin', 2)).createTopic('other')
  for (const id of [1, 2, 3]) cluster.node(id).crash()
  const brokers = await cluster.simulation.complete(Promise.all([3, 2, 1].map((id) => cluster.launch(id))))
  for (const id of [1, 2, 3]) t.strictSame(await topicNames(await as('alice', id)), ['alice-1'], `node ${id}`)
  for (const broker of brokers) await cluster.simulation.complete(broker.stop())
})

t.test('the controller checks the forwarded principal, even for a broker that has no authorizer', async (t) => {
  const cluster = new SimulatedCluster({ ...SECURED, 'super.users': 'User:admin;User:ANONYMOUS' })
  await cluster.start(1)
  await cluster.start(2, { 'authorizer.class.name': '' })
  await t.rejects((await logIn(await cluster.connect(2), 'alice')).createTopic('hers'), /hers: 29/)
  await (await logIn(await cluster.connect(2), 'admin')).createTopic('his')
  for (const id of [2, 1]) await cluster.stop(id)
})

t.test('on etcd, controller requests on the shared listener need ClusterAction, also after a cold start', async (t) => {
  const cluster = new SimulatedCluster(SECURED, undefined, { etcdMembers: 1 })
  const startAll = () => cluster.simulation.complete(Promise.all([1, 2].map((id) => cluster.launch(id))))
  await startAll()
  await grant(await logIn(await cluster.connect(1), 'admin'), allow('all', 'topic', '*'))
  for (const id of [1, 2]) cluster.node(id).crash()
  const brokers = await startAll()
  const alice = await logIn(await cluster.connect(cluster.controllerId!), 'alice')
  await alice.createTopic('hers')
  const bytes = new Uint8Array(4)
  const partitions = [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 1000 }]
  const topics = [{ topicId: METADATA_TOPIC_ID, partitions }]
  const responses = [
    await alice.request('Envelope', 0, { requestData: bytes, requestPrincipal: null, clientHostAddress: bytes }),
    await alice.request('AllocateProducerIds', 0, { brokerId: 1 }),
    await alice.request('Fetch', 13, { maxWaitMs: 0, minBytes: 0, isolationLevel: 0, topics }),
  ]
  for (const { errorCode } of responses) t.equal(errorCode, ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
  for (const broker of brokers) await cluster.simulation.complete(broker.stop())
})
