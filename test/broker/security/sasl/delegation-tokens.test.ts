// Delegation tokens in a simulated cluster. Clients use broker 2, which forwards to the controller on node 1.

import t from 'tap'
import { scramClient } from '../../../../client/connection/sasl/client.ts'
import { SCRAM_HASHES } from '../../../../client/connection/sasl/scram-keys.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { type Client, SimulatedBroker } from '../../../harness/broker.ts'
import { SimulatedCluster } from '../../../harness/cluster.ts'
import { authenticate, logIn, plainListener } from '../../../harness/sasl-client.ts'

const PROPERTIES = {
  ...plainListener('alice', 'bob', 'eve'),
  'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256,SCRAM-SHA-512',
  'delegation.token.secret.key': 'token-secret',
  'delegation.token.expiry.time.ms': '20000',
  'delegation.token.max.lifetime.ms': '30000',
  'delegation.token.expiry.check.interval.ms': '40000',
}

const OPEN_BY_DEFAULT = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found': 'true',
}

const user = (principalName: string) => ({ principalType: 'User', principalName })
const create = (client: Client, fields: object = {}) =>
  client.request('CreateDelegationToken', 3, { renewers: [user('bob')], maxLifetimeMs: -1n, ...fields })

async function start(properties: Record<string, string> = {}) {
  const cluster = await SimulatedCluster.start(2, { ...PROPERTIES, ...properties })
  const as = async (name: string) => logIn(await cluster.connect(2), name)
  const withToken = async ({ tokenId, hmac }: { tokenId: string; hmac: Uint8Array }, hash = SCRAM_HASHES[0]!) => {
    const client = await cluster.connect(2)
    const credential = { user: tokenId, password: Buffer.from(hmac).toString('base64'), isToken: true }
    return { client, ...(await authenticate(client, scramClient(cluster.node(2).host, hash, credential))) }
  }
  return { cluster, as, withToken }
}

t.test('a token logs in as its owner until it expires, and cannot get further tokens', async (t) => {
  const { cluster, as, withToken } = await start()
  const token = await create(await as('alice'))
  const { issueTimestampMs, expiryTimestampMs, maxTimestampMs, hmac } = token
  t.strictSame(
    [token.principalName, expiryTimestampMs - issueTimestampMs, maxTimestampMs - issueTimestampMs],
    ['alice', 20_000n, 30_000n],
  )
  t.equal((await withToken({ ...token, hmac: new Uint8Array(64) })).errorCode, ErrorCode.SASL_AUTHENTICATION_FAILED)
  const { client, sessionLifetimeMs } = await withToken(token, SCRAM_HASHES[1])
  t.ok(sessionLifetimeMs > 0n && sessionLifetimeMs <= 20_000n)
  const refused = await create(client)
  t.strictSame([refused.errorCode, refused.principalName], [ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED, 'alice'])
  t.equal((await client.request('RenewDelegationToken', 2, { hmac, renewPeriodMs: -1n })).errorCode, refused.errorCode)
  t.equal((await client.request('DescribeDelegationToken', 3, { owners: null })).errorCode, refused.errorCode)

  const renew = async (name: string) =>
    (await as(name)).request('RenewDelegationToken', 2, { hmac, renewPeriodMs: -1n })
  await cluster.simulation.run(15_000)
  t.equal((await renew('eve')).errorCode, ErrorCode.DELEGATION_TOKEN_OWNER_MISMATCH)
  t.equal((await renew('bob')).expiryTimestampMs, maxTimestampMs)
  await cluster.simulation.run(8000)
  t.equal((await withToken(token)).errorCode, ErrorCode.NONE)
  await cluster.simulation.run(8000)
  t.equal((await withToken(token)).errorCode, ErrorCode.SASL_AUTHENTICATION_FAILED)
  t.equal((await renew('alice')).errorCode, ErrorCode.DELEGATION_TOKEN_EXPIRED)
  await cluster.simulation.run(12_000)
  t.equal((await renew('alice')).errorCode, ErrorCode.DELEGATION_TOKEN_NOT_FOUND, 'the controller has removed it')
})

