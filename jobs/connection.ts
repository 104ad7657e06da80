// Calls the routes of queues at one of several nodes. It stays with a node until a call fails there.

import { readFileSync } from 'node:fs'
import * as http from 'node:http'
import * as https from 'node:https'
import { setTimeout as sleep } from 'node:timers/promises'
import { isTransient, ServiceError } from './errors.ts'
import { checkOptions, DAY_MS, integer, text, texts } from './options.ts'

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
  /** How long a node may take to respond before the next one is asked; 5 s by default. */
  readonly timeoutMs?: number | undefined
  /** How long a call is repeated before it fails; 60 s by default. */
  readonly retryMs?: number | undefined
}

interface Request {
  readonly path: string
  /** JSON text, which makes the request a POST. */
  readonly body?: string
  readonly timeoutMs?: number
}

interface Node {
  readonly url: URL
  readonly agent: http.Agent
  /** The node with the lowest value gets the next request. */
  avoidUntilMs: number
  isUntrusted: boolean
}

/** Asking a frozen node costs a whole timeout, so for this long even nodes that return errors are preferred. */
const AVOID_SILENT_MS = 30_000
/** Below the 75 s after which a node closes an idle connection, and the 60 s of common load balancers. */
const IDLE_MS = 50_000
const FIRST_PAUSE_MS = 50
const MAX_PAUSE_MS = 2000

const CHECKS = {
  urls: (value: unknown) => texts([value].flat()) && 'a URL or an array of URLs',
  accessKey: text,
  secretKey: text,
  project: text,
  ca: (value: unknown) => (String(value).includes('-----BEGIN') ? null : "PEM text, and not a file's name"),
  timeoutMs: integer(1, DAY_MS),
  retryMs: integer(0, DAY_MS),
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

  constructor(options: ConnectionOptions = {}) {
    checkOptions(options, CHECKS)
    const variable = (name: string) => process.env[`MILENA_${name}`] || undefined
    const { accessKey = variable('ACCESS_KEY'), secretKey = variable('SECRET_KEY') } = options
    if (accessKey === undefined || secretKey === undefined) {
      throw new TypeError('An access key is needed: give accessKey and secretKey, or run eval "$(milena jobs-env)"')
    }
    const urls = [options.urls ?? variable('SERVICE')?.split(',') ?? 'http://127.0.0.1:9292'].flat().map(parseUrl)
    if (urls.length === 0) throw new TypeError('The option urls must have a URL')
    if (options.ca !== undefined && !urls.every(isHttps)) throw new TypeError('The option ca needs https in every URL')
    const caFile = urls.some(isHttps) ? variable('CA') : undefined
    const agentOptions = { keepAlive: true, timeout: IDLE_MS, ca: options.ca ?? (caFile && readFileSync(caFile)) }
    this.#nodes = urls.map((url) => {
      const agent = isHttps(url) ? new https.Agent(agentOptions) : new http.Agent(agentOptions)
      // A random first choice spreads clients over the nodes.
      return { url, agent, avoidUntilMs: -Math.random(), isUntrusted: false }
    })
    this.#queuesPath = `/v2/${encodeURIComponent(options.project ?? variable('PROJECT') ?? 'default')}/queues`
    const authorization = `Basic ${Buffer.from(`${accessKey}:${secretKey}`).toString('base64')}`
    this.#headers = { authorization, 'content-type': 'application/json' }
    this.timeoutMs = options.timeoutMs ?? 5000
    this.#retryMs = options.retryMs ?? 60_000
  }

  /** Repeats `call` after transient errors, and tells it how long ago the first attempt began. */
  async repeat<Result>(call: (ageMs: number) => Promise<Result>): Promise<Result> {
    const startMs = performance.now()
    for (let failureCount = 0; ; await sleep(pauseMs(++failureCount))) {
      try {
        return await call(Math.floor(performance.now() - startMs))
      } catch (error) {
        if (!isTransient(error) || performance.now() - startMs >= this.#retryMs) throw error
      }
    }
  }

  /** Makes one attempt, and resolves to the response's JSON. `path` follows `/queues`. Rejects with ServiceError. */
  async request<Response>(request: Request): Promise<Response> {
    const node = this.#nodes.reduce((best, one) => (one.avoidUntilMs < best.avoidUntilMs ? one : best))
    try {
      const { status, body } = await this.#exchange(node, request)
      node.isUntrusted = false
      const json = parseJson(body)
      if (status < 300 && json !== undefined) return json
      const message = typeof json?.message === 'string' ? json.message : JSON.stringify(body.slice(0, 200))
      const what = `${node.url.origin} responded to ${this.#queuesPath}${request.path.split('?')[0]} with ${status}`
      throw new ServiceError(`${what}: ${message}`, { status, code: json?.code })
    } catch (error) {
      if (isTransient(error)) node.avoidUntilMs = Math.max(node.avoidUntilMs, performance.now())
      throw error
    }
  }

  close(): void {
    for (const { agent } of this.#nodes) agent.destroy()
  }

  #exchange(node: Node, { path, body, timeoutMs = this.timeoutMs }: Request) {
    const { url, agent } = node
    const outgoing = (isHttps(url) ? https : http).request(url, {
      agent,
      method: body === undefined ? 'GET' : 'POST',
      path: url.pathname.replace(/\/$/, '') + this.#queuesPath + path,
      headers: this.#headers,
    })
    let isOver = false
    const giveUp = () => {
      if (isOver) return
      node.avoidUntilMs = performance.now() + AVOID_SILENT_MS
      outgoing.destroy(new Error(`no response within ${timeoutMs} ms`))
    }
    // After a stall of this process, timers run before the response that has arrived meanwhile is read.
    const timer = setTimeout(() => setImmediate(giveUp), timeoutMs)
    const response = new Promise<{ status: number; body: string }>((resolve, reject) => {
      const fail = (cause: Error) => {
        node.isUntrusted = Boolean(Object(outgoing.socket).authorizationError)
        const facts = { cause, isTransient: !this.#nodes.every(({ isUntrusted }) => isUntrusted) }
        reject(new ServiceError(`${url.origin} cannot be reached: ${cause.message || Object(cause).code}`, facts))
      }
      outgoing.on('error', fail).on('response', (incoming) => {
        const chunks: Buffer[] = []
        incoming.on('error', fail).on('data', (chunk: Buffer) => chunks.push(chunk))
        incoming.on('end', () => resolve({ status: incoming.statusCode!, body: Buffer.concat(chunks).toString() }))
      })
      outgoing.end(body)
    })
    return response.finally(() => {
      isOver = true
      clearTimeout(timer)
    })
  }
}

const isHttps = ({ protocol }: URL): boolean => protocol === 'https:'

/** The error does not quote the URL, which may hold a password. */
function parseUrl(given: string): URL {
  const url = URL.canParse(given) ? new URL(given) : null
  if (url !== null && /^https?:$/.test(url.protocol) && url.href === url.origin + url.pathname) return url
  throw new TypeError('A URL must have the form http://HOST:PORT or https://HOST:PORT')
}

/** undefined if the text is not JSON, as when a proxy has responded. */
function parseJson(body: string) {
  try {
    return JSON.parse(body)
  } catch {
    return undefined
  }
}
