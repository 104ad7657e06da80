// The schema registry on real ports: the library's options, HTTPS with a provider's tokens, and a port that is taken.

import { text } from 'node:stream/consumers'
import { connect } from 'node:tls'
import t from 'tap'
import { Broker } from '../../../broker/assembly/broker.ts'
import { Cluster } from '../../../broker/assembly/cluster.ts'
import { Authority, pemProperties } from '../../harness/certificates.ts'
import { IdentityProvider } from '../../harness/identity-provider.ts'

const QUIET = { 'milena.log.levels': 'root:ERROR' }

t.test('every node of a cluster serves the same schemas, and keeps its port', async (t) => {
  await using cluster = await Cluster.start({ nodes: 2, registry: true })
  const [first, second] = cluster.registryUrls
  const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{"schema":"\\"int\\""}' }
  t.strictSame(await (await fetch(`${first}/subjects/a/versions`, request)).json(), { id: 1 })
  t.strictSame(await (await fetch(`${second}/schemas/ids/1`)).json(), { schema: '"int"' })
  await cluster.restartNode(2)
  t.strictSame(cluster.registryUrls, [first, second])
})

t.test('a port that is taken stops the start, unless it is the default one', async (t) => {
  await using first = await Broker.start({ registry: true })
  const properties = { ...QUIET, 'milena.registry.listeners': first.registryUrls }
  await t.rejects(Broker.start({ properties }), { code: 'EADDRINUSE' })
  await using second = await Broker.start({ properties: { ...properties, 'milena.registry.listeners.optional': true } })
  t.strictSame(second.registryUrls, [])
})

t.test('HTTPS takes the tokens that OAUTHBEARER takes', async (t) => {
  const provider = await IdentityProvider.start()
  t.teardown(() => provider.close())
  const credentials = new Authority().issue('CN=registry')
  await using broker = await Broker.start({
    properties: {
      ...QUIET,
      ...provider.properties,
      ...pemProperties(credentials, 'listener.name.registry.'),
      listeners: 'SASL_PLAINTEXT://127.0.0.1:0',
      'sasl.enabled.mechanisms': 'OAUTHBEARER',
      'milena.registry.listeners': 'https://127.0.0.1:0',
    },
  })
  const statusWith = async (token: string) => {
    const port = Number(new URL(broker.registryUrls[0]!).port)
    const socket = connect({ host: '127.0.0.1', port, ca: credentials.authority })
    socket.write(`GET /subjects HTTP/1.1\r\nHost: x\r\nConnection: close\r\nAuthorization: Bearer ${token}\r\n\r\n`)
    return (await text(socket)).split(' ')[1]
  }
  const [key] = provider.keys
  t.equal(await statusWith(key!.token('ada')), '200')
  t.equal(await statusWith(key!.token('ada', { aud: 'another' })), '401')
  t.equal(await statusWith(key!.token('ada', {}, 'none')), '401')
})
