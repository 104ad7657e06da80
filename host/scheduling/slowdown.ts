// Turns a series of delays into a factor for timeouts. It rises within seconds when delays recur, and falls slowly,
// because a starved process now and then stalls for many times its usual delay, without further warning.

/** Takes the default session timeout of 2 s to Kafka's 9 s. */
export const MAX_SLOWDOWN = 4.5
/** A delay recurs if this many of the last few samples reach it. One pause or outage makes one or two. */
const RECURRENCES = 3
const SAMPLES = 8
/** The time constant of a rise. A short burst of load, such as the start of other processes, has little effect. */
const RISE_MS = 1500
const HALF_LIFE_MS = 15_000
/** Bounds the time for which a starvation is remembered: at most 30 s at the full factor. */
const MAX_LEVEL_PER_SEVERE = 4

export interface DelayScale {
  /** Recurring delays up to this give a factor of 1. */
  readonly harmlessMs: number
  /** Recurring delays from this on give MAX_SLOWDOWN. */
  readonly severeMs: number
}

export class Slowdown {
  readonly #scale: DelayScale
  #samples: number[] = []
  #sampledAtMs: number | null = null
  /** The smoothed recurring delay, as of the last sample. */
  #sampledLevelMs = 0

  constructor(scale: DelayScale) {
    this.#scale = scale
  }

  record(delayMs: number, nowMs: number): void {
    this.#samples = [...this.#samples.slice(1 - SAMPLES), delayMs]
    const recurringMs = this.#samples.toSorted((left, right) => right - left)[RECURRENCES - 1] ?? 0
    const levelMs = this.#levelMs(nowMs)
    const weight = 1 - Math.exp(((this.#sampledAtMs ?? nowMs) - nowMs) / RISE_MS)
    const riseMs = weight * Math.max(0, recurringMs - levelMs)
    this.#sampledLevelMs = Math.min(levelMs + riseMs, MAX_LEVEL_PER_SEVERE * this.#scale.severeMs)
    this.#sampledAtMs = nowMs
  }

  factor(nowMs: number): number {
    const { harmlessMs, severeMs } = this.#scale
    const severity = (this.#levelMs(nowMs) - harmlessMs) / (severeMs - harmlessMs)
    return 1 + (MAX_SLOWDOWN - 1) * Math.min(1, Math.max(0, severity))
  }

  #levelMs(nowMs: number): number {
    return this.#sampledLevelMs * 0.5 ** ((nowMs - (this.#sampledAtMs ?? nowMs)) / HALF_LIFE_MS)
  }
}
