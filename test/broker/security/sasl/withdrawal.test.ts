// Sessions end when their credential is withdrawn, in a simulated cluster whose nodes log in by SCRAM too.

import t from 'tap'
import { scramClient } from '../../../../client/connection/sasl/client.ts'
import { SCRAM_HASHES, saltPasswordSync } from '../../../../client/connection/sasl/scram-keys.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { batchOf, type Client } from '../../../harness/broker.ts'
import { SimulatedCluster } from '../../../harness/cluster.ts'
import { createReplicated } from '../../../harness/nodes.ts'
import { authenticate, logIn, SCRAM_MODULE } from '../../../harness/sasl-client.ts'

const [SHA_256, SHA_512] = [SCRAM_HASHES[0]!, SCRAM_HASHES[1]!]
const loginOf = (user: string) => ({ 'sasl.jaas.config': `${SCRAM_MODULE} username=${user} password=secret;` })
const PROPERTIES = {
  ...loginOf('node'),
  'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
  'sasl.enabled.mechanisms': 'SCRAM-SHA-512,PLAIN',
  'sasl.mechanism.inter.broker.protocol': 'SCRAM-SHA-512',
  'sasl.mechanism.controller.protocol': 'SCRAM-SHA-512',
  'milena.sasl.plain.scram.users': 'true',
  'milena.scram.bootstrap.users': ['node', 'admin', 'alice']
    .map((name) => `SCRAM-SHA-512=[name=${name},password=secret]`)
    .join(),
  'delegation.token.secret.key': 'token-secret',
  'min.insync.replicas': '2',
}

const deletion = (name: string, hash = SHA_512) => ({ deletions: [{ name, mechanism: hash.id }], upsertions: [] })
const remove = (client: Client, name: string, hash = SHA_512) =>
  client.request('AlterUserScramCredentials', 0, deletion(name, hash))

async function setPassword(client: Client, name: string, password: string, hash = SHA_512) {
  const salting = { salt: Buffer.from('salt'), iterations: 4096 }
  const upsertions = [
    { name, mechanism: hash.id, ...salting, saltedPassword: saltPasswordSync(hash, password, salting) },
  ]
  return (await client.request('AlterUserScramCredentials', 0, { deletions: [], upsertions })).results[0]!.errorCode
}

async function start() {
  const cluster = await SimulatedCluster.start(2, PROPERTIES)
  const as = async (user: string, id = 2, password = 'secret', isToken = false) => {
    const client = await cluster.connect(id)
    const { errorCode } = await authenticate(
      client,
      scramClient(cluster.node(id).host, SHA_512, { user, password, isToken }),
    )
    if (errorCode !== ErrorCode.NONE) throw new Error('the login is refused')
    return client
  }
  const areClosed = async (...clients: Client[]) => {
    await cluster.simulation.run(4000)
    return clients.map(({ isClosed }) => isClosed)
  }
  return { cluster, as, areClosed, admin: await as('admin') }
}

for (const [what, change] of Object.entries({
  deleted: (admin: Client) => remove(admin, 'alice'),
  'given a new password': (admin: Client) => setPassword(admin, 'alice', 'other'),
  'deleted and created again': (admin: Client) =>
    remove(admin, 'alice').then(() => setPassword(admin, 'alice', 'secret')),
})) {
  t.test(`a user who is ${what} loses idle and waiting connections on every node`, async (t) => {
    const { cluster, as, areClosed, admin } = await start()
    await createReplicated(admin, 't', [2, 1])
    const [idle, waiting] = [await as('alice', 1), await as('alice')]
    const plain = await logIn(await cluster.connect(2), 'alice', 'secret')
    const topics = [{ topic: 't', partitions: [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 1000 }] }]
    const fetched = waiting.send('Fetch', 4, { isolationLevel: 0, maxWaitMs: 60_000, minBytes: 1, topics })
    t.strictSame(await areClosed(idle, waiting, plain), [false, false, false])
    await change(admin)
    await admin.produce('t', batchOf(['later']))
    t.strictSame(await areClosed(idle, waiting, plain, admin), [true, true, true, false])
    t.equal(await fetched, null)
  })
}

