// The HTTP endpoints for operators, on the addresses of milena.http.listeners.
//
//   /metrics   Prometheus text (scrapes.ts)
//   /healthz   200 as long as the event loop turns: any response means that a restart would not help
//   /readyz    200 while clients are served; otherwise 503 with `starting`, `stopping` or a line for each problem
//   /in-sync   200 if this node's replicas are in sync and its voter votes, which a rolling restart waits for

import { isAtLoopback, namesPublicHost, REBINDING_REFUSAL } from '../../../host/dns-rebinding.ts'
import type { Host } from '../../../host/host.ts'
import {
  type HttpLimits,
  type HttpListener,
  type HttpRequest,
  type HttpResponse,
  type HttpService,
  textResponse,
} from '../../../host/http.ts'
import { RateLimitedLog } from '../../../host/logging/rate-limited-log.ts'
import type { Family } from '../../../host/metrics/exposition.ts'
import { type Address, NetworkError } from '../../../host/network.ts'
import { ListenerError } from '../../network/listeners.ts'
import type { PrivateCalls } from '../../network/peers/private-calls.ts'
import { brokerFamilies, clientFamilies, serviceFamilies } from '../families.ts'
import { groupRanges } from '../group-positions.ts'
import type { MetricSources } from '../sources.ts'
import type { CoreReports, Probe } from './core-reports.ts'
import { reasonsNotInSync, reasonsNotVoting } from './in-sync.ts'
import { type ScrapeSource, Scrapes } from './scrapes.ts'

const LIMITS: HttpLimits = {
  maxConnections: 128,
  maxHeaderSize: 16 * 1024,
  requestTimeoutMs: 30_000,
  // Well above the usual scrape timeouts, so that the scraper is the one who gives up.
  responseTimeoutMs: 120_000,
}
/** Only responses that are being sent are left by the end of a stop. */
const DRAIN_MS = 2000
const LISTENER = /^http:\/\/(\[[0-9a-fA-F:.]+\]|[^:/\s]*):(\d{1,5})\/?$/

type Route = (request: HttpRequest) => HttpResponse | Promise<HttpResponse>

/** What broker/problems has found on this node. */
export interface Verdicts {
  reasonsNotReady(): string[]
  families(): Promise<Family[]>
}

type Sources = MetricSources & { readonly verdicts: Verdicts }

const PROBES: Record<Probe, (sources: Sources) => Promise<string[]>> = {
  ready: async ({ verdicts }) => verdicts.reasonsNotReady(),
  'in sync': reasonsNotInSync,
}

const scrapeSource = (sources: Sources): ScrapeSource => ({
  brokerFamilies: async () => {
    const [ranges, ofService, ofProblems] = await Promise.all([
      groupRanges(sources),
      serviceFamilies(sources),
      sources.verdicts.families(),
    ])
    return [...brokerFamilies(sources, ranges), ...ofProblems, ...ofService]
  },
  clientFamilies: () => clientFamilies(sources),
})

interface Serving {
  readonly source: ScrapeSource
  readonly scrapes: Scrapes
  readonly probe: (probe: Probe) => Promise<string[]>
}

