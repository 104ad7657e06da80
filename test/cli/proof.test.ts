// A secret goes to a port of this machine only on a connection over which the listener has proved that it knows it.

import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer as createHttpServer } from 'node:http'
import { type AddressInfo, connect, createServer, type Server } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { Broker } from '../../broker/assembly/broker.ts'
import { HttpService } from '../../cli/rest/http.ts'
import { logIn } from '../../cli/rest/keystone.ts'

const directory = mkdtempSync(join(tmpdir(), 'milena-proof-'))
const passwordFile = join(directory, 'milena-admin-password')
const broker = await Broker.start({
  properties: {
    'log.dirs': directory,
    'milena.journal.size': 0,
    'milena.log.levels': 'root:ERROR',
    'milena.service.listeners': 'http://127.0.0.1:0',
    'milena.service.password.cost': 1,
  },
})
t.teardown(() => broker.stop().then(() => rmSync(directory, { recursive: true, force: true })))
const url = broker.serviceUrls[0]!
const port = Number(new URL(url).port)
const password = readFileSync(passwordFile, 'utf8').trim()
const at = (address: string) => new HttpService(address, {})

async function listening(server: Server, own = 0): Promise<string> {
  await once(server.listen(own, '127.0.0.1').unref(), 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

t.test('the broker proves its password and its tokens, and no others', async (t) => {
  const http = at(url)
  t.equal(await http.requireProof({ password }), true)
  const [{ token }] = await Promise.all([logIn(http, 'admin', password), logIn(http, 'admin', password)])
  t.equal(await at(url).requireProof({ token }), true)
  t.equal(await at(url).requireProof({ token: `${token}x` }), false)
  t.equal(await at(url).requireProof({ password: 'a'.repeat(48) }), false, 'the file of another data directory')
})

t.test('a listener that relays to the broker proves nothing, and sees no secret', async (t) => {
  const { token } = await logIn(at(url), 'admin', password)
  let seen = ''
  const relay = createServer((socket) => {
    const onward = connect(port, '127.0.0.1').on('error', () => socket.destroy())
    socket.on('close', () => onward.destroy()).on('error', () => onward.destroy())
    socket.on('data', (bytes) => {
      seen += bytes
    })
    socket.pipe(onward).pipe(socket)
  })
  const address = await listening(relay)
  t.strictSame(
    [await at(address).requireProof({ password }), await at(address).requireProof({ token })],
    [false, false],
  )
  t.match(seen, 'nonce')
  t.notOk(seen.includes(password) || seen.includes(token.split('.')[1]!))
})

t.test('a password that a person has chosen gets no proof, which would help to guess it', async (t) => {
  writeFileSync(passwordFile, 'chosen by a person\n')
  t.equal(await at(url).requireProof({ password: 'chosen by a person' }), false)
  writeFileSync(passwordFile, `${password}\n`)
})

t.test('whoever takes over the port after a proof gets no password', async (t) => {
  const http = at(url)
  t.equal(await http.requireProof({ password }), true)
  await broker.stop()
  const paths: unknown[] = []
  const impostor = createHttpServer((request, response) => {
    paths.push(request.url)
    response.end('{"proofs":[]}')
  })
  await listening(impostor, port)
  await t.rejects(logIn(http, 'admin', password), /another broker or program now listens/)
  t.strictSame(paths, ['/v3/auth/proof'])
})
