// On real sockets, a node tells the doctor's probes from clients that fail in the same way.

import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import t from 'tap'
import { assemble } from '../../broker/assembly/assembly.ts'
import { embedded } from '../../broker/assembly/embedded.ts'
import { readOptions } from '../../broker/assembly/options.ts'
import { shutDown } from '../../broker/assembly/shutdown.ts'
import { probe } from '../../cli/doctor/probe.ts'
import { diagnoseConnection } from '../../cli/doctor/transport.ts'
import { isMarkedReason } from '../../host/probe-mark.ts'
import { Authority, clientOptions, EXPIRED, pemProperties } from '../harness/certificates.ts'
import { until } from '../harness/until.ts'

const HOST = '127.0.0.1'
const authority = new Authority()
const properties = {
  listeners: `PLAINTEXT://${HOST}:0,SSL://${HOST}:0`,
  'ssl.client.auth': 'required',
  'milena.service.admin.password': 'a-long-Password-1',
  'milena.service.listeners': `http://${HOST}:0,https://${HOST}:0`,
  'listener.name.service.ssl.client.auth': 'required',
  ...pemProperties(authority.issue('CN=node')),
}
const { host, properties: all } = embedded(readOptions({ properties }))
const hooks = []
t.teardown(() => shutDown(host, hooks))
const { listeners, serviceUrls, services } = await assemble(host, all, hooks)
const [plain, tls] = listeners.map(({ address }) => address)
const [http, https] = serviceUrls.map((url) => ({ host: HOST, port: Number(new URL(url).port) }))
let refused: string[] = []
services.clientList.streaks.add = ({ address, listener }, { reason }) =>
  refused.push(`${listener} ${address} ${reason}`)

await t.test('each refusal that a probe provokes has its mark', async (t) => {
  for (const address of [plain, tls, http, https]) await probe(address, undefined, 5000)
  await until('the last probe', () => refused.some((line) => /^SERVICE .* TLS handshake/.test(line)))
  t.strictSame([...new Set(refused.map((line) => line.split(' ')[0]))].sort(), ['PLAINTEXT', 'SERVICE', 'SSL'])
  t.strictSame(
    refused.filter((line) => !isMarkedReason(line)),
    [],
  )
})

await t.test('an expired certificate and bytes that are no HTTP are refusals of their address', async (t) => {
  refused = []
  const expired = clientOptions(authority, authority.issue('CN=app', { validity: EXPIRED }))
  for (const address of [tls, https]) {
    const connection = await host.network.connect(address, expired)
    t.teardown(() => connection.destroy())
  }
  const socket = connect(http).end('\0\0\0\0')
  t.teardown(() => socket.destroy())
  const unmarked = () => refused.filter((line) => !isMarkedReason(line)).sort()
  await until('the refusals', () => unmarked().length >= 3)
  t.match(unmarked(), [
    'SERVICE 127.0.0.1 the TLS handshake failed: CERT_HAS_EXPIRED',
    'SERVICE 127.0.0.1 the request is not valid HTTP',
    /^SSL 127.0.0.1 a login has failed: .*CERT_HAS_EXPIRED$/,
  ])
})

await t.test('a path that loses large packets is not taken for a node that closes connections', async (t) => {
  const path = createServer((client) => {
    const node = connect(tls)
    client.on('data', (packet) => packet.length < 100 && node.write(packet))
    node.on('error', () => client.destroy()).pipe(client)
    client.on('error', () => node.destroy()).on('close', () => node.destroy())
  }).listen(0, HOST)
  t.teardown(() => path.close())
  await once(path, 'listening')
  const address = { host: HOST, port: path.address().port }
  t.match(diagnoseConnection(address, await probe(address, undefined, 2000)), { cause: 'packets-lost', remedy: /MTU/ })
  t.equal(diagnoseConnection(tls, await probe(tls, undefined, 5000)), null)
})
