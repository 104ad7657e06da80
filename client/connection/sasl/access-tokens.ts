// The access token with which a client logs in by OAUTHBEARER: from the provider's token endpoint, or from a file that
// somebody else keeps fresh. Source: HttpJwtRetriever.

import type { Host } from '../../../host/host.ts'
import { retry } from '../../../host/scheduling/retry.ts'
import { type SaslClient, SaslClientError } from '../sasl-login.ts'
import { oauthBearerClient } from './client.ts'
import { type Endpoint, EndpointError, type Form, jsonObject } from './endpoint.ts'

/** The provider is not asked again for so long after a failure, however many connections need a token. */
const RETRY_MS = 1000

type TokenHost = Pick<Host, 'clock' | 'timers'>

interface Renewal {
  /** The part of a token's lifetime after which another one is requested. */
  readonly refreshFactor: number
  readonly firstRetryMs: number
  readonly retryForMs: number
}

const KAFKA_DEFAULTS: Renewal = { refreshFactor: 0.8, firstRetryMs: 100, retryForMs: 10_000 }

export interface ClientCredentials {
  readonly clientId: string
  readonly clientSecret: string
  readonly scope?: string
  /** Kafka's sasl.oauthbearer.header.urlencode. */
  readonly encodesCredentials?: boolean
}

const formEncoded = (text: string): string => new URLSearchParams({ '': text }).toString().slice(1)

/** RFC 6749, 4.4. */
export function clientCredentialsForm({ clientId, clientSecret, scope, encodesCredentials }: ClientCredentials): Form {
  const encode = encodesCredentials ? formEncoded : String
  // Kafka puts a scope that it does not encode into the form as it is, so users write it encoded, as in a%20b.
  const fields = new URLSearchParams(`grant_type=client_credentials${scope ? `&scope=${encode(scope)}` : ''}`)
  const authorization = `Basic ${Buffer.from(`${encode(clientId)}:${encode(clientSecret)}`).toString('base64')}`
  return { authorization, fields }
}

export class AccessTokens {
  readonly #host: TokenHost
  readonly #endpoint: Endpoint
  /** null for a file. */
  readonly #form: (() => Promise<Form>) | null
  readonly #renewal: Renewal
  #last: { readonly token: string; readonly expiresAtMs: number } | null = null
  #current: Promise<string> | null = null
  /** Monotonic; Infinity while a request is in flight. */
  #renewAtMs = Number.POSITIVE_INFINITY

  constructor(host: TokenHost, endpoint: Endpoint, form: (() => Promise<Form>) | null, renewal = KAFKA_DEFAULTS) {
    this.#host = host
    this.#endpoint = endpoint
    this.#form = form
    this.#renewal = renewal
  }

  /** `extensions` have the form `name=value`. */
  saslClient(extensions?: readonly string[]): SaslClient {
    const accessToken = () =>
      this.get().catch((error: unknown) => {
        throw error instanceof EndpointError ? new SaslClientError(error.message) : error
      })
    return oauthBearerClient(accessToken, extensions)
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
      usableMs = (this.#last.expiresAtMs - clock.now()) * this.#renewal.refreshFactor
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
    const { clock } = this.#host
    const untilMs = clock.monotonic() + this.#renewal.retryForMs
    const isRetried = (error: unknown, delayMs: number) => {
      const mayRetry = (this.#last?.expiresAtMs ?? 0) <= clock.now() && clock.monotonic() + delayMs < untilMs
      return error instanceof EndpointError && error.isTransient && mayRetry
    }
    const options = { firstMs: this.#renewal.firstRetryMs, maxMs: Infinity, isRetried }
    return await retry(this.#host, options, async () => this.#endpoint.read(await form()))
  }

  #checked(token: unknown): string {
    if (typeof token === 'string' && /^[\w.~+/-]+=*$/.test(token)) return token
    throw this.#endpoint.error('no access token was found')
  }
}
