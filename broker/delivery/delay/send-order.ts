// Keeps the sends of one key in order, whatever delays they have. A record in that order has ORDERED_HEADER in the
// inlet. While one waits there, the next of its key goes to the inlet too, and is not due before it.
//
// A sender asks the inlet's leader (waiting-keys.ts) before each send. If no such record waits and the sender has no
// delay, it gets a lease, and does not ask for LEASE_MS. A send to the inlet is confirmed only after all leases have
// ended. The order therefore holds also while the nodes disagree about a queue's delay.

import { Backoff } from '../../../host/scheduling/backoff.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { inletName } from '../../metadata/derived-topics.ts'
import { isKafka } from '../../metadata/features.ts'
import { hashOfKey } from '../share/order/key-index.ts'
import { ReadWaitingKeys, type WaitingKeysResult, waitingKeysResult } from './calls.ts'
import type { DelayParts } from './parts.ts'

export const LEASE_MS = 500
const TIMEOUT_MS = 15_000
const CALL_TIMEOUT_MS = 3000
const RETRY = { firstMs: 5, maxMs: 250 }

/** For topics with one partition. */
export class SendOrder {
  readonly #parts: DelayParts
  /** The end of each lease on the monotonic clock, by the name of the inlet's target. */
  readonly #leases = new Map<string, number>()
  #isClosed = false

  constructor(parts: DelayParts) {
    this.#parts = parts
    parts.metadata.subscribe((_image, { deletedTopics }) => {
      for (const { name } of deletedTopics) this.#leases.delete(name)
    })
  }

  /** Whether a send without a delay may go to the topic without `before`. */
  hasLease(topic: string): boolean {
    return this.#parts.host.clock.monotonic() < (this.#leases.get(topic) ?? Number.NEGATIVE_INFINITY)
  }

  /** Resolves to what waits of these keys. After an error, the records must not be sent. */
  async before(topic: string, keys: readonly (Uint8Array | null)[], delayMs: number): Promise<WaitingKeysResult> {
    const { clock, timers } = this.#parts.host
    const endMs = clock.monotonic() + TIMEOUT_MS
    for (const backoff = new Backoff(RETRY); ; await sleep(timers, backoff.next())) {
      const askedAtMs = clock.monotonic()
      const result = await this.#ask(topic, keys.map(hashOfKey), delayMs === 0)
      if (result.isLeased) this.#leases.set(topic, askedAtMs + LEASE_MS)
      if (result.errorCode === ErrorCode.NONE || clock.monotonic() >= endMs || this.#isClosed) return result
    }
  }

  /** Called when records are committed in the inlet. Resolves once every sender would find them. */
  async after(topic: string): Promise<void> {
    const { errorCode, leasedForMs } = await this.#ask(topic, [], false)
    const waitMs = errorCode === ErrorCode.NONE ? leasedForMs : LEASE_MS
    if (waitMs > 0) await sleep(this.#parts.host.timers, waitMs)
  }

  close(): void {
    this.#isClosed = true
  }

  /** A leader that runs Kafka keeps no order. */
  async #ask(topic: string, keyHashes: number[], wantsLease: boolean): Promise<WaitingKeysResult> {
    const { calls, metadata } = this.#parts
    const inlet = metadata.image.topics.byName(inletName(topic))
    if (inlet === undefined) return waitingKeysResult(ErrorCode.NONE)
    const request = { inletId: inlet.id, keyHashes, wantsLease }
    const leaderId = inlet.partitions[0]?.leader ?? -1
    if (isKafka(metadata.image.brokers.get(leaderId))) return { ...waitingKeysResult(ErrorCode.NONE), isLeased: true }
    const result = await calls.toBroker(leaderId, ReadWaitingKeys, request, CALL_TIMEOUT_MS)
    return result ?? waitingKeysResult(ErrorCode.LEADER_NOT_AVAILABLE)
  }
}
