// A real node whose heap is capped, and calls that fail the test unless the node responds.

import { WireClient } from '../../../client/connection/wire-client.ts'
import { realHost } from '../../../host/real/host.ts'
import { sourceCommand } from '../../clients/built.ts'
import { type Json, ROOT, Service } from '../../clients/instances/service.ts'

const HEAP_MIB = 160
const CALL_LIMIT_MS = 120_000
const SLOWEST_COUNT = 8

export interface Reply {
  readonly status: number
  readonly bytes: Buffer
  json(): Json
}

export class CappedNode {
  readonly service: Service
  readonly #calls: { what: string; durationMs: number }[] = []
  readonly #clients: WireClient[] = []

  private constructor(service: Service) {
    this.service = service
  }

  static async start(properties: readonly string[] = []): Promise<CappedNode> {
    const command = [`--max-old-space-size=${HEAP_MIB}`, ...sourceCommand(ROOT)]
    return new CappedNode(await Service.start({ command, properties }))
  }

  /** The node's own Kafka listener, which precedes the port of its REST API. */
  get kafkaPort(): number {
    return Number(new URL(this.service.api.url).port) - 1
  }

  kafka(port: number, security?: ConstructorParameters<typeof WireClient>[1]['security']): WireClient {
    const options = { bootstrap: [{ host: '127.0.0.1', port }], security, timeoutMs: CALL_LIMIT_MS }
    this.#clients.push(new WireClient(realHost(), options))
    return this.#clients.at(-1)!
  }

  /** Rejects if there is no response, or a 500. `what` describes the call to someone who has to repeat it. */
  async timed<Result extends { status: number }>(what: string, call: () => Promise<Result>): Promise<Result> {
    const startMs = performance.now()
    const failure = (why: unknown) => new Error(`${what}: ${why}\n${this.service.nodes[0]!.output.slice(-3000)}`)
    const result = await call().catch((error: Error) => Promise.reject(failure(error.cause ?? error)))
    this.#calls.push({ what: `${result.status} ${what}`, durationMs: performance.now() - startMs })
    if (result.status === 500) throw failure('internal error')
    return result
  }

  call(method: string, target: string, body?: string | object, note = ''): Promise<Reply> {
    const { url, token } = this.service.api
    const text = typeof body === 'object' ? JSON.stringify(body) : body
    return this.timed(`${note} ${method} ${target.slice(0, 200)} ${text?.slice(0, 120) ?? ''}`, async () => {
      const signal = AbortSignal.timeout(CALL_LIMIT_MS)
      const headers = { 'X-Auth-Token': token, Accept: 'application/json' }
      const response = await fetch(url + target, { method, headers, body: text ?? null, signal, redirect: 'manual' })
      const bytes = Buffer.from(await response.arrayBuffer())
      return { status: response.status, bytes, json: () => JSON.parse(bytes.toString()) }
    })
  }

  /** For a reader of the test's output. No time is asserted. */
  slowest(): string {
    const sorted = this.#calls.sort((a, b) => b.durationMs - a.durationMs).slice(0, SLOWEST_COUNT)
    const lines = sorted.map(({ what, durationMs }) => `${durationMs.toFixed(0).padStart(6)} ms  ${what}`)
    return `The slowest of ${this.#calls.length} calls:\n${lines.join('\n')}\n`
  }

  async stop(): Promise<void> {
    for (const client of this.#clients) client.close()
    await this.service.stop()
  }
}
