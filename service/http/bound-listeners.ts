// The ports of an HTTP service, with the TLS of those whose URL says https.

import { LONE_START, parseServiceListener, type ServicePort } from '../../broker/api/service-port.ts'
import type { NodeTls } from '../../broker/security/tls/node-tls.ts'
import { type HttpListener, type HttpService, textResponse } from '../../host/http.ts'
import { NetworkError } from '../../host/network.ts'
import type { TlsServerOptions } from '../../host/tls.ts'
import { countDropped } from './refusals.ts'

export const HTTP_LIMITS = {
  maxHeaderSize: 16 * 1024,
  requestTimeoutMs: 10_000,
  // Twice the longest long poll.
  responseTimeoutMs: 120_000,
  // The idle time is above the 60 s of common load balancers, so that they are the ones who close.
  keepAlive: { idleTimeoutMs: 75_000, transferTimeoutMs: 30_000, maxUnsentSize: 64 * 1024 * 1024 },
}

/** How long a stop waits for the calls in progress. */
const DRAIN_MS = 10_000

export class BoundListeners {
  /** With the ports that are bound. */
  readonly urls: string[] = []
  readonly #services: ServicePort
  readonly #name: string
  readonly #listeners: HttpListener[] = []
  #tls: NodeTls | null = null

  /** `name` is the listener's in `listener.name.NAME.ssl.…`. */
  constructor(services: ServicePort, name: string) {
    this.#services = services
    this.#name = name
  }

  /** With a `warning`, a port that cannot be bound is left out. Rejects with NetworkError or TlsConfigError. */
  async open(urls: readonly string[], service: HttpService, warning: string | null): Promise<void> {
    const { http, logger } = this.#services.host
    const guarded = this.#guarded(service)
    for (const text of urls) {
      const { scheme, name, port } = parseServiceListener(text)!
      const tls = scheme === 'https' ? await this.#tlsOptions() : undefined
      try {
        const listener = await http.listen({ host: name.replace(/^\[|\]$/g, ''), port }, guarded, tls)
        this.#listeners.push(listener)
        this.urls.push(`${scheme}://${name || '0.0.0.0'}:${listener.address.port}`)
      } catch (error) {
        if (!(error instanceof NetworkError) || warning === null) throw error
        logger.warn(warning, { reason: error.message })
      }
    }
  }

  async close(): Promise<void> {
    this.#tls?.close()
    await Promise.all(this.#listeners.splice(0).map((listener) => listener.close(DRAIN_MS)))
  }

  /** The users and keys of a node that has started alone may be as old as its ACLs. */
  #guarded(service: HttpService): HttpService {
    const { config } = this.#services
    const refuse = async () => textResponse(503, `${LONE_START}\n`, { 'Retry-After': '1' })
    return {
      limits: service.limits,
      handle: (request) => (config.admitsClients ? service.handle(request) : refuse()),
      clientAt: (address) => service.clientAt?.(address) ?? address,
      onDropped: (from, reason) => {
        countDropped(this.#services, from, this.#name, reason)
        service.onDropped(from, reason)
      },
    }
  }

  async #tlsOptions(): Promise<() => TlsServerOptions> {
    const { host, config, logins, certificates, httpsTls } = this.#services
    if (this.#tls === null) {
      const { NodeTls } = await import('../../broker/security/tls/node-tls.ts')
      this.#tls = await NodeTls.ofHttps(host, config, this.#name)
      await this.#tls.applyDynamicSettings()
      httpsTls.add(this.#tls)
      for (const [name, expiry] of this.#tls.expiries()) certificates.set(name, expiry)
    }
    return this.#tls.securityOf(this.#name, logins)!.options
  }
}
