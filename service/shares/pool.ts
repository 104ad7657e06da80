// Divides something of which a node has a fixed amount, such as connections or memory, among users and projects.
//
// The rule: the mean of what a user holds and what its project holds must not exceed what stays free. A share
// therefore shrinks as the pool fills, and whoever holds little is served after those who hold much are refused.
//
//   one user alone                  1/2 of the pool
//   a second user of that project   1/8 more; all its users together stay below 2/3
//   a user of another project       half of what is left
//
// It is the dynamic threshold by which network switches share their buffers, on two levels.

/** Whom something is charged to. Before a login, the members are derived from the client's address. */
export interface Holder {
  readonly user: string
  readonly project: string
  /** Beyond their share, administrators have a reserve that nobody else can use. */
  readonly isAdmin: boolean
}

/** The request has had no effect, and can be repeated. */
export class ShareExceeded extends Error {
  override readonly name = 'ShareExceeded'
  readonly pool: string
  readonly retryAfterMs: number

  constructor(pool: string, message: string, retryAfterMs = 1000) {
    super(message)
    this.pool = pool
    this.retryAfterMs = retryAfterMs
  }
}

/** To be called once. */
export type Release = () => void

/** The administrators' reserve is this fraction of the capacity, and comes on top of it. */
const RESERVE_FRACTION = 1 / 8

export class Pool {
  readonly #capacity: number
  readonly #refusal: () => ShareExceeded
  readonly #byUser = new Map<string, number>()
  readonly #byProject = new Map<string, number>()
  #used = 0
  #freeReserve: number

  constructor(capacity: number, refusal: () => ShareExceeded) {
    this.#capacity = capacity
    this.#refusal = refusal
    this.#freeReserve = Math.ceil(capacity * RESERVE_FRACTION)
  }

  /** The mean of what the user and its project hold. */
  heldBy({ user, project }: Holder): number {
    return ((this.#byUser.get(user) ?? 0) + (this.#byProject.get(project) ?? 0)) / 2
  }

  /** Throws ShareExceeded. */
  take(holder: Holder, amount = 1): Release {
    if (this.#fits(holder, amount)) return this.charge(holder, amount)
    if (!holder.isAdmin || amount > this.#freeReserve) throw this.#refusal()
    this.#freeReserve -= amount
    return () => {
      this.#freeReserve += amount
    }
  }

  /** For what exists already and cannot be refused. `check` then stops the holder from causing more. */
  charge(holder: Holder, amount: number): Release {
    this.#add(holder, amount)
    return () => this.#add(holder, -amount)
  }

  /** Throws ShareExceeded if the user has a part in an excess. */
  check(holder: Holder): void {
    if (!holder.isAdmin && this.#byUser.has(holder.user) && !this.#fits(holder, 0)) throw this.#refusal()
  }

  #fits(holder: Holder, amount: number): boolean {
    const leftFree = this.#capacity - this.#used - amount
    return this.#used === 0 ? leftFree >= 0 : this.heldBy(holder) + amount <= leftFree
  }

  #add({ user, project }: Holder, amount: number): void {
    this.#used += amount
    addTo(this.#byUser, user, amount)
    addTo(this.#byProject, project, amount)
  }
}

function addTo(totals: Map<string, number>, key: string, amount: number): void {
  const total = (totals.get(key) ?? 0) + amount
  if (total === 0) totals.delete(key)
  else totals.set(key, total)
}
