// Nodes that apply milena.resources.file, on virtual time.

import t from 'tap'
// A module that is loaded in real time would let virtual time race ahead.
import '../../../../service/api/declared/at-start.ts'
import { SimulatedCluster } from '../../../harness/cluster.ts'
import { Nodes, setConfig, writeFile } from '../../../harness/nodes.ts'
import { RestClient, SERVICE, SERVICE_PORT } from '../../rest-client.ts'
import { signedHeaders } from '../sqs/sqs-client.ts'

const KEYS = '/v3.0/OS-CREDENTIAL/credentials'
const PROPERTIES = {
  ...SERVICE,
  'milena.resources.file': '/resources.yaml',
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS;User:admin',
}
const SECRET = 'a declared secret'
const fileWith = (factor: number, moreTopics = '') => `version: 1
topics:
  - { name: orders, partitions: 2, replication_factor: ${factor}, configs: { retention.ms: 3600000 } }
${moreTopics}
queues:
  - { name: jobs, max_attempts: 2, dead_letter_queue: failed, groups: [{ name: a }, { name: b }] }
  - { name: failed, allowed_sources: [jobs] }
users:
  - name: shop
    role: full
    password: { file: secret }
    kafka_password: { file: secret }
    access_keys: [{ access: test, secret: { file: secret } }]
acls:
  - { principal: shop, operations: [read], resource_type: topic, resource_name: orders }
`
const changeCount = (log: string) => log.split('a declared change is made').length - 1

async function startOne(text: string, properties: Record<string, string> = PROPERTIES) {
  const nodes = new Nodes()
  nodes.writeFile(1, '/secret', SECRET)
  nodes.writeFile(1, '/resources.yaml', text)
  await nodes.start(1, properties)
  return nodes
}

t.test('a node makes and audits the changes once, and a longer retention survives its restart', async (t) => {
  const nodes = await startOne(fileWith(1))
  const shop = await RestClient.logIn(nodes, 'shop', SECRET)
  const { queues } = (await shop.expect(200, 'GET', `/v2/${shop.projectId}/queues`)).body
  const named = (name: string) => queues.find((queue) => queue.name === name)
  t.match(named('jobs'), { group_count: 2, max_attempts: 2, dead_letter_queue_id: named('failed').id })
  t.strictSame(named('failed').allowed_source_ids, [named('jobs').id])
  t.equal(changeCount(nodes.log(1)), 11)
  t.equal(await setConfig(await nodes.connect(1), 'orders', 'retention.ms', '-1'), 0)
  await nodes.stop(1)
  await nodes.start(1, PROPERTIES)
  t.equal(changeCount(nodes.log(1)), 11)
  t.match(nodes.log(1), /it would lose records.*retention.ms -1 -> 3600000/)
  t.notMatch(nodes.log(1), SECRET)
  for (const api of ['CreateTopics', 'CreateAcls', 'createQueue', 'createUser', 'grantRole', 'createAccessKey']) {
    t.not(nodes.filesWith(1, `"${api}"`).length, 0, api)
  }
})

t.test('what cannot be applied stops the first start, with its line', async (t) => {
  const { 'milena.service.listeners': _, ...withoutRest } = PROPERTIES
  await t.rejects(startOne(fileWith(3)), { name: 'ConfigError', message: /resources.yaml:3: .*replication factor/i })
  await t.rejects(startOne(fileWith(1), withoutRest), /resources.yaml:5: .*set milena.service.listeners/)
  await t.rejects(startOne('version: 1\ntopic: []'), /resources.yaml:2: unknown field topic/)
  await t.rejects(startOne('', { 'milena.resources.file': '/other' }), { name: 'ConfigError', message: /\/other/ })
})

