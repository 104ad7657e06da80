// Logins through the identity provider. A node keeps nothing between the two steps, so any node can take the second.
//
//   console                           node                               provider
//      │ begin ────────────────────────▶ makes a ticket
//      │ ◀── ticket, URL ───────────────┘
//      │ keeps the ticket in its tab, and opens the URL ─────────────────▶ the user logs in
//      │ ◀── code, state ─────────────────────────────────────────────────┘
//      │ finish: ticket, code, state ──▶ code, verifier ─────────────────▶
//      │ ◀── token ───────────────────── ◀── ID token ────────────────────┘
//
//   ticket   ID "." EXPIRY "." base64url(HMAC-SHA-256 of both)
//
// The state, the nonce and PKCE's verifier are further MACs of the ticket. The ticket never appears in a URL, so only
// the tab that has begun a login can finish it.

import { createHmac } from 'node:crypto'
import type { IdentityProvider, Outcome } from '../../../broker/api/service-port.ts'
import type { Entry } from '../../../broker/coordinator/catalog/entries.ts'
import { isSameSecret } from '../../../client/connection/sasl/scram-keys.ts'
import type { HttpRequest } from '../../../host/http.ts'
import { LISTENER_NAME } from '../../caller.ts'
import { CommonError } from '../../errors.ts'
import type { Identity } from '../identity.ts'
import { auditFailedLogin } from '../password-checks.ts'
import { principalOf } from '../principals.ts'
import { newId, type User } from '../user-store.ts'
import { accountOf, admit, checkName, grantsOf, type ProviderAccount } from './provider-users.ts'
import { type LoginSecrets, type ProvenLogin, RelyingParty, refusal } from './relying-party.ts'

const PURPOSE = 'oidc-login-1'
/** The time that a user has at the provider's pages. */
const TICKET_LIFETIME_MS = 10 * 60_000

const macOf = (key: Uint8Array, use: string, text: string): string =>
  createHmac('sha256', key).update(`${use} ${text}`).digest('base64url')

const secretsOf = (key: Uint8Array, text: string): LoginSecrets => ({
  state: macOf(key, 'state', text),
  nonce: macOf(key, 'nonce', text),
  codeVerifier: macOf(key, 'verifier', text),
})

export class ProviderLogins {
  readonly #identity: Identity
  readonly #provider: IdentityProvider
  readonly #party: RelyingParty

  constructor(identity: Identity, provider: IdentityProvider, consoleUrl: string) {
    this.#identity = identity
    this.#provider = provider
    this.#party = new RelyingParty(identity.services, provider, consoleUrl)
  }

  /** Rejects with CommonError. */
  async begin(): Promise<{ ticket: string; url: string }> {
    await this.#identity.ready()
    const { clock, random } = this.#identity.services.host
    const key = this.#identity.keys.signing(PURPOSE)
    const text = `${newId(random)}.${Math.floor(clock.now()) + TICKET_LIFETIME_MS}`
    const url = await this.#party.authorizationUrl(secretsOf(key, text))
    return { ticket: `${text}.${macOf(key, 'ticket', text)}`, url }
  }

  /** Resolves to the user and the end of the session. Rejects with CommonError, and audits that. */
  async finish(request: HttpRequest, ticket: string, callback: URLSearchParams) {
    await this.#identity.ready()
    await this.#identity.sync()
    const { config, host } = this.#identity.services
    let account: ProviderAccount | null = null
    try {
      const login = await this.#redeem(ticket, callback)
      account = accountOf(this.#identity, this.#provider, login.claims)
      await checkName(this.#identity, this.#provider, account, login)
      const lifetimeMs = Math.min(
        config.get('milena.service.oidc.session.lifetime.ms'),
        config.get('milena.service.token.lifetime.ms'),
      )
      const expiresAtMs = host.clock.now() + lifetimeMs
      return { user: await this.#admitAudited(request, account, expiresAtMs), expiresAtMs }
    } catch (error) {
      if (error instanceof CommonError) {
        auditFailedLogin(this.#identity.services, request, 'openid', account?.name ?? null, error)
      }
      throw error
    }
  }

  /**
   * Failures block no address: a code cannot be guessed, and behind a proxy a stranger could lock all users out. The
   * route's pool limits the concurrent requests to the provider.
   */
  async #redeem(ticket: string, callback: URLSearchParams): Promise<ProvenLogin> {
    const { keys, services } = this.#identity
    const [id = '', expiry, mac = ''] = ticket.split('.')
    const text = `${id}.${expiry}`
    const signer = keys.accepted(PURPOSE).find(({ key }) => isSameSecret(mac, macOf(key, 'ticket', text)))
    if (signer === undefined) throw refusal('This login was not started here. Log in again.')
    if (services.host.clock.now() >= Number(expiry)) throw refusal('The login has taken too long. Log in again.')
    return await this.#party.redeem(callback, secretsOf(signer.key, text))
  }

  /** A login changes roles, so it is audited as a management operation. */
  async #admitAudited({ peer }: HttpRequest, account: ProviderAccount, untilMs: number): Promise<Entry<User>> {
    const { services, userStore } = this.#identity
    const { name, subject } = account
    const grants = grantsOf(this.#identity, account)
    const from = { clientHost: peer.host, clientPort: peer.port, listener: LISTENER_NAME, clientId: null }
    const roles = grants.map(({ target, role }) => {
      return { type: 'role', name: role, user: name, project: userStore.project(target)?.value.name ?? null, target }
    })
    const operation = { api: 'logInWithProvider', resources: [{ type: 'user', name, subject }, ...roles] }
    const attempt = () =>
      admit(this.#identity, account, grants, untilMs).catch((error) => {
        if (error instanceof CommonError) return error
        throw error
      })
    const outcomeOf = (result: unknown): Outcome => ({
      outcome: result instanceof CommonError ? 'failure' : 'success',
      errors: [],
    })
    const principal = principalOf(services, userStore.userNamed(name)?.value ?? account)
    const requester = { ...from, principal, groups: account.aclGroups }
    const result = await services.audit.operation(requester, operation, attempt, outcomeOf)
    if (result instanceof CommonError) throw result
    return result
  }
}
