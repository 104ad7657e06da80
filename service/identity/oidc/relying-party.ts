// The client's side of OpenID Connect's authorization code flow, with PKCE. The protocol's checks are oauth4webapi's.
// The ID token's signature is checked against the key set that SASL trusts, not the one that discovery names.

import * as oauth from 'oauth4webapi'
import type { IdentityProvider, ServicePort, TokenClaims } from '../../../broker/api/service-port.ts'
import { NetworkError } from '../../../host/network.ts'
import { CommonError, unavailable } from '../../errors.ts'

const METADATA_LIFETIME_MS = 3_600_000
/** Anybody can start a login, and must not make the node flood a provider that is failing. */
const DISCOVERY_RETRY_MS = 1000
/** The form of OAuth's error codes. Any other text of a callback or a response is not repeated. */
const ERROR_CODE = /^[a-z_]{1,40}$/

/** The values that tie the provider's responses to one login. */
export interface LoginSecrets {
  readonly state: string
  readonly nonce: string
  readonly codeVerifier: string
}

export interface ProvenLogin {
  readonly claims: TokenClaims
  readonly accessToken: string
}

export const refusal = (message: string): CommonError => new CommonError('unauthenticated', message)

export class RelyingParty {
  readonly #services: Pick<ServicePort, 'host' | 'config'>
  readonly #provider: IdentityProvider
  readonly #client: oauth.Client
  readonly #redirectUri: string
  readonly #options: oauth.HttpRequestOptions<'GET' | 'POST', URLSearchParams | undefined>
  #metadata: { readonly server: Promise<oauth.AuthorizationServer>; untilMs: number } | null = null

  constructor(services: Pick<ServicePort, 'host' | 'config'>, provider: IdentityProvider, redirectUri: string) {
    this.#services = services
    this.#provider = provider
    this.#redirectUri = redirectUri
    this.#client = {
      client_id: services.config.get('milena.service.oidc.client.id')!,
      [oauth.clockTolerance]: provider.clockSkewSeconds,
    }
    this.#options = {
      [oauth.allowInsecureRequests]: provider.issuer.startsWith('http:'),
      [oauth.customFetch]: async (url, { method, headers, body }) => {
        const reply = await provider.send({ url, method, headers, body: body?.toString() })
        // Below 500, a client's error has a body that says why.
        if (reply.status !== 200 && reply.status !== 400 && reply.status !== 401) {
          throw new NetworkError('EPROTO', `HTTP status ${reply.status} from ${new URL(url).pathname}`)
        }
        const init = { status: reply.status, headers: { 'Content-Type': 'application/json' } }
        return new Response(Buffer.from(reply.body).toString(), init)
      },
    }
  }

  /** Where the browser goes to log in. Rejects with CommonError. */
  async authorizationUrl({ state, nonce, codeVerifier }: LoginSecrets): Promise<string> {
    const url = new URL((await this.#server()).authorization_endpoint!)
    const scopes = new Set(['openid', ...this.#services.config.get('milena.service.oidc.scopes')])
    const parameters = {
      response_type: 'code',
      client_id: this.#client.client_id,
      redirect_uri: this.#redirectUri,
      scope: [...scopes].join(' ').trim(),
      state,
      nonce,
      code_challenge: await oauth.calculatePKCECodeChallenge(codeVerifier),
      code_challenge_method: 'S256',
    }
    for (const [name, value] of Object.entries(parameters)) url.searchParams.set(name, value)
    return url.href
  }

  /** `callback` is the query with which the browser has returned. Rejects with CommonError. */
  async redeem(callback: URLSearchParams, secrets: LoginSecrets): Promise<ProvenLogin> {
    const tokens = await this.#tokensFor(await this.#server(), callback, secrets).catch((error) => {
      throw this.#failureOf(error)
    })
    const claims = await this.#provider.claimsOf(tokens.id_token!, this.#client.client_id)
    if (typeof claims !== 'string') return { claims, accessToken: tokens.access_token }
    // The reason may name the address of the key set, which is the operator's business.
    this.#services.host.logger.warn('an ID token of the identity provider is refused', { reason: claims })
    throw refusal("The identity provider's ID token cannot be verified; see the broker's log.")
  }

  async #tokensFor(server: oauth.AuthorizationServer, callback: URLSearchParams, secrets: LoginSecrets) {
    const client = this.#client
    const response = await oauth.authorizationCodeGrantRequest(
      server,
      client,
      this.#authenticationAt(server),
      oauth.validateAuthResponse(server, client, callback, secrets.state),
      this.#redirectUri,
      secrets.codeVerifier,
      this.#options,
    )
    const expected = { expectedNonce: secrets.nonce, requireIdToken: true }
    return oauth.processAuthorizationCodeResponse(server, client, response, expected)
  }

  #authenticationAt({ token_endpoint_auth_methods_supported: methods }: oauth.AuthorizationServer): oauth.ClientAuth {
    const secret = this.#services.config.get('milena.service.oidc.client.secret')
    if (!secret) return oauth.None()
    const lacksBasic = Array.isArray(methods) && !methods.includes('client_secret_basic')
    return lacksBasic ? oauth.ClientSecretPost(secret) : oauth.ClientSecretBasic(secret)
  }

  /** Concurrent logins share one request. */
  #server(): Promise<oauth.AuthorizationServer> {
    const { clock } = this.#services.host
    if (this.#metadata !== null && clock.monotonic() < this.#metadata.untilMs) return this.#metadata.server
    const metadata = {
      untilMs: clock.monotonic() + METADATA_LIFETIME_MS,
      server: this.#discover().catch((error): never => {
        metadata.untilMs = clock.monotonic() + DISCOVERY_RETRY_MS
        const isBadUrl = error instanceof TypeError && 'code' in error && error.code === 'ERR_INVALID_URL'
        throw error instanceof NetworkError || isProtocolError(error) || isBadUrl ? this.#outage(error) : error
      }),
    }
    this.#metadata = metadata
    return metadata.server
  }

  async #discover(): Promise<oauth.AuthorizationServer> {
    const issuer = new URL(this.#provider.issuer)
    const server = await oauth.processDiscoveryResponse(issuer, await oauth.discoveryRequest(issuer, this.#options))
    for (const name of ['authorization_endpoint', 'token_endpoint'] as const) {
      // The console navigates to the first of these, so it must not be a script.
      const protocol = URL.parse(String(server[name]))?.protocol
      if (protocol === 'https:' || protocol === issuer.protocol) continue
      throw new oauth.OperationProcessingError(`the provider's ${name} is no https URL`)
    }
    return server
  }

  /** The library's errors carry tokens in `cause`, so only their messages, which are fixed texts, are passed on. */
  #failureOf(error: unknown): unknown {
    if (error instanceof NetworkError) return this.#outage(error)
    if (error instanceof oauth.AuthorizationResponseError || error instanceof oauth.ResponseBodyError) {
      const code = ERROR_CODE.test(error.error) ? ` (${error.error})` : ''
      return refusal(`The identity provider has refused the login${code}.`)
    }
    return isProtocolError(error) ? refusal(`The identity provider's response is not valid: ${error.message}.`) : error
  }

  #outage({ message: reason }: Error): CommonError {
    const { issuer } = this.#provider
    this.#services.host.logger.warn('the identity provider cannot be used for a login', { issuer, reason })
    return unavailable("The identity provider does not respond properly. Try again, or see the broker's log.")
  }
}

const isProtocolError = (error: unknown): error is Error =>
  error instanceof oauth.OperationProcessingError || error instanceof oauth.UnsupportedOperationError
