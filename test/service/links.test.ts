// A REST user and the Kafka login of its name share rights only after a link, and denials in any case.

import t from 'tap'
import { BROKER } from '../../broker/api/local-client/local-client.ts'
import { Access } from '../../broker/security/acl/access.ts'
import { createAcls } from '../../client/admin/acls.ts'
import { hasLink, principalOf } from '../../service/identity/principals.ts'
import { QueueCluster } from './queues/queue-cluster.ts'
import type { RestClient } from './rest-client.ts'

const PROPERTIES = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ops;RestUser:admin',
}

/** With the limit 1, the nodes derive the ACLs of a queue instead of storing them. */
for (const maxAcls of ['10000', '1']) {
  const cluster = await QueueCluster.start(1, { ...PROPERTIES, 'milena.queues.max.acls': maxAcls })
  const { admin, nodes } = cluster
  const settle = () => nodes.simulation.run(1000)
  const may = (principal: string, ...request: Parameters<Access['allows']>) =>
    new Access(nodes.services(1), { ...BROKER, principal }, 'Fetch').allows(...request)
  const link = (method: string, user: RestClient, as = admin) => as.call(method, `/v3/users/${user.userId}/kafka-link`)
  const addAcl = async (permission: string, principal: string, operation: string, type: string, name: string) => {
    const resource = { resourceType: type, resourceName: name, patternType: 'literal' }
    const entry = { permission, principal, operation, host: '*', ...resource }
    await cluster.complete(createAcls(nodes.localClient(1).as(BROKER), [entry]))
    await settle()
  }
  const addAdmin = async (name: string) => {
    const user = await admin.addUser(name, 'user')
    await admin.expect(204, 'PUT', `/v3/domains/default/users/${user.userId}/roles/admin`)
    return user
  }
  const redrive = { redrive_policy: 'enable', max_consume_count: 1 }

  await t.test(`a role gives the Kafka login nothing without a link (${maxAcls} ACLs)`, async (t) => {
    const { topic } = await cluster.createQueue({})
    const ada = await admin.addUser('ada', 'user')
    const readers = async () => {
      await settle()
      return ['User:admin', 'User:ada', 'RestUser:ada'].filter((one) => may(one, 'read', 'topic', topic))
    }
    t.strictSame(await readers(), ['RestUser:ada'])
    t.match((await link('PUT', ada)).body.user, { kafka_link: true, principal: 'User:ada' })
    t.strictSame(await readers(), ['User:ada'])
    await cluster.startNode(1)
    await nodes.simulation.run(10_000)
    t.strictSame(await readers(), ['User:ada'], 'after a restart')
    t.match((await link('DELETE', ada)).body.user, { kafka_link: false, principal: 'RestUser:ada' })
    t.strictSame(await readers(), ['RestUser:ada'])
  })

  await t.test(`a denial holds for both accounts, and for dead letters (${maxAcls} ACLs)`, async (t) => {
    const { topic, queue, group, groupId } = await cluster.createQueue(redrive)
    const letters = `dlq.${groupId}`
    const statuses = async (as: RestClient) => [
      (await cluster.call('GET', `${group}/messages?time_wait=1`, undefined, { as })).status,
      (await cluster.call('GET', `${group}/deadletters?time_wait=1`, undefined, { as })).status,
    ]
    const [bob, cy, di, ed] = [await addAdmin('bob'), await addAdmin('cy'), await addAdmin('di'), await addAdmin('ed')]
    await link('PUT', cy)
    await addAcl('allow', 'User:di', 'read', 'topic', '*')
    t.strictSame(await statuses(bob), [200, 200])
    t.ok(may('User:cy', 'read', 'topic', letters) && may('User:di', 'read', 'topic', letters))
    await addAcl('deny', 'User:bob', 'read', 'topic', topic)
    await addAcl('deny', 'RestUser:cy', 'read', 'topic', topic)
    await addAcl('deny', 'User:ed', 'read', 'group', groupId)
    const policies = [{ effect: 'Deny', users: ['di'], actions: ['DMS:ConsumeMessages'] }]
    await cluster.ok('PUT', `${queue}/policies`, { policies })
    await settle()
    for (const user of [bob, cy, di, ed]) t.strictSame(await statuses(user), [403, 403])
    await admin.expect(200, 'PATCH', `/v3/users/${di.userId}`, { user: { enabled: false } })
    await settle()
    for (const name of [topic, letters]) {
      t.strictSame([may('User:cy', 'read', 'topic', name), may('User:di', 'read', 'topic', name)], [false, false])
    }
  })
  if (maxAcls === '1') break

  await t.test("a REST user gets no login's ACLs or super user status by its name or by itself", async (t) => {
    await admin.expect(201, 'POST', '/milena/v1/topics', { name: 'payroll' })
    await addAcl('allow', 'User:eve', 'describe', 'topic', 'payroll')
    const [eve, ops] = [await addAdmin('eve'), await addAdmin('ops')]
    const status = async (user: RestClient) => (await user.call('GET', '/milena/v1/topics/payroll')).status
    t.strictSame([await status(eve), await status(ops)], [403, 403])
    t.match((await link('PUT', eve, eve)).text, /RestUser:eve needs Alter on the cluster/)
    await addAcl('allow', 'RestUser:ops', 'alter', 'cluster', 'kafka-cluster')
    t.match((await link('PUT', ops, ops)).text, /User:ops is in super.users/)
    t.equal((await link('PUT', eve, ops)).status, 200)
    t.equal((await link('PUT', ops)).status, 200)
    t.strictSame([await status(eve), await status(ops)], [200, 200])
    t.equal((await eve.call('PATCH', `/v3/users/${ops.userId}`, { user: { password: 'taken over' } })).status, 403)
  })
}

t.test('admin is linked by super.users, and everybody while a node of 0.8 runs', async (t) => {
  const servicesOf = (level: number, superUser: string, fenced = false) => ({
    authorizer: { isEnabled: true, restricts: (principal: string) => principal !== superUser },
    metadata: { image: { brokers: [{ fenced, features: [{ name: 'milena.version', maxSupportedVersion: level }] }] } },
  })
  t.equal(principalOf(servicesOf(6, 'User:admin'), { name: 'admin' }), 'User:admin')
  t.equal(principalOf(servicesOf(6, 'User:admin'), { name: 'admin', isLinked: false }), 'RestUser:admin')
  t.equal(principalOf(servicesOf(6, 'User:ada'), { name: 'ada' }), 'RestUser:ada')
  t.equal(principalOf(servicesOf(5, ''), { name: 'ada' }), 'User:ada')
  t.equal(principalOf(servicesOf(5, '', true), { name: 'ada' }), 'RestUser:ada')
  t.notOk(hasLink(servicesOf(5, ''), { name: 'ada' }))
})
