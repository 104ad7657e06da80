// How far other nodes have fetched the metadata log, for DescribeQuorum (KIP-836). Not part of the replicated state.

import type { RequestOf } from '../../../protocol/apis.ts'
import { ZERO_UUID } from '../../../protocol/wire.ts'

/** An observer that has not fetched for so long is no longer listed, as in Kafka's LeaderState. */
const EXPIRY_MS = 300_000
/** At this limit the observer with the oldest fetch is evicted. */
const MAX_OBSERVERS = 10_000

interface Observer {
  readonly endOffset: number
  readonly fetchedAt: number
  /** -1 if the observer has never caught up. */
  readonly caughtUpAt: number
}

export class Observers {
  /** Sees each fetch of another node before it is validated. `isVerified`: ACLs have admitted the caller's login. */
  onRequest: ((request: RequestOf<'Fetch'>, isVerified: boolean) => void) | null = null
  /** By node id, in the order of their last fetches. */
  readonly #observers = new Map<number, Observer>()

  onFetch(nodeId: number, endOffset: number, highWatermark: number, now: number): void {
    const caughtUpAt = endOffset >= highWatermark ? now : (this.#observers.get(nodeId)?.caughtUpAt ?? -1)
    this.#observers.delete(nodeId)
    this.#observers.set(nodeId, { endOffset, fetchedAt: now, caughtUpAt })
    if (this.#observers.size > MAX_OBSERVERS) this.#observers.delete(this.#observers.keys().next().value!)
  }

  describe(now: number) {
    return [...this.#observers]
      .filter(([, { fetchedAt }]) => now - fetchedAt < EXPIRY_MS)
      .sort(([left], [right]) => left - right)
      .map(([replicaId, { endOffset, fetchedAt, caughtUpAt }]) => ({
        replicaId,
        replicaDirectoryId: ZERO_UUID,
        logEndOffset: BigInt(endOffset),
        lastFetchTimestamp: BigInt(fetchedAt),
        lastCaughtUpTimestamp: BigInt(caughtUpAt),
      }))
  }
}
