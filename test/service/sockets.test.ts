// The REST listener on real sockets: the host's limits for kept-alive connections, HTTPS, and the password file.

import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { mkdtempSync, rmSync, statSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buffer, text } from 'node:stream/consumers'
import { connect as connectTls } from 'node:tls'
import t, { type Test } from 'tap'
import { Broker } from '../../broker/assembly/broker.ts'
import { type HttpRequest, type HttpResponse, type KeepAliveLimits, textResponse } from '../../host/http.ts'
import { realHttp } from '../../host/real/http.ts'
import type { TlsServerOptions } from '../../host/tls.ts'
import { Authority, clientOptions, pemProperties } from '../harness/certificates.ts'

const NEVER_MS = 600_000
const CLOSE = 'Connection: close\r\n'
const authority = new Authority()

const get = (path: string, headers = '') => `GET ${path} HTTP/1.1\r\nHost: x\r\n${headers}\r\n`
const post = (path: string, size: number, headers = '') =>
  `POST ${path} HTTP/1.1\r\nHost: x\r\nContent-Length: ${size}\r\n${headers}\r\n`
const bodiesOf = (responses: string) => Array.from(responses.matchAll(/<(.*?)>/g), ([, body]) => body)

async function echo(request: HttpRequest): Promise<HttpResponse> {
  const { client, protect } = Object.fromEntries(request.query)
  if (client !== undefined) request.attribute(client)
  if (protect !== undefined) request.protect()
  const onGrow = (size: number) => {
    if (request.path === '/small' && size > 100) throw new Error('refused')
  }
  const body = await request.readBody(1000, onGrow).catch((error: Error) => error.message)
  return textResponse(200, `<${typeof body === 'string' ? body : `${request.path} ${body.length}`}>`)
}

async function serve(t: Test, own: Partial<KeepAliveLimits> = {}, handle = echo, tls?: () => TlsServerOptions) {
  const keepAlive = { idleTimeoutMs: NEVER_MS, transferTimeoutMs: NEVER_MS, maxUnsentSize: 2000, ...own }
  const timeouts = { requestTimeoutMs: NEVER_MS, responseTimeoutMs: NEVER_MS }
  const limits = { maxConnections: 4, maxHeaderSize: 1024, ...timeouts, keepAlive }
  const dropped = Promise.withResolvers<string>()
  const service = { limits, handle, onDropped: (_: unknown, reason: string) => dropped.resolve(reason) }
  const listener = await realHttp.listen({ host: '127.0.0.1', port: 0 }, service, tls)
  t.teardown(() => listener.close())
  const send = (request: string): Socket => {
    const socket = connect(listener.address).on('error', () => socket.destroy())
    t.teardown(() => void socket.destroy())
    socket.write(request)
    return socket
  }
  const ask = async (request: string) => bodiesOf(await text(send(request)))
  return { address: listener.address, dropped: dropped.promise, send, ask }
}

t.test('a connection carries requests in order, with bounded bodies, until it is idle', async (t) => {
  const { ask } = await serve(t, { idleTimeoutMs: 20 })
  const chunked = (size: number) =>
    `POST /chunked HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n${'1\r\nx\r\n'.repeat(size)}0\r\n\r\n`
  const requests = [`${post('/a', 3)}abc`, post('/b', 1001) + 'x'.repeat(1001), chunked(1001), chunked(1000), get('/c')]
  t.strictSame(await ask(requests.join('')), ['/a 3', 'too-large', 'too-large', '/chunked 1000', '/c 0'])
})

t.test('a listener on all addresses gives an IPv4 client its IPv4 address, with and without TLS', async (t) => {
  const limits = { maxConnections: 4, maxHeaderSize: 1024, requestTimeoutMs: NEVER_MS, responseTimeoutMs: NEVER_MS }
  const seen: string[] = []
  const clientAt = (address: string) => String(seen.push(address))
  const handle = ({ peer, local }: HttpRequest) => textResponse(200, `<${peer.host}><${local.host}>`)
  const tls: TlsServerOptions = { ...clientOptions(authority, authority.issue('CN=node')), clientAuth: 'none' }
  for (const options of [undefined, () => tls]) {
    const listener = await realHttp.listen({ host: '', port: 0 }, { limits, handle, clientAt, onDropped() {} }, options)
    t.teardown(() => listener.close())
    const to = { host: '127.0.0.1', port: listener.address.port }
    const socket = options ? connectTls({ ...to, ca: [...tls.trusted!] }) : connect(to)
    socket.write(get('/'))
    t.strictSame(bodiesOf(await text(socket)), ['127.0.0.1', '127.0.0.1'])
  }
  t.strictSame(seen, ['127.0.0.1', '127.0.0.1'])
})

