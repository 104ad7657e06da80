// Logins through a real OpenID Connect provider, at two simulated nodes. Each begins at one and ends at the other.

import '../../broker/security/sasl/jwt-validator.ts'
import '../../broker/security/sasl/sasl.ts'
import '../../service/identity/oidc/logins.ts'
import { setTimeout as sleep } from 'node:timers/promises'
import { decodeJwt, generateKeyPair } from 'jose'
import t from 'tap'
import { BrokerConfig } from '../../broker/config/broker-config.ts'
import { checkProperties } from '../../broker/config/properties.ts'
import { NetworkError } from '../../host/network.ts'
import { realHost } from '../../host/real/host.ts'
import { chosenProvider } from '../../service/identity/oidc/chosen-provider.ts'
import { accountOf } from '../../service/identity/oidc/provider-users.ts'
import { RelyingParty } from '../../service/identity/oidc/relying-party.ts'
import { Nodes } from '../harness/nodes.ts'
import { CLIENT_SECRET, startOpenIdProvider } from '../harness/openid-provider.ts'
import { RestClient, SERVICE } from './rest-client.ts'

const CONSOLE_URL = 'https://console.test/milena'
const KEYS = '/v3.0/OS-CREDENTIAL/credentials'
const SESSION_MS = 60_000

const provider = await startOpenIdProvider(CONSOLE_URL)
t.teardown(() => provider.close())
const nodes = new Nodes()
const { http } = realHost()
/** Changes the token endpoint's response. */
let rewrite = null
/** Replaces the requests to the provider. */
let outage = null
nodes.sendHttp = async (request) => {
  if (outage !== null) return outage()
  const reply = await http.send({ ...request, timeoutMs: 60_000 })
  if (rewrite === null || !request.url.endsWith('/token')) return reply
  const tokens = JSON.parse(Buffer.from(reply.body).toString())
  return { ...reply, body: Buffer.from(JSON.stringify({ ...tokens, ...(await rewrite(decodeJwt(tokens.id_token))) })) }
}

/** Runs the simulation slowly, so that its time does not race ahead of the provider and of WebCrypto. */
async function paced(promise) {
  let isSettled = false
  void Promise.allSettled([promise]).then(() => {
    isSettled = true
  })
  for (let count = 0; count < 60_000 && !isSettled; count++) await Promise.all([nodes.simulation.run(2), sleep(1)])
  if (!isSettled) throw new Error('the call has not ended')
  return promise
}

for (const id of [1, 2]) {
  const controller = id === 1 ? ',CONTROLLER://node1:9093' : ''
  const launched = nodes.launch(id, {
    ...SERVICE,
    ...provider.properties,
    listeners: `PLAINTEXT://node${id}:9092,SASL_PLAINTEXT://node${id}:9094${controller}`,
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT',
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:admin;User:ANONYMOUS;User:root',
    'milena.service.oidc.roles': 'ops:admin, shop:user@default, urn:all:read-only, lost:full@gone',
    'milena.service.oidc.session.lifetime.ms': String(SESSION_MS),
  })
  await paced(launched)
}
const admin = await RestClient.logIn(nodes)
const stranger = new RestClient(nodes)
let addressCount = 0

const begin = (options?) => paced(stranger.send('POST', '/v3/auth/oidc/logins', undefined, options))

async function authorize(accountId: string) {
  const { ticket, authorization_url: url } = (await begin()).body
  return { ticket, callback: await provider.authorize(url, accountId) }
}

const finish = (body, from = `10.1.0.${++addressCount}`) =>
  paced(stranger.at(2).send('POST', '/v3/auth/oidc/tokens', body, { from }))

async function logIn(name: string, groups, accountId = `id-${name}`) {
  provider.accounts.set(accountId, { preferred_username: name, groups })
  return finish(await authorize(accountId))
}

const clientOf = ({ headers, body }) =>
  new RestClient(nodes, 1, { token: headers['X-Subject-Token'], userId: body.token.user.id })
const refusalOf = ({ status, body }) => `${status} ${body.error_msg}`
const sessionOf = (client: RestClient) => client.call('GET', '/milena/v1/session')
const rolesOf = async ({ userId }: RestClient) =>
  (await admin.call('GET', `/v3/role_assignments?user.id=${userId}`)).body.role_assignments.map(({ role }) => role.name)
const isStored = (text: string) => [1, 2].some((id) => nodes.filesWith(id, text).length > 0)

