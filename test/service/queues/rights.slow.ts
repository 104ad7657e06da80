// Rights on queues are checked wherever a queue is shown, and again after each wait of a call.

import t from 'tap'
import { ABSENT, CatalogUnavailable, type Change, put } from '../../../broker/coordinator/catalog/entries.ts'
import { QUEUES } from '../../../service/queues/definition.ts'
import { MAX_DELETED_QUEUES } from '../../../service/queues/store.ts'
import { holdNext } from '../hold-next.ts'
import type { RestClient } from '../rest-client.ts'
import { bodies, failure, QueueCluster } from './queue-cluster.ts'

const FIFO_REDRIVE = { queue_mode: 'FIFO', redrive_policy: 'enable', max_consume_count: 1 }
const denial = (user: string) => ({ policies: [{ effect: 'Deny', users: [user], actions: ['DMS:*'] }] })

const cluster = await QueueCluster.start(1, {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found': 'true',
  'super.users': 'User:admin',
  'milena.audit.enable': 'true',
  'milena.service.metrics.period.ms': '5000',
})
const { admin, nodes } = cluster
const { simulation } = nodes

async function addLetters(queue: string, group: string, count: number): Promise<void> {
  for (let at = 0; at < count; at++) {
    await cluster.send(queue, [at])
    await cluster.ack(group, await cluster.receive(group), ['fail'])
  }
  await simulation.run(1000)
}

await t.test('no route shows a queue to a user who is denied it', async (t) => {
  const created = await cluster.createQueue({ name: 'secret-queue', ...FIFO_REDRIVE }, [{ name: 'secret-group' }])
  const { id, queue, group, groupId, topic } = created
  await cluster.ok('POST', `/queue/${id}/tags/action`, { action: 'create', tags: [{ key: 'secret-tag', value: '1' }] })
  await addLetters(queue, group, 1)
  await cluster.send(queue, ['secret-message'])
  const [intern, colleague] = [await admin.addUser('intern', 'user'), await admin.addUser('colleague', 'user')]
  for (const { userId } of [intern, colleague]) {
    await admin.expect(204, 'PUT', `/v3/domains/default/users/${userId}/roles/user`)
  }
  await cluster.ok('PUT', `${queue}/policies`, denial('intern'))
  await simulation.run(11_000)

  const values: Record<string, string> = {
    project_id: admin.projectId,
    queue_id: id,
    group_id: groupId,
    topic,
    group: groupId,
    partition: '0',
    offset: '0',
  }
  const { paths } = (await admin.expect(200, 'GET', '/openapi.json')).body
  const reads = Object.entries<object>(paths).flatMap(([path, methods]) =>
    Object.keys(methods)
      .filter((method) => method === 'get' || (method === 'post' && /\/(search|export|preview)$/.test(path)))
      .filter(() => !/\/(messages|deadletters)$|openapi/.test(path))
      .map((method) => ({ method: method.toUpperCase(), path })),
  )
  /** The routes that name the queue by themselves, or that succeed for a path with the queue. */
  const showing = async (client: RestClient) => {
    const found: string[] = []
    for (const { method, path } of reads) {
      const target = path.replaceAll(/\{(\w+)\}/g, (_all, name) => values[name] ?? 'none')
      const body = path.endsWith('preview') ? { position: 'end' } : method === 'POST' ? {} : undefined
      const { status, text } = await cluster.complete(client.send(method, target, body))
      const namesQueue = (where: string) => [id, groupId, 'secret-'].some((word) => where.includes(word))
      if (status < 300 && (namesQueue(text) || namesQueue(target))) found.push(path)
    }
    return found
  }
  t.strictSame(await showing(intern), [])
  const shown = await showing(colleague)
  for (const end of [
    '/metrics',
    '/trace',
    '/queue/tags',
    '/policies',
    '/overview',
    '/v1/problems',
    '}/problems',
    '/v1/topics',
    '/v1/groups/{group}',
  ]) {
    t.ok(
      shown.some((path) => path.endsWith(end)),
      `${end} shows it to others`,
    )
  }

  for (const dimension of [
    `queued_messages&dim.0=queue_instance_id,${id}`,
    `dead_his_messages&dim.0=group_instance_id,${groupId}`,
  ]) {
    const target = `/V1.0/${admin.projectId}/metric-data?namespace=SYS.DMS&from=0&to=${2 ** 50}&period=1&filter=max`
    const points = async (as: RestClient) =>
      (await as.call('GET', `${target}&metric_name=${dimension}`)).body.datapoints
    t.strictSame(await points(intern), [])
    t.ok((await points(colleague)).length > 0)
  }

  await cluster.ok('PUT', `${queue}/policies`, denial('*'))
  t.equal((await admin.call('GET', `/milena/v1/topics/${topic}`)).status, 200, 'an administrator sees the topic')
  t.strictSame(await cluster.ok('GET', `${queue}/policies`), denial('*'), 'the owner can undo the denial')
  t.equal((await cluster.ok('PATCH', queue, {})).produced_messages, undefined)
})