t.test('a body is asked for only if it will be read', async (t) => {
  const { send } = await serve(t)
  const first = async (size: number) => String(await once(send(post('/a', size, 'Expect: 100-continue\r\n')), 'data'))
  t.match(await first(10), /^HTTP\/1.1 100 /)
  t.match(await first(5000), /^HTTP\/1.1 200 /)
})

t.test('a body that may not grow is discarded, and the connection goes on', async (t) => {
  const { ask } = await serve(t)
  const upload = (size: number) => post('/small', size) + 'x'.repeat(size)
  t.strictSame(await ask(upload(500) + upload(100) + get('/a', CLOSE)), ['refused', '/small 100', '/a 0'])
})

t.test('a new connection replaces one of the client that has most, and never a protected one', async (t) => {
  const { send, ask } = await serve(t)
  const open = async (request: string) => {
    const socket = send(request)
    await once(socket, 'data')
    return socket
  }
  const upload = await open(post('/upload?client=greedy&protect', 1, `Expect: 100-continue\r\n${CLOSE}`))
  const modest = await open(get('/a?client=modest'))
  const greedy = [await open(get('/a?client=greedy')), await open(get('/a?client=greedy'))]
  const closed = once(greedy[0]!, 'close')
  t.strictSame(await ask(get('/new', CLOSE)), ['/new 0'])
  await closed
  const responses = [upload, modest, greedy[1]!].map(async (socket) => {
    socket.write(socket === upload ? 'x' : get('/again', CLOSE))
    return bodiesOf(await text(socket))
  })
  t.strictSame(await Promise.all(responses), [['/upload 1'], ['/again 0'], ['/again 0']])
})

t.test('the client with most unread responses loses one, although that of another is older', async (t) => {
  const size = 32 * 1024 * 1024
  const body = [new Uint8Array(size)]
  const { send, dropped } = await serve(t, { maxUnsentSize: 2.5 * size }, async (request) => {
    request.attribute(request.path)
    return { status: 200, headers: {}, body }
  })
  const modest = send(get('/modest', CLOSE))
  await once(modest, 'readable')
  for (const _ of [1, 2]) send(get('/greedy'))
  t.match(await dropped, 'bytes of responses wait')
  t.ok((await buffer(modest)).length > size)
})

t.test('slow and greedy clients are dropped', async (t) => {
  const large = async () => ({ status: 200, headers: {}, body: Array(64).fill(new Uint8Array(1024 * 1024)) })
  const never = () => new Promise<HttpResponse>(() => {})
  for (const [limits, handle, requests, reason] of [
    [{ transferTimeoutMs: 20 }, echo, [post('/a', 10)], 'the body did not arrive in time'],
    [{ transferTimeoutMs: 20 }, large, [get('/a')], 'the response was not read in time'],
    [{}, large, [get('/a'), get('/a')], 'more than 2000 bytes of responses wait for their clients'],
    [{}, never, [get('/a').repeat(17)], 'more than 16 requests are pipelined'],
    [{}, echo, Array(5).fill(post('/a', 10)), 'more than 4 connections are open'],
  ] as const) {
    const { send, dropped } = await serve(t, limits, handle)
    for (const request of requests) send(request)
    t.equal(await dropped, reason)
  }
})