t.test('no login begins while discovery fails or gives an unusable document', async (t) => {
  const { issuer } = provider
  const document = { issuer, authorization_endpoint: `${issuer}/auth`, token_endpoint: `${issuer}/token` }
  const changes = [{ issuer: 'https://other.test' }, { issuer: 'no URL' }, { authorization_endpoint: 'javascript:0' }]
  for (const change of [null, ...changes]) {
    outage = async () => {
      if (change === null) throw new NetworkError('ECONNREFUSED', 'nothing listens')
      return { status: 200, body: Buffer.from(JSON.stringify({ ...document, ...change })) }
    }
    t.match(refusalOf(await begin()), /^503 The identity provider does not respond properly/)
    await nodes.simulation.run(1100)
  }
  outage = null
})

t.test('the request has PKCE, a nonce, and the configured redirect URI whatever the Host header says', async (t) => {
  const { ticket, authorization_url: url } = (await begin({ headers: { host: 'other.test' } })).body
  const query = Object.fromEntries(new URL(url).searchParams)
  t.match(query, { redirect_uri: `${CONSOLE_URL}/`, code_challenge_method: 'S256', scope: 'openid profile email' })
  t.equal(new Set([query.state, query.nonce, query.code_challenge]).size, 3)
  for (const part of ticket.split('.')) t.notMatch(url, part)
})

t.test('groups give roles, each login replaces them, and a login without any ends the sessions', async (t) => {
  const ada = clientOf(await logIn('ada@example.com', ['shop', 'urn:all', 'other']))
  t.match((await sessionOf(ada)).body, {
    principal: 'RestUser:ada@example.com',
    domain_role: 'read-only',
    projects: [{ name: 'default', role: 'user' }],
  })
  t.equal(clientOf(await logIn('ada@example.com', 'shop')).userId, ada.userId)
  t.strictSame(await rolesOf(ada), ['user'])
  t.match(refusalOf(await logIn('ada@example.com', ['other', 'lost'])), /^403 ada@example.com is in no group/)
  t.strictSame(await rolesOf(ada), [])
  t.equal((await sessionOf(ada)).status, 401)
  t.match(refusalOf(await logIn('nobody', undefined)), /^403 nobody is in no group/)
  t.strictSame((await admin.call('GET', '/v3/users?name=nobody')).body.users, [])
})

t.test('a name that belongs to somebody else is refused', async (t) => {
  await admin.addUser('local', 'full')
  const bob = clientOf(await logIn('bob', ['shop']))
  for (const [name, expected] of [
    ['local', /^403 local is a local user/],
    ['admin', /^403 The name admin is reserved/],
    ['ANONYMOUS', /^403 The name ANONYMOUS is reserved/],
    ['bob', /^403 The name bob belongs to another account/],
    ['*', /^403 .*preferred_username must be a name/],
  ]) {
    t.match(refusalOf(await logIn(name, ['ops'], 'id-other')), expected)
  }
  t.strictSame(await rolesOf(bob), ['user'])
  await admin.expect(200, 'PATCH', `/v3/users/${bob.userId}`, { user: { enabled: false } })
  t.match(refusalOf(await logIn('bob', ['shop'])), /^403 The user bob is disabled/)
})

t.test("a super user's name gives its status only after a link", async (t) => {
  const root = clientOf(await logIn('root', ['ops']))
  t.match((await sessionOf(root)).body, { principal: 'RestUser:root', super_user: false })
  await admin.link('root')
  t.match((await sessionOf(clientOf(await logIn('root', ['ops'])))).body, { principal: 'User:root', super_user: true })
})

t.test('a callback works once, and only with the ticket of its own login', async (t) => {
  provider.accounts.set('id-eve', { preferred_username: 'eve', groups: ['shop'] })
  const [own, other] = [await authorize('id-eve'), await authorize('id-eve')]
  t.match(refusalOf(await finish({ ...own, callback: other.callback })), /^401 .*unexpected "state"/)
  const mixed = new URLSearchParams(own.callback)
  mixed.set('code', new URLSearchParams(other.callback).get('code')!)
  t.match(refusalOf(await finish({ ...own, callback: String(mixed) })), /^401 .*\(invalid_grant\)/, 'PKCE')
  for (const ticket of ['', own.ticket.replace('.', '.9')]) {
    t.match(refusalOf(await finish({ ...own, ticket })), /^401 This login was not started here/)
  }
  for (const callback of ['', own.callback.replace('iss=', 'iss=x'), `${own.callback}&code=2`]) {
    t.match(refusalOf(await finish({ ...own, callback })), /^401 .*response is not valid/)
  }
  t.equal((await finish(own)).status, 201)
  t.match(refusalOf(await finish(own)), /^401 .*\(invalid_grant\)/)
  t.match(refusalOf(await finish(await authorize('unknown'))), /^401 .*\(access_denied\)/)
})

