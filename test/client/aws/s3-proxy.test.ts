// The S3 client on real sockets, with a proxy and a store on the loopback address.

import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import http from 'node:http'
import https from 'node:https'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import t from 'tap'
import { BrokerConfig } from '../../../broker/config/broker-config.ts'
import { openStore } from '../../../broker/tiering/open-store.ts'
import { realHost } from '../../../host/real/host.ts'
import { Authority } from '../../harness/certificates.ts'

const skip = http.setGlobalProxyFromEnv === undefined && 'this version of Node.js cannot set a proxy at run time'

t.test('a store with a private CA is reached through the proxy, and is still verified', { skip }, async (t) => {
  const authority = new Authority()
  const { key, chain: cert } = authority.issue('CN=store')
  const store = https.createServer({ key, cert }, (_, response) =>
    response.writeHead(204, { connection: 'close' }).end(),
  )
  const tunnels: string[] = []
  const proxy = http.createServer().on('connect', ({ url }, socket) => {
    tunnels.push(url)
    socket.write('HTTP/1.1 200 OK\r\n\r\n')
    pipeline(socket, connect(store.address().port, '127.0.0.1'), socket, () => socket.destroy())
  })
  for (const server of [store, proxy]) {
    await once(server.listen(0, '127.0.0.1'), 'listening')
    t.teardown(() => void server.close())
  }
  const directory = mkdtempSync(join(tmpdir(), 'milena-proxy-'))
  t.teardown(() => rmSync(directory, { recursive: true }))
  t.teardown(http.setGlobalProxyFromEnv({ HTTPS_PROXY: `http://127.0.0.1:${proxy.address().port}` }))
  const address = `127.0.0.1:${store.address().port}`
  const trusting = ({ certificate }: Authority) => {
    writeFileSync(join(directory, 'ca.pem'), certificate)
    const config = new BrokerConfig({
      'milena.remote.url': `https://${address}/bucket`,
      'milena.remote.access.key': 'ID',
      'milena.remote.secret.key': 'secret',
      'milena.remote.ca.file': join(directory, 'ca.pem'),
    })
    return openStore(realHost(), config)
  }
  await trusting(authority).delete('k')
  t.strictSame(tunnels, [address])
  await t.rejects(trusting(new Authority()).delete('k'), /certificate/)
})