t.test('a long poll outlasts the idle time, and is aborted when its client leaves', async (t) => {
  const polling = Promise.withResolvers<AbortSignal>()
  const { send, ask } = await serve(t, { idleTimeoutMs: 20, transferTimeoutMs: 20 }, (request) => {
    if (request.path !== '/poll') return echo(request)
    polling.resolve(request.signal)
    return new Promise(() => {})
  })
  const socket = send(get('/first') + get('/poll')).resume()
  const signal = await polling.promise
  await ask(get('/until-idle'))
  t.notOk(signal.aborted)
  socket.end()
  await once(signal, 'abort')
})

t.test('new HTTPS connections get a renewed certificate', async (t) => {
  const optionsFor = (name: string): TlsServerOptions => ({
    ...clientOptions(authority, authority.issue(`CN=${name}`)),
    clientAuth: 'none',
  })
  let options = optionsFor('first')
  const { address } = await serve(t, {}, echo, () => options)
  for (const name of ['first', 'second']) {
    const socket = connectTls({ ...address, ca: [...options.trusted!] })
    await once(socket, 'secureConnect')
    t.equal(socket.getPeerCertificate().subject.CN, name)
    socket.write(get('/a', CLOSE))
    t.strictSame(bodiesOf(await text(socket)), ['/a 0'])
    options = optionsFor('second')
  }
})

t.test('a renewal that requires client certificates holds even if Node ignores it', async (t) => {
  const own = authority.issue('CN=node')
  let options: TlsServerOptions = { ...clientOptions(authority, own), clientAuth: 'requested' }
  const servers: object[] = []
  const onListening = (message: unknown) => servers.push((message as { server: object }).server)
  subscribe('tracing:net.server.listen:asyncEnd', onListening)
  const { address } = await serve(t, {}, echo, () => options)
  unsubscribe('tracing:net.server.listen:asyncEnd', onListening)
  Object.defineProperty(servers[0], 'rejectUnauthorized', { get: () => false, set() {} })
  const ask = (credentials: object) => {
    const socket = connectTls({ ...address, ca: own.authority, ...credentials })
    socket.write(get('/a', CLOSE))
    return text(socket).then(bodiesOf, () => [])
  }
  t.strictSame(await ask({}), ['/a 0'])
  options = { ...options, clientAuth: 'required' }
  t.strictSame([await ask({}), await ask({ key: own.key, cert: own.chain })], [[], ['/a 0']])
})

t.test('a broker serves HTTPS, and only its owner can read the password file', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'milena-service-'))
  t.teardown(() => rmSync(directory, { recursive: true, force: true }))
  const credentials = authority.issue('CN=service')
  const properties = {
    ...pemProperties(credentials, 'listener.name.service.'),
    'log.dirs': directory,
    'milena.journal.size': 0,
    'milena.log.levels': 'root:ERROR',
    'milena.service.listeners': 'https://127.0.0.1:0',
    'milena.service.password.cost': 1,
  }
  const broker = await Broker.start({ properties })
  try {
    t.equal(statSync(`${directory}/milena-admin-password`).mode & 0o777, 0o600)
    const { hostname: host, port } = new URL(broker.serviceUrls[0]!)
    const socket = connectTls({ host, port: Number(port), ca: credentials.authority })
    socket.write(get('/v3', CLOSE))
    t.match(await text(socket), '"href":"https://x/v3/"')
  } finally {
    await broker.stop()
  }
})

t.test('settings that cannot work stop the start, but the default port may be taken', async (t) => {
  const { address } = await serve(t)
  const start = (properties: object) =>
    Broker.start({
      properties: {
        'milena.log.levels': 'root:ERROR',
        'milena.service.listeners': `http://127.0.0.1:${address.port}`,
        'milena.service.admin.password': 'long enough',
        ...properties,
      },
    })
  await t.rejects(start({}), { code: 'EADDRINUSE' })
  await t.rejects(start({ 'milena.service.listeners': '127.0.0.1:1' }), /Must be http/)
  await t.rejects(start({ 'milena.service.admin.password': null }), /set milena.service.admin.password/)
  for (const password of ['', 'sh0rt']) {
    await t.rejects(start({ 'milena.service.admin.password': password }), /^(?!.*sh0rt).*8 to 256 characters/)
  }
  const broker = await start({ 'milena.service.listeners.optional': true })
  t.strictSame(broker.serviceUrls, [])
  await broker.stop()
})