await t.test('the traces of a deleted queue or group are only for the role full', async (t) => {
  const [member, owner] = [await admin.addUser('member', 'user'), await admin.addUser('owner', 'full')]
  const gone = await cluster.createQueue({ name: 'gone-queue' }, [{ name: 'gone-readers' }])
  const kept = await cluster.createQueue({ name: 'kept-queue' }, [{ name: 'gone-group' }, { name: 'kept-group' }])
  await cluster.ok('PUT', `${gone.queue}/policies`, denial('member'))
  await member.call('DELETE', `/v1.0/${admin.projectId}/queues/gone-queue`)
  await cluster.ok('DELETE', gone.queue)
  await cluster.ok('DELETE', kept.group)
  await simulation.run(2000)
  const namesFor = async (client: RestClient) => {
    const { body } = await client.call('GET', `/v1.0/${admin.projectId}/system/trace?limit=200`)
    return [...new Set(JSON.stringify(body).match(/(gone|kept)-\w+/g))].sort()
  }
  t.strictSame(await namesFor(member), ['kept-queue'], 'one trace has the creation of both groups')
  t.strictSame(await namesFor(owner), ['gone-group', 'gone-queue', 'gone-readers', 'kept-group', 'kept-queue'])
})

const LOSSES: Record<
  string,
  { status: number; cause(user: RestClient, name: string, queue: string): Promise<unknown> }
> = {
  'is disabled': {
    status: 401,
    cause: ({ userId }) => admin.expect(200, 'PATCH', `/v3/users/${userId}`, { user: { enabled: false } }),
  },
  'loses the role': {
    status: 401,
    cause: ({ userId, projectId }) =>
      admin.expect(204, 'DELETE', `/v3/projects/${projectId}/users/${userId}/roles/full`),
  },
  'is denied by a policy': {
    status: 403,
    cause: (_user, name, queue) => cluster.ok('PUT', `${queue}/policies`, denial(name)),
  },
}

let userCount = 0
for (const [loss, { status, cause }] of Object.entries(LOSSES)) {
  await t.test(`calls that wait do nothing more once their user ${loss}`, async (t) => {
    const { queue, group } = await cluster.createQueue(FIFO_REDRIVE)
    const other = await cluster.createQueue(FIFO_REDRIVE)
    await addLetters(queue, group, 3)
    await addLetters(other.queue, other.group, 1)
    const name = `leaver${++userCount}`
    const as = await admin.addUser(name, 'full')
    const calls: Promise<{ status: number }>[] = []
    const begin = (method: string, path: string, body?: unknown) => () =>
      void calls.push(cluster.begin(method, path, body, { as }))
    const { catalog, sessionless } = nodes.services(1)
    const client = nodes.localClient(1)
    const gates = [
      await holdNext(
        simulation,
        sessionless,
        'receive',
        begin('POST', `${other.group}/deadletters/discard`, { all: true }),
      ),
      await holdNext(simulation, client, 'toBroker', begin('POST', `${queue}/messages/search`, {})),
      await holdNext(simulation, client, 'toBroker', begin('POST', `${group}/deadletters/export`, {})),
      await holdNext(simulation, client, 'toBroker', begin('POST', `${queue}/messages/import`, '{"value":"1"}')),
      await holdNext(
        simulation,
        client,
        'toBroker',
        begin('POST', `${other.group}/reset-message-offset`, { position: 'begin' }),
      ),
      await holdNext(simulation, catalog, 'sync', begin('POST', `${queue}/groups`, { groups: [{ name: 'late' }] })),
    ]
    begin('GET', `${other.group}/messages?time_wait=60`)()
    begin('POST', `${group}/deadletters/resend`, { rate: 1 })()
    await simulation.run(300)
    await cause(as, name, queue)
    if (status === 403) await cause(as, name, other.queue)
    for (const open of gates) open()
    await cluster.send(other.queue, ['after'])
    const responses = await cluster.complete(Promise.all(calls))
    t.strictSame(
      responses.map((response) => response.status),
      calls.map(() => status),
    )
    t.strictSame(
      await cluster.counters(queue),
      [{ produced: 4, consumed: 0, available: 1, dead: 3, availableDead: 2 }],
      'one letter was resent, and nothing was added',
    )
    t.strictSame(bodies(await cluster.receive(other.group)), ['after'])
    t.strictSame(bodies(await cluster.ok('GET', `${other.group}/deadletters`)), [0])
  })
}

