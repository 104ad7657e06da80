// The HTTP/1.1 client, on node:http, which the first request loads. Unless a request by URL has TLS options, it uses
// Node's pool of connections, and HTTPS trusts the certificate authorities of Node and those of NODE_EXTRA_CA_CERTS.

import type { Agent, ClientRequest, IncomingMessage } from 'node:http'
import { Duplex } from 'node:stream'
import type { HttpClient, HttpReply, OutgoingRequest } from '../http.ts'
import { free } from '../memory/free.ts'
import { type Connection, type ConnectionEvents, NetworkError } from '../network.ts'
import type { TlsClientOptions } from '../tls.ts'
import { asLookupOption, remoteNames } from './name-cache.ts'

/** Some firewalls refuse a request that lacks these. */
const DEFAULT_HEADERS = { 'User-Agent': 'node', Accept: '*/*' }

const lookup = asLookupOption((name) => remoteNames.addressesOf(name))

export async function sendHttp(request: OutgoingRequest): Promise<HttpReply> {
  const { method, headers, body, tls, keepsAlive, idleTimeoutMs, timeoutMs, maxSize } = request
  const abort = new AbortController()
  const { signal } = abort
  const failWith = (code: string, message: string) => () => abort.abort(new NetworkError(code, message))
  const deadline = setTimeout(failWith('ETIMEDOUT', `no response within ${timeoutMs} ms`), timeoutMs).unref()
  const abandon = failWith('ECONNABORTED', 'the request was abandoned')
  // Hundreds of requests may share the caller's signal, and Node.js warns of more than ten listeners on one.
  const ended = request.signal && AbortSignal.any([request.signal])
  if (ended?.aborted) abandon()
  ended?.addEventListener('abort', abandon)
  try {
    const url = new URL(request.url)
    const client = process.getBuiltinModule(url.protocol === 'https:' ? 'node:https' : 'node:http')
    const secure = tls && { ...(await optionsFor(url.hostname, tls)), ...(keepsAlive && { agent: agentFor(tls) }) }
    const options = { ...secure, method, headers: { ...DEFAULT_HEADERS, ...headers }, signal, lookup }
    const outgoing = client.request(url, { ...options, ...(idleTimeoutMs && { timeout: idleTimeoutMs }) })
    if (idleTimeoutMs) outgoing.on('timeout', failWith('ETIMEDOUT', `no progress for ${idleTimeoutMs} ms`))
    const reply = await exchange(outgoing, body, maxSize)
    // The abort closes the connection, which looks like the end of a body that has no stated length.
    signal.throwIfAborted()
    return reply
  } catch (error) {
    signal.throwIfAborted()
    if (error instanceof NetworkError || !(error instanceof Error)) throw error
    const code = 'code' in error ? String(error.code) : 'EPROTO'
    throw new NetworkError(code, error.message || code)
  } finally {
    clearTimeout(deadline)
    ended?.removeEventListener('abort', abandon)
  }
}

const agents = new WeakMap<TlsClientOptions, Agent>()

function agentFor(tls: TlsClientOptions): Agent {
  const https = process.getBuiltinModule('node:https')
  // NODE_USE_ENV_PROXY configures only the global agent.
  const agent = agents.get(tls) ?? new https.Agent({ keepAlive: true, proxyEnv: https.globalAgent.options.proxyEnv })
  agents.set(tls, agent)
  return agent
}

/** Without an agent each request has its own connection, and so proves that the options work. */
async function optionsFor(hostname: string, tls: TlsClientOptions) {
  const { contextOptions, nameOptions } = await import('./tls/context.ts')
  return { ...contextOptions(tls), ...nameOptions(hostname, tls), rejectUnauthorized: true, agent: false }
}

