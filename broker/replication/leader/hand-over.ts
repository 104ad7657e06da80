// A leader that expects to be replaced acknowledges only the records that its successors have. Once they have also got
// what it acknowledged earlier, the leadership can move at any moment without a loss.
//
//   │◀── acks=1 batches are paused ──▶│◀── they are appended, and acknowledged once copied ──▶│ as usual
//   begin                         PAUSE_MS                                    LIFETIME_MS after the last request
//
// The leadership normally moves during the pause. The paused batches are then refused without having been appended, so
// their retries make no duplicates. A hand-over that never takes place only slows producers, and needs no cancellation.

import { HAND_OVER_LIMIT_MS } from '../../controller/decision.ts'
import type { Replica } from '../role.ts'
import type { EligibleEpoch, Isr } from './isr.ts'

const PAUSE_MS = 1000
/** Covers the controller's wait for other leaders, its commit, and the way of the metadata to this broker. */
export const LIFETIME_MS = 3 * HAND_OVER_LIMIT_MS

export class HandOver {
  readonly #replica: Replica
  readonly #isr: Isr
  readonly #eligible: EligibleEpoch
  /** Several decisions of the controller may be waiting, each with another successor. */
  readonly #successorIds = new Set<number>()
  readonly #sinceMs: number
  #requestedMs: number
  /** No record at or above this offset has been acknowledged, by this leader or an earlier one. */
  #acknowledgedOffset: number
  #pause: PromiseWithResolvers<void> | null = Promise.withResolvers()

  constructor(replica: Replica, isr: Isr, eligible: EligibleEpoch) {
    this.#replica = replica
    this.#isr = isr
    this.#eligible = eligible
    this.#sinceMs = replica.broker.clock.monotonic()
    this.#requestedMs = this.#sinceMs
    this.#acknowledgedOffset = replica.log.writtenEndOffset
  }

  get pause(): Promise<void> | null {
    return this.#pause?.promise ?? null
  }

  /** Returns whether these successors have every acknowledged record. */
  request(successorIds: readonly number[]): boolean {
    for (const id of successorIds) this.#successorIds.add(id)
    this.#requestedMs = this.#replica.broker.clock.monotonic()
    return this.#copiedOffset((id) => successorIds.includes(id)) >= this.#acknowledgedOffset
  }

  /** Returns how far acks=1 may be acknowledged, and takes that as done. */
  acknowledge(writtenOffset: number): number {
    const copiedOffset = this.#copiedOffset((id) => this.#successorIds.has(id))
    const offset = Math.min(writtenOffset, copiedOffset)
    this.#acknowledgedOffset = Math.max(this.#acknowledgedOffset, offset)
    return offset
  }

  /** To be called periodically. Returns false once the hand-over is no longer expected. */
  tick(nowMs: number): boolean {
    if (nowMs - this.#sinceMs >= PAUSE_MS) this.resume()
    return nowMs - this.#requestedMs < LIFETIME_MS
  }

  resume(): void {
    this.#pause?.resolve()
    this.#pause = null
  }

  /** A successor that can no longer be elected does not count. The others have at least the high watermark. */
  #copiedOffset(isSuccessor: (brokerId: number) => boolean): number {
    let offset = Number.POSITIVE_INFINITY
    for (const { brokerId, endOffset } of this.#isr.followers) {
      if (isSuccessor(brokerId) && this.#isr.maySucceed(brokerId, this.#eligible)) offset = Math.min(offset, endOffset)
    }
    return Math.max(offset, this.#replica.log.highWatermark)
  }
}