await t.test("a job's state has no error of a group from which the user may not consume", async (t) => {
  const { queue, group, groupId } = await cluster.createQueue()
  const sent = await cluster.ok('POST', `${queue}/messages`, { messages: [{ body: 1 }], return_id: true })
  const [{ handler }] = await cluster.receive(group)
  await cluster.ok('POST', `${group}/ack`, { message: [{ handler, status: 'fail', reason: 'secret' }] })
  const as = await admin.addUser('watcher', 'user')
  const status = async () =>
    (await cluster.ok('GET', `${queue}/jobs/${sent.messages[0].id}`, undefined, { as })).groups[0]
  t.equal((await status()).last_error, 'secret')

  const resource = { resource_type: 'group', pattern_type: 'literal', resource_name: groupId }
  const acl = { permission: 'deny', principal: 'User:watcher', host: '*', operation: 'read', ...resource }
  await admin.expect(204, 'POST', '/milena/v1/acls', { acls: [acl] })
  const { attempts, last_error } = await status()
  t.strictSame([attempts, last_error], [1, undefined])
})

await t.test('a discard and a resend leave out the letters that came after `before_offset`', async (t) => {
  const { queue, group } = await cluster.createQueue({ ...FIFO_REDRIVE, queue_mode: 'NORMAL' })
  await addLetters(queue, group, 5)
  const change = (path: string, body: object) => cluster.ok('POST', `${group}/deadletters/${path}`, body)
  t.strictSame(await change('discard', { all: true, before_offset: 2 }), { discarded: 2, complete: true })
  t.strictSame(await change('discard', { all: true, before_offset: 2 }), { discarded: 0, complete: true })
  t.strictSame(await change('discard', { cause: 'failed', before_offset: 3 }), { discarded: 1, complete: true })
  t.strictSame(await change('resend', { before_offset: 4 }), { resent: 1, complete: true })
  t.strictSame(bodies(await cluster.ok('GET', `${group}/deadletters`)), [4])
})

await t.test('of two administrators who disable each other at the same moment, one stays', async (t) => {
  const pair = [await admin.addUser('one', 'user'), await admin.addUser('two', 'user')]
  for (const { userId } of pair) await admin.expect(204, 'PUT', `/v3/domains/default/users/${userId}/roles/admin`)
  const calls = pair.map((as, at) =>
    as.send('PATCH', `/v3/users/${pair[1 - at]!.userId}`, { user: { enabled: false } }),
  )
  t.strictSame((await cluster.complete(Promise.all(calls))).map(({ status }) => status).sort(), [200, 401])
})

await t.test('deleted queues that Kafka consumers keep alive are bounded', async (t) => {
  const { catalog } = nodes.services(1)
  const { id } = await cluster.createQueue({})
  const { value } = catalog.get(QUEUES, id)!
  const ids = Array.from({ length: MAX_DELETED_QUEUES }, (_, at) => `deleted-${at}`)
  // The reconciler cannot remove the entries, as if their groups had members.
  const write = catalog.write.bind(catalog)
  Reflect.set(catalog, 'write', async (changes: Change[]) => {
    if (changes.some(({ action }) => action === 'remove')) throw new CatalogUnavailable('held back')
    return await write(changes)
  })
  await cluster.complete(write(ids.map((id) => put(QUEUES, id, { ...value, id, groups: [], isDeleted: true }, ABSENT))))
  t.strictSame(failure(await cluster.call('POST', '/queues', { name: 'more' })), [400, 10240020])
  Reflect.deleteProperty(catalog, 'write')
  await simulation.runUntil(() => ids.every((id) => catalog.get(QUEUES, id) === undefined), 60_000)
  t.equal((await cluster.call('POST', '/queues', { name: 'more' })).status, 201)
})
