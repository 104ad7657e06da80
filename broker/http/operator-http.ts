// What the operator's door answers: /metrics to Prometheus, /healthz and /readyz to whoever supervises the process.
//
//   /healthz   200 as long as the process turns its event loop: another answer than none means that a restart would
//              not help
//   /readyz    200 while clients are served; 503 and the reasons while it starts, stops, is fenced by its controller
//              or has no log directory left

import type { Host } from '../../host/host.ts'
import { Slices } from '../../host/slices.ts'
import { lines } from '../metrics/exposition.ts'
import { families } from '../metrics/families.ts'
import type { MetricSources } from '../metrics/sources.ts'
import { ListenerError } from '../network/listeners.ts'
import { type HttpAnswer, HttpServer } from './http-server.ts'
import { reasonsNotReady } from './readiness.ts'

const PROMETHEUS = 'text/plain; version=0.0.4; charset=utf-8'
/** Of one answer; families beyond are left out, and told. */
const MAX_SIZE = 64 * 1024 * 1024
const LISTENER = /^http:\/\/(\[[0-9a-fA-F:.]+\]|[^:/\s]*):(\d{1,5})\/?$/

export class OperatorHttp {
  readonly #host: Host
  readonly #server: HttpServer
  /** null before the broker serves and once it stops. */
  #sources: MetricSources | null = null
  #scrape: Promise<HttpAnswer> | null = null
  #state: 'starting' | 'serving' | 'stopping' = 'starting'

  constructor(host: Host) {
    this.#host = host
    this.#server = new HttpServer(
      host,
      new Map([
        ['/metrics', () => this.#metrics()],
        ['/healthz', () => ({ status: 200, body: 'ok\n' }) as const],
        ['/readyz', () => this.#readiness()],
      ]),
    )
  }

  /** Of `milena.http.listeners`. Throws ListenerError, NetworkError. */
  async listen(listeners: readonly string[]): Promise<void> {
    for (const listener of listeners) {
      const [, host = '', port = ''] = LISTENER.exec(listener) ?? []
      if (port === '' || Number(port) > 65_535) {
        throw new ListenerError(`milena.http.listeners: '${listener}' is not http://HOST:PORT`)
      }
      const address = { host: host.replace(/^\[|\]$/g, ''), port: Number(port) }
      const taken = await this.#server.listen(address)
      this.#host.logger.info('metrics and health are served', { at: `http://${host}:${taken.port}` })
    }
  }

  serve(sources: MetricSources): void {
    this.#sources = sources
    this.#state = 'serving'
  }

  /** The door stays open while the broker stops, and says so. */
  stopping(): void {
    this.#sources = null
    this.#state = 'stopping'
  }

  close(): Promise<void> {
    return this.#server.close()
  }

  #readiness(): HttpAnswer {
    const reasons = this.#sources === null ? [this.#state] : [...reasonsNotReady(this.#sources)]
    if (reasons.length === 0) return { status: 200, body: 'ready\n' }
    return { status: 503, body: `${reasons.join('\n')}\n` }
  }

  /** Who asks while it is being written gets the same. */
  #metrics(): HttpAnswer | Promise<HttpAnswer> {
    if (this.#sources === null) return { status: 503, body: `${this.#state}\n` }
    this.#scrape ??= this.#write(this.#sources).finally(() => {
      this.#scrape = null
    })
    return this.#scrape
  }

  async #write(sources: MetricSources): Promise<HttpAnswer> {
    const parts: string[] = []
    let size = 0
    const slices = new Slices(this.#host)
    for (const line of lines(families(sources))) {
      parts.push(line)
      size += line.length
      if (size > MAX_SIZE) break
      if (slices.isOver) await slices.next()
    }
    if (size > MAX_SIZE) this.#host.logger.warn('metrics are cut', { limit: MAX_SIZE })
    return { status: 200, type: PROMETHEUS, body: new TextEncoder().encode(parts.join('')) }
  }
}
