// The cluster-wide routes on simulated nodes: who may call them, ACLs, the audit trail, CTS, and reassignments.

import t from 'tap'
import { BROKER } from '../../broker/api/local-client/local-client.ts'
import { RESOURCE } from '../../broker/metadata/image.ts'
import { createTopic } from '../../client/admin/topics.ts'
import { EventAssembler } from '../../client/audit/events.ts'
import { produceRecords } from '../../client/records/producer.ts'
import { Nodes } from '../harness/nodes.ts'
import { ADMIN_PASSWORD, loginBody, RestClient, SERVICE } from './rest-client.ts'

const V1 = '/milena/v1'
const ROLES = ['read-only', 'user', 'full', 'admin']

const nodes = await Nodes.start(1, {
  ...SERVICE,
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:admin;User:ANONYMOUS',
})
const admin = await RestClient.logIn(nodes)
const get = async (client: RestClient, path: string) => (await client.expect(200, 'GET', path)).body

/** The user is also `full` in the default project, which must not count. */
async function domainUser(role: string): Promise<RestClient> {
  const user = await admin.addUser(`domain-${role}`, 'full')
  await admin.expect(204, 'PUT', `/v3/domains/default/users/${user.userId}/roles/${role}`)
  return user
}

const users = [await domainUser('read-only'), await domainUser('user'), await domainUser('full')]
const stranger = await admin.addUser('stranger', 'full', 'elsewhere')

t.test('every cluster-wide route refuses no token, no scope, a project user and a lower role', async (t) => {
  const { paths } = await get(admin, '/openapi.json?flat=true')
  const login = await admin.expect(201, 'POST', '/v3/auth/tokens', loginBody('admin', ADMIN_PASSWORD, 'unscoped'))
  const unscoped = new RestClient(nodes, 1, { token: login.headers['X-Subject-Token']! })
  const rows = Object.entries<Record<string, { 'x-access': string }>>(paths)
    .filter(([path]) => path.startsWith('/milena/') && path !== `${V1}/session`)
    .flatMap(([path, methods]) => Object.entries(methods).map(([method, row]) => ({ path, method, row })))
  const faults: string[] = []
  for (const { path, method, row } of rows) {
    const access = row['x-access']
    const needed = /^(admin$|domain:)/.test(access) ? ROLES.indexOf(access.replace('domain:', '')) : -1
    if (needed < 0) faults.push(`${method} ${path} has the access ${access}`)
    if (needed === 0 && method !== 'get') faults.push(`${method} ${path} is open to read-only users`)
    if (
      needed < 3 &&
      /^\/milena\/v1\/(acls|scram-users|quotas|audit|reassignments|leader-elections|mirror|backups)/.test(path)
    ) {
      faults.push(`${method} ${path} is not for administrators only`)
    }
    for (const client of [new RestClient(nodes), unscoped, stranger, ...users.slice(0, Math.max(0, needed))]) {
      const { status, body } = await client.call(method.toUpperCase(), path.replace(/\{[^}]+\}/g, '1'))
      const isRefused = client.token === '' ? status === 401 : status === 403 && /needs the role/.test(body.message)
      if (!isRefused) faults.push(`${method} ${path}: ${status} for the user ${client.userId}`)
    }
  }
  t.strictSame(faults, [])
  t.ok(rows.length >= 18, `${rows.length} routes`)
  t.equal((await new RestClient(nodes).call('GET', `${V1}/session`)).status, 401)
  const { role, domain_role, projects, authorizer_enabled } = await get(stranger, `${V1}/session`)
  t.strictSame(
    [role, domain_role, projects, authorizer_enabled],
    ['full', null, [{ id: stranger.projectId, name: 'elsewhere', role: 'full' }], true],
  )
})