/** Sends the request, and reads a body of at most `maxSize` bytes. Rejects with NetworkError or an error of Node.js. */
async function exchange(request: ClientRequest, body: OutgoingRequest['body'], maxSize: number): Promise<HttpReply> {
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    // After a switch of protocols Node.js emits neither a response nor an error, and no longer heeds an abort.
    const onClose = () => reject(new NetworkError('EPROTO', 'the connection ended without an HTTP response'))
    request.on('response', resolve).on('error', reject).on('close', onClose)
    if (typeof body === 'object') for (const part of body) request.write(part)
    request.end(typeof body === 'string' ? body : undefined)
  })
  const chunks: Uint8Array[] = []
  let size = 0
  for await (const chunk of response) {
    size += chunk.length
    if (size > maxSize) throw new NetworkError('EMSGSIZE', `the response has more than ${maxSize} bytes`)
    chunks.push(chunk)
  }
  const { location, date, 'retry-after': retryAfter } = response.headers
  const whole = Buffer.concat(chunks)
  for (const chunk of chunks) free(chunk)
  return { status: response.statusCode ?? 0, location, date, retryAfter, body: whole }
}

const closed = () => new NetworkError('ECONNRESET', 'the connection was closed')

/** Needs no socket, so the simulated host uses it too, and a simulation meets the faults of its network. */
export class HttpClientConnection implements HttpClient, ConnectionEvents {
  readonly #connection: Connection
  /** What node:http takes for the socket of the request in flight. Its end leaves the connection open. */
  #stream: Duplex | null = null
  #failure: NetworkError | null = null
  #isOpen = true

  constructor(connection: Connection) {
    this.#connection = connection
    connection.start(this)
  }

  get isOpen(): boolean {
    return this.#isOpen
  }

  post(path: string, headers: OutgoingRequest['headers'], body: string, maxSize: number): Promise<HttpReply> {
    return this.#send('POST', path, headers, body, maxSize)
  }

  get(path: string, headers: OutgoingRequest['headers'], body: string, maxSize: number): Promise<HttpReply> {
    return this.#send('GET', path, headers, body, maxSize)
  }

  async #send(method: string, path: string, headers: OutgoingRequest['headers'], body: string, maxSize: number) {
    if (this.#stream !== null) throw new Error('assertion: a second request on one HTTP connection')
    if (!this.#isOpen) throw closed()
    const stream = new Duplex({
      read() {},
      write: (chunk: Buffer, _encoding, done) => {
        if (chunk.length > 0) this.#connection.write([chunk])
        done()
      },
    })
    // Not import(), which evaluates every export of the module and thereby loads Node's WebSocket client.
    const request = process.getBuiltinModule('node:http').request({
      method,
      path,
      headers: { ...headers, Connection: 'keep-alive' },
      createConnection: () => stream,
    })
    this.#stream = stream
    try {
      const reply = await exchange(request, body, maxSize)
      if (!request.shouldKeepAlive) this.close()
      return reply
    } catch (error) {
      const isMalformed = error instanceof Error && 'code' in error && String(error.code).startsWith('HPE_')
      if (isMalformed) this.close(new NetworkError('EPROTO', 'the response is not HTTP'))
      else this.close(error instanceof NetworkError ? error : closed())
      throw this.#failure
    } finally {
      this.#stream = null
      // Returns the parser to Node's pool.
      stream.destroy()
    }
  }

  close(error = new NetworkError('ECONNABORTED', 'the request was abandoned')): void {
    this.#isOpen = false
    this.#failure ??= error
    this.#connection.destroy()
    this.#stream?.destroy()
  }

  onBytes(bytes: Uint8Array): void {
    if (this.#stream === null) this.close()
    // Copied, because the body's chunks are views of it.
    else this.#stream.push(Buffer.from(bytes))
  }

  onDrain(): void {}

  onClose(error: NetworkError | null): void {
    this.#isOpen = false
    // An orderly close completes a response whose body ends with the connection.
    if (error === null) this.#stream?.push(null)
    else this.close(error)
  }
}
