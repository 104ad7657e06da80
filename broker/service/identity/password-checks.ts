// Checks passwords, within the limits on failed and on pending logins.

import type { HttpRequest } from '../../../host/http.ts'
import type { Services } from '../../services.ts'
import { networkOf } from '../http/client-network.ts'
import { ApiFailure, DMS_ERROR } from '../http/failure.ts'
import { LISTENER_NAME } from '../listeners.ts'
import { LoginFailures, tooMany } from './login-failures.ts'
import type { Passwords } from './passwords.ts'

/** So that one address cannot fill the queue of hashes. */
const MAX_PENDING_PER_ADDRESS = 64

export class PasswordChecks {
  readonly #services: Pick<Services, 'host' | 'audit'>
  readonly #passwords: Passwords
  readonly #failures: LoginFailures
  readonly #pendingCounts = new Map<string, number>()

  constructor(services: Pick<Services, 'host' | 'audit'>, passwords: Passwords) {
    this.#services = services
    this.#passwords = passwords
    this.#failures = new LoginFailures(services.host.clock)
  }

  /** `hash` is null for a user who cannot log in. Rejects with ApiFailure, and audits that. */
  async check(request: HttpRequest, userName: string, password: string, hash: string | null): Promise<void> {
    const network = networkOf(request.peer.host)
    const pendingCount = this.#pendingCounts.get(network) ?? 0
    this.#pendingCounts.set(network, pendingCount + 1)
    try {
      if (pendingCount >= MAX_PENDING_PER_ADDRESS) throw tooMany('logins are in progress', 1000)
      this.#failures.admit(network, userName)
      await this.#passwords.inTurn(async () => {
        // Again, since the attempts that were ahead in the queue may have failed.
        this.#failures.admit(network, userName)
        if (await this.#passwords.matches(password, hash)) return
        this.#failures.count(network, userName)
        throw new ApiFailure(401, DMS_ERROR.invalidToken, 'The user name or the password is wrong.')
      })
    } catch (error) {
      if (error instanceof ApiFailure) auditFailedLogin(this.#services, request, 'password', userName, error)
      throw error
    } finally {
      const leftCount = this.#pendingCounts.get(network)! - 1
      if (leftCount === 0) this.#pendingCounts.delete(network)
      else this.#pendingCounts.set(network, leftCount)
    }
  }
}

export function auditFailedLogin(
  { audit }: Pick<Services, 'audit'>,
  { peer }: HttpRequest,
  mechanism: string,
  user: string | null,
  { message: reason }: ApiFailure,
): void {
  audit.loginFailed({ user, clientHost: peer.host, clientPort: peer.port, listener: LISTENER_NAME, mechanism, reason })
}
