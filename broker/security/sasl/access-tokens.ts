// The access token with which this node logs in by OAUTHBEARER: from the provider's token endpoint, by the client
// credentials grant (RFC 6749, 4.4), or from a file that somebody else keeps fresh.
// Source: ClientCredentialsJwtRetriever.

import type { Host } from '../../../host/host.ts'
import { Endpoint, EndpointError, type EndpointHost, jsonObject } from './endpoint.ts'
import type { SaslSettings } from './settings.ts'

/** The provider is not asked again for so long after a failure, however many connections need a token. */
const RETRY_MS = 1000

type TokenHost = EndpointHost & Pick<Host, 'clock'>

export class AccessTokens {
  readonly #host: TokenHost
  readonly #endpoint: Endpoint
  readonly #form: Parameters<Endpoint['read']>[0]
  readonly #refreshFactor: number
  #last: { readonly token: string; readonly expiresAtMs: number } | null = null
  #current: Promise<string> | null = null
  /** Monotonic; Infinity while a request is in flight. */
  #renewAtMs = Number.POSITIVE_INFINITY

  /** `options` are those of the JAAS entry. @throws {ListenerError} */
  constructor(host: TokenHost, settings: SaslSettings, options: ReadonlyMap<string, string>) {
    this.#host = host
    this.#endpoint = new Endpoint(host, settings, 'sasl.oauthbearer.token.endpoint.url')
    this.#refreshFactor = Math.min(1, Math.max(0.5, settings.get('sasl.login.refresh.window.factor')))
    if (this.#endpoint.isFile) return
    const id = settings.get('sasl.oauthbearer.client.credentials.client.id') || options.get('clientId')
    const secret = settings.get('sasl.oauthbearer.client.credentials.client.secret') || options.get('clientSecret')
    if (!id || !secret)
      throw settings.error('OAUTHBEARER needs sasl.oauthbearer.client.credentials.client.id and .secret')
    const scope = settings.get('sasl.oauthbearer.scope') || options.get('scope')
    this.#form = {
      authorization: `Basic ${Buffer.from(`${id}:${secret}`).toString('base64')}`,
      fields: new URLSearchParams({ grant_type: 'client_credentials', ...(scope ? { scope } : {}) }),
    }
  }

  /** Rejects with EndpointError. */
  async get(): Promise<string> {
    if (this.#endpoint.isFile) return this.#checked((await this.#endpoint.read()).trim())
    if (this.#current === null || this.#host.clock.monotonic() >= this.#renewAtMs) this.#current = this.#renew()
    return this.#current
  }

  async #renew(): Promise<string> {
    const { clock } = this.#host
    let usableMs = 0
    this.#renewAtMs = Number.POSITIVE_INFINITY
    try {
      const response = jsonObject(await this.#endpoint.read(this.#form))
      const token = this.#checked(response['access_token'] ?? response['id_token'])
      const { exp } = jsonObject(Buffer.from(token.split('.')[1] ?? '', 'base64url').toString())
      this.#last = { token, expiresAtMs: typeof exp === 'number' ? exp * 1000 : 0 }
      usableMs = (this.#last.expiresAtMs - clock.now()) * this.#refreshFactor
      return token
    } catch (error) {
      if (!(error instanceof EndpointError) || this.#last === null || this.#last.expiresAtMs <= clock.now()) throw error
      return this.#last.token
    } finally {
      this.#renewAtMs = clock.monotonic() + Math.max(RETRY_MS, usableMs)
    }
  }

  #checked(token: unknown): string {
    if (typeof token === 'string' && /^[\w.~+/-]+=*$/.test(token)) return token
    throw this.#endpoint.error('no access token was found')
  }
}