t.test('a refusal, its audit event and a question all name the deciding ACL', async (t) => {
  const reader = users[0]!
  t.match((await reader.expect(403, 'GET', `${V1}/brokers`)).body.message, 'the resource has no ACLs')
  const resource = { resource_type: 'cluster', pattern_type: 'literal', resource_name: 'kafka-cluster' }
  const allow = { permission: 'allow', principal: 'User:*', host: '*', operation: 'all', ...resource }
  const deny = { ...allow, permission: 'deny', host: '10.0.0.0/8', operation: 'describeConfigs' }
  await admin.expect(400, 'POST', `${V1}/acls`, { acls: [{ ...deny, host: 'localhost' }] })
  const foreign = { ...allow, principal: 'system:serviceaccount:shop:intern' }
  await admin.expect(400, 'POST', `${V1}/acls`, { acls: [foreign] })
  await admin.expect(400, 'POST', `${V1}/acls`, { acls: [{ ...foreign, permission: 'deny' }], force: true })
  await admin.expect(204, 'POST', `${V1}/acls`, { acls: [foreign], force: true })
  await admin.expect(204, 'DELETE', `${V1}/acls?${new URLSearchParams(foreign)}`)
  const quota = { entity: [{ type: 'user', name: 'User:ada' }], values: { producer_byte_rate: 1 } }
  await admin.expect(400, 'PATCH', `${V1}/quotas`, quota)
  await admin.expect(204, 'PATCH', `${V1}/quotas`, { ...quota, values: { producer_byte_rate: null } })
  await admin.expect(204, 'POST', `${V1}/acls`, { acls: [allow, deny] })
  t.equal((await get(reader, `${V1}/brokers`)).controller_id, 1)
  t.match(
    (await reader.expect(403, 'GET', `${V1}/brokers/1/configs`)).body.message,
    'the ACL "deny User:* from 10.0.0.0/8 to describeConfigs literal cluster kafka-cluster" denies it',
  )
  await nodes.simulation.run(1000)
  const { events } = await get(admin, `${V1}/audit/events?outcome=denied&user=domain-read-only&limit=1`)
  t.strictSame(events[0].acl, deny)
  const ask = async (question: string) => (await get(admin, `${V1}/acls/decision?principal=User:x&${question}`)).acl
  const question = 'operation=describeConfigs&resource_type=cluster&resource_name=kafka-cluster'
  t.strictSame([await ask(`${question}&host=10.1.2.3`), await ask(question)], [deny, allow])
  t.strictSame(await ask('operation=create&resource_type=topic&resource_name=new'), allow)
  await admin.expect(204, 'DELETE', `${V1}/acls?${new URLSearchParams(deny)}`)
  await admin.expect(404, 'DELETE', `${V1}/acls?${new URLSearchParams(deny)}`)
  const { text, body } = await reader.expect(200, 'GET', `${V1}/brokers/1/configs`)
  t.notMatch(text, ADMIN_PASSWORD)
  t.equal(body.configs.find(({ name }: { name: string }) => name === 'milena.service.admin.password').secret, true)
})

t.test("CTS shows only the calls under the caller's project", async (t) => {
  const queues = `/v2/${stranger.projectId}/queues`
  const { id } = (await stranger.expect(201, 'POST', queues, { name: 'theirs' })).body
  await stranger.expect(400, 'POST', queues, { name: 'theirs' })
  await stranger.expect(204, 'DELETE', `${queues}/${id}`)
  await admin.expect(201, 'POST', `/v2/${admin.projectId}/queues`, { name: 'ours' })
  await stranger.expect(401, 'POST', `/v2/${admin.projectId}/queues`, { name: 'intruder' })
  await nodes.simulation.run(1000)
  const traces = async (client: RestClient, query = '') => {
    const { traces } = await get(client, `/v1.0/${client.projectId}/system/trace?${query}`)
    return traces.map((one: Record<string, string>) => `${one['trace_name']} ${one['resource_name']} ${one['code']}`)
  }
  t.strictSame(await traces(stranger), ['deleteQueue theirs 204', 'createQueue theirs 400', 'createQueue theirs 201'])
  t.strictSame(await traces(admin), ['createQueue ours 201'])
  t.strictSame(await traces(stranger, 'trace_rating=WARNING&service_type=DMS'), ['createQueue theirs 400'])
  const [{ trace_id }] = (await get(admin, `/v1.0/${admin.projectId}/system/trace`)).traces
  t.strictSame(await traces(admin, `trace_id=${trace_id}`), ['createQueue ours 201'])
  t.strictSame(await traces(stranger, `trace_id=${trace_id}`), [])
  await stranger.expect(401, 'GET', `/v1.0/${admin.projectId}/system/trace`)
  t.strictSame(await get(admin, `/v1.0/${admin.projectId}/tracker`), [{ tracker_name: 'system', status: 'enabled' }])
})

