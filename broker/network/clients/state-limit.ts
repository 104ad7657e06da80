// A limit on state that clients create and that a broker may not discard, such as groups and their offsets. At the
// limit new state is refused, while what exists is still loaded and served.
//
// Several kinds of state can share a limit. Each may take what the others leave, and a small part in any case, so that
// a client that floods one kind does not lock out the clients of another.

import type { Clock } from '../../../host/host.ts'
import { type CreatingClient, Creators } from './creators.ts'

const GUARANTEED_PART = 1 / 8
/** In limits. A broker that takes over from another may be far beyond its limit, and its clients have to go on. */
const CEILING = 1.5

export interface StateKind {
  /** A label of the metrics, and the part of a problem. */
  readonly name: string
  /** In the unit of the limit. It is called for each request that creates state. */
  readonly size: () => number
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
  refusalCount = 0
  readonly #limit: StateLimit
  readonly #size: () => number

  constructor(limit: StateLimit, { name, size }: StateKind) {
    this.kind = name
    this.creators = new Creators(limit.clock)
    this.#limit = limit
    this.#size = size
  }

  /** The fraction of its room that this kind takes. It can exceed 1. */
  get usage(): number {
    const { kinds, maxSize } = this.#limit
    const othersSize = kinds.reduce((sum, other) => sum + (other === this ? 0 : other.#size()), 0)
    return this.#size() / Math.max(maxSize - othersSize, maxSize * GUARANTEED_PART)
  }

  /** Whether even the clients that have state may add no more. */
  get isAtCeiling(): boolean {
    return this.#size() >= CEILING * this.#limit.maxSize
  }

  /** Returns why the client may not create state of this kind, or null. */
  admit(client?: CreatingClient): string | null {
    if (client !== undefined) this.creators.add(client)
    return this.usage < 1 ? null : this.refuse()
  }

  /** Counts a refusal, and returns its message. */
  refuse(): string {
    this.refusalCount++
    return `The broker has no room for more ${this.kind} (${this.#limit.property}); see milena problems.`
  }
}
