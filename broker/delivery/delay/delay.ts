// Delayed records and views (docs/reference/delay-and-views.md), as the rest of the broker sees them. The forwarders
// are loaded when the metadata first shows an inlet or a view; until then this object has no timer and does no I/O.

import { ErrorCode } from '../../../protocol/error-codes.ts'
import { DELAY_TARGET_ID, hasInlet, inletName, VIEW_SOURCE_ID } from '../../metadata/derived-topics.ts'
import { serveAppends } from './append-moved.ts'
import { CountWaiting, DiscardWaiting, ReadLeaderEpoch, ReadWaitingKeys, waitingKeysResult } from './calls.ts'
import type { Forwarders } from './forwarders.ts'
import type { DelayParts } from './parts.ts'
import { SendOrder } from './send-order.ts'

const CALL_TIMEOUT_MS = 2_000

let loaded: typeof import('./forwarders.ts') | null = null

/** A simulation calls this first, because an import takes real time and would make a seed's run irreproducible. */
export async function loadForwarders(): Promise<void> {
  loaded ??= await import('./forwarders.ts')
}

export interface WaitingCount {
  /** The committed records that have not been released. */
  readonly count: number
  /** False if a partition has no leader that responds, or is still being indexed: `count` is then a lower bound. */
  readonly isExact: boolean
  /** False if a partition has no leader that responds. */
  readonly isAnswered: boolean
  /** The buckets of due times that hold records, ascending. Each starts at a multiple of its length. */
  readonly buckets: readonly { readonly startMs: number; readonly count: number }[]
}

export class Delay {
  forwarders: Forwarders | null = null
  readonly order: SendOrder
  readonly moves: DelayParts['moves']
  readonly #parts: DelayParts
  #isUsed = false
  #isClosed = false

  constructor(parts: DelayParts) {
    const { metadata, calls } = parts
    this.#parts = parts
    this.moves = parts.moves
    this.order = new SendOrder(parts)
    // These are served before the forwarders are loaded, because release 0.8 does without a call that is unknown.
    serveAppends(parts)
    calls.serve(
      ReadWaitingKeys,
      ({ inletId, keyHashes, wantsLease }) =>
        this.forwarders?.inletForwarder(inletId, 0)?.findWaiting(keyHashes, wantsLease) ??
        waitingKeysResult(ErrorCode.NOT_LEADER_OR_FOLLOWER),
    )
    calls.serve(ReadLeaderEpoch, ({ topicId, index }) => ({
      leaderEpoch: metadata.image.topics.byId(topicId)?.partitions[index]?.leaderEpoch ?? -1,
    }))
    for (const [, values] of metadata.image.configs) this.#notice(values)
    metadata.subscribe(({ configs }, { changedConfigs }) => {
      for (const { type, name } of changedConfigs) this.#notice(configs.of(type, name))
    })
  }

  /** Counts from memory, with one call to each leader of the topic's inlet. `bucketMinutes` 0: no buckets. */
  async countWaiting(topic: string, bucketMinutes = 0): Promise<WaitingCount> {
    const { metadata, calls } = this.#parts
    const { configs, topics } = metadata.image
    const inlet = hasInlet(configs, topic) ? topics.byName(inletName(topic)) : undefined
    if (inlet === undefined) return { count: 0, isExact: true, isAnswered: true, buckets: [] }
    const byLeader = Map.groupBy(inlet.partitions.keys(), (index) => inlet.partitions[index]!.leader)
    const responses = await Promise.all(
      [...byLeader].map(([leader, partitions]) =>
        calls.toBroker(leader, CountWaiting, { inletId: inlet.id, partitions, bucketMinutes }, CALL_TIMEOUT_MS),
      ),
    )
    const buckets = new Map<number, number>()
    for (const { startMs, count } of responses.flatMap((response) => response?.buckets ?? [])) {
      buckets.set(Number(startMs), (buckets.get(Number(startMs)) ?? 0) + Number(count))
    }
    return {
      count: responses.reduce((sum, response) => sum + Number(response?.count ?? 0), 0),
      isExact: responses.every((response) => response?.isExact),
      isAnswered: !responses.includes(null),
      buckets: [...buckets].sort(([a], [b]) => a - b).map(([startMs, count]) => ({ startMs, count })),
    }
  }

  /** Resolves to an error code until the inlet's records below `endOffset` can no longer be released. */
  async discard(inlet: string, index: number, endOffset: number): Promise<number> {
    const { metadata, calls } = this.#parts
    const inletId = metadata.image.topics.byName(inlet)?.id
    if (inletId === undefined) return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    const request = { inletId, index, endOffset: BigInt(endOffset) }
    const response = await calls.toLeader(inlet, index, DiscardWaiting, request, CALL_TIMEOUT_MS)
    return response?.errorCode ?? ErrorCode.LEADER_NOT_AVAILABLE
  }

  close(): void {
    this.#isClosed = true
    this.order.close()
    this.forwarders?.close()
  }

  #notice(configs: ReadonlyMap<string, string>): void {
    if (this.#isUsed || !(configs.has(DELAY_TARGET_ID) || configs.has(VIEW_SOURCE_ID))) return
    this.#isUsed = true
    const { logger, failures } = this.#parts.host
    loadForwarders()
      .then(() => {
        if (!this.#isClosed) this.forwarders = new loaded!.Forwarders(this.#parts)
      })
      .catch((error: unknown) => {
        failures?.stopped(this, 'delivering delayed or filtered records', error)
        logger.error('delay: the forwarders cannot be started', { error: String(error) })
      })
  }
}
