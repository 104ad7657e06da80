// Judges a broker's process by its heartbeats (host/broker-process.ts): whether it hangs, and whether it keeps within
// its memory. It counts checks instead of reading a clock, so that a pause of the node or of the whole machine is not
// held against the broker.

import type { Heartbeat } from '../../../host/broker-process.ts'

/** Checks, of which there is one each second. Starved CPUs stretch them all. */
interface Patience {
  readonly shownAfter: number
  readonly killedAfter: number
}

const NEVER = Number.POSITIVE_INFINITY

/** By what the event loop does instead of turning. Log recovery holds it for as long as the logs are large. */
const PATIENCE = {
  'its process is stopped': {
    serving: { shownAfter: 5, killedAfter: 15 },
    starting: { shownAfter: 5, killedAfter: 15 },
  },
  'it is blocked': { serving: { shownAfter: 10, killedAfter: 30 }, starting: { shownAfter: 60, killedAfter: 120 } },
  'it is busy': { serving: { shownAfter: 15, killedAfter: 120 }, starting: { shownAfter: NEVER, killedAfter: NEVER } },
} as const satisfies Record<string, Record<'serving' | 'starting', Patience>>

type Symptom = keyof typeof PATIENCE

/** The thread that sends the heartbeats takes less than a millisecond for each. */
const MIN_WORK_MS = 5
/** A garbage collection gets this many heartbeats to bring the process back within its memory. */
const MAX_OVERSIZED_HEARTBEATS = 5
/** Beyond this part of its memory the process gets no such time. */
const MAX_OVERSIZE = 1.25
const MEBIBYTE = 1024 * 1024

export interface Finding {
  readonly problem: string
  /** The process has to be replaced. */
  readonly isFatal: boolean
  readonly isOutOfMemory?: boolean
}

export class Vitals {
  readonly #memorySize: number
  readonly #slowdown: () => number
  /** For how many checks in a row each symptom has been seen. */
  readonly #counts: Record<Symptom, number> = { 'its process is stopped': 0, 'it is blocked': 0, 'it is busy': 0 }
  #latest: Heartbeat | null = null
  #checked: Heartbeat | null = null
  #oversizedCount = 0

  /** `slowdown` is the factor of host/scheduling/starvation.ts. */
  constructor(memorySize: number, slowdown: () => number) {
    this.#memorySize = memorySize
    this.#slowdown = slowdown
  }

  onHeartbeat(heartbeat: Heartbeat): void {
    this.#latest = heartbeat
    this.#oversizedCount = heartbeat.residentSize > this.#memorySize ? this.#oversizedCount + 1 : 0
  }

  /** To be called once for each interval of the heartbeats. null: the broker is well. */
  check(isServing: boolean): Finding | null {
    this.#count()
    return this.#oversize() ?? this.#hang(isServing)
  }

  #count(): void {
    const [before, now] = [this.#checked, this.#latest]
    this.#checked = now
    const hasTurned = now !== null && now.turnCount !== before?.turnCount
    const hasWorked = now !== null && now.cpuMs - (before?.cpuMs ?? 0) >= MIN_WORK_MS
    const count = (symptom: Symptom, isSeen: boolean): void => {
      this.#counts[symptom] = isSeen ? this.#counts[symptom] + 1 : 0
    }
    // Before its first heartbeat the process is loading, or still in the operator's wrapper.
    count('its process is stopped', now !== null && now === before)
    count('it is blocked', !hasTurned && !hasWorked)
    count('it is busy', !hasTurned)
  }

  #oversize(): Finding | null {
    const size = this.#latest?.residentSize ?? 0
    if (this.#oversizedCount < MAX_OVERSIZED_HEARTBEATS && size <= this.#memorySize * MAX_OVERSIZE) return null
    const [used, limit] = [size, this.#memorySize].map((one) => Math.ceil(one / MEBIBYTE))
    return { problem: `it used ${used} MiB of memory, and may use ${limit} MiB`, isFatal: true, isOutOfMemory: true }
  }

  #hang(isServing: boolean): Finding | null {
    // Starvation is measured from the first read on, and a single late heartbeat is no reason to begin.
    if (this.#counts['it is busy'] < 2) return null
    const slowdown = this.#slowdown()
    const symptoms = Object.keys(PATIENCE) as Symptom[]
    const beyond = (step: keyof Patience) =>
      symptoms.find((one) => this.#counts[one] >= PATIENCE[one][isServing ? 'serving' : 'starting'][step] * slowdown)
    const fatal = beyond('killedAfter')
    const symptom = fatal ?? beyond('shownAfter')
    return symptom === undefined ? null : { problem: `it does not respond: ${symptom}`, isFatal: fatal !== undefined }
  }
}
