// The key sets and token endpoints of identity providers, served by HTTP and HTTPS on 127.0.0.1.

import { createPublicKey, generateKeyPairSync } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { createServer as createSecureServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { jwtVerify, SignJWT } from 'jose'
import t, { type Test } from 'tap'
import { configuredTokens } from '../../../../broker/security/sasl/configured-client.ts'
import { JwtValidator } from '../../../../broker/security/sasl/jwt-validator.ts'
import { JWT_BEARER_RETRIEVER, SaslSettings } from '../../../../broker/security/sasl/settings.ts'
import { realHost } from '../../../../host/real/host.ts'
import { memoryDisk } from '../../../../host/simulated/memory-disk.ts'
import { Authority, type Credentials, pemProperties } from '../../../harness/certificates.ts'
import { AUDIENCE, ISSUER, SigningKey } from '../../../harness/identity-provider.ts'

const time = { aheadMs: 0 }
const real = realHost({ writeLog() {} })
const clock = { now: real.clock.now, monotonic: () => real.clock.monotonic() + time.aheadMs }
const host = { ...real, clock, disk: memoryDisk(real.timers) }

function file(path: string, contents: string): string {
  const handle = host.disk.open(path, 'write')
  handle.writeSync([Buffer.from(contents)], 0)
  handle.close()
  return path
}

interface Reply {
  readonly status?: number
  readonly location?: string
  readonly body?: object
}

/** Gives the replies in turn, and the last one from then on. With `tls` it asks for a client certificate. */
async function serve(t: Test, replies: Reply[], tls?: Credentials) {
  const requests: { authorization: string; fields: Record<string, string> }[] = []
  const respond = async (request: IncomingMessage, response: ServerResponse) => {
    const authorization = Buffer.from(request.headers.authorization?.slice(6) ?? '', 'base64').toString()
    requests.push({ authorization, fields: Object.fromEntries(new URLSearchParams(await text(request))) })
    const { status = 200, location, body = {} } = replies.length > 1 ? replies.shift()! : replies[0]!
    response.writeHead(status, { connection: 'close', ...(location && { location }) }).end(JSON.stringify(body))
  }
  const server = tls
    ? createSecureServer({ key: tls.key, cert: tls.chain, ca: tls.authority, requestCert: true }, respond)
    : createServer(respond)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => server.close())
  return { url: `http${tls ? 's' : ''}://127.0.0.1:${(server.address() as AddressInfo).port}/`, requests }
}

function settingsOf(properties: Record<string, string>): SaslSettings {
  const entries = Object.entries(properties).map(([name, value]) => [`sasl.oauthbearer.${name}`, value] as const)
  return new SaslSettings(new Map(entries), 'TEST', 'OAUTHBEARER')
}

/** Resolves to a function that gives a token's principal, or the reason for its refusal. */
async function validator(t: Test, url: string, options = {}) {
  const settings = settingsOf({ 'jwks.endpoint.url': url, 'expected.issuer': ISSUER, 'expected.audience': AUDIENCE })
  const opened = await JwtValidator.open(host, settings, new Map(Object.entries(options)))
  t.teardown(() => opened.close())
  return async (token: string) => {
    const outcome = await opened.validate(token)
    return typeof outcome === 'string' ? outcome : outcome.principal
  }
}

const keySet = (...keys: object[]): Reply => ({ body: { keys } })
const TOKEN = { body: { access_token: 'opaque', expires_in: 3600 } }
const SECRET = { 'client.credentials.client.id': 'app:1', 'client.credentials.client.secret': 'a+b %c' }
const tokensFrom = (url: string, properties: Record<string, string> = SECRET, options = {}) =>
  configuredTokens(host, settingsOf({ 'token.endpoint.url': url, ...properties }), new Map(Object.entries(options)))

t.test('every key that fits a token is tried, and a new one is fetched', async (t) => {
  for (const id of [undefined, 'shared']) {
    const [first, second, third] = [new SigningKey(id), new SigningKey(id), new SigningKey(id)]
    const others = [
      { kty: 'oct', k: 'AA' },
      { kty: 'future' },
      { ...first.jwk, x: 'damaged' },
      { ...third.jwk, use: 'enc' },
    ]
    const replies = [keySet(...others, first.jwk, second.jwk)]
    const check = await validator(t, (await serve(t, replies)).url)
    for (const key of [first, second]) t.equal(await check(key.token('alice')), 'User:alice')
    t.match(await check(second.token('alice', { aud: 'elsewhere' })), /aud claim/)
    t.match(await check(third.token('alice')), /SIGNATURE_VERIFICATION_FAILED/)
    replies[0] = keySet(third.jwk)
    time.aheadMs += 1000
    t.equal(await check(third.token('alice')), 'User:alice')
    t.match(await check(first.token('alice')), /SIGNATURE_VERIFICATION_FAILED/)
  }
})

