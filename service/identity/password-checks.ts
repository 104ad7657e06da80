// Checks passwords, within the limits on failed and on pending logins.
//
// A guesser may share its victim's address, so an attempt beyond the limit for a user waits in a line instead of being
// refused (login-lines.ts). An administrator gets past that line with a proof that a guesser cannot have: that of a
// device (device-proofs.ts), or the node's generated password, which is too long to guess.

import type { ServicePort } from '../../broker/api/service-port.ts'
import { isSameSecret } from '../../client/connection/sasl/scram-keys.ts'
import { DiskError } from '../../host/disk.ts'
import type { HttpRequest } from '../../host/http.ts'
import { sleep } from '../../host/scheduling/sleep.ts'
import { LISTENER_NAME } from '../caller.ts'
import { CommonError, ServiceError } from '../errors.ts'
import { networkOf } from '../shares/client-network.ts'
import { type Holder, type Pool, ShareExceeded } from '../shares/pool.ts'
import type { Shares } from '../shares/shares.ts'
import { deviceOf } from './device-proofs.ts'
import type { Identity } from './identity.ts'
import { LoginFailures } from './login-failures.ts'
import { LoginLines } from './login-lines.ts'
import { mayBeGenerated } from './setup.ts'
import { roleOf } from './user-store.ts'

export interface PasswordAttempt {
  readonly userName: string
  readonly password: string
  /** Null for a user who cannot log in. */
  readonly hash: string | null
  /** The message for a wrong password, where the user is known. */
  readonly refusal?: string
  readonly deviceProof?: string | undefined
  /** From the StillWaiting error of the attempt that this one repeats. */
  readonly ticket?: string | undefined
}

interface Claim extends PasswordAttempt {
  /** Whose failures the attempt counts for: a network, or what a proof names. */
  readonly source: string
  readonly isAdmin: boolean
  readonly isProven: boolean
}

export class PasswordChecks {
  readonly #identity: Identity
  readonly #failures: LoginFailures
  readonly #checks: Pool
  readonly #delayed: Pool
  /** The sources with a pending check that was entitled to the administrators' reserve. */
  readonly #reserveUsers = new Set<string>()
  /** By source and user. */
  readonly #lines: LoginLines

  constructor(identity: Identity, shares: Shares) {
    this.#identity = identity
    this.#failures = new LoginFailures(identity.services.host.clock)
    this.#lines = new LoginLines(identity.services.host)
    this.#checks = shares.pool('password_checks')
    this.#delayed = shares.pool('delayed_logins')
  }

  /** Rejects with CommonError or ShareExceeded, and audits that. */
  async check(request: HttpRequest, attempt: PasswordAttempt): Promise<void> {
    try {
      const claim = this.#claimOf(networkOf(request.peer.host), attempt)
      const isDone = !this.#lines.has(keyOf(claim)) && (await this.#verifyIfAllowed(claim))
      if (!isDone) await this.#verifyInLine(claim, request.waitSignal)
    } catch (error) {
      if (error instanceof ServiceError || error instanceof ShareExceeded) {
        auditFailedLogin(this.#identity.services, request, 'password', attempt.userName, error)
      }
      throw error
    }
  }

  #claimOf(network: string, attempt: PasswordAttempt): Claim {
    const claimed = this.#identity.userStore.userNamed(attempt.userName)?.value
    const isAdmin = claimed !== undefined && roleOf(claimed, null) === 'admin'
    const proven = isAdmin ? this.#provenSource(attempt) : null
    return { ...attempt, source: proven ?? network, isAdmin, isProven: proven !== null }
  }

  #provenSource({ password, hash, deviceProof }: PasswordAttempt): string | null {
    if (this.#isGenerated(password)) return 'owner'
    const device = hash === null || deviceProof === undefined ? null : deviceOf(this.#identity, deviceProof, hash)
    return device === null ? null : `device-${device}`
  }

  #isGenerated(password: string): boolean {
    try {
      const generated = mayBeGenerated(password) ? this.#identity.generatedPassword() : null
      return generated !== null && isSameSecret(password, generated)
    } catch (error) {
      // The hash decides the login, so a failing disk or a lack of descriptors must not keep the administrator out.
      if (error instanceof DiskError) return false
      throw error
    }
  }

  #verifyInLine(claim: Claim, signal: AbortSignal): Promise<void> {
    // A blocked network gets its error at once, and takes no place.
    this.#waitMs(claim)
    const { timers } = this.#identity.services.host
    const takeSlot = () => this.#delayed.take(this.#holderOf(claim, this.#isKnown(claim)))
    return this.#lines.runAtHead(keyOf(claim), { ticket: claim.ticket, signal }, takeSlot, async (ended) => {
      while (!(await this.#verifyIfAllowed(claim))) await sleep(timers, this.#waitMs(claim), ended)
    })
  }

  /** Resolves to true if the password is right, and to false if the source has no attempt left for now. */
  async #verifyIfAllowed(claim: Claim): Promise<boolean> {
    if (this.#waitMs(claim) > 0) return false
    const { source, userName, password, hash } = claim
    const { passwords } = this.#identity
    // Anybody can give an administrator's name, so a source gets only one place of the reserve, and a stranger gets
    // none after a failure.
    const isTrusted = this.#isKnown(claim) || !this.#failures.hasFailedLately(source)
    const holder = this.#holderOf(claim, isTrusted && !this.#reserveUsers.has(source))
    const verify = async () => {
      // Again, since the attempts that were ahead in the queue may have failed.
      if (this.#waitMs(claim) > 0) return false
      if (await passwords.matches(password, hash)) {
        this.#failures.succeed(source, userName)
        return true
      }
      this.#failures.fail(source, userName)
      throw new CommonError('unauthenticated', claim.refusal ?? 'The user name or the password is wrong.')
    }
    // However many addresses strangers have, they can neither refuse a proven administrator nor get ahead of one.
    const isFirst = claim.isProven && holder.isAdmin
    const release = isFirst ? this.#checks.charge(holder, 1) : this.#checks.take(holder)
    if (holder.isAdmin) this.#reserveUsers.add(source)
    try {
      return await passwords.withPermit(verify, () => (isFirst ? -1 : this.#checks.heldBy(holder)))
    } finally {
      release()
      if (holder.isAdmin) this.#reserveUsers.delete(source)
    }
  }

  #waitMs({ source, userName, isAdmin }: Claim): number {
    return this.#failures.waitMs(source, userName, isAdmin)
  }

  #isKnown({ source, userName, isProven }: Claim): boolean {
    return isProven || this.#failures.isFamiliar(source, userName)
  }

  #holderOf(claim: Claim, mayUseReserve: boolean): Holder {
    const user = keyOf(claim)
    // Names cost a stranger nothing, so those that are new at an address have one share together.
    const project = claim.isAdmin || this.#isKnown(claim) ? user : claim.source
    return { user, project, isAdmin: claim.isAdmin && mayUseReserve }
  }
}

const keyOf = ({ source, userName }: Claim): string => `${source} ${userName}`

export function auditFailedLogin(
  { audit }: Pick<ServicePort, 'audit'>,
  { peer }: HttpRequest,
  mechanism: string,
  user: string | null,
  { message: reason }: Error,
): void {
  audit.loginFailed({ user, clientHost: peer.host, clientPort: peer.port, listener: LISTENER_NAME, mechanism, reason })
}
