// Rotating the key that signs tokens and the handles of messages.

import t from 'tap'
import { AUDIT_TOPIC } from '../../protocol/internal-topics.ts'
import { MAX_PREVIOUS_KEYS, SigningKeys } from '../../service/identity/signing-keys.ts'
import { Tokens } from '../../service/identity/tokens.ts'
import { Nodes, WITH_KEY } from '../harness/nodes.ts'
import { QueueCluster } from './queues/queue-cluster.ts'
import { RestClient, SERVICE } from './rest-client.ts'

const ROTATE = '/milena/v1/token-key/rotate'
const statusOf = async (client: RestClient) => (await client.call('GET', '/milena/v1/session')).status

t.test('tokens of both keys work at every node, also after a restart, until the old key is ended', async (t) => {
  const properties = { ...SERVICE, ...WITH_KEY }
  const nodes = await Nodes.start(2, properties)
  const old = await RestClient.logIn(nodes)
  t.equal((await (await old.addUser('ada', 'full')).call('POST', ROTATE)).status, 403)
  t.equal((await old.call('POST', ROTATE, { endPrevious: true })).status, 400)
  t.equal(await statusOf(old.at(2)), 200)
  await old.expect(200, 'POST', ROTATE)
  const fresh = await RestClient.logIn(nodes)
  const statuses = async () => {
    const all = []
    for (const client of [fresh.at(2), fresh, old.at(2), old]) all.push(await statusOf(client))
    return all
  }
  t.strictSame(await statuses(), [200, 200, 200, 200])
  await nodes.stop(2)
  await nodes.start(2, properties)
  t.strictSame(await statuses(), [200, 200, 200, 200])
  const { body } = await fresh.at(2).expect(200, 'POST', ROTATE, { end_previous: true })
  t.strictSame(body, { previous_valid_until: null })
  await nodes.simulation.run(1000)
  t.strictSame(await statuses(), [401, 401, 401, 401])
  t.equal(await statusOf((await RestClient.logIn(nodes)).at(2)), 200)
  await nodes.simulation.run(3000)
  const audited = [1, 2].flatMap((id) => nodes.filesWith(id, '{"type":"token-key","endsPrevious":true}'))
  t.match(audited.join(), AUDIT_TOPIC)
})

t.test('a token forged with the old key ends with that key, even if it was exchanged', async (t) => {
  const nodes = await Nodes.start(1, { ...SERVICE, 'milena.service.token.lifetime.ms': '60000' })
  const admin = await RestClient.logIn(nodes)
  const leaked = new SigningKeys(nodes.services(1))
  await leaked.open()
  const tokens = new Tokens(leaked)
  const id = tokens.issue({ ...tokens.verify(admin.token)!, expiresAtMs: 2 ** 45 })
  await admin.expect(200, 'POST', ROTATE)
  const exchange = { auth: { identity: { methods: ['token'], token: { id } } } }
  const { headers } = await admin.expect(201, 'POST', '/v3/auth/tokens', exchange)
  await nodes.simulation.run(61_000)
  for (const token of [id, headers['X-Subject-Token']])
    t.equal(await statusOf(new RestClient(nodes, 1, { token })), 401)
})

t.test('a message received before a rotation is acknowledged after it; previous keys are limited', async (t) => {
  const cluster = await QueueCluster.start(1)
  const { queue, group } = await cluster.createQueue({})
  await cluster.send(queue, ['a'])
  const [received] = await cluster.receive(group)
  for (let count = 0; count < MAX_PREVIOUS_KEYS; count++) await cluster.admin.expect(200, 'POST', ROTATE)
  const message = [{ handler: received!.handler, status: 'success' }]
  t.strictSame(await cluster.ok('POST', `${group}/ack`, { message }), { success: 1, fail: 0 })
  t.match((await cluster.admin.expect(400, 'POST', ROTATE)).text, 'limit of 16 previous keys')
  await cluster.admin.expect(200, 'POST', ROTATE, { end_previous: true })
})