t.test("an ID token must be this login's, and be signed with a key that SASL trusts", async (t) => {
  t.teardown(() => {
    rewrite = null
  })
  const { privateKey } = await generateKeyPair('ES256')
  const unsigned = (token: string) => `${Buffer.from('{"alg":"none"}').toString('base64url')}.${token.split('.')[1]}.`
  for (const [idTokenOf, expected] of [
    [(claims) => provider.sign({ ...claims, nonce: 'other' }), /"nonce"/],
    [(claims) => provider.sign({ ...claims, aud: 'kafka' }), /"aud"/],
    [(claims) => provider.sign({ ...claims, iss: 'https://other.test' }), /"iss"/],
    [(claims) => provider.sign({ ...claims, exp: 1000 }), /"exp"/],
    [(claims) => provider.sign(claims, privateKey), /cannot be verified/],
    [(claims) => provider.sign(claims).then(unsigned), /"alg"/],
    [() => undefined, /"id_token"/],
  ]) {
    rewrite = async (claims) => ({ id_token: await idTokenOf(claims) })
    const response = await logIn('eve', ['shop'])
    t.equal(response.status, 401)
    t.match(response.body.error_msg, expected)
  }
})

t.test("a stranger's failures do not lock out the users who share its address", async (t) => {
  for (let count = 0; count < 32; count++) {
    const { ticket, authorization_url: url } = (await begin()).body
    const state = new URL(url).searchParams.get('state')!
    const callback = String(new URLSearchParams({ state, code: 'wrong', iss: provider.issuer }))
    t.match(refusalOf(await finish({ ticket, callback }, '10.2.0.1')), /^401 .*\(invalid_grant\)/)
  }
  t.equal((await finish(await authorize('id-eve'), '10.2.0.1')).status, 201)
})

t.test('groups may be in a nested claim, and an address must not be marked as unverified', async (t) => {
  const groupsOf = (path: string, claims: object) => {
    const services = { config: new BrokerConfig({ 'milena.service.oidc.groups.claim.name': path }) }
    return accountOf({ services }, { nameClaim: 'email' }, { email: 'ada@example.com', ...claims }).groups
  }
  t.strictSame(groupsOf('realm_access.roles', { realm_access: { roles: ['ops'] } }), ['ops'])
  t.strictSame(groupsOf('https://example.com/groups', { 'https://example.com/groups': ['ops'] }), ['ops'])
  t.strictSame(groupsOf('realm_access.roles', { realm_access: null, roles: ['ops'] }).filter(Boolean), [])
  t.strictSame(groupsOf('groups', { groups: ['ops'], email_verified: true }), ['ops'])
  for (const email_verified of [false, 'false']) t.throws(() => groupsOf('groups', { email_verified }), /not verified/)
})

t.test('a client may be public, or send its secret in the body', async (t) => {
  for (const method of ['none', 'client_secret_post']) {
    const other = await startOpenIdProvider(CONSOLE_URL, method)
    t.teardown(() => other.close())
    other.accounts.set('id-ada', {})
    const config = new Map(Object.entries({ ...other.properties, 'milena.service.oidc.scopes': [] }))
    if (method === 'none') config.delete('milena.service.oidc.client.secret')
    const trusted = {
      issuer: other.issuer,
      send: (request) => http.send({ ...request, timeoutMs: 60_000, maxSize: 1_000_000 }),
      claimsOf: async (token) => decodeJwt(token),
    }
    const party = new RelyingParty({ host: nodes.services(1).host, config }, trusted, `${CONSOLE_URL}/`)
    const secrets = { state: 'state', nonce: 'nonce', codeVerifier: 'v'.repeat(43) }
    const callback = await other.authorize(await party.authorizationUrl(secrets), 'id-ada')
    t.equal((await party.redeem(new URLSearchParams(callback), secrets)).claims.sub, 'id-ada', method)
  }
})

