// Where the token of a transit service goes when a standby server redirects.

import t from 'tap'
import { BrokerConfig } from '../../../../broker/config/broker-config.ts'
import { Transit } from '../../../../broker/security/encryption/transit.ts'
import type { OutgoingRequest } from '../../../../host/http.ts'
import { simulate } from '../../../../host/simulated/simulation.ts'
import { writeFile } from '../../../harness/nodes.ts'
import { seed } from '../../../host/implementations.ts'

const PATH = '/v1/transit/encrypt/milena'

async function wrapAt(url: string, location: string, redirectCount = 1) {
  const node = simulate(seed).node('node')
  writeFile(node, '/token', 'TOKEN')
  const urls: string[] = []
  const send = async (request: OutgoingRequest) =>
    urls.push(request.url) > redirectCount
      ? { status: 200, body: Buffer.from('{"data":{"ciphertext":"wrapped"}}') }
      : { status: 307, location, body: Buffer.alloc(0) }
  const config = new BrokerConfig({ 'milena.encryption.transit.token.file': '/token' })
  const transit = new Transit({ ...node.host, http: { listen: node.host.http.listen, send } }, config, url)
  const outcome = await transit.wrap(new Uint8Array(32)).catch((error: Error) => error.message)
  return { outcome, followed: urls.slice(1) }
}

t.test('a redirect to the active server is followed, once', async (t) => {
  for (const [standby, active] of [
    ['https://standby', `https://active:8200${PATH}`],
    ['http://localhost:8200', `http://127.0.0.1:8210${PATH}`],
  ] as const) {
    t.strictSame(await wrapAt(standby, active), { outcome: 'wrapped', followed: [active] })
  }
  const loop = await wrapAt('https://standby', PATH, 100)
  t.strictSame(loop.followed, [`https://standby${PATH}`])
  t.match(loop.outcome, /status 307/)
})

t.test('the token goes to no other operation, and to no other host in the clear', async (t) => {
  for (const [standby, active] of [
    ['https://standby', `http://standby${PATH}`],
    ['http://127.0.0.1:8200', `http://elsewhere${PATH}`],
    ['https://standby', 'https://active/v1/secret/data/leak'],
    ['https://standby', 'https://['],
  ] as const) {
    const { outcome, followed } = await wrapAt(standby, active)
    t.match(outcome, /does not follow a redirect/)
    t.strictSame(followed, [])
  }
})
