// Samples the reports of all brokers while somebody looks at the overview, and keeps a short history in memory. All
// callers of one node share the samples, so their number does not add to the load on the cluster.

import { DescribeNode, type NodeReport, type ServicePort } from '../../../broker/api/service-port.ts'
import type { Timer } from '../../../host/host.ts'
import { nextSample, type Sample } from './sample.ts'

const INTERVAL_MS = 3000
/** The first rates need a second sample. */
const FIRST_INTERVAL_MS = 1000
const HISTORY_LENGTH = 200
/** Sampling ends this long after the last request, and the history is dropped. */
const IDLE_LIMIT_MS = 600_000
/** Above the time for which a broker waits for the end offsets of another one. */
const REPORT_TIMEOUT_MS = 3000

export interface Observation {
  readonly latest: Sample
  /** Oldest first. */
  readonly history: readonly Sample['totals'][]
}

export class Monitor {
  readonly #services: ServicePort
  #observation: Observation | null = null
  #first: Promise<Observation> | null = null
  #timer: Timer | null = null
  #lastRequestMs = 0
  #isStopped = false

  constructor(services: ServicePort) {
    this.#services = services
  }

  async observe(): Promise<Observation> {
    this.#lastRequestMs = this.#services.host.clock.monotonic()
    if (this.#observation !== null) return this.#observation
    this.#first ??= this.#sample().finally(() => {
      this.#first = null
    })
    return this.#first
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  async #sample(): Promise<Observation> {
    const { host, metadata, privateCalls } = this.#services
    const reports = new Map<number, NodeReport | null>()
    const live = [...metadata.image.brokers.values()].filter(({ fenced }) => !fenced)
    await Promise.all(
      live.map(async ({ id }) => reports.set(id, await privateCalls.toBroker(id, DescribeNode, {}, REPORT_TIMEOUT_MS))),
    )
    const previous = this.#observation
    const latest = nextSample(previous?.latest ?? null, reports, metadata.image, host.clock)
    this.#observation = { latest, history: [...(previous?.history ?? []), latest.totals].slice(-HISTORY_LENGTH) }
    const delayMs = previous === null ? FIRST_INTERVAL_MS : INTERVAL_MS
    if (!this.#isStopped) this.#timer = host.timers.after(delayMs, () => this.#continue())
    return this.#observation
  }

  #continue(): void {
    const { clock, logger } = this.#services.host
    if (clock.monotonic() - this.#lastRequestMs > IDLE_LIMIT_MS) {
      this.#observation = null
      return
    }
    this.#sample().catch((error) => {
      // The next request starts again, rather than getting a sample that is never renewed.
      this.#observation = null
      logger.error("the overview's sample failed", { error })
    })
  }
}
