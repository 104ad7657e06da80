// Locks a group's open records by their offsets, each once and in order. A move task goes on this way after a record
// that has to stay, because a receive would return that record again and again, and in a FIFO queue nothing behind it.

import type { LockedRecord, Subscription } from '../../../broker/delivery/sessionless/calls.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { QueueNode } from '../context.ts'
import { kafkaFailure } from '../errors.ts'
import { type Delivery, type DeliveryState, deliveryOf, shareState } from '../inspect/delivery-state.ts'
import { LOCK_DURATION_MS, MAX_CHOSEN_PER_STEP } from './transfer.ts'

export class OffsetWalk {
  readonly #node: QueueNode
  /** The ranges that are left. They take turns, so that a lock in one partition does not hold up the others. */
  #ranges: { readonly partition: number; offset: number; readonly end: number }[]

  constructor(node: QueueNode, endOffsets: readonly number[]) {
    this.#node = node
    this.#ranges = endOffsets.map((end, partition) => ({ partition, offset: 0, end }))
  }

  get isOver(): boolean {
    return this.#ranges.length === 0
  }

  /**
   * Locks the next records, and passes them unless `handle` rejects. `handle` acknowledges or unlocks each. Resolves to
   * false if the walk has to wait, for a record that somebody else holds or that waits for a retry.
   */
  async step(from: Subscription, maxRecords: number, handle: (records: LockedRecord[]) => Promise<void>) {
    const { sessionless } = this.#node.services
    const range = this.#ranges.shift()!
    this.#ranges.push(range)
    const { partition, offset: first, end } = range
    const offsets = Array.from(
      { length: Math.min(maxRecords, MAX_CHOSEN_PER_STEP, end - first) },
      (_, at) => first + at,
    )
    const { errorCode, records, unreadCount } = await sessionless.claim(from, partition, offsets, LOCK_DURATION_MS)
    if (errorCode !== ErrorCode.NONE) throw kafkaFailure('The messages cannot be read', errorCode)
    offsets.length -= unreadCount
    const { length } = offsets
    let next = first + length
    if (records.length < length) {
      const state = await shareState(this.#node, from, partition).catch(async (error: unknown) => {
        await sessionless.giveBack(from, records)
        throw error
      })
      const missing = offsets.filter((offset) => !records.some((record) => record.offset === offset))
      next = missing.find((offset) => isAwaited(deliveryOf(state, offset))) ?? afterCompleted(state, next)
    }
    // These would overtake the awaited record.
    const later = records.filter(({ offset }) => offset >= next)
    await sessionless.giveBack(from, later)
    await handle(records.filter(({ offset }) => offset < next))
    range.offset = next
    this.#ranges = this.#ranges.filter(({ offset, end }) => offset < end)
    return next > first || length === 0
  }
}

/** An offset that cannot be locked and was never delivered holds no message. It may be a transaction marker. */
const isAwaited = ({ state, run }: Delivery): boolean =>
  state === 'locked' || state === 'becoming-dead-letter' || (state === 'waiting' && (run?.deliveryCount ?? 0) > 0)

function afterCompleted(state: DeliveryState, from: number): number {
  let offset = Math.max(from, state.startOffset)
  while (['completed', 'acknowledged'].includes(deliveryOf(state, offset).state)) offset++
  return offset
}
