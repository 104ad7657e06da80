// Turns a series of delays into a factor for timeouts. It rises as soon as delays recur and falls slowly, because the
// longest stall of a starved process is about a hundred times its usual delay, and comes without further warning.

/** Takes the default session timeout of 2 s to Kafka's 9 s. */
export const MAX_SLOWDOWN = 4.5
/** A delay recurs if this many of the last few samples reach it. One pause or outage makes one or two. */
const RECURRENCES = 3
const SAMPLES = 8
const HALF_LIFE_MS = 15_000
/** Bounds the time for which a starvation is remembered: at most 30 s at the full factor. */
const MAX_PEAK_PER_SEVERE = 4

export interface DelayScale {
  /** Recurring delays up to this give a factor of 1. */
  readonly harmlessMs: number
  /** Recurring delays from this on give MAX_SLOWDOWN. */
  readonly severeMs: number
}

export class Slowdown {
  readonly #scale: DelayScale
  #samples: number[] = []
  #peakMs = 0
  #peakAtMs = 0

  constructor(scale: DelayScale) {
    this.#scale = scale
  }

  record(delayMs: number, nowMs: number): void {
    this.#samples = [...this.#samples.slice(1 - SAMPLES), delayMs]
    const recurringMs = this.#samples.toSorted((left, right) => right - left)[RECURRENCES - 1] ?? 0
    if (recurringMs <= this.#levelMs(nowMs)) return
    this.#peakMs = Math.min(recurringMs, MAX_PEAK_PER_SEVERE * this.#scale.severeMs)
    this.#peakAtMs = nowMs
  }

  factor(nowMs: number): number {
    const { harmlessMs, severeMs } = this.#scale
    const severity = (this.#levelMs(nowMs) - harmlessMs) / (severeMs - harmlessMs)
    return 1 + (MAX_SLOWDOWN - 1) * Math.min(1, Math.max(0, severity))
  }

  #levelMs(nowMs: number): number {
    return this.#peakMs * 0.5 ** (Math.max(0, nowMs - this.#peakAtMs) / HALF_LIFE_MS)
  }
}
