// The HTTP and HTTPS listeners of milena.service.listeners.

import { parseServiceListener, type ServicePort } from '../../broker/api/service-port.ts'
import type { NodeTls } from '../../broker/security/tls/node-tls.ts'
import type { HttpLimits, HttpListener, HttpRequest, HttpResponse, HttpService } from '../../host/http.ts'
import { RateLimitedLog } from '../../host/logging/rate-limited-log.ts'
import { type Address, NetworkError } from '../../host/network.ts'
import type { TlsServerOptions } from '../../host/tls.ts'
import { LISTENER_NAME } from '../caller.ts'
import { ApiFailure, DMS_ERROR, failureResponse, unavailableFailure } from '../http/failure.ts'
import { networkOf } from '../shares/client-network.ts'
import { maxConnectionsOf } from '../shares/shares.ts'
import { consoleFileOf, isCrossSiteChange } from './console/browsers.ts'
import type { ConsoleFiles } from './console/files.ts'
import { isAwsRequest } from './sqs/detect.ts'

const LIMITS = {
  maxHeaderSize: 16 * 1024,
  requestTimeoutMs: 10_000,
  // Twice the longest long poll.
  responseTimeoutMs: 120_000,
  // The idle time is above the 60 s of common load balancers, so that they are the ones who close.
  keepAlive: { idleTimeoutMs: 75_000, transferTimeoutMs: 30_000, maxUnsentSize: 64 * 1024 * 1024 },
}

const CROSS_SITE =
  'Requests from pages of other sites are refused. Behind a proxy, pass the Host header on or set milena.service.url.'

type Handler = Pick<HttpService, 'handle'>
type Api = 'rest' | 'sqs'
type Loaders = Readonly<Record<Api, () => Promise<Handler>>>

export class ServiceListeners implements HttpService {
  readonly limits: HttpLimits
  readonly clientAt = networkOf
  /** With the ports that are bound. */
  readonly urls: string[] = []
  readonly #services: ServicePort
  readonly #log: RateLimitedLog
  readonly #listeners: HttpListener[] = []
  readonly #loaders = Promise.withResolvers<Loaders>()
  readonly #loading: Record<Api, Promise<Handler> | null> = { rest: null, sqs: null }
  readonly #loaded: Record<Api, Handler | null> = { rest: null, sqs: null }
  #console: Promise<ConsoleFiles> | null = null
  #tls: NodeTls | null = null

  constructor(services: ServicePort) {
    this.#services = services
    this.#log = new RateLimitedLog(services.host.logger, services.host.timers)
    this.limits = { ...LIMITS, maxConnections: maxConnectionsOf(services) }
  }

  /** Requests wait until `serve` is called. Rejects with NetworkError or TlsConfigError. */
  async open(): Promise<void> {
    const { config, host } = this.#services
    for (const text of config.get('milena.service.listeners') ?? []) {
      const { scheme, name, port } = parseServiceListener(text)!
      const tls = scheme === 'https' ? await this.#tlsOptions() : undefined
      try {
        const listener = await host.http.listen({ host: name.replace(/^\[|\]$/g, ''), port }, this, tls)
        this.#listeners.push(listener)
        this.urls.push(`${scheme}://${name || '0.0.0.0'}:${listener.address.port}`)
      } catch (error) {
        if (!(error instanceof NetworkError && config.get('milena.service.listeners.optional'))) throw error
        host.logger.warn('the REST API is not served; choose a port with --service HOST:PORT', {
          reason: error.message,
        })
      }
    }
  }

  /** Each API is loaded by its first request. */
  serve(loaders: Loaders): void {
    this.#loaders.resolve(loaders)
  }

  handle(request: HttpRequest): Promise<HttpResponse> {
    const api = isAwsRequest(request) ? 'sqs' : 'rest'
    const file = api === 'rest' ? consoleFileOf(request) : null
    if (file !== null) return this.#serveConsole(file, request)
    if (isCrossSiteChange(request, this.#services.config.get('milena.service.url'))) {
      return Promise.resolve(failureResponse(new ApiFailure(403, DMS_ERROR.denied, CROSS_SITE), request.path))
    }
    return this.#loaded[api]?.handle(request) ?? this.#loadAndHandle(api, request)
  }

  onDropped(from: Address | null, reason: string): void {
    const fields = { from: from === null ? undefined : `${from.host}:${from.port}`, reason }
    this.#log.write('warn', 'REST connection closed', reason, fields)
  }

  async close(): Promise<void> {
    this.#tls?.close()
    await Promise.all(this.#listeners.splice(0).map((listener) => listener.close()))
    this.#log.flush()
  }

  async #serveConsole(file: string, request: HttpRequest): Promise<HttpResponse> {
    this.#console ??= import('./console/files.ts').then(({ loadConsoleFiles }) => loadConsoleFiles())
    try {
      return (await this.#console)(file, request)
    } catch (error) {
      this.#console = null
      this.#log.write('warn', 'the console cannot be loaded', '', { error })
      return failureResponse(unavailableFailure("The console cannot be loaded; see the broker's log."), request.path)
    }
  }

  async #loadAndHandle(api: Api, request: HttpRequest): Promise<HttpResponse> {
    this.#loading[api] ??= this.#loaders.promise.then((loaders) => loaders[api]())
    try {
      this.#loaded[api] = await this.#loading[api]
    } catch (error) {
      this.#loading[api] = null
      this.#log.write('warn', 'the REST API cannot be loaded', '', { error })
      return failureResponse(unavailableFailure("The API cannot be loaded; see the broker's log."), request.path)
    }
    return this.#loaded[api].handle(request)
  }

  async #tlsOptions(): Promise<() => TlsServerOptions> {
    const { host, config, logins, certificates } = this.#services
    if (this.#tls === null) {
      // As on a SASL_SSL listener, clients log in by other means, so the common ssl.client.auth does not apply.
      const protocols = new Map([[LISTENER_NAME, 'SASL_SSL' as const]])
      const { NodeTls } = await import('../../broker/security/tls/node-tls.ts')
      this.#tls = new NodeTls(host, config, { protocols, interBroker: '', toControllers: null })
      await this.#tls.load(LISTENER_NAME)
      await this.#tls.watch()
      for (const [name, expiry] of this.#tls.expiries()) certificates.set(name, expiry)
    }
    return this.#tls.securityOf(LISTENER_NAME, logins)!.options
  }
}
