// What one request holds of the node's pools, from its headers until its client has read the response.

import { bodySize, type HttpRequest, type HttpResponse } from '../../host/http.ts'
import type { Caller } from '../caller.ts'
import { networkOf } from '../shares/client-network.ts'
import type { Holder, Release } from '../shares/pool.ts'
import type { PoolName, Shares } from '../shares/shares.ts'
import type { Claimant, Guest, Route } from './route.ts'

/**
 * A body or a response of this size costs less than the headers that any connection may send, so the limit of
 * connections bounds them. Logins and most other calls are therefore never refused for lack of memory.
 */
const FREE_SIZE = 8 * 1024
/** With a body or a response beyond this size, the bytes cost more than all the rest of a request. */
const MAX_LIGHT_SIZE = 32 * 1024

/** An administrator acts for the whole service, so it does not draw on the share of the project that it works in. */
export function holderOf({ user, project, domainRole }: Caller): Holder {
  const isAdmin = domainRole === 'admin'
  return { user: user.id, project: isAdmin || project === null ? user.id : project.id, isAdmin }
}

export const guestHolder = ({ id, projectId }: Guest): Holder => ({ user: id, project: projectId, isAdmin: false })

export class Admission {
  readonly #shares: Shares
  readonly #request: HttpRequest
  /** null until the sender is authenticated. */
  #holder: Holder | null = null
  #releaseRequest: Release | null = null
  #releaseSlot: Release | null = null
  #releaseBody: Release | null = null
  #bodySize = 0
  #isGathered = false

  constructor(shares: Shares, request: HttpRequest) {
    this.#shares = shares
    this.#request = request
  }

  /** For a request that may move messages. Resolves when the others of this turn have arrived. */
  gather(): Promise<void> {
    this.#isGathered = true
    return this.#shares.scheduler.gather()
  }

  /** The sender is authenticated. Throws ShareExceeded. */
  admit(holder: Holder): void {
    // Before any refusal, so that the connections of a sender who is refused count as its own.
    this.#request.attribute(holder.user)
    this.#shares.countRequest(holder)
    this.#releaseRequest = this.#shares.pool('requests').take(holder)
    this.#request.protect()
    this.#holder = holder
    this.#chargeBody(this.#bodySize)
  }

  /** An announced size is charged in advance, and chunks as they arrive. Rejects with ShareExceeded. */
  async readBody(maxSize: number, claimant?: Claimant) {
    const announcedSize = Number(this.#request.headers['content-length'] ?? 0)
    if (announcedSize <= maxSize) this.#chargeBody(announcedSize, claimant)
    return this.#request.readBody(maxSize, (size) => {
      if (size > this.#bodySize) this.#chargeBody(size, claimant)
    })
  }

  /**
   * null if the handler may run now. Public routes are cheap and do not wait: strangers have no share that would bound
   * their waiting requests, and a login would wait behind all others from its address.
   */
  turn({ movesMessages }: Route): Promise<void> | null {
    if (this.#holder === null) return null
    const { scheduler } = this.#shares
    if (!this.#isGathered) return scheduler.enter(this.#holder)
    return scheduler.enqueue(this.#holder, movesMessages === true && this.#bodySize <= MAX_LIGHT_SIZE)
  }

  /** The handler is about to run, and needs a slot of `pool`. Throws ShareExceeded. */
  start(pool: PoolName | undefined): void {
    const holder = this.#holder ?? this.#stranger()
    this.#shares.pool('responses').check(holder)
    if (pool !== undefined) this.#releaseSlot = this.#shares.pool(pool).take(holder)
  }

  /** The handler has returned. Until then a request keeps its shares, even if its client is gone. */
  end(response: HttpResponse): void {
    this.#releaseSlot?.()
    this.#releaseBody?.()
    if (this.#holder === null) return
    const size = bodySize(response)
    if (this.#isGathered && size > MAX_LIGHT_SIZE) this.#shares.scheduler.markHeavy(this.#holder.user)
    const releaseResponse = size > FREE_SIZE ? this.#shares.pool('responses').charge(this.#holder, size) : null
    void this.#request.finished.then(() => {
      releaseResponse?.()
      this.#releaseRequest?.()
    })
  }

  #chargeBody(size: number, claimant?: Claimant): void {
    this.#releaseBody?.()
    this.#releaseBody = null
    this.#bodySize = size
    if (size <= FREE_SIZE) return
    // A signature covers the body, so whom it names is only a claim until then. A false claim must not use up that
    // user's share: it is charged to another pool, and to the address.
    const pool = this.#shares.pool(this.#holder === null ? 'unverified_bodies' : 'bodies')
    this.#releaseBody = pool.take(this.#holder ?? this.#stranger(claimant), size)
  }

  #stranger(claimant?: Claimant): Holder {
    const network = networkOf(this.#request.peer.host)
    return { user: `${network} ${claimant?.id ?? ''}`, project: network, isAdmin: claimant?.isAdmin ?? false }
  }
}