t.test('a key may have a private part, further operations and another algorithm, as in Kafka', async (t) => {
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 })
  const jwk = { ...privateKey.export({ format: 'jwk' }), kid: 'one', alg: 'RS256', use: null }
  const replies = [keySet({ ...jwk, key_ops: ['sign', 'verify'] }, { ...jwk, kid: 'two', key_ops: ['encrypt'] })]
  const check = await validator(t, (await serve(t, replies)).url)
  const claims = () => new SignJWT({ iss: ISSUER, aud: AUDIENCE, sub: 'alice' }).setIssuedAt().setExpirationTime('1h')
  t.equal(await check(await claims().setProtectedHeader({ alg: 'PS256', kid: 'one' }).sign(privateKey)), 'User:alice')
  t.match(await check(await claims().setProtectedHeader({ alg: 'RS256', kid: 'two' }).sign(privateKey)), /unknown key/)
})

t.test('a key set follows redirects, and credentials stay with their server', async (t) => {
  const key = new SigningKey('one')
  const target = await serve(t, [keySet(key.jwk)])
  const { url } = await serve(t, [{ status: 307, location: target.url }])
  t.equal(await (await validator(t, url))(key.token('alice')), 'User:alice')
  await t.rejects(tokensFrom(url).get(), /it redirects to http:.*; configure that URL/)
  t.equal(target.requests.length, 1)
  await t.rejects(tokensFrom((await serve(t, [{ status: 308, location: '/' }])).url).get(), /over 5 redirects/)
})

t.test('the id, the secret and the scope are encoded as in Kafka', async (t) => {
  const { url, requests } = await serve(t, [TOKEN])
  await tokensFrom(url, { ...SECRET, scope: 'read%20write more' }).get()
  await tokensFrom(url, { ...SECRET, scope: 'a+b c', 'header.urlencode': 'true' }).get()
  t.strictSame(requests, [
    { authorization: 'app:1:a+b %c', fields: { grant_type: 'client_credentials', scope: 'read write more' } },
    { authorization: 'app%3A1:a%2Bb+%25c', fields: { grant_type: 'client_credentials', scope: 'a+b c' } },
  ])
})

t.test('an overloaded endpoint is asked again, and one that refuses is not', async (t) => {
  const overloaded = await serve(t, [{ status: 503 }, TOKEN])
  const tokens = tokensFrom(overloaded.url)
  t.equal(await tokens.get(), 'opaque')
  time.aheadMs += 60_000
  await tokens.get()
  t.equal(overloaded.requests.length, 2, 'an opaque token is kept as long as expires_in says')
  const refusing = await serve(t, [{ status: 401, body: { error: 'invalid_client' } }, TOKEN])
  await t.rejects(tokensFrom(refusing.url).get(), /HTTP status 401 \(invalid_client\)/)
})

t.test('an assertion replaces the secret, or is the grant', async (t) => {
  const { url, requests } = await serve(t, [TOKEN])
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const pem = privateKey.export({ format: 'pem', type: 'pkcs8', cipher: 'aes-256-cbc', passphrase: 'secret' })
  const signing = {
    'assertion.algorithm': 'ES256',
    'assertion.claim.iss': 'app',
    'assertion.claim.jti.include': 'true',
    'assertion.private.key.file': file('/key.pem', String(pem)),
    'assertion.private.key.passphrase': 'secret',
    'assertion.template.file': file('/template.json', '{"header":{"kid":"one"},"payload":{"sub":"service"}}'),
  }
  await tokensFrom(url, { ...SECRET, ...signing }).get()
  const { client_assertion: assertion = '', ...fields } = requests[0]!.fields
  const type = 'urn:ietf:params:oauth:client-assertion-type:jwt-bearer'
  t.strictSame(fields, { grant_type: 'client_credentials', client_assertion_type: type, client_id: 'app:1' })
  t.equal(requests[0]!.authorization, '')
  const expected = { issuer: 'app', subject: 'service', requiredClaims: ['exp', 'nbf', 'jti'] }
  const { protectedHeader } = await jwtVerify(assertion, createPublicKey(privateKey), expected)
  t.strictSame(protectedHeader, { kid: 'one', alg: 'ES256', typ: 'JWT' })
  await tokensFrom(url, {
    'jwt.retriever.class': JWT_BEARER_RETRIEVER,
    'assertion.file': file('/jwt', 'a.b.c\n'),
  }).get()
  t.strictSame(requests[1]!.fields, { grant_type: 'urn:ietf:params:oauth:grant-type:jwt-bearer', assertion: 'a.b.c' })
  await t.rejects(tokensFrom(url, { ...signing, 'assertion.algorithm': 'RS256' }).get(), /does not fit .*=RS256/)
  await t.rejects(tokensFrom(url, { ...signing, 'assertion.private.key.passphrase': 'x' }).get(), /passphrase is wrong/)
})

t.test('the ssl options of a JAAS entry reach a provider with a private authority', async (t) => {
  const [authority, key] = [new Authority(), new SigningKey('one')]
  const { url } = await serve(t, [{ body: { ...TOKEN.body, keys: [key.jwk] } }], authority.issue('CN=provider'))
  const options = pemProperties(authority.issue('CN=node'))
  t.equal(await tokensFrom(url, SECRET, options).get(), 'opaque')
  t.equal(await (await validator(t, url, options))(key.token('alice')), 'User:alice')
  const foreign = { ...options, 'ssl.truststore.certificates': new Authority('CN=Foreign').certificate }
  for (const wrong of [{}, foreign]) {
    await t.rejects(tokensFrom(url, SECRET, wrong).get(), /name its authority in the JAAS option ssl.truststore/)
  }
})
