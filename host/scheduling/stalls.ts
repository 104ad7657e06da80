// Measures the event loop's delay as the lateness of a timer, and logs a long stall with the work that caused it.

import type { Host, Timer } from '../host.ts'
import { RateLimitedLog } from '../logging/rate-limited-log.ts'
import { every } from './every.ts'
import { afterMicrotasks } from './microtask.ts'

const SAMPLE_MS = 100
/** A quarter of the time after which a silent broker is fenced. */
const STALL_MS = 500

/** Sums the time of each kind of work: from its call to the scheduler until other work calls or its callback ends. */
class WorkTimes {
  readonly msByName = new Map<string, number>()
  readonly #clock: Host['clock']
  #name: string | null = null
  #sinceMs = 0

  constructor(clock: Host['clock']) {
    this.#clock = clock
  }

  readonly switchTo = (name: string | null, nowMs: number): void => {
    const last = this.#name
    if (name === last) return
    if (last === null) afterMicrotasks(this.#end)
    else this.msByName.set(last, (this.msByName.get(last) ?? 0) + nowMs - this.#sinceMs)
    this.#name = name
    this.#sinceMs = nowMs
  }

  readonly #end = (): void => this.switchTo(null, this.#clock.monotonic())

  causeOf(stallMs: number, cpuMs: number): string {
    const [longest] = [...this.msByName].sort(([, a], [, b]) => b - a)
    if (longest !== undefined && longest[1] >= stallMs / 3) return longest[0]
    return cpuMs >= stallMs / 2 ? 'garbage collection or unscheduled work' : 'waiting for a CPU or a disk'
  }
}

/** Returns null on a host that measures no times. */
export function watchEventLoop({ clock, timers, logger, timings, ownsProcess }: Host): Timer | null {
  if (timings === undefined) return null
  const log = new RateLimitedLog(logger, timers)
  const times = new WorkTimes(clock)
  if (ownsProcess) timers.scheduler.onWork = times.switchTo
  const read = () => ({ atMs: clock.monotonic(), cpuMs: timings.cpuMs() })
  let last = read()
  const sampling = every(timers, SAMPLE_MS, () => {
    const now = read()
    const delayMs = Math.max(0, now.atMs - last.atMs - SAMPLE_MS)
    timings.eventLoopDelay.record(delayMs)
    if (ownsProcess && delayMs >= STALL_MS) {
      const cpuMs = Math.round(now.cpuMs - last.cpuMs)
      const cause = times.causeOf(delayMs, cpuMs)
      log.write('warn', 'the event loop was stalled', cause, { ms: Math.round(delayMs), cpuMs, cause })
    }
    times.msByName.clear()
    last = now
  })
  return {
    cancel: () => {
      sampling.cancel()
      if (ownsProcess) timers.scheduler.onWork = null
      log.flush()
    },
  }
}
