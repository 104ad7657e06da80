// The limits on the replication traffic of one broker, as leader or as follower. Only replicas that are catching up are
// held back, so a throttle never shrinks an ISR.
//
// A user's throttle (KIP-73) counts all traffic of the replicas that their topics list. Source:
// ReplicationQuotaManager. The controller's own moves have a separate limit, so that they never change a user's
// configs. It counts only the traffic of their new replicas, except for those that a restore waits for.

import type { Clock } from '../../../host/host.ts'
import { WindowedRate } from '../../../host/metrics/rate.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { splitList } from '../../config/config-row.ts'

interface PartitionName {
  readonly topic: string
  readonly index: number
}

interface Limit {
  readonly property: string
  /** On the monotonic clock. */
  exceededAtMs?: number
  readonly rate: WindowedRate
  /** Infinity while the limit does not apply. */
  readonly bytesPerSecond: () => number
  readonly covers: (partition: PartitionName, followerId: number) => boolean
}

const NO_LIMIT = Number.POSITIVE_INFINITY
/** A saturated limit is kept for a moment before each fetch, and while the other side's limit holds that back. */
const SATURATED_MS = 15_000

export class ReplicationThrottle {
  readonly #side: 'leader' | 'follower'
  readonly #clock: Clock
  readonly #config: BrokerConfig
  readonly #limits: readonly Limit[]
  /** This broker's listed partitions, by the topic's configs, which are replaced at each change. */
  readonly #listed = new WeakMap<object, ReadonlySet<number> | 'all'>()

  constructor(side: 'leader' | 'follower', clock: Clock, config: BrokerConfig) {
    this.#side = side
    this.#clock = clock
    this.#config = config
    const windows = {
      count: config.get('replication.quota.window.num'),
      sizeMs: config.get('replication.quota.window.size.seconds') * 1000,
    }
    const rateName = `${side}.replication.throttled.rate` as const
    this.#limits = [
      {
        property: rateName,
        rate: new WindowedRate(windows),
        bytesPerSecond: () => config.rate(rateName),
        covers: (partition) => this.#isListed(partition),
      },
      {
        property: 'milena.auto.balance.bytes.per.second',
        rate: new WindowedRate(windows),
        bytesPerSecond: () =>
          config.automaticMoves.size > 0 ? config.get('milena.auto.balance.bytes.per.second') : NO_LIMIT,
        covers: ({ topic, index }, followerId) => {
          const move = config.automaticMoves.get(topic)?.[index]
          if (move === undefined || move.from.includes(followerId)) return false
          return move.reason !== 'growth' || !config.isBeingRestored(topic)
        },
      },
    ]
  }

  /** Whether any limit applies. Without one, callers skip all other work. */
  get isActive(): boolean {
    return this.#limits.some((limit) => limit.bytesPerSecond() !== NO_LIMIT)
  }

  /** The longest time that any replica has to wait; 0 while the traffic is within all limits. */
  get delayMs(): number {
    let longestMs = 0
    for (const limit of this.#limits) longestMs = Math.max(longestMs, this.#excessMs(limit))
    return longestMs
  }

  /** Whether a limit that is exceeded covers the follower's replica. */
  holdsBack(partition: PartitionName, followerId = this.#config.nodeId): boolean {
    return this.#limits.some((limit) => limit.covers(partition, followerId) && this.#excessMs(limit) > 0)
  }

  /** Names the limit that covers the follower's replica and has been exceeded lately; null if there is none. */
  saturatedLimit(partition: PartitionName, followerId = this.#config.nodeId): string | null {
    const sinceMs = this.#clock.monotonic() - SATURATED_MS
    for (const { property, exceededAtMs = -Infinity, bytesPerSecond, covers } of this.#limits) {
      if (exceededAtMs < sinceMs || bytesPerSecond() === NO_LIMIT || !covers(partition, followerId)) continue
      return `${property}=${bytesPerSecond()} on broker ${this.#config.nodeId}`
    }
    return null
  }

  record(partition: PartitionName, size: number, followerId = this.#config.nodeId): void {
    if (size === 0) return
    for (const { rate, bytesPerSecond, covers } of this.#limits) {
      if (bytesPerSecond() !== NO_LIMIT && covers(partition, followerId)) rate.record(size, this.#clock.monotonic())
    }
  }

  #excessMs(limit: Limit): number {
    const bytesPerSecond = limit.bytesPerSecond()
    if (bytesPerSecond === NO_LIMIT) return 0
    const nowMs = this.#clock.monotonic()
    const excessMs = limit.rate.excessMs(bytesPerSecond, nowMs)
    if (excessMs > 0) limit.exceededAtMs = nowMs
    return excessMs
  }

  #isListed({ topic, index }: PartitionName): boolean {
    const configs = this.#config.topicConfigs(topic)
    const listed = this.#listed.getOrInsertComputed(configs, () =>
      partitionsOf(configs.get(`${this.#side}.replication.throttled.replicas`) ?? '', this.#config.nodeId),
    )
    return listed === 'all' || listed.has(index)
  }
}

/** `text` is `*`, `none`, or PARTITION:BROKER pairs. */
function partitionsOf(text: string, brokerId: number): ReadonlySet<number> | 'all' {
  if (text.trim() === '*') return 'all'
  const pairs = splitList(text).map((pair) => pair.split(':').map(Number))
  return new Set(pairs.filter(([, id]) => id === brokerId).map(([index]) => index!))
}
