// A limit on state that clients create and that a broker may not discard, such as groups and their offsets. At the
// limit new state is refused, while what exists is still loaded and served.
//
// Several kinds of state can share a limit. Each may take what the others leave, and a small part in any case, so that
// a client that floods one kind does not lock out the clients of another.

import type { Clock } from '../../../host/host.ts'
import { truncated } from './client.ts'
import { type CreatingClient, Creators } from './creators.ts'

const GUARANTEED_PART = 1 / 8
/** In limits. A broker that takes over from another may be far beyond its limit, and its clients have to go on. */
const CEILING = 1.5
/** In limits. Below this a kind is not what has filled the broker, so its clients may add to their state. */
const MIN_CEILING = 0.5

export interface StateKind {
  /** A label of the metrics, and the part of a problem. */
  readonly name: string
  /** In the unit of the limit. It is called for each request that creates state. */
  readonly size: () => number
  /** Says what holds the most, such as `group "billing"`. Unlike the creators, that is known after a restart. */
  readonly largest?: () => string | null
}

/** For `largest`: the type, and the name with the greatest size. */
export function nameOfLargest(type: string, sizes: Iterable<readonly [name: string, size: number]>): string | null {
  let largest: readonly [string, number] | undefined
  for (const one of sizes) if (one[1] > (largest?.[1] ?? 0)) largest = one
  return largest === undefined ? null : `${type} ${truncated(largest[0])}`
}

export class StateLimit {
  readonly kinds: LimitedState[] = []
  readonly clock: Clock
  /** The property that sets `maxSize`. */
  readonly property: string
  readonly maxSize: number

  constructor(clock: Clock, property: string, maxSize: number | null) {
    this.clock = clock
    this.property = property
    this.maxSize = maxSize ?? Number.POSITIVE_INFINITY
  }

  add(kind: StateKind): LimitedState {
    const state = new LimitedState(this, kind)
    this.kinds.push(state)
    return state
  }
}

export class LimitedState {
  readonly kind: string
  readonly creators: Creators
  readonly largest: () => string | null
  refusalCount = 0
  readonly #limit: StateLimit
  readonly #size: () => number

  constructor(limit: StateLimit, { name, size, largest = () => null }: StateKind) {
    this.largest = largest
    this.kind = name
    this.creators = new Creators(limit.clock)
    this.#limit = limit
    this.#size = size
  }

  /** The fraction of its room that this kind takes. It can exceed 1. */
  get usage(): number {
    return this.#size() / this.#room(1, GUARANTEED_PART)
  }

  /** Whether even the clients that have state may not add this much. */
  exceedsCeiling(addedSize: number): boolean {
    return this.#size() + addedSize > this.#room(CEILING, MIN_CEILING)
  }

  /** Returns why the client may not create this much state of this kind, or null. */
  admit(addedSize: number, client?: CreatingClient): string | null {
    return this.#decide(this.#size() + addedSize <= this.#room(1, GUARANTEED_PART), addedSize, client)
  }

  /** As `admit`, for an addition to state that exists. */
  admitGrowth(addedSize: number, client?: CreatingClient): string | null {
    return this.#decide(!this.exceedsCeiling(addedSize), addedSize, client)
  }

  /** A refusal keeps a creator on the list but adds none, because a client that comes after a flood is not at fault. */
  #decide(fits: boolean, addedSize: number, client: CreatingClient | undefined): string | null {
    if (client !== undefined && (fits || this.creators.isLeading(client))) this.creators.add(client, addedSize)
    return fits ? null : this.refuse()
  }

  /** What the other kinds leave of `total`, and at least `least`. Both are in limits. */
  #room(total: number, least: number): number {
    const { kinds, maxSize } = this.#limit
    let othersSize = 0
    for (const other of kinds) if (other !== this) othersSize += other.#size()
    return Math.max(total * maxSize - othersSize, least * maxSize)
  }

  /** Counts a refusal, and returns its message. */
  refuse(): string {
    this.refusalCount++
    return `The broker has no room for more ${this.kind} (${this.#limit.property}); see milena problems.`
  }
}

export interface StateUse {
  /** A label of the metrics, and the part of a problem. */
  readonly kind: string
  /** The fraction of the limit that is used. It can exceed 1. */
  readonly usage: number
  readonly refusalCount: number
  readonly creators: Creators | null
  /** Says what holds the most. */
  largest(): string | null
}
