// Logs the users of the REST service in at the registry's listeners, by their password or by a token.

import type { HttpRequest } from '../../../host/http.ts'
import { type Caller, REGISTRY_LISTENER_NAME } from '../../caller.ts'
import type { Identity } from '../../identity/identity.ts'
import type { PasswordChecks } from '../../identity/password-checks.ts'
import { principalOf } from '../../identity/principals.ts'
import { groupsOf, roleOf } from '../../identity/user-store.ts'
import { Authenticator } from '../keystone/authenticator.ts'

export interface ServiceLogins {
  readonly identity: Identity
  readonly passwordChecks: PasswordChecks
}

/** Gives the caller of a request as it is now; null once the credentials have ended. */
export type Login = (request: HttpRequest) => Caller | null

export class ServiceUsers {
  readonly #identity: Identity
  readonly #passwordChecks: PasswordChecks
  readonly #authenticator: Authenticator

  constructor({ identity, passwordChecks }: ServiceLogins) {
    this.#identity = identity
    this.#passwordChecks = passwordChecks
    this.#authenticator = new Authenticator(identity)
  }

  /** Rejects with CommonError, and audits that. */
  async byPassword(request: HttpRequest, userName: string, password: string): Promise<Login> {
    const { userStore } = this.#identity
    await this.#identity.ready()
    await this.#identity.sync()
    const user = userStore.userNamed(userName)
    const hash = user?.value.isEnabled ? user.value.passwordHash : null
    await this.#passwordChecks.check(request, { userName, password, hash })
    return (next) =>
      user && userStore.user(user.key)?.value.passwordHash === hash ? this.#callerOf(user.key, next) : null
  }

  /** null if the token is not valid. */
  async byToken(token: string): Promise<Login | null> {
    await this.#identity.ready()
    // Another node may have issued it a moment ago, with a new key or for a new user.
    if (this.#authenticator.inspect(token) === null) await this.#identity.sync()
    if (this.#authenticator.inspect(token) === null) return null
    return (request) => {
      const session = this.#authenticator.inspect(token)?.session
      const caller = session === undefined ? null : this.#callerOf(session.user.key, request)
      // As at the REST API, a token without a scope has no role.
      return caller !== null && session?.role === null ? { ...caller, role: null, domainRole: null } : caller
    }
  }

  #callerOf(id: string, { peer }: HttpRequest): Caller | null {
    const user = this.#identity.userStore.user(id)?.value
    if (user?.isEnabled !== true) return null
    const role = roleOf(user, null)
    const from = { clientHost: peer.host, clientPort: peer.port, listener: REGISTRY_LISTENER_NAME, clientId: null }
    return {
      principal: principalOf(this.#identity.services, user),
      groups: groupsOf(user),
      ...from,
      user: { id, name: user.name },
      project: null,
      role,
      domainRole: role,
    }
  }
}