t.test('even an administrator can create no password or key, and nobody can give such a user one', async (t) => {
  const ops = clientOf(await logIn('ops', ['ops']))
  const password = 'A-password-that-stays-1'
  const identity = { methods: ['token'], token: { id: ops.token } }
  const scope = { project: { name: 'default' } }
  const scoped = clientOf(await ops.call('POST', '/v3/auth/tokens', { auth: { identity, scope } }))
  const { user } = (await ops.expect(201, 'POST', '/v3/users', { user: { name: 'program' } })).body
  const instance = `/v2/${admin.projectId}/instances/00000000-0000-4000-8000-000000000000`
  for (const [method, path, body] of [
    ['POST', KEYS, { credential: {} }],
    ['POST', KEYS, { credential: { user_id: user.id } }],
    ['POST', '/v3/users', { user: { name: 'second', password } }],
    ['PATCH', `/v3/users/${user.id}`, { user: { password } }],
    ['PATCH', `/v3/users/${ops.userId}`, { user: { password } }],
    ['POST', '/milena/v1/scram-users', { name: 'second', password }],
    ['PUT', '/milena/v1/scram-users/app', { password }],
    [
      'POST',
      `/v2/${admin.projectId}/instances`,
      { name: 'orders', product_id: 'c6.8u16g.cluster', access_user: 'first', password },
    ],
    ['POST', `${instance}/password`, { new_password: password }],
    ['POST', `${instance}/users`, { user_name: 'second', user_passwd: password }],
    ['PUT', `${instance}/users/second`, { new_password: password }],
  ]) {
    t.match(refusalOf(await scoped.call(method, path, body)), /^403 Passwords and access keys cannot be set/, path)
  }
  for (const [method, path, body] of [
    ['POST', KEYS, { credential: { user_id: ops.userId } }],
    ['PATCH', `/v3/users/${ops.userId}`, { user: { password } }],
    ['PUT', `/v3/domains/default/users/${ops.userId}/roles/full`],
  ]) {
    t.match(refusalOf(await admin.call(method, path, body)), /^409 ops logs in through the identity provider/)
  }
  await paced(ops.send('DELETE', '/v3/auth/tokens', undefined, { headers: { 'x-subject-token': ops.token } }))
  t.equal((await sessionOf(scoped)).status, 401, 'logging out ends the exchanged token too')
})

t.test('a provider that hangs holds only its own logins, and one that is down gives a 503', async (t) => {
  const login = await authorize('id-eve')
  const { promise, reject } = Promise.withResolvers()
  outage = () => promise
  const waiting = Array.from({ length: 40 }, () => stranger.at(2).send('POST', '/v3/auth/oidc/tokens', login))
  await nodes.simulation.run(1000)
  t.equal((await sessionOf((await RestClient.logIn(nodes)).at(2))).status, 200)
  promise.catch(() => {})
  reject(new NetworkError('ETIMEDOUT', 'no response in time'))
  const responses = await paced(Promise.all(waiting))
  t.strictSame(new Set(responses.map(({ status }) => status)), new Set([503, 429]))
  t.match(refusalOf(responses[0]), /^503 The identity provider does not respond properly/)
  t.match(nodes.log(2), /the identity provider cannot be used for a login.*no response in time/)
  outage = async () => ({ status: 502, body: Buffer.from('Bad gateway') })
  t.equal((await finish(login)).status, 503)
  outage = null
  t.equal((await finish(login)).status, 201)
})

t.test('the session, the roles and an unused ticket expire', async (t) => {
  const late = await authorize('id-eve')
  const eve = clientOf(await logIn('eve', ['shop']))
  await nodes.simulation.run(SESSION_MS / 2)
  const auth = { identity: { methods: ['token'], token: { id: eve.token } } }
  const exchanged = clientOf(await eve.expect(201, 'POST', '/v3/auth/tokens', { auth }))
  t.strictSame(await rolesOf(eve), ['user'])
  await nodes.simulation.run(SESSION_MS / 2 + 3000)
  t.strictSame([(await sessionOf(eve)).status, (await sessionOf(exchanged)).status], [401, 401])
  t.strictSame(await rolesOf(eve), [])
  for (const id of [1, 2]) nodes.node(id).clockSkewMs += 600_000
  // The nodes confirm each other's clocks within this time.
  await nodes.simulation.run(12_000)
  t.match(refusalOf(await finish(late)), /^401 The login has taken too long/)
})

t.test('logins and refusals are audited, and no secret is stored, logged or described', async (t) => {
  t.ok(isStored('logInWithProvider'))
  t.ok(isStored('local is a local user'))
  const described = await admin.expect(200, 'GET', '/milena/v1/brokers/1/configs')
  t.match(described.text, 'milena.service.oidc.client.secret')
  for (const text of [described.text, nodes.log(1), nodes.log(2)]) t.notMatch(text, /console: 100%|eyJ/)
  t.notOk(isStored(CLIENT_SECRET))
})

t.test('settings that cannot work are reported', async (t) => {
  const errorsOf = (properties) => checkProperties(properties).errors.join('\n')
  t.match(errorsOf({ 'milena.service.oidc.client.id': 'a' }), /needs milena.service.url.*\n.*needs .*oidc.roles/)
  for (const roles of ['ops', 'ops:owner', 'ops:admin@default']) {
    t.match(errorsOf({ 'milena.service.oidc.roles': roles }), /Must be GROUP:ROLE/)
  }
  const trusted = (...issuers) => new Map(issuers.map((issuer, index) => [`L${index}`, { issuer, nameClaim: 'sub' }]))
  t.equal(chosenProvider(nodes.services(1), trusted('https://a.test', 'https://a.test')).issuer, 'https://a.test')
  for (const issuers of [[], ['urn:issuer'], ['https://a.test', 'https://b.test']]) {
    t.equal(chosenProvider(nodes.services(1), trusted(...issuers)), null)
  }
})
