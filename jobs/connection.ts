// Calls the routes of queues at one of several nodes. It stays with a node until a call fails there.

import { readFileSync } from 'node:fs'
import * as http from 'node:http'
import * as https from 'node:https'
import type { Socket } from 'node:net'
import { nextTurn, nowMs, sleep } from './clock.ts'
import { isTransient, reasonOf, ServiceError } from './errors.ts'
import { Link } from './link.ts'
import { checkOptions, DAY_MS, duration, text, texts, wholeMs } from './options.ts'
import { normalUrls, variable } from './variables.ts'

export interface ConnectionOptions {
  /** The REST API at one or more nodes. By default MILENA_SERVICE, or else http://127.0.0.1:9292. */
  readonly urls?: string | readonly string[] | undefined
  /** By default MILENA_ACCESS_KEY and MILENA_SECRET_KEY. */
  readonly accessKey?: string | undefined
  readonly secretKey?: string | undefined
  /** Its name or id. By default MILENA_PROJECT, or else `default`. */
  readonly project?: string | undefined
  /** The certificate authorities to trust, in PEM. By default those in the file MILENA_CA, or else Node's. */
  readonly ca?: string | Buffer | undefined
  /** How long a node may be silent before the next one is asked; 5 s by default. */
  readonly timeoutMs?: number | undefined
  /** How long a call is repeated before it fails; 60 s by default. */
  readonly retryMs?: number | undefined
}

export interface Request {
  readonly path: string
  /** By default POST if there is a body, and GET otherwise. */
  readonly method?: 'POST' | 'PUT' | 'DELETE'
  /** JSON text. */
  readonly body?: string
  readonly timeoutMs?: number
  /** Tells the service's JSON from that of another program at the address. null: the route responds with 204. */
  readonly isExpected: ((json: ReturnType<typeof JSON.parse>) => boolean) | null
  /** Ends the wait for a response. One that is on its way already is still read. */
  readonly signal?: AbortSignal
}

interface Node {
  readonly url: URL
  readonly agent: http.Agent
  /** The node with the lowest value gets the next request, so no node is asked again before all others have failed. */
  failedAtMs: number
  isUntrusted: boolean
}

/** Below the 75 s after which a node closes an idle connection, and the 60 s of common load balancers. */
const IDLE_MS = 50_000
/** How long a node may take to close its side of an abandoned request. */
const HANG_UP_MS = 500
const WRONG_PROJECT = 10240005
const FIRST_PAUSE_MS = 50
const MAX_PAUSE_MS = 2000

const CHECKS = {
  urls: (value: unknown) => texts([value].flat()) && 'a URL or an array of URLs',
  accessKey: text,
  secretKey: text,
  project: text,
  ca: (value: unknown) => (String(value).includes('-----BEGIN') ? null : "PEM text, and not a file's name"),
  timeoutMs: duration(1, DAY_MS),
  retryMs: duration(0, DAY_MS),
}

/** The pause after so many failures in a row. Its random part keeps clients from returning together. */
export const pauseMs = (failureCount: number): number =>
  Math.min(MAX_PAUSE_MS, FIRST_PAUSE_MS * 2 ** (failureCount - 1)) * (0.5 + Math.random() / 2)

export class Connection {
  readonly timeoutMs: number
  readonly #retryMs: number
  readonly #nodes: Node[]
  readonly #queuesPath: string
  readonly #headers: Record<string, string>
  readonly #link = new Link()
  /** Follows the service's refusal of the key. */
  readonly #keyAdvice: string

