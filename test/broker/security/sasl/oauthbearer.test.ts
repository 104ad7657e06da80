// OAUTHBEARER on real sockets, because signatures are verified in the thread pool and keys come by HTTP.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import t, { type Test } from 'tap'
import { Broker } from '../../../../broker/assembly/broker.ts'
import { PeerClient } from '../../../../client/connection/peer-client.ts'
import { oauthBearerClient } from '../../../../client/connection/sasl/client.ts'
import { realHost } from '../../../../host/real/host.ts'
import { memoryDisk } from '../../../../host/simulated/memory-disk.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { IdentityProvider, SigningKey } from '../../../harness/identity-provider.ts'
import { WireClient } from '../../../harness/wire-client.ts'

const OAUTH = 'org.apache.kafka.common.security.oauthbearer'
const VALIDATOR = `${OAUTH}.OAuthBearerValidatorCallbackHandler`
const METADATA = { topics: [], allowAutoTopicCreation: false }

/** A broker whose clock the test can put forward. */
async function start(t: Test, properties: Record<string, string>) {
  const log: string[] = []
  const time = { aheadMs: 0 }
  const real = realHost({ writeLog: (line) => log.push(line) })
  const clock = { now: () => real.clock.now() + time.aheadMs, monotonic: () => real.clock.monotonic() + time.aheadMs }
  const broker = await Broker.start({
    host: { ...real, clock, disk: memoryDisk(real.timers), configDisk: real.disk },
    properties: {
      listeners: 'CLIENT://127.0.0.1:0',
      'listener.security.protocol.map': 'CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
      'sasl.enabled.mechanisms': 'OAUTHBEARER',
      'listener.name.client.oauthbearer.sasl.server.callback.handler.class': VALIDATOR,
      'connection.failed.authentication.delay.ms': '0',
      'milena.journal.size': '0',
      ...properties,
    },
  })
  t.teardown(() => broker.stop())
  const { address } = broker.listeners[0]!
  const accepts = async (token: string): Promise<boolean> => {
    const client = new PeerClient(real, address, 'test', { sasl: oauthBearerClient(async () => token, ['trace=1']) })
    const outcome = await client.send('Metadata', METADATA).catch((error: Error) => error)
    client.close()
    if (outcome instanceof Error && !/the SASL login failed/.test(outcome.message)) throw outcome
    return !(outcome instanceof Error)
  }
  return {
    broker,
    log,
    time,
    accepts,
    connect: async () => new WireClient(await real.network.connect(address), 'test'),
  }
}

async function provider(t: Test): Promise<IdentityProvider> {
  const started = await IdentityProvider.start()
  t.teardown(() => started.close())
  return started
}

t.test('only a signed, current token for this audience is accepted', async (t) => {
  const idp = await provider(t)
  const { accepts, log } = await start(t, idp.properties)
  const key = idp.keys[0]!
  const seconds = Math.floor(Date.now() / 1000)
  t.ok(await accepts(key.token('alice')))
  t.ok(await accepts(key.token('alice', { aud: ['more', 'other'] })))
  const [header, , signature] = key.token('alice').split('.')
  for (const [name, token] of Object.entries({
    'another audience': key.token('alice', { aud: 'elsewhere' }),
    'no audience': key.token('alice', { aud: undefined }),
    'another issuer': key.token('alice', { iss: 'https://other.test' }),
    expired: key.token('alice', { exp: seconds - 3600 }),
    'expired within the clock skew': key.token('alice', { exp: seconds - 1 }),
    'no expiry': key.token('alice', { exp: undefined }),
    'not valid yet': key.token('alice', { nbf: seconds + 3000 }),
    'no subject': key.token(' '),
    'alg none': key.token('alice', {}, 'none'),
    'an HMAC by the public key': key.token('alice', {}, 'HS256'),
    'a foreign key with a known id': new SigningKey('first').token('alice'),
    'changed claims': `${header}.${key.token('admin').split('.')[1]}.${signature}`,
    'no JWT': 'opaque',
  })) {
    t.notOk(await accepts(token), name)
  }
  t.match(log.join(''), "the token's aud claim is wrong or missing")
  t.notMatch(log.join(''), 'eyJ', 'no token is logged')
})

t.test('keys rotate without a restart, and outlast an outage of the provider', async (t) => {
  const idp = await provider(t)
  idp.isDown = true
  const { accepts, time } = await start(t, idp.properties)
  const [first, second, unknown] = [idp.keys[0]!, new SigningKey('second'), new SigningKey('unknown')]
  t.notOk(await accepts(first.token('alice')))
  idp.isDown = false
  time.aheadMs += 1000
  t.ok(await accepts(first.token('alice')))
  idp.keys = [second]
  time.aheadMs += 1000
  t.strictSame([await accepts(second.token('alice')), await accepts(first.token('alice'))], [true, false])
  idp.isDown = true
  time.aheadMs += 1000
  t.strictSame([await accepts(unknown.token('alice')), await accepts(second.token('alice'))], [false, true])
})