t.test('tokens survive a restart of the cluster, are described by party, and can be revoked', async (t) => {
  const { cluster, as, withToken } = await start()
  const own = await create(await as('alice'), { renewers: [] })
  const forEve = await create(await as('alice'), { ownerPrincipalType: 'User', ownerPrincipalName: 'eve' })
  for (const id of [2, 1]) await cluster.stop(id)
  for (const id of [1, 2]) await cluster.start(id)
  const alice = await as('alice')
  const describe = async (...names: string[]) => {
    const { tokens } = await alice.request('DescribeDelegationToken', 3, { owners: names.map(user) })
    return tokens.map((token) => `${token.principalName} by ${token.tokenRequesterPrincipalName}`).sort()
  }
  t.strictSame(await describe('alice'), ['alice by alice', 'eve by alice'])
  t.strictSame([await describe('bob'), await describe()], [['eve by alice'], []])
  const expired = await alice.request('ExpireDelegationToken', 2, { hmac: own.hmac, expiryTimePeriodMs: -1n })
  t.equal(expired.errorCode, ErrorCode.NONE)
  t.equal((await withToken(own)).errorCode, ErrorCode.SASL_AUTHENTICATION_FAILED)
  t.equal((await withToken(forEve)).errorCode, ErrorCode.NONE)
  const renewers = [{ principalType: 'Group', principalName: 'all' }]
  t.equal((await create(alice, { renewers })).errorCode, ErrorCode.INVALID_PRINCIPAL_TYPE)
  t.equal((await create(alice, { renewers: [user('x'.repeat(5000))] })).errorCode, ErrorCode.INVALID_REQUEST)
})

for (const [setting, properties] of Object.entries({ 'without an authorizer': {}, 'without ACLs': OPEN_BY_DEFAULT })) {
  t.test(`${setting}, only the parties of a token can read its password`, async (t) => {
    const { as } = await start(properties)
    const { hmac } = await create(await as('alice'))
    const passwordsFor = async (name: string) => {
      const { tokens } = await (await as(name)).request('DescribeDelegationToken', 3, { owners: null })
      return tokens.map((token) => Buffer.from(token.hmac).toString('hex'))
    }
    const password = Buffer.from(hmac).toString('hex')
    t.strictSame(
      [await passwordsFor('alice'), await passwordsFor('bob'), await passwordsFor('eve')],
      [[password], [password], ['']],
    )
  })
}

t.test('under an authorizer, the tokens of others need CreateTokens and DescribeTokens', async (t) => {
  const { as } = await start({
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    // The controller's listener is PLAINTEXT.
    'super.users': 'User:alice;User:ANONYMOUS',
  })
  const [alice, bob, eve] = [await as('alice'), await as('bob'), await as('eve')]
  const forAlice = { ownerPrincipalType: 'User', ownerPrincipalName: 'alice', renewers: [] }
  const count = async (client: Client) =>
    (await client.request('DescribeDelegationToken', 3, { owners: null })).tokens.length
  await create(alice)
  t.equal((await create(eve, forAlice)).errorCode, ErrorCode.DELEGATION_TOKEN_AUTHORIZATION_FAILED)
  t.strictSame([await count(bob), await count(eve)], [1, 0])
  const onAlice = { resourceType: 7, resourceName: 'User:alice', resourcePatternType: 3 }
  const creations = [13, 14].map((operation) => ({
    ...onAlice,
    principal: 'User:eve',
    host: '*',
    operation,
    permissionType: 3,
  }))
  await alice.request('CreateAcls', 3, { creations })
  t.equal((await create(eve, forAlice)).errorCode, ErrorCode.NONE)
  t.strictSame([await count(bob), await count(eve)], [1, 2])
})

t.test('there are no tokens without a secret, or for an anonymous client', async (t) => {
  const secured = await SimulatedBroker.start(t, plainListener('alice'))
  t.equal(
    (await create(await logIn(await secured.connect(), 'alice'))).errorCode,
    ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED,
  )
  const open = await SimulatedBroker.start(t, { 'delegation.token.secret.key': 'token-secret' })
  t.equal((await create(await open.connect())).errorCode, ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED)
})

t.test('a controller whose clock is ahead removes no token, also while it runs alone', async (t) => {
  const { cluster, as, withToken } = await start({ 'delegation.token.expiry.check.interval.ms': '500' })
  const token = await create(await as('alice'))
  for (const id of [2, 1]) await cluster.stop(id)
  cluster.node(1).clockSkewMs = 86_400_000
  for (const id of [1, 2]) {
    await cluster.start(id)
    await cluster.simulation.run(2000)
  }
  t.equal((await withToken(token)).errorCode, ErrorCode.NONE)
})