  constructor(options: ConnectionOptions = {}) {
    checkOptions(options, CHECKS)
    const { accessKey = variable('MILENA_ACCESS_KEY'), secretKey = variable('MILENA_SECRET_KEY') } = options
    if (accessKey === undefined || secretKey === undefined) {
      throw new TypeError('An access key is needed: give accessKey and secretKey, or run eval "$(milena jobs-env)"')
    }
    const urls =
      options.urls === undefined
        ? urlsOf('MILENA_SERVICE', variable('MILENA_SERVICE') ?? 'http://127.0.0.1:9292')
        : urlsOf('The option urls', [options.urls].flat().join())
    if (options.ca !== undefined && !urls.every(isHttps)) throw new TypeError('The option ca needs https in every URL')
    const caFile = urls.some(isHttps) ? variable('MILENA_CA') : undefined
    const ca = options.ca ?? (caFile && readAuthorities(caFile))
    const agentOptions = { keepAlive: true, timeout: IDLE_MS, ca, allowPartialTrustChain: ca !== undefined }
    this.#nodes = urls.map((url) => {
      const agent = isHttps(url) ? new https.Agent(agentOptions) : new http.Agent(agentOptions)
      // A random first choice spreads clients over the nodes.
      return { url, agent, failedAtMs: -Math.random(), isUntrusted: false }
    })
    this.#queuesPath = `/v2/${encodeURIComponent(options.project ?? variable('MILENA_PROJECT') ?? 'default')}/queues`
    const authorization = `Basic ${Buffer.from(`${accessKey}:${secretKey}`).toString('base64')}`
    this.#headers = { authorization, 'content-type': 'application/json' }
    this.timeoutMs = wholeMs(options.timeoutMs ?? 5000)
    this.#retryMs = wholeMs(options.retryMs ?? 60_000)
    this.#keyAdvice =
      options.accessKey === undefined
        ? ' The key is from MILENA_ACCESS_KEY and MILENA_SECRET_KEY; eval "$(milena jobs-env)" replaces a stale one.'
        : ''
  }

  /** The bytes that a request with this timeout should have at most. */
  batchSize(timeoutMs = this.timeoutMs): number {
    return this.#link.batchSize(timeoutMs)
  }

  /** Repeats `call` after transient errors. */
  async repeat<Result>(call: () => Promise<Result>): Promise<Result> {
    const startMs = nowMs()
    for (let failureCount = 0; ; await sleep(pauseMs(++failureCount))) {
      try {
        return await call()
      } catch (error) {
        if (!isTransient(error) || nowMs() - startMs >= this.#retryMs) throw error
      }
    }
  }

  /** As `request`, with repeats. */
  call<Response>(request: Request): Promise<Response> {
    return this.repeat(() => this.request<Response>(request))
  }

  /** Makes one attempt, and resolves to the response's JSON. `path` follows `/queues`. Rejects with ServiceError. */
  async request<Response>(request: Request): Promise<Response> {
    const node = this.#nodes.reduce((best, one) => (one.failedAtMs < best.failedAtMs ? one : best))
    try {
      const { status, body } = await this.#exchange(node, request)
      node.isUntrusted = false
      const json = parseJson(body)
      const { isExpected } = request
      if (isExpected === null ? status === 204 : status < 300 && json != null && isExpected(json)) return json
      const what = `${node.url.origin} responded to ${this.#queuesPath}${request.path.split('?')[0]} with ${status}`
      if (status < 400 || !/^DMS\.\d+$/.test(json?.error_code)) {
        const message = `${what}, but not as Milena does: ${JSON.stringify(body.slice(0, 200))}`
        throw new ServiceError(message, { status, isTransient: true })
      }
      const advice = json.code === WRONG_PROJECT ? ' Check MILENA_PROJECT.' : status === 401 ? this.#keyAdvice : ''
      throw new ServiceError(`${what}: ${json.message}${advice}`, { status, code: json.code })
    } catch (error) {
      if (isTransient(error) && !request.signal?.aborted) node.failedAtMs = nowMs()
      throw error
    }
  }

  close(): void {
    for (const { agent } of this.#nodes) agent.destroy()
  }

  #exchange(node: Node, { path, method, body, timeoutMs = this.timeoutMs, signal }: Request) {
    const { url, agent } = node
    const [startMs, bytes] = [nowMs(), Buffer.from(body ?? '')]
    let allowedMs = Math.min(this.#link.allowedMs(bytes.length, timeoutMs), Math.max(timeoutMs, this.#retryMs))
    const outgoing = (isHttps(url) ? https : http).request(url, {
      agent,
      method: method ?? (body === undefined ? 'GET' : 'POST'),
      path: url.pathname.replace(/\/$/, '') + this.#queuesPath + path,
      headers: this.#headers,
    })
    let isOver = false
    // This counts after an abort too, or a client with only short waits would stay at a frozen node.
    const giveUp = (reason: string) => {
      node.failedAtMs = nowMs()
      outgoing.destroy(new Error(reason))
    }
    const onSilence = async (socket: Socket) => {
      const progress = () => `${socket.connecting} ${socket.bytesRead}`
      const before = progress()
      // After a stall of this process, timers run before what has arrived meanwhile is read.
      await nextTurn()
      if (isOver || progress() !== before) return
      this.#link.onTimeout(bytes.length, allowedMs)
      giveUp(`no response within ${allowedMs} ms`)
    }
    outgoing.on('socket', (socket) => {
      // The timer of a socket starts again whenever bytes move, and no test can fake it.
      const onTimeout = () => void onSilence(socket)
      socket.on('timeout', onTimeout).setTimeout(allowedMs)
      outgoing.on('close', () => socket.off('timeout', onTimeout))
    })
    // Closing only the sending half ends the node's wait, and drops no response whose jobs would stay locked.
    const hangUp = () => {
      allowedMs = HANG_UP_MS
      if (outgoing.writableFinished) outgoing.socket!.end().setTimeout(allowedMs)
      else giveUp('the call is abandoned')
    }
    signal?.addEventListener('abort', hangUp)
    const response = new Promise<{ status: number; body: string }>((resolve, reject) => {
      const fail = (cause: Error) => {
        node.isUntrusted = Boolean(Object(outgoing.socket).authorizationError)
        const facts = { cause, isTransient: !this.#nodes.every(({ isUntrusted }) => isUntrusted) }
        reject(new ServiceError(`${url.origin} cannot be reached: ${reasonOf(cause)}`, facts))
      }
      outgoing.on('error', fail).on('response', (incoming) => {
        if (bytes.length > 0) this.#link.onResponse(bytes.length, nowMs() - startMs, timeoutMs)
        const chunks: Buffer[] = []
        incoming.on('error', fail).on('data', (chunk: Buffer) => chunks.push(chunk))
        incoming.on('end', () => resolve({ status: incoming.statusCode!, body: Buffer.concat(chunks).toString() }))
      })
      outgoing.end(body === undefined ? undefined : bytes)
    })
    return response.finally(() => {
      isOver = true
      signal?.removeEventListener('abort', hangUp)
    })
  }
}

const isHttps = ({ protocol }: URL): boolean => protocol === 'https:'

function urlsOf(source: string, list: string): URL[] {
  try {
    return normalUrls(list).map((url) => new URL(url))
  } catch (error) {
    throw new TypeError(`${source}: ${reasonOf(error)}`)
  }
}

/** Windows saves text with a byte order mark, or as UTF-16. PEM is ASCII, so their other bytes can be dropped. */
function readAuthorities(path: string): string {
  const pem = readFileSync(path, 'latin1').replace(/[^\n -~]/g, '')
  if (!pem.includes('CERTIFICATE-----')) throw new TypeError(`MILENA_CA: ${path} has no certificate in PEM`)
  return pem
}

/** undefined if the text is not JSON, as when a proxy has responded. */
function parseJson(body: string) {
  try {
    return JSON.parse(body)
  } catch {
    return undefined
  }
}
