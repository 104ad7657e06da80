// Samples the reports of all brokers for the overview, and keeps the recent samples in memory.
//
// The catalog's leader always samples, slowly, so that there is a history when somebody first looks. A node at which
// somebody looks takes over that history and then samples quickly. All its callers share the samples, so their number
// does not add to the load on the cluster.

import { DescribeNode, isMilena, type NodeReport, type ServicePort } from '../../../broker/api/service-port.ts'
import type { Timer } from '../../../host/host.ts'
import { CATALOG_TOPIC } from '../../../protocol/internal-topics.ts'
import { ReadRecentLags, ReadRecentTraffic } from './calls.ts'
import { RecentSamples, type RecentTraffic } from './recent.ts'
import { nextSample, noRates, type Sample } from './sample.ts'

const WATCHED_INTERVAL_MS = 3000
const BACKGROUND_INTERVAL_MS = 15_000
/** Rates over a shorter time are mostly noise. The second sample follows the first after this time. */
const MIN_INTERVAL_MS = 1000
/** A node counts as watched for this long after a request. */
const WATCH_MS = 600_000
/** Above the time for which a broker waits for the end offsets of another one. */
const REPORT_TIMEOUT_MS = 3000
/** The leader may take a sample before it responds. */
const TRAFFIC_TIMEOUT_MS = REPORT_TIMEOUT_MS + 1000
/** A list of groups is shown without trends if they take longer. */
const LAGS_TIMEOUT_MS = 1000

export interface Observation {
  readonly latest: Sample
  /** Oldest first. */
  readonly history: readonly Sample['totals'][]
  readonly traffic: RecentTraffic
}

export class Monitor {
  readonly #services: ServicePort
  /** null while this node does not sample. */
  #latest: Sample | null = null
  #recent = new RecentSamples()
  #sampling: Promise<Sample> | null = null
  /** The sample with which the node began to be watched. Later requests wait for no other. */
  #waking: Promise<Sample> | null = null
  #timer: Timer | null = null
  #watchedUntilMs = Number.NEGATIVE_INFINITY
  #isStopped = false

  constructor(services: ServicePort) {
    this.#services = services
    services.privateCalls.serve(ReadRecentTraffic, () => this.#shareTraffic())
    services.privateCalls.serve(ReadRecentLags, ({ groupIds }) => {
      const nowMs = this.#nowMs()
      const pointsOf = (id: string) =>
        this.#recent.lagsOf(id).map(({ monotonicMs, lag }) => ({ ageMs: nowMs - monotonicMs, lag }))
      return { groups: groupIds.map((id) => ({ points: pointsOf(id) })) }
    })
    this.#schedule()
  }

  async observe(): Promise<Observation> {
    const wasWatched = this.#isWatched
    this.#watchedUntilMs = this.#nowMs() + WATCH_MS
    if (this.#waking === null || !wasWatched) this.#waking = this.#freshSample()
    const first = await this.#waking
    return { latest: this.#latest ?? first, history: this.#recent.totals, traffic: this.#recent.traffic }
  }

  /** For each group, oldest first. They are empty if the catalog's leader has none, or does not tell. */
  async lagHistories(groupIds: string[]): Promise<(readonly { ageMs: number; lag: number }[])[]> {
    const { privateCalls } = this.#services
    const response = await privateCalls.toLeader(CATALOG_TOPIC, 0, ReadRecentLags, { groupIds }, LAGS_TIMEOUT_MS)
    return groupIds.map((_, index) => response?.groups[index]?.points ?? [])
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  #nowMs(): number {
    return this.#services.host.clock.monotonic()
  }

  get #isWatched(): boolean {
    return this.#nowMs() < this.#watchedUntilMs
  }

  #schedule(delayMs = this.#isWatched ? WATCHED_INTERVAL_MS : BACKGROUND_INTERVAL_MS): void {
    this.#timer?.cancel()
    if (!this.#isStopped) this.#timer = this.#services.host.timers.after(delayMs, () => this.#continue())
  }

  #continue(): void {
    const { catalog, host } = this.#services
    if (this.#isWatched || catalog.isLeader) {
      this.#sample().catch((error) => this.#isStopped || host.logger.error("the overview's sample failed", { error }))
    } else this.#forget()
  }

  #forget(): void {
    this.#latest = null
    this.#waking = null
    this.#recent = new RecentSamples()
    this.#schedule()
  }

  async #freshSample(): Promise<Sample> {
    const latest = this.#latest
    if (latest === null || this.#nowMs() - latest.monotonicMs >= MIN_INTERVAL_MS) return await this.#sample()
    this.#schedule()
    return latest
  }

  #sample(): Promise<Sample> {
    this.#timer?.cancel()
    this.#sampling ??= this.#measure()
      .catch((error: unknown) => {
        // The next request starts again, rather than getting a sample that is never renewed.
        this.#forget()
        throw error
      })
      .finally(() => {
        this.#sampling = null
      })
    return this.#sampling
  }

  async #measure(): Promise<Sample> {
    const { host, metadata, catalog, privateCalls } = this.#services
    const previous = this.#latest
    const asksLeader = previous === null && this.#isWatched && !catalog.isLeader
    const [reports, shared] = await Promise.all([
      this.#reports(),
      asksLeader ? privateCalls.toLeader(CATALOG_TOPIC, 0, ReadRecentTraffic, {}, TRAFFIC_TIMEOUT_MS) : null,
    ])
    const latest = nextSample(previous, reports, metadata.image, host.clock)
    this.#latest = latest
    if (shared === null || shared.totals.length === 0) this.#recent.add(latest, previous)
    else {
      const totals = shared.totals.map(({ timeMs, lag, isLagComplete, hasRates, ...rates }) => {
        return { timeMs, lag, isLagComplete, rates: hasRates ? rates : null }
      })
      const rates = new Map(shared.topics.map(({ name, ...rates }) => [name, rates]))
      this.#recent.adopt(totals, { spanMs: shared.spanMs, rates }, latest.monotonicMs)
    }
    this.#schedule(previous === null && this.#isWatched ? MIN_INTERVAL_MS : undefined)
    return latest
  }

  async #reports(): Promise<Sample['reports']> {
    const { metadata, privateCalls, nodeId } = this.#services
    const live = [...metadata.image.brokers.values()].filter(({ fenced }) => !fenced)
    const asked = live.map(async (broker): Promise<[number, NodeReport | null]> => {
      // Apache Kafka closes the connection at this call.
      const canReport = broker.id === nodeId || isMilena(broker)
      return [broker.id, canReport ? await privateCalls.toBroker(broker.id, DescribeNode, {}, REPORT_TIMEOUT_MS) : null]
    })
    return new Map(await Promise.all(asked))
  }

  async #shareTraffic() {
    if (this.#latest !== null) await this.#freshSample()
    const { totals, traffic } = this.#recent
    return {
      totals: totals.map(({ rates, ...same }) => ({ ...same, hasRates: rates !== null, ...(rates ?? noRates()) })),
      spanMs: traffic.spanMs,
      topics: Array.from(traffic.rates, ([name, rates]) => ({ name, ...rates })),
    }
  }
}
