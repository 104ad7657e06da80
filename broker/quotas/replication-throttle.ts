// The limit on the replication traffic of one broker, as leader or as follower (KIP-73). All traffic of the replicas
// that their topics list counts against the rate, but only replicas that are catching up are held back, so a throttle
// never shrinks an ISR. Source: ReplicationQuotaManager.

import type { Clock } from '../../host/host.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import { splitList } from '../config/config-row.ts'
import { WindowedRate } from './rate.ts'

interface PartitionName {
  readonly topic: string
  readonly index: number
}

export class ReplicationThrottle {
  readonly #side: 'leader' | 'follower'
  readonly #clock: Clock
  readonly #config: BrokerConfig
  readonly #rate: WindowedRate
  /** This broker's listed partitions, by the topic's configs, which are replaced at each change. */
  readonly #listed = new WeakMap<object, ReadonlySet<number> | 'all'>()

  constructor(side: 'leader' | 'follower', clock: Clock, config: BrokerConfig) {
    this.#side = side
    this.#clock = clock
    this.#config = config
    this.#rate = new WindowedRate({
      count: config.get('replication.quota.window.num'),
      sizeMs: config.get('replication.quota.window.size.seconds') * 1000,
    })
  }

  /** Whether a rate is set. Without one, callers skip all other work. */
  get isActive(): boolean {
    return this.#limit !== Number.POSITIVE_INFINITY
  }

  /** How long the listed replicas have to wait; 0 while the traffic is within the rate. */
  get delayMs(): number {
    return this.isActive ? this.#rate.excessMs(this.#limit, this.#clock.monotonic()) : 0
  }

  covers({ topic, index }: PartitionName): boolean {
    const configs = this.#config.topicConfigs(topic)
    let listed = this.#listed.get(configs)
    if (listed === undefined) {
      listed = partitionsOf(configs.get(`${this.#side}.replication.throttled.replicas`) ?? '', this.#config.nodeId)
      this.#listed.set(configs, listed)
    }
    return listed === 'all' || listed.has(index)
  }

  record(partition: PartitionName, size: number): void {
    if (size > 0 && this.covers(partition)) this.#rate.record(size, this.#clock.monotonic())
  }

  get #limit(): number {
    return this.#config.rate(`${this.#side}.replication.throttled.rate`)
  }
}

/** `text` is `*`, `none`, or PARTITION:BROKER pairs. */
function partitionsOf(text: string, brokerId: number): ReadonlySet<number> | 'all' {
  if (text.trim() === '*') return 'all'
  const pairs = splitList(text).map((pair) => pair.split(':').map(Number))
  return new Set(pairs.filter(([, id]) => id === brokerId).map(([index]) => index!))
}
