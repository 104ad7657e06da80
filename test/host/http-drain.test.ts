// The real host's HTTP listener drains: each request that it has begun to handle gets its response.

import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { connect as connectTls } from 'node:tls'
import t, { type Test } from 'tap'
import { type HttpRequest, textResponse } from '../../host/http.ts'
import { realHttp } from '../../host/real/http.ts'
import { Authority, clientOptions } from '../harness/certificates.ts'
import { until } from '../harness/until.ts'

const NEVER_MS = 600_000
const LARGE_SIZE = 16 * 1024 * 1024
const LAST_RESPONSE = /^HTTP\/1.1 200 .*\r\nConnection: close\r\n/s
const authority = new Authority()

const head = (path: string, size = 0) => `POST ${path} HTTP/1.1\r\nHost: x\r\nContent-Length: ${size}\r\n\r\n`

async function serve(t: Test, usesTls: boolean) {
  const [handled, dropped]: [string[], string[]] = [[], []]
  const signals: AbortSignal[] = []
  const handle = async (request: HttpRequest) => {
    handled.push(request.path)
    signals.push(request.signal)
    if (request.path === '/poll') await once(request.waitSignal, 'abort')
    await request.readBody(100, () => {})
    return textResponse(200, request.path === '/large' ? 'x'.repeat(LARGE_SIZE) : 'done')
  }
  const keepAlive = { idleTimeoutMs: NEVER_MS, transferTimeoutMs: NEVER_MS, maxUnsentSize: 2 * LARGE_SIZE }
  const timeouts = { requestTimeoutMs: NEVER_MS, responseTimeoutMs: NEVER_MS }
  const limits = { maxConnections: 8, maxHeaderSize: 1024, ...timeouts, keepAlive }
  const service = { limits, handle, onDropped: (_: unknown, reason: string) => dropped.push(reason) }
  const tls = { ...clientOptions(authority, authority.issue('CN=node')), clientAuth: 'none' } as const
  const listener = await realHttp.listen({ host: '127.0.0.1', port: 0 }, service, usesTls ? () => tls : undefined)
  t.teardown(() => listener.close())
  /** Resolves once the handler has the request. */
  const begin = async (request: string): Promise<Socket> => {
    const socket = usesTls ? connectTls({ ...listener.address, ca: authority.certificate }) : connect(listener.address)
    t.teardown(() => void socket.destroy())
    const count = handled.length
    socket.write(request)
    await until('the request is handled', () => handled.length > count)
    return socket
  }
  return { listener, handled, dropped, signals, begin }
}

for (const usesTls of [false, true]) {
  t.test(`a drain ends waits, and finishes uploads and downloads ${usesTls ? 'with' : 'without'} TLS`, async (t) => {
    const { listener, handled, dropped, signals, begin } = await serve(t, usesTls)
    const poll = await begin(head('/poll') + head('/pipelined'))
    const upload = await begin(`${head('/upload', 2)}a`)
    const download = await begin(head('/large'))
    const idle = await begin(head('/idle'))
    const slow = await begin(head('/first'))
    await once(slow, 'data')
    slow.write(head('/second').slice(0, 10))
    const closed = listener.close(NEVER_MS)
    t.match(await text(poll), LAST_RESPONSE)
    t.match(await text(idle), /done$/)
    slow.write(head('/second').slice(10))
    t.match(await text(slow), LAST_RESPONSE)
    await t.rejects(once(connect(listener.address), 'connect'), { code: 'ECONNREFUSED' })
    upload.write('b')
    t.match(await text(upload), LAST_RESPONSE)
    t.equal((await text(download)).split('\r\n\r\n')[1]!.length, LARGE_SIZE)
    await closed
    t.strictSame(handled, ['/poll', '/upload', '/large', '/idle', '/first', '/second'])
    t.strictSame(dropped, [])
    // The jobs in a response that counts as lost are given to another worker.
    t.strictSame(
      signals.map(({ aborted }) => aborted),
      Array(6).fill(false),
    )
  })
}

t.test('requests that cross the start of a drain get their responses, on old and new connections', async (t) => {
  const { listener, begin } = await serve(t, false)
  const old = await begin(head('/first'))
  await once(old, 'data')
  const sockets = [old, connect(listener.address), connect(listener.address)]
  for (const socket of sockets) socket.write(head('/late'))
  const closed = listener.close(NEVER_MS)
  t.match(await Promise.all(sockets.map(text)), [/done$/, /done$/, /done$/])
  await closed
})

t.test('a call that outlasts the drain is dropped and reported', async (t) => {
  const { listener, dropped, begin } = await serve(t, false)
  const upload = await begin(head('/upload', 2))
  await listener.close(20)
  t.equal(await text(upload), '')
  t.strictSame(dropped, ['the call did not end in time for the stop'])
})