export class OperatorHttp implements HttpService {
  readonly limits = LIMITS
  /** What a start is waiting for, if that is another node. */
  waitingFor: () => string | null = () => null
  /** Set before `serve` on a node with further cores. */
  cores: CoreReports | null = null
  readonly #host: Host
  readonly #log: RateLimitedLog
  readonly #listeners: HttpListener[] = []
  readonly #boundHosts: string[] = []
  readonly #routes = new Map<string, Route>([
    ['/metrics', (request) => this.#metrics(request)],
    ['/healthz', () => textResponse(200, 'ok\n')],
    ['/readyz', () => this.#probe('ready')],
    ['/in-sync', () => this.#probe('in sync')],
  ])
  #state: 'starting' | 'stopping' | Serving = 'starting'

  constructor(host: Host) {
    this.#host = host
    this.#log = new RateLimitedLog(host.logger, host.timers)
  }

  /** Takes `milena.http.listeners`, and resolves to the bound addresses. Throws ListenerError, NetworkError. */
  async listen(listeners: readonly string[], isOptional = false): Promise<Address[]> {
    for (const { host, port } of listeners.map(parseHttpListener)) {
      try {
        const listener = await this.#host.http.listen({ host: host.replace(/^\[|\]$/g, ''), port }, this)
        this.#listeners.push(listener)
        this.#boundHosts.push(host)
        this.#host.logger.info('metrics and health are served', { at: `http://${host}:${listener.address.port}` })
      } catch (error) {
        if (!(isOptional && error instanceof NetworkError && error.code === 'EADDRINUSE')) throw error
        this.#host.logger.warn('a port for metrics is taken; set milena.http.listeners', {
          at: `http://${host}:${port}`,
        })
      }
    }
    return this.#listeners.map(({ address }) => address)
  }

  serve(sources: Sources): void {
    this.#serve(scrapeSource(sources), (probe) => PROBES[probe](sources))
  }

  /** For a node that is only a controller. It has no replicas, so it is in sync whenever it is ready and votes. */
  serveController(
    reasonsNotReady: () => string[],
    families: () => Family[],
    voter: Parameters<typeof reasonsNotVoting>[0],
  ): void {
    this.#serve({ brokerFamilies: families, clientFamilies: () => [] }, async (probe) => [
      ...reasonsNotReady(),
      ...(probe === 'in sync' ? await reasonsNotVoting(voter) : []),
    ])
  }

  #serve(source: ScrapeSource, probe: Serving['probe']): void {
    const scrapes = new Scrapes(this.#host, this.#log, this.cores?.scrapeSource(source) ?? source)
    this.#state = { source, scrapes, probe }
  }

  /** On a further core, which has no listeners: core 0 asks for what they would serve. To be called after `serve`. */
  async reportToFirstCore(calls: PrivateCalls): Promise<void> {
    const { serveCoreReports } = await import('./core-reports.ts')
    if (typeof this.#state === 'string') return
    serveCoreReports(this.#host, calls, this.#state.source, this.#state.probe)
  }

  /** The listeners stay open while the broker stops, so that probes are told. */
  stopping(): void {
    if (typeof this.#state !== 'string') this.#state.scrapes.stop()
    this.#state = 'stopping'
  }

  async close(): Promise<void> {
    await Promise.all(this.#listeners.splice(0).map((listener) => listener.close(DRAIN_MS)))
    this.#log.flush()
  }

  async handle(request: HttpRequest): Promise<HttpResponse> {
    if (isAtLoopback(request, this.#boundHosts) && namesPublicHost(request)) {
      return textResponse(403, `${REBINDING_REFUSAL}\n`)
    }
    const { method, path } = request
    const route = this.#routes.get(path)
    if (route === undefined) return textResponse(404, `not found; try ${[...this.#routes.keys()].join(' ')}\n`)
    if (method !== 'GET' && method !== 'HEAD') return textResponse(405, 'GET and HEAD only\n', { Allow: 'GET, HEAD' })
    try {
      return await route(request)
    } catch (error) {
      this.#host.logger.error('an HTTP request failed', { path, error })
      return textResponse(500, "internal error; see the broker's log\n")
    }
  }

  onDropped(from: Address | null, reason: string): void {
    const fields = { from: from === null ? undefined : `${from.host}:${from.port}`, reason }
    this.#log.write('warn', 'HTTP connection closed', reason, fields)
  }

  async #probe(probe: Probe): Promise<HttpResponse> {
    const ofCores = this.cores === null || typeof this.#state === 'string' ? [] : await this.cores.reasons(probe)
    const state = this.#state
    const reasons = typeof state === 'string' ? [state] : [...(await state.probe(probe)), ...ofCores]
    const waitingFor = this.waitingFor()
    if (waitingFor !== null) reasons.push(waitingFor)
    return reasons.length === 0 ? textResponse(200, `${probe}\n`) : textResponse(503, `${reasons.join('\n')}\n`)
  }

  #metrics(request: HttpRequest): HttpResponse | Promise<HttpResponse> {
    const state = this.#state
    return typeof state === 'string' ? textResponse(503, `${state}\n`) : state.scrapes.respond(request)
  }
}

/** Takes one URL of `milena.http.listeners`. An IPv6 host keeps its brackets. Throws ListenerError. */
export function parseHttpListener(url: string): Address {
  const [, host = '', port = ''] = LISTENER.exec(url) ?? []
  if (port === '' || Number(port) > 65_535) {
    throw new ListenerError(`milena.http.listeners: '${url}' is not http://HOST:PORT`)
  }
  return { host, port: Number(port) }
}
