// The access token with which this node logs in by OAUTHBEARER: from the provider's token endpoint, or from a file that
// somebody else keeps fresh. Source: HttpJwtRetriever.

import { sleep } from '../../../host/scheduling/sleep.ts'
import { Endpoint, EndpointError, type Form, jsonObject } from './endpoint.ts'
import type { SaslSettings } from './settings.ts'
import { type TokenHost, tokenRequest } from './token-request.ts'

/** The provider is not asked again for so long after a failure, however many connections need a token. */
const RETRY_MS = 1000

export class AccessTokens {
  readonly #host: TokenHost
  readonly #endpoint: Endpoint
  /** null for a file. */
  readonly #form: (() => Promise<Form>) | null
  readonly #firstRetryMs: number
  readonly #retryForMs: number
  readonly #refreshFactor: number
  #last: { readonly token: string; readonly expiresAtMs: number } | null = null
  #current: Promise<string> | null = null
  /** Monotonic; Infinity while a request is in flight. */
  #renewAtMs = Number.POSITIVE_INFINITY

  /** `options` are those of the JAAS entry. @throws {ListenerError} */
  constructor(host: TokenHost, settings: SaslSettings, options: ReadonlyMap<string, string>) {
    this.#host = host
    this.#endpoint = new Endpoint(host, settings, 'sasl.oauthbearer.token.endpoint.url', options)
    this.#refreshFactor = Math.min(1, Math.max(0.5, settings.get('sasl.login.refresh.window.factor')))
    this.#firstRetryMs = Math.max(1, settings.get('sasl.login.retry.backoff.ms'))
    this.#retryForMs = settings.get('sasl.login.retry.backoff.max.ms')
    this.#form = this.#endpoint.isFile ? null : tokenRequest(host, settings, options)
  }

  /** Rejects with EndpointError. */
  async get(): Promise<string> {
    if (this.#form === null) return this.#checked((await this.#endpoint.read()).trim())
    if (this.#current === null || this.#host.clock.monotonic() >= this.#renewAtMs)
      this.#current = this.#renew(this.#form)
    return this.#current
  }

  async #renew(form: () => Promise<Form>): Promise<string> {
    const { clock } = this.#host
    let usableMs = 0
    this.#renewAtMs = Number.POSITIVE_INFINITY
    try {
      const response = jsonObject(await this.#request(form))
      const token = this.#checked(response['access_token'] || response['id_token'])
      const { exp } = jsonObject(Buffer.from(token.split('.')[1] ?? '', 'base64url').toString())
      // An opaque token does not tell when it expires.
      const announcedMs = clock.now() + (Number(response['expires_in']) || 0) * 1000
      this.#last = { token, expiresAtMs: typeof exp === 'number' ? exp * 1000 : announcedMs }
      usableMs = (this.#last.expiresAtMs - clock.now()) * this.#refreshFactor
      return token
    } catch (error) {
      if (!(error instanceof EndpointError) || this.#last === null || this.#last.expiresAtMs <= clock.now()) throw error
      return this.#last.token
    } finally {
      this.#renewAtMs = clock.monotonic() + Math.max(RETRY_MS, usableMs)
    }
  }

  /** A request is repeated only while there is no token that can still be used. */
  async #request(form: () => Promise<Form>): Promise<string> {
    const { clock, timers } = this.#host
    const untilMs = clock.monotonic() + this.#retryForMs
    for (let delayMs = this.#firstRetryMs; ; delayMs *= 2) {
      try {
        return await this.#endpoint.read(await form())
      } catch (error) {
        const mayRetry = (this.#last?.expiresAtMs ?? 0) <= clock.now() && clock.monotonic() + delayMs < untilMs
        if (!(error instanceof EndpointError && error.isTransient && mayRetry)) throw error
      }
      await sleep(timers, delayMs)
    }
  }

  #checked(token: unknown): string {
    if (typeof token === 'string' && /^[\w.~+/-]+=*$/.test(token)) return token
    throw this.#endpoint.error('no access token was found')
  }
}
