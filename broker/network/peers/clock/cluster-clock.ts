// The clock that all parts of a broker read. It shows the machine's clock while other nodes confirm that, and the time
// of the others otherwise. clock-watch.ts brings their readings; this file has no I/O.
//
//   state        when                                              now()                  earliest()
//   alone        no other Milena broker is registered              the machine's clock    the same
//   agreed       most clocks agree, or did earlier in this run     the agreed time        the same
//   unverified   no other clock has been read since the start      the later of the machine's clock and the saved
//                                                                  time; earliest() is the earlier one
//   disputed     the clocks differ, and none was ever confirmed    see #dispute
//
// Every time is kept as a base: the time minus the monotonic clock. A base stays valid while the machine's clock is
// stepped, so a step has no effect until other nodes confirm it.

import type { Clock } from '../../../../host/host.ts'

/** Clocks that are closer than this agree. Twice the error that clock-watch.ts accepts in a reading. */
export const CLOCK_TOLERANCE_MS = 2000

export type ClockState = 'alone' | 'agreed' | 'unverified' | 'disputed'

/** What another node has told, as bases. */
export interface Reading {
  readonly machineBase: number
  /** Null unless that node's state is `agreed`. */
  readonly agreedBase: number | null
}

export const areClose = (one: number, other: number): boolean => Math.abs(one - other) <= CLOCK_TOLERANCE_MS

export class ClusterClock implements Clock {
  readonly #machine: Clock
  #state: ClockState = 'alone'
  #nowBase = 0
  #earliestBase = 0
  /** From the time that an earlier process has saved. The true time is not before it. */
  #savedBase: number | null = null

  constructor(machine: Clock) {
    this.#machine = machine
  }

  get state(): ClockState {
    return this.#state
  }

  get machineBase(): number {
    return this.#machine.now() - this.monotonic()
  }

  /** How far the machine's clock is ahead of the time that this node acts on; negative if it is behind. */
  get offsetMs(): number {
    const machineMs = this.#machine.now()
    const nowMs = this.#nowAt(machineMs)
    return machineMs - (nowMs === machineMs ? this.#earliestAt(machineMs) : nowMs)
  }

  /** How far `earliest` is behind the machine's clock only because nobody has confirmed that. */
  get lagMs(): number {
    return this.#state === 'unverified' ? Math.max(0, this.offsetMs) : 0
  }

  /** The time to save for the next start; null while it would rest on a single clock. */
  get timeToSave(): number | null {
    if (this.#state === 'agreed') return this.now()
    return this.#state === 'alone' || this.#savedBase === null ? null : this.#earliestBound()
  }

  monotonic(): number {
    return this.#machine.monotonic()
  }

  now(): number {
    return this.#nowAt(this.#machine.now())
  }

  earliest(): number {
    return this.#earliestAt(this.#machine.now())
  }

  /** At the start: an earlier process has saved this time. */
  resume(savedMs: number): void {
    this.#savedBase = savedMs - this.monotonic()
    this.#set('unverified', this.#savedBase)
  }

  /** An operator vouches for this time. It counts like a saved time, so other nodes can still overrule it. */
  confirm(base: number): void {
    if (this.#state === 'unverified') this.resume(base + this.monotonic())
  }

  /** There is no other node whose clock could be read. */
  standAlone(): void {
    this.#state = 'alone'
    this.#savedBase = null
  }

  /** Takes the readings of one round; none if no other node has responded. */
  judge(readings: readonly Reading[]): void {
    const own = this.machineBase
    if (this.#state === 'alone') this.#set('unverified', own)
    const bases = [own, ...readings.map(({ machineBase }) => machineBase)]
    const agreed = majorityOf(own, bases) ?? this.#agreedEarlier(readings)
    if (agreed !== null) this.#set('agreed', agreed)
    else if (readings.length > 0) this.#dispute(bases)
    else if (this.offsetMs === 0) this.#set('unverified', own)
  }

  /** The latest of the agreed times, because the monotonic clock of a suspended machine loses time. */
  #agreedEarlier(readings: readonly Reading[]): number | null {
    const bases = readings.flatMap(({ agreedBase }) => agreedBase ?? [])
    if (this.#state === 'agreed') bases.push(this.#nowBase)
    return bases.length === 0 ? null : Math.max(...bases)
  }

  /**
   * A clock that is before the saved time is wrong, and the earliest of the others is taken. Without a saved time any
   * clock may be right, so the latest one stamps and the earliest one expires: neither makes anything expire early.
   */
  #dispute(bases: readonly number[]): void {
    const saved = this.#savedBase
    const possible = saved === null ? [] : bases.filter((base) => base >= saved - CLOCK_TOLERANCE_MS)
    if (possible.length > 0) this.#set('disputed', Math.min(...possible))
    else this.#set('disputed', Math.max(...bases), Math.min(...bases))
  }

  #set(state: ClockState, nowBase: number, earliestBase = nowBase): void {
    this.#state = state
    this.#nowBase = nowBase
    this.#earliestBase = earliestBase
  }

  #nowAt(machineMs: number): number {
    if (this.#state === 'alone') return machineMs
    const keptMs = Math.floor(this.#nowBase + this.monotonic())
    // The saved time is only a lower bound: the node may have been down for days.
    const isPossible = areClose(machineMs, keptMs) || (this.#state === 'unverified' && machineMs > keptMs)
    return isPossible ? machineMs : keptMs
  }

  #earliestAt(machineMs: number): number {
    const latestMs = this.#state === 'unverified' ? machineMs : this.#nowAt(machineMs)
    if (this.#state === 'alone' || this.#state === 'agreed') return latestMs
    const boundMs = this.#earliestBound()
    return latestMs <= boundMs + CLOCK_TOLERANCE_MS ? latestMs : boundMs
  }

  /** The bound never catches up with the machine's clock, because downtime looks exactly like a clock that is ahead. */
  #earliestBound(): number {
    return Math.floor(this.#earliestBase + this.monotonic())
  }
}

/** The own base if most clocks are close to it, or else the median if most are close to that. One clock is too few. */
function majorityOf(own: number, bases: readonly number[]): number | null {
  const median = bases.toSorted((a, b) => a - b)[(bases.length - 1) >> 1]!
  const hasMajority = (base: number) => 2 * bases.filter((other) => areClose(base, other)).length > bases.length
  return bases.length < 2 ? null : ([own, median].find(hasMajority) ?? null)
}
