// Renewals and names as OpenSSL judges them. The tests call `renew` themselves, so none waits for the timer.

import { X509Certificate } from 'node:crypto'
import t, { type Test } from 'tap'
import { ListenerTls, type ListenerTlsOptions } from '../../../../broker/security/tls/listener-tls.ts'
import { underPrefix } from '../../../../broker/security/tls/settings.ts'
import { realHost } from '../../../../host/real/host.ts'
import { nameOptions } from '../../../../host/real/tls/context.ts'
import { serverNameOf } from '../../../../host/server-names.ts'
import { Authority, type Credentials, clientOptions, EXPIRED, pemProperties } from '../../../harness/certificates.ts'
import { INNER_WILDCARD_CASES, NAME_CASES } from './name-cases.ts'

const root = new Authority()
const intermediate = new Authority('CN=Intermediate', root)
const other = new Authority('CN=Other authority')
const BOTH = root.certificate + other.certificate
const leafOf = ({ chain }: Credentials) => chain.split(/(?=-----BEGIN)/)[0]!

const FOR_CLIENTS = { rolesOf: () => ['server'], isBetweenNodes: false } as const
const TO_ETCD = { side: 'client', rolesOf: () => ['client'], isBetweenNodes: false } as const

/** By default the listener between the nodes of a cluster, which ask each other for certificates. */
function load(properties: Record<string, string>, use: Partial<ListenerTlsOptions>) {
  return ListenerTls.load({
    host: realHost({ writeLog() {} }),
    name: 'TEST',
    side: 'server',
    settings: underPrefix(properties, ''),
    allowsSubjectChange: false,
    allowsAlternativeNameChange: false,
    rolesOf: () => ['server', 'client'],
    isBetweenNodes: true,
    hasOtherNodes: () => true,
    peers: () => [],
    advertisedHost: () => 'localhost',
    ...use,
  })
}

async function listener(first: Credentials, use: Partial<ListenerTlsOptions> = {}, more = {}) {
  const lines: string[] = []
  const properties = { ...pemProperties(first), ...more }
  const tls = await load(properties, { host: realHost({ writeLog: (line) => lines.push(line) }), ...use })
  await tls.renew('loaded')
  /** Resolves to what is logged. */
  return async (next: Credentials): Promise<string> => {
    const before = tls.serverOptions()
    lines.length = 0
    Object.assign(properties, pemProperties(next))
    await tls.renew('running')
    t.equal(tls.serverOptions() !== before, lines.join('').includes('TLS settings renewed'))
    return lines.join('')
  }
}

t.test('a certificate that peers would refuse is not used, and a good one after it is', async (t) => {
  const good = intermediate.issue('CN=node')
  for (const more of [{}, { 'ssl.enabled.protocols': 'TLSv1.2' }]) {
    const renew = await listener(intermediate.issue('CN=node'), {}, more)
    for (const [credentials, reason] of [
      [intermediate.issue('CN=node', { onlyFor: 'server' }), /lacks clientAuth/],
      [intermediate.issue('CN=node', { onlyFor: 'client' }), /lacks serverAuth/],
      [intermediate.issue('CN=node', { keyUsage: 0x20 }), /lacks digitalSignature/],
      [intermediate.issue('CN=node', { validity: [new Date('2098'), new Date('2099')] }), /not valid before 2098/],
      [new Authority('CN=Old', root, EXPIRED).issue('CN=node'), /as a server fails: certificate has expired/],
      [{ ...good, chain: leafOf(good) }, /lacks the certificate of its issuer CN=Intermediate/],
      [{ ...good, chain: good.chain.slice(0, -100) }, /a PEM block is incomplete/],
      [{ ...good, key: root.issue('CN=node').key }, /does not belong to its private key/],
      [{ ...good, authority: other.certificate }, /the trust store would not accept the certificate/],
    ] as const) {
      t.match(await renew(credentials), reason)
      t.equal(await renew(credentials), '', 'the error is logged once')
    }
    t.match(await renew(good), /renewed/)
  }
})

