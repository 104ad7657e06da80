import t from 'tap'
import { decodeHandles, encodeSharingHandles } from '../../../service/queues/handles.ts'
import { RestClient } from '../rest-client.ts'
import { bodies, failure, QueueCluster } from './queue-cluster.ts'

const KEYS = '/v3.0/OS-CREDENTIAL/credentials'
const JOB = { messages: [{ body: 1 }] }
const basic = (text: string) => `Basic ${Buffer.from(text).toString('base64')}`

await t.test('two nodes', async (t) => {
  const cluster = await QueueCluster.start(2, { 'milena.audit.enable': 'true' })
  const { admin } = cluster
  const keyOf = async (user: RestClient) => {
    const { credential } = (await user.expect(201, 'POST', KEYS, { credential: { user_id: user.userId } })).body
    return `${credential.access}:${credential.secret}`
  }
  const call = (authorization: string, method: string, path: string, body?: unknown) =>
    new RestClient(cluster.nodes, 2).call(method, path, body, { headers: { authorization } })
  const jobs = await cluster.createQueue({ name: 'jobs' }, [{ name: 'workers' }])
  const named = '/v2/default/queues/jobs'

  await t.test('names and a plain access key send, receive and acknowledge a job', async (t) => {
    const key = await keyOf(admin)
    t.equal((await call(basic(key), 'POST', `${named}/messages`, JOB)).status, 201)
    const [{ handler }] = (await call(`Bearer ${key}`, 'GET', `${named}/groups/workers/messages`)).body
    const message = [{ handler, status: 'success' }]
    const path = `/v1.0/${admin.projectId}${jobs.queue}/groups/workers/ack`
    t.strictSame((await call(basic(key), 'POST', path, { message })).body, { success: 1, fail: 0 })
    t.equal((await admin.call('GET', named)).body.id, jobs.id, 'a token works with names too')
  })

  await t.test('only an active key with its own secret logs in', async (t) => {
    const key = await keyOf(admin)
    const [id, secret] = key.split(':')
    const wrong = [`${id}:`, `${id}:${secret}x`, `${secret}:${id}`, `admin:${secret}`, ':', id!]
    for (const text of wrong) t.equal((await call(basic(text), 'GET', named)).status, 401, text)
    await admin.at(2).expect(204, 'DELETE', `${KEYS}/${id}`)
    const refused = await call(basic(key), 'GET', named)
    t.strictSame([refused.status, refused.headers['WWW-Authenticate']], [401, undefined])
  })

  await t.test('a name gives no right, and reveals nothing of another project', async (t) => {
    const reader = basic(await keyOf(await admin.addUser('reader', 'read-only')))
    t.equal((await call(reader, 'POST', `${named}/messages`, JOB)).status, 403)
    const stranger = basic(await keyOf(await admin.addUser('stranger', 'user', 'other')))
    const get = async (path: string) => failure(await call(stranger, 'GET', path))
    t.strictSame([await get(named), await get('/v2/nowhere/queues/jobs')], Array(2).fill([400, 10240005]))
    t.strictSame(await get('/v2/other/queues/jobs'), [400, 10240015])
    for (const group of ['workers', 'absent']) {
      t.strictSame(await get(`/v2/other${jobs.queue}/groups/${group}/messages`), [404, 10240401])
    }
  })

  await t.test('a name is authorized and audited as an id is', async (t) => {
    const { queue } = await cluster.createQueue({ name: 'payroll' }, [{ name: 'g' }])
    const [outsider, member] = [await admin.addUser('outsider', 'user'), await admin.addUser('member', 'user')]
    await cluster.ok('PUT', `${queue}/policies`, {
      policies: [{ effect: 'Deny', users: ['outsider'], actions: ['DMS:*'] }],
    })
    for (const group of ['g', 'absent']) {
      t.equal((await outsider.call('GET', `/v2/default${queue}/groups/${group}/messages`)).status, 403, group)
    }
    for (const path of ['payroll', 'pay%72oll', 'payroll/groups/g', queue.split('/').at(-1)]) {
      t.equal((await member.call('DELETE', `/v2/default/queues/${path}`)).status, 403, path)
    }
    t.strictSame(failure(await admin.call('DELETE', '/v2/default/queues/absent')), [400, 10240015])
    await cluster.nodes.simulation.run(5000)
    const traces = async (user: RestClient) =>
      (await user.expect(200, 'GET', '/v2.0/default/system/trace?limit=200')).text
    t.match(await traces(admin), /pay%72oll/)
    t.match(await traces(admin), /deleteQueue.*absent/)
    t.match(await traces(outsider), /createQueue.*jobs/)
    t.notMatch(await traces(outsider), new RegExp(`pay.*oll|${queue}`))
  })

  await t.test('a project with the name queues hides its queues too', async (t) => {
    const [owner, hand] = [
      await admin.addUser('owner', 'full', 'queues'),
      await admin.addUser('hand', 'user', 'queues'),
    ]
    await owner.expect(201, 'POST', '/v2/queues/queues', { name: 'bonus' })
    const policies = [{ effect: 'Deny', users: ['hand'], actions: ['DMS:*'] }]
    await owner.expect(204, 'PUT', '/v2/queues/queues/bonus/policies', { policies })
    t.equal((await hand.call('DELETE', '/v2/queues/queues/bonus')).status, 403)
    await cluster.nodes.simulation.run(5000)
    const traces = async (user: RestClient) => (await user.expect(200, 'GET', '/v2.0/queues/system/trace')).text
    t.match(await traces(owner), /queues\/bonus/)
    t.notMatch(await traces(hand), /bonus/)
  })

  await t.test('options of BullMQ and SQS are refused instead of ignored', async (t) => {
    const refusal = async (method: string, path: string, body?: object) => {
      const response = await cluster.call(method, path, body)
      return `${response.status} ${response.body.message}`
    }
    const send = (fields: object, outer = {}) =>
      refusal('POST', `${jobs.queue}/messages`, { messages: [{ body: 1 }, { body: 1, ...fields }], ...outer })
    t.match(await send({ delay: 5000 }), /^400 .*delay_ms, not delay/)
    t.match(await send({ delayMs: 5000 }), /^400 .*delay_ms, not delayMs/)
    t.match(await send({ jobId: 'a' }), /^400 .*deduplication_id/)
    t.match(await send({ MessageGroupId: 'a' }), /^400 .*key/)
    t.match(await send({ lifo: true }), /^400 .*no effect/)
    t.match(await send({ attempts: 3 }), /^400 .*setting of the queue/)
    t.match(await send({}, { delay_ms: 5000 }), /^400 .*each message/)
    t.match(await refusal('GET', `${jobs.group}/messages?VisibilityTimeout=60`), /^400 .*not VisibilityTimeout/)
    t.match(await refusal('POST', '/queues', { name: 'x', FifoQueue: true }), /^400 .*queue_mode/)
    t.match(
      await refusal('POST', '/queues', { name: 'x', backoff: { type: 'fixed', delay: 9 } }),
      /^400 .*initial_delay/,
    )
    const harmless = { name: 'x', ack_wait: 30, VisibilityTimeout: 30, priority: null, colour: 'red' }
    t.equal((await cluster.call('POST', '/queues', harmless)).status, 201)
  })

  await t.test('a call carries 500 messages, whose handles work one by one and at any node', async (t) => {
    const messages = Array.from({ length: 501 }, (_, at) => ({ body: `${at}`.padEnd(1000) }))
    t.equal((await cluster.call('POST', `${jobs.queue}/messages`, { messages })).status, 400)
    await cluster.ok('POST', `${jobs.queue}/messages`, { messages: messages.slice(1), return_id: true })
    const received = await cluster.receive(jobs.group, 'max_msgs=500&ack_wait=15')
    t.equal(received.length, 500)
    const others = received.toSpliced(7, 1).reverse()
    t.strictSame((await cluster.ack(jobs.group, others, [], { node: 2 })).body, { success: 499, fail: 0 })
    t.strictSame(bodies(await cluster.receive(jobs.group, 'max_msgs=500&time_wait=30')), [received[7]!.message.body])
  })
})

t.test('handles that share a MAC stand only for their own locks', async (t) => {
  const [key, otherKey] = [new Uint8Array(32).fill(1), new Uint8Array(32)]
  const lock = { partition: 0, memberId: 'm', stateEpoch: 1, leaderEpoch: 2, expiresAtMs: 3 }
  const locks = [...[5, 6, 7, 9].map((offset) => ({ ...lock, offset })), { ...lock, partition: 1, offset: 10 }]
  const handles = encodeSharingHandles(key, { groupId: 'g', topicId: 't' }, locks)
  for (const how of ['at the node that has issued them', 'by their MACs']) {
    t.same(
      decodeHandles([otherKey, key], handles).map((handle) => handle?.lock),
      locks,
      how,
    )
  }
  const shared = handles[0]!.slice(0, -7)
  const changed = [`${shared}.003003`, `${shared}.000001`, `${shared}.00`, shared, `x${handles[0]}`, '.000000', '']
  t.strictSame(decodeHandles([key], changed), Array(changed.length).fill(null))
  t.strictSame(decodeHandles([otherKey], handles), Array(handles.length).fill(null))
})