t.test('the pages of the audit trail join without gaps, and keep the outcomes across their borders', async (t) => {
  const { audit } = nodes.services(1)
  const names = Array.from({ length: 550 }, (_, index) => `bulk-${index}`)
  const success = () => ({ outcome: 'success' as const, errors: [] })
  const operations = names.map((name) =>
    audit.operation(BROKER, { api: 'Bulk', resources: [{ name }] }, () => 0, success),
  )
  await nodes.simulation.complete(Promise.all(operations))
  await nodes.simulation.run(1000)
  const seen: string[] = []
  for (let cursor: string | null = ''; cursor !== null && seen.length <= names.length;) {
    const page = await get(admin, `${V1}/audit/events?operation=bulk&outcome=success&limit=170&cursor=${cursor}`)
    seen.push(...page.events.map(({ resources }: { resources: { name: string }[] }) => resources[0]!.name))
    cursor = page.cursor
  }
  t.strictSame(seen, names.toReversed())
})

t.test('a repeated record makes no second event, and a damaged one is shown', async (t) => {
  const assembler = new EventAssembler()
  const line = JSON.stringify({ node: 1, chain: 'a', sequence: 0, time: new Date(0), event: 'node-start' })
  const kinds = [line, line, '{"cut', 'null'].map((text, index) => assembler.add(BigInt(index), 0, text)?.kind)
  t.strictSame(kinds, ['node-start', undefined, 'unreadable', 'unreadable'])
})

t.test('a throttled drain can be cancelled, and its throttle is removed also after a restart', async (t) => {
  const nodes = await Nodes.start(2, SERVICE)
  const admin = await RestClient.logIn(nodes)
  const kafka = nodes.localClient(1).as(BROKER)
  await nodes.simulation.complete(createTopic(kafka, { name: 'big', assignments: [[2]] }))
  for (let count = 0; count < 5; count++) {
    await nodes.simulation.complete(produceRecords(kafka, 'big', [{ value: new Uint8Array(600_000) }]))
  }
  const throttleCount = () => {
    const { configs } = nodes.services(1).metadata.image
    const names = [...configs.of(RESOURCE.topic, 'big').keys(), ...configs.of(RESOURCE.broker, '1').keys()]
    return names.filter((name) => name.includes('.throttled.')).length
  }
  const expectRemoval = async () => {
    for (let round = 0; round < 100 && (round === 0 || throttleCount() > 0); round++) {
      await nodes.simulation.run(5000)
    }
    t.equal(throttleCount(), 0)
  }
  const drain = async () => {
    const { plan_id, moves } = await get(admin, `${V1}/reassignments/plan?goal=drain&broker_id=2`)
    t.match(
      moves.find(({ topic }: { topic: string }) => topic === 'big'),
      { from: [2], to: [1] },
    )
    const body = { goal: 'drain', broker_id: 2, plan_id, throttle: 50_000 }
    await admin.expect(409, 'POST', `${V1}/reassignments`, { ...body, plan_id: 'of another plan' })
    t.equal((await admin.expect(200, 'POST', `${V1}/reassignments`, body)).body.failed, 0)
    await nodes.simulation.run(5000)
    t.equal(throttleCount(), 4)
  }
  await drain()
  const { reassignments, throttle, remaining_bytes } = await get(admin, `${V1}/reassignments`)
  t.strictSame([reassignments.length, throttle, remaining_bytes > 0], [1, 50_000, true])
  await admin.expect(409, 'GET', `${V1}/reassignments/plan?goal=rebalance`)
  await admin.expect(400, 'POST', `${V1}/reassignments/cancel`, {})
  t.equal((await admin.expect(200, 'POST', `${V1}/reassignments/cancel`, { all: true })).body.succeeded, 1)
  await expectRemoval()

  await drain()
  await nodes.start(1, SERVICE)
  await expectRemoval()
  t.equal((await get(admin, `${V1}/brokers`)).brokers[1].replicas, 0)
  t.equal((await admin.call('GET', `${V1}/acls`)).status, 409)
})