t.test('a login is refused if its user is deleted while the password is hashed', async (t) => {
  const { cluster, as } = await start()
  let pool = Promise.resolve()
  const node = cluster.node(2)
  const restart = node.restart.bind(node)
  node.restart = () => Object.assign(restart(), { offload: (_inPool, inline) => pool.then(inline) })
  await cluster.stop(2)
  await cluster.start(2)
  const admin = await as('admin', 1)
  const client = await cluster.connect(2)
  await client.request('SaslHandshake', 1, { mechanism: 'PLAIN' })
  const hashed = Promise.withResolvers<void>()
  pool = hashed.promise
  const login = client.send('SaslAuthenticate', 2, { authBytes: Buffer.from('\0alice\0secret') })
  await cluster.simulation.run(100)
  await remove(admin, 'alice')
  await cluster.simulation.run(1000)
  hashed.resolve()
  t.equal((await cluster.simulation.complete(login))?.errorCode, ErrorCode.SASL_AUTHENTICATION_FAILED)
})

t.test('users who change their own password get the responses for both mechanisms, and nothing else', async (t) => {
  const { as, areClosed, admin } = await start()
  const alice = await as('alice', 1)
  for (const [name, client] of Object.entries({ admin, alice })) {
    for (const hash of [SHA_512, SHA_256]) t.equal(await setPassword(client, name, 'other', hash), ErrorCode.NONE)
  }
  await t.rejects(alice.request('Metadata', 12, { topics: null }), /was closed/)
  t.strictSame(await areClosed(admin), [true])
})

t.test('a deleted user cannot create itself again on a connection that has once changed credentials', async (t) => {
  const { cluster, as, admin } = await start()
  const alice = await as('alice', 1)
  await setPassword(alice, 'bob', 'secret')
  await cluster.simulation.run(4000)
  await remove(admin, 'alice')
  await cluster.simulation.run(500)
  await t.rejects(setPassword(alice, 'alice', 'secret'), /was closed/)
  await t.rejects(as('alice', 1), /refused/)
})

t.test("a token's sessions end when it is revoked or expires, or with its owner's last credential", async (t) => {
  const { as, areClosed, admin } = await start()
  const alice = await as('alice')
  const create = (owner: Client) => owner.request('CreateDelegationToken', 3, { renewers: [], maxLifetimeMs: -1n })
  const tokens = [await create(alice), await create(alice), await create(alice), await create(admin)]
  const open = ({ tokenId, hmac }) => as(tokenId, 1, Buffer.from(hmac).toString('base64'), true)
  const sessions: Client[] = []
  for (const token of tokens) sessions.push(await open(token))
  await alice.request('ExpireDelegationToken', 2, { hmac: tokens[0]!.hmac, expiryTimePeriodMs: -1n })
  await alice.request('ExpireDelegationToken', 2, { hmac: tokens[1]!.hmac, expiryTimePeriodMs: 2000n })
  await alice.request('RenewDelegationToken', 2, { hmac: tokens[2]!.hmac, renewPeriodMs: -1n })
  await setPassword(admin, 'alice', 'secret', SHA_256)
  await remove(admin, 'alice')
  t.strictSame(await areClosed(...sessions), [true, true, false, false])
  await remove(admin, 'alice', SHA_256)
  t.strictSame(await areClosed(...sessions), [true, true, true, false])
  await t.rejects(open(tokens[2]!), /refused/)
})

t.test('nodes replicate through a change of their password, and through a change of their user', async (t) => {
  const { cluster, as, areClosed, admin } = await start()
  await createReplicated(admin, 't', [2, 1])
  await admin.produce('t', batchOf(['x']), { acks: -1 })
  await setPassword(admin, 'next', 'secret')
  for (const password of ['secret', 'other', 'secret']) {
    await setPassword(admin, 'node', password)
    await cluster.simulation.run(10_000)
    t.equal((await admin.produce('t', batchOf(['x']), { acks: -1 })).errorCode, ErrorCode.NONE)
  }
  for (const id of [1, 2]) {
    await cluster.stop(id)
    await cluster.start(id, loginOf('next'))
  }
  const [former, again] = [await as('node'), await as('admin')]
  await remove(again, 'node')
  t.strictSame(await areClosed(former), [true])
  await createReplicated(again, 'u', [2, 1])
  t.equal((await again.produce('u', batchOf(['x']), { acks: -1 })).errorCode, ErrorCode.NONE)
})
