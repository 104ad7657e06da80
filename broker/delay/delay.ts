// Delayed records and views (docs/DELAY.md), as the rest of the broker sees them. The movers are loaded when the
// metadata first shows an inlet or a view; until then this object has no timer and does no I/O.

import type { Host } from '../../host/host.ts'
import { array, bool, int32, int64, uuid, versions } from '../../protocol/schema.ts'
import { hasInlet, inletName } from '../metadata/derived-topics.ts'
import type { MetadataLoader } from '../metadata/loader.ts'
import { type PrivateCalls, privateCall } from '../peers/private-calls.ts'

/** The resolution of counts by time. */
export const MINUTE_MS = 60_000
const COUNT_TIMEOUT_MS = 2_000

export const CountWaiting = privateCall(
  'CountWaiting',
  versions(0, 0, { flexible: 0 }),
  { inletId: uuid(), partitions: array(int32()), bucketMinutes: int32() },
  { count: int64(), isExact: bool(), buckets: array({ startMs: int64(), count: int64() }) },
)

export interface WaitingCount {
  /** The committed records that have not been released. */
  readonly count: number
  /** False if a partition has no leader that responds, or is still being indexed: `count` is then a lower bound. */
  readonly isExact: boolean
  /** The buckets of due times that hold records, ascending. Each starts at a multiple of its length. */
  readonly buckets: readonly { readonly startMs: number; readonly count: number }[]
}

export interface DelayOptions {
  readonly host: Host
  readonly metadata: Pick<MetadataLoader, 'image' | 'subscribe'>
  readonly calls: PrivateCalls
}

export class Delay {
  readonly #options: DelayOptions

  constructor(options: DelayOptions) {
    this.#options = options
  }

  /** Counts from memory, with one call to each leader of the topic's inlet. `bucketMinutes` 0: no buckets. */
  async countWaiting(topic: string, bucketMinutes = 0): Promise<WaitingCount> {
    const { metadata, calls } = this.#options
    const { configs, topics } = metadata.image
    const inlet = hasInlet(configs, topic) ? topics.byName(inletName(topic)) : undefined
    if (inlet === undefined) return { count: 0, isExact: true, buckets: [] }
    const byLeader = Map.groupBy(inlet.partitions.keys(), (index) => inlet.partitions[index]!.leader)
    const responses = await Promise.all(
      [...byLeader].map(([leader, partitions]) =>
        calls.toBroker(leader, CountWaiting, { inletId: inlet.id, partitions, bucketMinutes }, COUNT_TIMEOUT_MS),
      ),
    )
    const buckets = new Map<number, number>()
    for (const { startMs, count } of responses.flatMap((response) => response?.buckets ?? [])) {
      buckets.set(Number(startMs), (buckets.get(Number(startMs)) ?? 0) + Number(count))
    }
    return {
      count: responses.reduce((sum, response) => sum + Number(response?.count ?? 0), 0),
      isExact: responses.every((response) => response?.isExact),
      buckets: [...buckets].sort(([a], [b]) => a - b).map(([startMs, count]) => ({ startMs, count })),
    }
  }
}
