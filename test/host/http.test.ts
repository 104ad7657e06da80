// The real host's HTTP server, spoken to in raw bytes.

import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import t, { type Test } from 'tap'
import { type HttpLimits, type HttpRequest, type HttpResponse, textResponse } from '../../host/http.ts'
import { realHttp } from '../../host/real/http.ts'

const LIMITS: HttpLimits = {
  maxConnections: 8,
  maxHeaderSize: 1024,
  requestTimeoutMs: 600_000,
  responseTimeoutMs: 600_000,
}

/** Responds in a later turn, as a scrape does. */
async function echo({ method, path, query }: HttpRequest): Promise<HttpResponse> {
  await new Promise((resolve) => setTimeout(resolve, 10))
  return textResponse(200, `${method} ${path} ${query}`)
}

async function serve(t: Test, limits: Partial<HttpLimits> = {}, handle = echo) {
  const dropped: string[] = []
  const service = {
    limits: { ...LIMITS, ...limits },
    handle,
    onDropped: (_: unknown, why: string) => dropped.push(why),
  }
  const listener = await realHttp.listen({ host: '127.0.0.1', port: 0 }, service)
  t.teardown(() => listener.close())
  const open = async (): Promise<Socket> => {
    const socket = connect(listener.address)
    t.teardown(() => void socket.destroy())
    await once(socket, 'connect')
    return socket
  }
  const ask = async (request: string): Promise<string> => {
    const socket = await open()
    socket.write(request)
    return text(socket)
  }
  return { listener, service, dropped, open, ask }
}

const get = (target: string) => `GET ${target} HTTP/1.1\r\nHost: x\r\n\r\n`
const statusAndBody = (response: string) => [Number(response.slice(9, 12)), response.split('\r\n\r\n')[1]]

t.test('well-formed requests reach the service', async (t) => {
  const { ask } = await serve(t)
  for (const [request, body] of [
    [get('/a?b=1'), 'GET /a b=1'],
    [get('http://elsewhere:1/a?b=1'), 'GET /a b=1'],
    [get('//a/b'), 'GET //a/b '],
    [`\r\n${get('/a')}`, 'GET /a '],
    ['GET /a HTTP/1.0\r\n\r\n', 'GET /a '],
    ['HEAD /a HTTP/1.1\r\nHost: x\r\n\r\n', ''],
    ['POST /a HTTP/1.1\r\nHost: x\r\nContent-Length: 3\r\n\r\nabc', 'POST /a '],
    ['GET /a HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n', 'GET /a '],
    [get('/first') + get('/second'), 'GET /first '],
  ] as const) {
    t.strictSame(statusAndBody(await ask(request)), [200, body], JSON.stringify(request))
  }
  t.match(await ask('HEAD /a HTTP/1.1\r\nHost: x\r\n\r\n'), /\r\nContent-Length: 8\r\n/)
})

t.test('malformed requests are refused', async (t) => {
  const { ask } = await serve(t)
  for (const [request, status] of [
    ['nonsense\r\n\r\n', 400],
    ['GET /a HTTP/1.1\r\n\r\n', 400],
    ['GET /a HTTP/1.1\r\nHost: x\r\nHost: y\r\n\r\n', 400],
    ['GET /a HTTP/1.1\r\nHost : x\r\n\r\n', 400],
    ['GET /a HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\n', 400],
    ['CONNECT x:1 HTTP/1.1\r\nHost: x\r\n\r\n', 400],
    [get('ftp://x/a'), 400],
    [get('http://[/a'), 400],
    [get(`/${'x'.repeat(2000)}`), 431],
  ] as const) {
    t.equal(statusAndBody(await ask(request))[0], status, JSON.stringify(request.slice(0, 70)))
  }
})

t.test('a client that closes its sending half gets the response', async (t) => {
  const socket = await (await serve(t)).open()
  socket.end(get('/a'))
  t.strictSame(statusAndBody(await text(socket)), [200, 'GET /a '])
})

t.test('a request that never ends is dropped and reported', async (t) => {
  const { ask, dropped } = await serve(t, { requestTimeoutMs: 200 })
  t.equal(await ask('GET /a HTTP/1.1\r\n'), '')
  t.strictSame(dropped, ['no complete request arrived in time'])
})

t.test('a response that is not read is dropped, reported and released', async (t) => {
  const { promise: released, resolve } = Promise.withResolvers<void>()
  const body = new Array<Uint8Array>(64).fill(new Uint8Array(1024 * 1024))
  const { open, dropped } = await serve(t, { responseTimeoutMs: 50 }, async ({ finished }) => {
    resolve(finished)
    return { status: 200, headers: {}, body }
  })
  const socket = await open()
  socket.write(get('/a'))
  await released
  t.strictSame(dropped, ['the response was not read in time'])
})

t.test('connections that send nothing make room for those that do', async (t) => {
  const { open, ask, dropped } = await serve(t)
  for (let index = 0; index < 10; index++) await open()
  t.strictSame(statusAndBody(await ask(get('/a'))), [200, 'GET /a '])
  t.strictSame(dropped, new Array(3).fill('more than 8 connections are open'))
})

t.test('a port that is taken is a NetworkError', async (t) => {
  const { listener, service } = await serve(t)
  await t.rejects(realHttp.listen(listener.address, service), { name: 'NetworkError', code: 'EADDRINUSE' })
})
