// Checks passwords, and limits the failures by client address. Nothing is counted by user alone, so a stranger cannot
// lock a user out from another address.

import type { HttpRequest } from '../../../host/http.ts'
import type { Services } from '../../services.ts'
import { networkOf } from '../http/client-network.ts'
import { ApiFailure, DMS_ERROR } from '../http/failure.ts'
import { LISTENER_NAME } from '../listeners.ts'
import type { Passwords } from './passwords.ts'

const WINDOW_MS = 60_000
const MAX_FAILURES_PER_USER = 5
const MAX_FAILURES_PER_ADDRESS = 30
/** So that one address cannot fill the queue of hashes. */
const MAX_PENDING_PER_ADDRESS = 64
/** More than the hashes of one window can fill. */
const MAX_TRACKED_ADDRESSES = 10_000

interface Failures {
  readonly untilMs: number
  readonly userNames: string[]
}

export class PasswordChecks {
  readonly #services: Pick<Services, 'host' | 'audit'>
  readonly #passwords: Passwords
  /** By network, oldest first. */
  readonly #failures = new Map<string, Failures>()
  readonly #pendingCounts = new Map<string, number>()

  constructor(services: Pick<Services, 'host' | 'audit'>, passwords: Passwords) {
    this.#services = services
    this.#passwords = passwords
  }

  /** `hash` is null for a user who cannot log in. Rejects with ApiFailure, and audits that. */
  async check(request: HttpRequest, userName: string, password: string, hash: string | null): Promise<void> {
    const network = networkOf(request.peer.host)
    const pendingCount = this.#pendingCounts.get(network) ?? 0
    this.#pendingCounts.set(network, pendingCount + 1)
    try {
      if (pendingCount >= MAX_PENDING_PER_ADDRESS) throw tooMany('logins are in progress', 1000)
      this.#admit(network, userName)
      await this.#passwords.inTurn(async () => {
        // Again, since the attempts that were ahead in the queue may have failed.
        this.#admit(network, userName)
        if (await this.#passwords.matches(password, hash)) return
        this.#countFailure(network, userName)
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

  #admit(network: string, userName: string): void {
    const { untilMs = 0, userNames = [] } = this.#failures.get(network) ?? {}
    const leftMs = untilMs - this.#services.host.clock.monotonic()
    const ofUser = userNames.filter((name) => name === userName)
    const isExceeded = ofUser.length >= MAX_FAILURES_PER_USER || userNames.length >= MAX_FAILURES_PER_ADDRESS
    if (leftMs > 0 && isExceeded) throw tooMany('logins have failed', leftMs)
  }

  #countFailure(network: string, userName: string): void {
    const nowMs = this.#services.host.clock.monotonic()
    for (const [oldest, { untilMs }] of this.#failures) {
      if (untilMs > nowMs && this.#failures.size < MAX_TRACKED_ADDRESSES) break
      this.#failures.delete(oldest)
    }
    const failures = this.#failures.get(network) ?? { untilMs: nowMs + WINDOW_MS, userNames: [] }
    failures.userNames.push(userName)
    this.#failures.set(network, failures)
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

function tooMany(what: string, waitMs: number): ApiFailure {
  const seconds = String(Math.ceil(waitMs / 1000))
  const message = `Too many ${what} from this address; try again in ${seconds} s.`
  return new ApiFailure(429, DMS_ERROR.flowControl, message, { 'Retry-After': seconds })
}