t.test("only an administrator chooses a key, and never another user's", async (t) => {
  const nodes = await startOne(fileWith(1))
  const [admin, shop] = [await RestClient.logIn(nodes), await RestClient.logIn(nodes, 'shop', SECRET)]
  await shop.expect(403, 'POST', KEYS, { credential: { access: 'mine', secret: 'x' } })
  await admin.expect(409, 'POST', KEYS, { credential: { access: 'test', secret: 'x' } })
  await admin.expect(400, 'POST', KEYS, { credential: { access: 'other' } })
  await admin.expect(400, 'POST', `/v2/${admin.projectId}/queues`, { name: 'normal.fifo', queue_mode: 'NORMAL' })
  nodes.writeFile(1, '/resources.yaml', fileWith(1).replace('name: shop', 'name: eve'))
  await nodes.start(1, PROPERTIES)
  t.match(nodes.log(1), /resources.yaml:13: the access key test is another user's/)
  t.notMatch(nodes.log(1), 'create user eve')
})

t.test('a request that is signed with a deleted key is refused, also if its id is in use again', async (t) => {
  const nodes = await startOne(fileWith(1))
  const [admin, shop] = [await RestClient.logIn(nodes), await RestClient.logIn(nodes, 'shop', SECRET)]
  const send = (secret: string, arrival: Promise<unknown>) => {
    const nowMs = nodes.node(1).host.clock.now()
    const headers = signedHeaders({ access: 'test', secret }, `node1:${SERVICE_PORT}`, 'ListQueues', '{}', nowMs, {})
    return shop.send('POST', '/', '{}', { headers, arrival })
  }
  const body = Promise.withResolvers<void>()
  const late = send(SECRET, body.promise)
  await admin.expect(204, 'DELETE', `${KEYS}/test`)
  await admin.expect(201, 'POST', KEYS, { credential: { user_id: shop.userId, access: 'test', secret: 'new' } })
  body.resolve()
  t.equal((await nodes.simulation.complete(late)).status, 403)
  t.equal((await nodes.simulation.complete(send('new', body.promise))).status, 200)
})

t.test('a node restarts after the cluster has moved away from the file, and applies the rest', async (t) => {
  const nodes = await startOne(fileWith(1))
  const admin = await RestClient.logIn(nodes)
  const path = `/v2/${admin.projectId}/queues`
  const jobs = (await admin.expect(200, 'GET', `${path}?name=jobs`)).body.queues[0]
  await admin.expect(204, 'DELETE', `${path}/${jobs.id}`)
  await admin.expect(201, 'POST', path, { name: 'other' })
  const topics = '  - { name: wide, replication_factor: 2 }\n  - { name: later }'
  nodes.writeFile(1, '/resources.yaml', fileWith(1, topics).replace('[read]', '[read, write]'))
  await nodes.start(1, { ...PROPERTIES, 'milena.queues.max.per.project': '2' })
  t.match(nodes.log(1), /resources.yaml:4: .*resources.yaml:7: cannot create the queue jobs/)
  t.match(nodes.log(1), 'create topic later')
  t.match(nodes.log(1), 'create acl allow User:shop to write')

  nodes.writeFile(1, '/resources.yaml', fileWith(1).replace(', resource_name: orders', ''))
  await t.rejects(nodes.start(1, PROPERTIES), /needs a resource_name/, 'a node never serves without a declared ACL')
})

t.test('a start neither enables unclean elections nor changes metadata that may be outdated', async (t) => {
  const nodes = await startOne(fileWith(1))
  nodes.writeFile(1, '/resources.yaml', fileWith(1).replace('3600000', '3600000, unclean.leader.election.enable: true'))
  await nodes.start(1, PROPERTIES)
  t.match(nodes.log(1), /it would lose records.*unclean/)

  const cluster = new SimulatedCluster({ 'milena.resources.file': '/resources.yaml' }, undefined, { etcdMembers: 3 })
  const logOf = (id: number) => cluster.node(id).logger.lines().join('\n')
  const start = (ids: number[]) => cluster.simulation.complete(Promise.all(ids.map((id) => cluster.launch(id))))
  const declare = (retentionMs: number) => {
    const text = `version: 1\ntopics: [{ name: orders, configs: { retention.ms: ${retentionMs} } }]`
    for (const id of [1, 2, 3]) writeFile(cluster.node(id), '/resources.yaml', text)
  }
  declare(1000)
  await start([1, 2, 3])
  declare(2000)
  for (const id of [1, 2, 3]) cluster.node(id).crash()
  // A retention that is set after a lone start deletes at once, although the absent nodes may know a longer one.
  await start([1])
  t.notMatch(logOf(1), 'update topic orders')
  await start([2])
  await cluster.simulation.runUntil(() => [1, 2].some((id) => logOf(id).includes('update topic orders')))
})

t.test('three nodes apply one file at once, and after a power failure two become ready', async (t) => {
  const replicated = { ...PROPERTIES, 'offsets.topic.replication.factor': 3 }
  const cluster = new SimulatedCluster(replicated, undefined, { etcdMembers: 3 })
  const logOf = (id: number) => cluster.node(id).logger.lines().join('\n')
  const start = (ids: number[]) => cluster.simulation.complete(Promise.all(ids.map((id) => cluster.launch(id))))
  const declare = (text: string) => {
    for (const id of [1, 2, 3]) writeFile(cluster.node(id), '/secret', SECRET)
    for (const id of [1, 2, 3]) writeFile(cluster.node(id), '/resources.yaml', text)
  }
  declare(fileWith(3))
  await start([1, 2, 3])
  for (const id of [1, 2, 3]) t.match(logOf(id), 'the resource file is applied')
  t.equal(
    [1, 2, 3]
      .map(logOf)
      .join()
      .split(/create queue \w+/).length - 1,
    2,
  )

  declare(fileWith(3, '  - { name: wide, replication_factor: 4 }'))
  for (const id of [1, 2, 3]) cluster.node(id).crash()
  await start([1, 2])
  for (const id of [1, 2]) t.match(logOf(id), /not applied yet.*resources.yaml:4/)
  await start([3])
  await cluster.start(4, { 'milena.resources.file': undefined })
  await cluster.simulation.runUntil(() => [1, 2, 3].some((id) => logOf(id).includes('create topic wide')))
})
