// The HTTP and HTTPS listeners of milena.registry.listeners. They need no REST service on the node.

import {
  type HttpLimits,
  type HttpRequest,
  type HttpResponse,
  type HttpService,
  textResponse,
} from '../../../host/http.ts'
import { isLoopback } from '../../../host/ip-address.ts'
import { RateLimitedLog } from '../../../host/logging/rate-limited-log.ts'
import { type Address, formatAddress } from '../../../host/network.ts'
import { REGISTRY_LISTENER_NAME } from '../../caller.ts'
import { BoundListeners, HTTP_LIMITS } from '../../http/bound-listeners.ts'
import { networkOf } from '../../shares/client-network.ts'
import type { RegistryOptions } from './own-api.ts'

/** Of each listener. */
const MAX_CONNECTIONS = 4096

type Handler = Pick<HttpService, 'handle'>

export class RegistryListeners implements HttpService {
  readonly limits: HttpLimits
  readonly clientAt = networkOf
  readonly #options: RegistryOptions
  readonly #log: RateLimitedLog
  readonly #bound: BoundListeners
  #loading: Promise<Handler> | null = null
  #api: Handler | null = null

  constructor(options: RegistryOptions) {
    const { host, config } = options.services
    this.#options = options
    this.#log = new RateLimitedLog(host.logger, host.timers)
    this.#bound = new BoundListeners(options.services, REGISTRY_LISTENER_NAME)
    // The REST service may take three quarters of the process's descriptors.
    const ofDescriptors = (host.descriptors?.limit ?? Number.POSITIVE_INFINITY) / 8
    const share = Math.ceil(ofDescriptors / (config.get('milena.registry.listeners')?.length || 1))
    this.limits = { ...HTTP_LIMITS, maxConnections: Math.min(MAX_CONNECTIONS, share) }
  }

  /** Resolves to the URLs that are served. Rejects with NetworkError or TlsConfigError. */
  async open(): Promise<readonly string[]> {
    const { services, isOpen, sasl, serviceLogins } = this.#options
    const { config, host } = services
    const wanted = config.get('milena.registry.listeners') ?? []
    const isLocal = (url: string) => isLoopback(url.replace(/^\w+:\/\/\[?|\]?:\d+\/?$/g, ''))
    const optional = 'the schema registry is not served; choose a port with --registry HOST:PORT'
    await this.#bound.open(wanted, this, config.get('milena.registry.listeners.optional') ? optional : null)
    for (const at of this.#bound.urls) {
      host.logger.info('the schema registry is served', { at })
      if (isOpen()) continue
      if (sasl === null && serviceLogins === null && !config.get('milena.registry.anonymous.enable')) {
        host.logger.warn('nobody can log in to the schema registry; see milena.registry.sasl.listener', { at })
      } else if (at.startsWith('http:') && !isLocal(at)) {
        host.logger.warn('passwords and tokens cross the network unencrypted; use https', { at })
      }
    }
    return this.#bound.urls
  }

  handle(request: HttpRequest): Promise<HttpResponse> {
    return this.#api?.handle(request) ?? this.#loadAndHandle(request)
  }

  onDropped(from: Address | null, reason: string): void {
    const fields = { from: from === null ? undefined : formatAddress(from), reason }
    this.#log.write('warn', 'registry connection closed', reason, fields)
  }

  async close(): Promise<void> {
    await this.#bound.close()
    this.#log.flush()
  }

  async #loadAndHandle(request: HttpRequest): Promise<HttpResponse> {
    this.#loading ??= import('./own-api.ts').then(({ createOwnApi }) =>
      createOwnApi(this.#options, this.limits.maxConnections),
    )
    try {
      this.#api = await this.#loading
    } catch (error) {
      this.#loading = null
      this.#log.write('warn', 'the schema registry cannot be loaded', '', { error })
      return textResponse(503, "The schema registry cannot be loaded; see the broker's log.\n")
    }
    return this.#api.handle(request)
  }
}