t.test('a session ends with its token, and an expired token does not renew it', async (t) => {
  const key = new SigningKey('in a file')
  const directory = mkdtempSync(join(tmpdir(), 'milena-keys-'))
  t.teardown(() => rmSync(directory, { recursive: true }))
  const path = join(directory, 'keys.json')
  writeFileSync(path, JSON.stringify({ keys: [key.jwk] }))
  const { connect, time } = await start(t, {
    'sasl.oauthbearer.jwks.endpoint.url': pathToFileURL(path).href,
    'sasl.oauthbearer.allow.unverified.audience': 'true',
    'sasl.oauthbearer.allow.unverified.issuer': 'true',
    'sasl.oauthbearer.clock.skew.seconds': '3600',
  })
  const send = async (client: WireClient, token: string) => {
    await client.send('SaslHandshake', 1, { mechanism: 'OAUTHBEARER' })
    return (await client.send('SaslAuthenticate', 2, {
      authBytes: Buffer.from(`n,,\x01auth=Bearer ${token}\x01\x01`),
    }))!
  }
  const token = key.token('alice')
  const clients = [await connect(), await connect(), await connect()]
  for (const client of clients) {
    const { sessionLifetimeMs } = await send(client, token)
    t.ok(sessionLifetimeMs > 0n && sessionLifetimeMs <= 3_600_000n)
  }
  time.aheadMs = 3_601_000
  t.equal((await send(clients[0]!, token)).errorCode, ErrorCode.SASL_AUTHENTICATION_FAILED)
  t.equal((await send(clients[1]!, key.token('alice', { exp: Date.now() / 1000 + 9000 }))).errorCode, ErrorCode.NONE)
  const responses = await Promise.all(clients.map((client) => client.send('Metadata', 12, METADATA)))
  t.strictSame(
    responses.map((response) => response !== null),
    [false, true, false],
  )
})

t.test('a broker joins its controller with client credentials', async (t) => {
  const idp = await provider(t)
  const shared = {
    ...idp.properties,
    'sasl.mechanism.controller.protocol': 'OAUTHBEARER',
    // Brokers call each other by themselves, and each would need a token for that listener too.
    'inter.broker.listener.name': 'PEERS',
    'listener.security.protocol.map': 'CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT,PEERS:PLAINTEXT',
    listeners: 'CLIENT://127.0.0.1:0,PEERS://127.0.0.1:0',
    'sasl.oauthbearer.token.endpoint.url': `${idp.url}/token`,
    'sasl.login.callback.handler.class': `${OAUTH}.OAuthBearerLoginCallbackHandler`,
    'sasl.jaas.config': `${OAUTH}.OAuthBearerLoginModule required clientId=broker clientSecret=broker-secret;`,
  }
  const { broker } = await start(t, { ...shared, listeners: `${shared.listeners},CONTROLLER://127.0.0.1:0` })
  const sasl = oauthBearerClient(async () => idp.keys[0]!.token('admin'))
  const client = new PeerClient(realHost(), broker.listeners[0]!.address, 'test', { sasl })
  t.teardown(() => client.close())
  const topics = [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }]
  const { port } = (await client.send('DescribeQuorum', { topics })).nodes[0]!.listeners[0]!
  await start(t, {
    ...shared,
    'node.id': '2',
    'process.roles': 'broker',
    'controller.quorum.bootstrap.servers': `127.0.0.1:${port}`,
  })
  const brokerCount = async () => (await client.send('Metadata', METADATA)).brokers.length
  for (let attempt = 0; attempt < 600 && (await brokerCount()) < 2; attempt++) await sleep(50)
  t.equal(await brokerCount(), 2)
  t.equal(idp.requests.token, 1, 'one token serves all connections')
})

t.test('a configuration that would accept unverified tokens stops the start', async (t) => {
  const url = { 'sasl.oauthbearer.jwks.endpoint.url': 'file:///none/keys.json' }
  const audience = { 'sasl.oauthbearer.expected.audience': 'kafka' }
  const unsecured = `${OAUTH}.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler`
  for (const [properties, message] of [
    [{}, 'unsecured tokens are not supported'],
    [{ 'listener.name.client.oauthbearer.sasl.server.callback.handler.class': unsecured }, unsecured],
    [url, 'needs sasl.oauthbearer.expected.audience'],
    [{ ...url, ...audience }, 'needs sasl.oauthbearer.expected.issuer'],
    [{ ...url, ...audience, 'sasl.oauthbearer.expected.issuer': 'i' }, 'file:///none/keys.json'],
  ] as const) {
    await t.rejects(start(t, properties), { name: 'ConfigError', message })
  }
})

t.test('a session ends when the key of its token leaves the key set', async (t) => {
  const idp = await provider(t)
  idp.keys.push(new SigningKey('second'))
  const { connect } = await start(t, { ...idp.properties, 'sasl.oauthbearer.jwks.endpoint.refresh.ms': '1000' })
  const open = async (key: SigningKey) => {
    const client = await connect()
    await client.send('SaslHandshake', 1, { mechanism: 'OAUTHBEARER' })
    await client.send('SaslAuthenticate', 2, {
      authBytes: Buffer.from(`n,,\x01auth=Bearer ${key.token('alice')}\x01\x01`),
    })
    t.ok(await client.send('Metadata', 12, METADATA))
    return client
  }
  const [kept, ended] = [await open(idp.keys[0]!), await open(idp.keys.at(-1)!)]
  idp.keys.pop()
  for (let round = 0; round < 600 && !ended.isClosed; round++) await sleep(50)
  t.ok(ended.isClosed)
  t.ok(await kept.send('Metadata', 12, METADATA))
})
