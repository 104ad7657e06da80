import t from 'tap'
import { BROKER } from '../../../broker/api/local-client/local-client.ts'
import { CatalogUnavailable } from '../../../broker/coordinator/catalog/entries.ts'
import { Access } from '../../../broker/security/acl/access.ts'
import { Authorizer } from '../../../broker/security/acl/authorizer.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { QueueCluster } from './queue-cluster.ts'

const LIMIT = 100
const PROPERTIES = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found': 'true',
  'super.users': 'User:ANONYMOUS',
  'milena.queues.max.acls': String(LIMIT),
}
const REDRIVE = { redrive_policy: 'enable', max_consume_count: 1 }
const TOPIC = 2
const [LITERAL, ALL, ALLOW] = [3, 2, 3]
const NOTHING = [false, false, false, false, false]

await t.test('the ACLs of a queue are bounded, and its policies keep their meaning', async (t) => {
  const cluster = await QueueCluster.start(1, PROPERTIES)
  const { nodes, admin } = cluster
  await cluster.startNode(2, { 'milena.service.listeners': '' })
  const { queue, topic, group, groupId } = await cluster.createQueue(REDRIVE)
  const storedAcls = () =>
    [...nodes.services(1).metadata.image.acls.patterns()].flatMap((one) => [...one.values()].flat())
  const rightsBy = (authorizer: Authorizer, name: string) =>
    (
      [
        ['describe', 'topic', topic],
        ['write', 'topic', topic],
        ['read', 'topic', topic],
        ['read', 'group', groupId],
        ['read', 'topic', `dlq.${groupId}`],
      ] as const
    ).map(([operation, type, resource]) => {
      return authorizer.decide({ principal: `User:${name}`, clientHost: '::1' }, operation, type, resource).isAllowed
    })
  const NAMES = ['admin', 'viewer', 'stranger', 'intern', 'nobody']
  const table = (node = 2) => NAMES.map((name) => rightsBy(nodes.services(node).authorizer, name))
  const settle = () => nodes.simulation.run(500)
  const addUsers = async (prefix: string, count: number) => {
    for (let at = 0; at < count; at++) {
      await admin.addUser(`${prefix}${at}`, 'user', 'other')
    }
    await settle()
  }

  await admin.addUser('viewer', 'read-only')
  const stranger = await admin.addUser('stranger', 'user', 'other')
  const intern = await admin.addUser('intern', 'user')
  await admin.link('admin', 'viewer', 'stranger', 'intern')
  const policies = [
    { users: ['*'], actions: ['DMS:*'] },
    { effect: 'Deny', users: ['intern'], actions: ['DMS:*'] },
    { effect: 'Deny', users: ['project:other'], actions: ['DMS:ProduceMessages'] },
  ]
  await cluster.ok('PUT', `${queue}/policies`, { policies })
  const everyTopic = { resourceType: TOPIC, resourceName: '*', resourcePatternType: LITERAL, host: '*' }
  const creations = [{ ...everyTopic, principal: 'User:intern', operation: ALL, permissionType: ALLOW }]
  await (await nodes.connect(1)).request('CreateAcls', 3, { creations })
  await settle()
  const expected = [
    [true, true, true, true, true],
    [true, false, false, false, false],
    [true, false, true, true, true],
    NOTHING,
    NOTHING,
  ]
  t.strictSame(table(), expected, 'by stored ACLs')

  const callerNamed = (name: string) => ({ ...BROKER, principal: `User:${name}` })
  const otherGroups = () => {
    const names = [`${groupId}x`, `dlq.${groupId}x`, `${groupId}#subscriber=x`]
    return ['JoinGroup', 'OffsetCommit', 'ShareFetch'].map((api) => {
      const access = new Access(nodes.services(2), callerNamed('admin'), api)
      return names.filter((name) => access.allows('read', 'group', name))
    })
  }
  const onlySubscribers = [[], [], [`${groupId}#subscriber=x`]]
  t.strictSame(otherGroups(), onlySubscribers, "the right for a queue's group creates no other group")

  await t.test('users and groups that are added later add no ACLs beyond the limit', async (t) => {
    const seen = new Set<string>()
    nodes.services(2).metadata.subscribe(() => void seen.add(JSON.stringify(table())))
    await addUsers('user', 14)
    await admin.link('user13')
    await cluster.ok('POST', `${queue}/groups`, { groups: [{ name: 'b' }, { name: 'c' }] })
    await settle()
    t.equal(
      storedAcls().length,
      1 + 10 + 3 + 15,
      "the operator's, the broker's, the sources, and a denial of each right",
    )
    t.strictSame([...seen], [JSON.stringify(expected)], 'no right changes at any step')
    t.strictSame(table(1), expected)
    t.strictSame(otherGroups(), onlySubscribers)
    t.strictSame(rightsBy(nodes.services(2).authorizer, 'user13'), expected[2])
    t.ok(nodes.services(2).authorizer.mayWriteSomeTopic({ principal: 'User:admin', clientHost: '::1' }))
    const send = { messages: [{ body: 1 }] }
    t.equal((await cluster.call('POST', `${queue}/messages`, send)).status, 201)
    t.equal((await cluster.call('POST', `${queue}/messages`, send, { as: intern })).status, 403)
    t.equal((await cluster.call('GET', queue, undefined, { as: stranger })).status, 200)
  })

  await t.test('a broker that knows only the metadata denies everybody', async (t) => {
    const { config, metadata } = nodes.services(1)
    const plain = new Authorizer(config, metadata)
    for (const name of NAMES) t.strictSame(rightsBy(plain, name), NOTHING, name)
  })

  await t.test('a disabled user loses the rights', async (t) => {
    for (const enabled of [false, true]) {
      await admin.expect(200, 'PATCH', `/v3/users/${stranger.userId}`, { user: { enabled } })
      await settle()
      t.strictSame(table()[2], enabled ? expected[2] : NOTHING)
    }
  })

  await t.test('fetches that wait return nothing once their user has lost the right', async (t) => {
    const { id: topicId, partitions } = nodes.services(1).metadata.image.topics.byName(topic)!
    const indexes = [...partitions.keys()].filter((index) => partitions[index]!.leader === 1)
    const limits = { maxWaitMs: 3000, minBytes: 1, maxBytes: 1_000_000 }
    const client = nodes.localClient(1)
    const fetchOffsetOf = (index: number) => BigInt(nodes.services(1).replicas.partition(topic, index)!.highWatermark)
    const wanted = indexes.map((at) => ({ partition: at, fetchOffset: fetchOffsetOf(at), partitionMaxBytes: 1000 }))
    await cluster.ack(group, await cluster.receive(group))
    const fetches = Promise.all([
      client.toBroker(callerNamed('stranger'), 1, 'Fetch', {
        ...limits,
        isolationLevel: 0,
        topics: [{ topicId, partitions: wanted }],
        forgottenTopicsData: [],
      }),
      client.toBroker(callerNamed('stranger'), 1, 'ShareFetch', {
        ...limits,
        groupId,
        memberId: 'member',
        shareSessionEpoch: 0,
        maxRecords: 10,
        batchSize: 10,
        topics: [{ topicId, partitions: indexes.map((at) => ({ partitionIndex: at, acknowledgementBatches: [] })) }],
        forgottenTopicsData: [],
      }),
    ])
    await settle()
    const denial = { effect: 'Deny', users: ['stranger'], actions: ['DMS:*'] }
    await cluster.ok('PUT', `${queue}/policies`, { policies: [...policies, denial] })
    for (const response of await cluster.complete(fetches)) {
      t.strictSame(
        response!.responses[0]!.partitions.map(({ errorCode }) => errorCode),
        indexes.map(() => ErrorCode.TOPIC_AUTHORIZATION_FAILED),
      )
    }
    await cluster.ok('PUT', `${queue}/policies`, { policies })
    await settle()
  })

  await t.test(
    'a node that could miss a revocation denies everybody, but not in an outage of the controller',
    async (t) => {
      const { catalog, metadata } = nodes.services(2)
      catalog.sync = () => Promise.reject(new CatalogUnavailable('its leader does not respond'))
      metadata.catchUp = async () => false
      await nodes.simulation.run(20_000)
      t.strictSame(table(), expected)
      Reflect.deleteProperty(metadata, 'catchUp')
      await nodes.simulation.run(20_000)
      t.strictSame(
        table(),
        NAMES.map(() => NOTHING),
      )
      Reflect.deleteProperty(catalog, 'sync')
      await nodes.simulation.run(6000)
      t.strictSame(table(), expected)
    },
  )

  await t.test('a node without the catalog disconnects clients for a while, and then denies them', async (t) => {
    const { resourceName: _name, ...rest } = creations[0]!
    const onCluster = { ...rest, resourceType: 4, resourceName: 'kafka-cluster', principal: 'User:operator' }
    await (await nodes.connect(1)).request('CreateAcls', 3, { creations: [onCluster] })
    await cluster.startNode(2, { 'milena.service.listeners': '' })
    const { catalog } = nodes.services(2)
    await nodes.simulation.runUntil(() => catalog.isLoaded)
    const isServed = async (name: string) => {
      const caller = callerNamed(name)
      return (await cluster.complete(nodes.localClient(2).send(caller, 'Metadata', { topics: [] }))) !== null
    }
    t.ok(await isServed('admin'))
    t.strictSame(table(), expected)
    Object.defineProperty(catalog, 'isLoaded', { value: false, configurable: true })
    t.notOk(await isServed('admin'))
    t.ok(await isServed('operator'), 'a principal that may act as a broker')
    await nodes.simulation.run(15_000)
    t.ok(await isServed('admin'))
    Reflect.deleteProperty(catalog, 'isLoaded')
  })

  await t.test('ACLs are stored again when they fit, and stay under a lower limit until more are needed', async (t) => {
    await cluster.startNode(1, { 'milena.queues.max.acls': '1000' })
    await nodes.simulation.runUntil(() => storedAcls().length > 2 * LIMIT)
    await settle()
    const { length } = storedAcls()
    t.strictSame(table(1), expected)
    await cluster.startNode(1)
    await nodes.simulation.run(6000)
    t.equal(storedAcls().length, length)
    await addUsers('late', 1)
    t.equal(storedAcls().length, 2 + 10 + 3 + 15)
    t.strictSame(table(1), expected)
  })
})
