// Checks passwords, within the limits on failed and on pending logins.

import type { ServicePort } from '../../broker/api/service-port.ts'
import type { HttpRequest } from '../../host/http.ts'
import { ServiceError } from '../errors.ts'
import { ApiFailure, DMS_ERROR } from '../http/failure.ts'
import { LISTENER_NAME } from '../listeners.ts'
import { networkOf } from '../shares/client-network.ts'
import { type Pool, ShareExceeded } from '../shares/pool.ts'
import type { Shares } from '../shares/shares.ts'
import type { Identity } from './identity.ts'
import { LoginFailures } from './login-failures.ts'
import { roleOf } from './user-store.ts'

export class PasswordChecks {
  readonly #identity: Identity
  readonly #failures: LoginFailures
  readonly #pool: Pool
  /** The networks with a pending check that was entitled to the administrators' reserve. */
  readonly #reserveUsers = new Set<string>()

  constructor(identity: Identity, shares: Shares) {
    this.#identity = identity
    this.#failures = new LoginFailures(identity.services.host.clock)
    this.#pool = shares.pool('password_checks')
  }

  /** `hash` is null for a user who cannot log in. Rejects with ApiFailure or ShareExceeded, and audits that. */
  async check(request: HttpRequest, userName: string, password: string, hash: string | null): Promise<void> {
    try {
      await this.#check(networkOf(request.peer.host), userName, password, hash)
    } catch (error) {
      if (error instanceof ServiceError || error instanceof ShareExceeded) {
        auditFailedLogin(this.#identity.services, request, 'password', userName, error)
      }
      throw error
    }
  }

  async #check(network: string, userName: string, password: string, hash: string | null): Promise<void> {
    const { userStore, passwords } = this.#identity
    const claimed = userStore.userNamed(userName)?.value
    const isAdmin = claimed !== undefined && roleOf(claimed, null) === 'admin'
    this.#failures.admit(network, userName, isAdmin)
    // Names cost a stranger nothing, so those that are new at an address have one share together.
    const user = `${network} ${userName}`
    const project = isAdmin || this.#failures.isFamiliar(network, userName) ? user : network
    // Anybody can give an administrator's name, so a network gets only one place of the reserve.
    const holder = { user, project, isAdmin: isAdmin && !this.#reserveUsers.has(network) }
    const verify = async () => {
      // Again, since the attempts that were ahead in the queue may have failed.
      this.#failures.admit(network, userName, isAdmin)
      if (await passwords.matches(password, hash)) return this.#failures.succeed(network, userName)
      this.#failures.fail(network, userName)
      throw new ApiFailure(401, DMS_ERROR.invalidToken, 'The user name or the password is wrong.')
    }
    const release = this.#pool.take(holder)
    if (holder.isAdmin) this.#reserveUsers.add(network)
    try {
      await passwords.inTurn(verify, () => this.#pool.heldBy(holder))
    } finally {
      release()
      if (holder.isAdmin) this.#reserveUsers.delete(network)
    }
  }
}

export function auditFailedLogin(
  { audit }: Pick<ServicePort, 'audit'>,
  { peer }: HttpRequest,
  mechanism: string,
  user: string | null,
  { message: reason }: Error,
): void {
  audit.loginFailed({ user, clientHost: peer.host, clientPort: peer.port, listener: LISTENER_NAME, mechanism, reason })
}