t.test('each user of a certificate needs only its own role', async (t) => {
  const [forServer, forClient] = [
    root.issue('CN=node', { onlyFor: 'server' }),
    root.issue('CN=node', { onlyFor: 'client' }),
  ]
  const outside = await listener(root.issue('CN=node'), FOR_CLIENTS)
  t.match(await outside(forClient), /lacks serverAuth/)
  t.match(await outside(forServer), /renewed/)
  t.match(await outside({ ...other.issue('CN=node'), authority: root.certificate }), /renewed/, 'another authority')
  const etcd = await listener(root.issue('CN=node'), TO_ETCD)
  t.match(await etcd(forServer), /lacks clientAuth/)
  t.match(
    await etcd(new Authority('CN=Old', root, EXPIRED).issue('CN=node')),
    /as a client fails: certificate has expired/,
  )
  t.match(await etcd(forClient), /renewed/)
})

t.test('a key type without a cipher suite is refused', async (t) => {
  const suites = { 'ssl.cipher.suites': 'TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256' }
  const renew = await listener(root.issue('CN=node'), FOR_CLIENTS, suites)
  t.match(await renew(root.issue('CN=node', { keyType: 'rsa' })), /as a server fails/)
})

t.test('the authority changes in three steps, or in one on a single node', async (t) => {
  const [first, second] = [root.issue('CN=node'), other.issue('CN=node')]
  const renew = await listener(first)
  t.match(await renew(second), /add a new authority to all trust stores first/)
  t.match(await renew({ ...second, authority: BOTH }), /add a new authority to all trust stores first/)
  for (const step of [{ ...first, authority: BOTH }, { ...second, authority: BOTH }, second]) {
    t.match(await renew(step), /renewed/)
  }
  t.match(await (await listener(first, { hasOtherNodes: () => false }))(second), /renewed/)
})

t.test('a starting node that waits takes any stores, but keeps a certificate that is valid', async (t) => {
  const properties = pemProperties(root.issue('CN=node'))
  const tls = await load(properties, {})
  const isTaken = async (next: Credentials) => {
    const before = tls.clientOptions()
    Object.assign(properties, pemProperties(next))
    await tls.renew('waiting')
    return tls.clientOptions() !== before
  }
  t.equal(await isTaken(other.issue('CN=renamed')), true)
  t.equal(await isTaken(other.issue('CN=renamed', { validity: EXPIRED })), false)
  t.equal(tls.hasStaleTrust, false)
  properties['ssl.truststore.certificates'] = 'not a certificate'
  await tls.renew('loaded')
  t.equal(tls.hasStaleTrust, true, 'dynamic trust settings that cannot be loaded still close the listener')
})

t.test('an expired certificate does not block its renewal', async (t) => {
  const renew = await listener(root.issue('CN=node', { validity: EXPIRED }))
  t.match(await renew(root.issue('CN=node', { onlyFor: 'server' })), /lacks clientAuth/)
  t.match(await renew(root.issue('CN=node')), /renewed/)
})

t.test('a chain that only looks incomplete is used once the current certificate has expired', async (t) => {
  const direct = { ...other.issue('CN=node'), authority: root.certificate }
  const valid = await listener(intermediate.issue('CN=node'), FOR_CLIENTS)
  t.match(await valid(direct), /lacks the certificate of its issuer/)
  const expired = await listener(intermediate.issue('CN=node', { validity: EXPIRED }), FOR_CLIENTS)
  t.match(await expired(direct), /renewed/)
})

t.test("a client's first certificate is proved too", async (t) => {
  const tls = await load({ 'ssl.truststore.certificates': root.certificate }, TO_ETCD)
  const problemWith = (next: Credentials) => tls.problemWith(underPrefix(pemProperties(next), ''))
  t.match(await problemWith(new Authority('CN=Old', root, EXPIRED).issue('CN=node')), /certificate has expired/)
  t.equal(await problemWith(root.issue('CN=node')), null)
})

t.test('a change is judged after the one before it, which may still be being proved', async (t) => {
  const first = root.issue('CN=node')
  const properties = pemProperties(first)
  const tls = await load(properties, {})
  await tls.renew('loaded')
  Object.assign(properties, pemProperties({ ...first, authority: BOTH }))
  const renewals = [tls.renew('running'), tls.renew('running')]
  t.equal(await tls.problemWith(underPrefix(pemProperties({ ...other.issue('CN=node'), authority: BOTH }), '')), null)
  await Promise.all(renewals)
})

t.test('the name by which nodes reach this one is never lost', async (t) => {
  const renew = await listener(root.issue('CN=localhost', { hosts: [] }), { allowsAlternativeNameChange: true })
  t.match(await renew(root.issue('CN=localhost', { hosts: ['other'] })), /not for localhost/)
  t.match(await renew(root.issue('CN=localhost')), /renewed/)
})

/** A server that asks for client certificates. */
async function peer(t: Test, own: Credentials, trusted: string) {
  const state = { options: { ...clientOptions(root, own), trusted: [trusted], clientAuth: 'required' as const } }
  const events = { onBytes() {}, onDrain() {}, onClose() {} }
  const { network } = realHost()
  const server = await network.listen(
    { host: '127.0.0.1', port: 0 },
    (one) => one.start(events),
    () => state.options,
  )
  t.teardown(() => server.close())
  return { state, peers: () => [server.address] }
}

t.test('a running peer is asked, and asked again after it has refused', async (t) => {
  const { state, peers } = await peer(t, root.issue('CN=etcd'), root.certificate)
  const first = root.issue('CN=node')
  const renew = await listener(first, { ...TO_ETCD, peers })
  const second = { ...other.issue('CN=node'), authority: root.certificate }
  const [refusedByNode, refusedByPeer] = [await renew({ ...first, authority: other.certificate }), await renew(second)]
  t.match(refusedByNode, /works only with the previous settings: TLS handshake failed/)
  t.match(refusedByPeer, /the peer does not accept this node's certificate/)
  state.options = { ...state.options, trusted: [root.certificate, other.certificate] }
  t.match(await renew(second), /renewed/)
})

t.test("a peer's own certificate in the trust store is enough, and vouches for no other", async (t) => {
  const { network } = realHost()
  const [own, stranger] = [root.issue('CN=node'), root.issue('CN=node')]
  const optionsOf = (one: Credentials) => ({
    ...clientOptions(root, one),
    trusted: [own.chain],
    clientAuth: 'required' as const,
  })
  t.equal(await network.rehearseTls(optionsOf(own), optionsOf(own)), null)
  t.type(await network.rehearseTls(optionsOf(stranger), optionsOf(own)), 'string')
  t.type(await network.rehearseTls(optionsOf(own), optionsOf(stranger)), 'string')
})

t.test('names match as in Java, and short wildcards only with a trust store', async (t) => {
  const matches = (hosts: string[], host: string, trusted: string[] | null = [root.certificate]) => {
    const certificate = new X509Certificate(root.issue('CN=common.test', { hosts }).chain).toLegacyObject()
    return nameOptions(host, { verifiesHostName: true, trusted }).checkServerIdentity!(host, certificate) === undefined
  }
  for (const [names, host, expected] of NAME_CASES) t.equal(matches(names, host), expected, `${host} by ${names}`)
  for (const [names, host] of INNER_WILDCARD_CASES) t.ok(matches(names, host), `${host} by ${names}`)
  t.ok(matches(['*.mq-headless'], 'mq-0.mq-headless.'))
  t.notOk(matches(['*.mq-headless'], 'mq-0.mq-headless', null))
  t.strictSame(['a.test.', 'kafka_1', '127.0.0.1', '::1'].map(serverNameOf), ['a.test', null, null, null])
})
