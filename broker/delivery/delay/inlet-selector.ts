// Selects the records of an inlet that are due. New records are read into the index, except those that the cursor's
// pair has passed already: the cursor counts them as released once they are seen, so they join the step at once.

import { earliestTime } from '../../../host/earliest-time.ts'
import type { Host } from '../../../host/host.ts'
import type { PoolHolder } from '../../../host/memory/memory-pool.ts'
import type { RecordInput } from '../../../protocol/records/builder.ts'
import { storedDueTime, withoutDelayHeaders } from '../../../protocol/records/delay-headers.ts'
import { editHeaders } from '../../../protocol/records/headers.ts'
import { ID_HEADER } from '../../../protocol/records/queue-headers.ts'
import { RecordReader } from '../../../protocol/records/varint.ts'
import { type Cursor, NO_PROGRESS } from '../../coordinator/moves/progress.ts'
import { isQueueInlet } from '../../metadata/derived-topics.ts'
import type { Partition } from '../../replication/partition.ts'
import type { CancelledRecords } from '../cancel/cancelled-records.ts'
import { idAt, readStoredId } from '../jobs/message-id.ts'
import { type DueEntry, isBefore } from './due-heap.ts'
import { DueIndex } from './due-index.ts'
import { PassedCancellations } from './passed-cancellations.ts'
import type { Selector, Step } from './selector.ts'
import { type SourceRecord, scan, stableEnd } from './source-log.ts'

/** The bytes of the header with the id, which a queue's record gets if it has none. */
const ID_HEADER_SIZE = 44
/** A record that comes closer than this to the limit of a batch has no room for that header. */
const MIN_ROOM = 256

export class InletSelector implements Selector {
  readonly index: DueIndex
  readonly passed: PassedCancellations
  cursor = NO_PROGRESS.cursor
  readonly #host: Host
  readonly #partition: Partition
  readonly #cancelled: CancelledRecords
  readonly #addsIds: boolean
  /** Below the cursor's `seen` while the index is being built again. -1 before `open`. */
  #indexedEnd = -1

  constructor(host: Host, partition: Partition, cancelled: CancelledRecords, memory: PoolHolder) {
    this.#host = host
    this.#partition = partition
    this.#cancelled = cancelled
    this.#addsIds = isQueueInlet(partition.topic)
    this.passed = new PassedCancellations(cancelled)
    this.index = new DueIndex(host, partition, cancelled, memory, (offset) => this.passed.onWaiting(offset))
  }

  get hasIndexedAll(): boolean {
    const isUnused = this.#partition.log.logEndOffset === 0
    return isUnused || this.#indexedEnd >= Math.max(this.cursor.seen, stableEnd(this.#partition))
  }

  hasIndexed(endOffset: number): boolean {
    return endOffset <= Math.max(this.#indexedEnd, this.#partition.log.logStartOffset)
  }

  async open(cursor: Cursor, isStopped: () => boolean): Promise<void> {
    this.cursor = cursor
    this.passed.onOpen(cursor.seen)
    this.#indexedEnd = await this.index.open(cursor, isStopped)
  }

  async select(step: Step): Promise<void> {
    const { index } = this
    if (index.isFull) index.spill(this.#indexedEnd)
    if (index.isEmpty && this.#isRebuilt) {
      // A pair from a clock that was ahead would otherwise stay in the future.
      const { seen } = this.cursor
      this.cursor = { ...NO_PROGRESS.cursor, floor: seen, seen }
    }
    await this.#readNew(step)
    if (!this.#isRebuilt) return
    this.passed.onRebuilt()
    const now = earliestTime(this.#host.clock)
    let last: Pick<Cursor, 'due' | 'offset'> = this.cursor
    const next = index.takeWhile((entry) => {
      if (entry.due > now || !this.#release(step, entry)) return false
      last = entry
      return true
    })
    this.cursor = { ...this.cursor, due: last.due, offset: last.offset, seen: this.#indexedEnd }
    step.nextAt = Math.min(step.nextAt, next?.due ?? Infinity)
  }

  raiseFloor(): void {
    this.cursor = { ...this.cursor, floor: Math.min(this.index.lowestOffset, this.#indexedEnd) }
  }

  trim(keptOffset: number): void {
    const { floor } = this.cursor
    const offset = Math.min(floor, keptOffset, this.#partition.highWatermark)
    if (offset > this.#partition.log.logStartOffset) this.#partition.deleteRecordsBefore(offset)
    this.index.shrinkRuns(floor)
  }

  /** A message without a stored id keeps the one that it has had in the inlet. */
  convert({ key, value, offset, timestamp, encodedHeaders: stored }: SourceRecord): RecordInput {
    const { topic, index, log } = this.#partition
    const encodedHeaders = withoutDelayHeaders(stored)
    const room = log.config.maxMessageBytes - (key?.length ?? 0) - (value?.length ?? 0) - stored.length
    if (!this.#addsIds || room < MIN_ROOM || readStoredId(new RecordReader(stored, 0, stored.length)) !== null) {
      return { key, value, encodedHeaders }
    }
    const id = { key: ID_HEADER, value: Buffer.from(idAt(topic, { partition: index, offset, timestamp })) }
    return { key, value, encodedHeaders: editHeaders(encodedHeaders, [], [id]) }
  }

  /** False if the step is full. */
  #release(step: Step, { due, offset, size }: DueEntry): boolean {
    const isCancelled = this.#cancelled.has(offset)
    if (!(isCancelled ? step.drop() : step.add(offset, this.#addsIds ? size + ID_HEADER_SIZE : size))) return false
    if (isCancelled) this.passed.add(offset)
    else step.dueTimes.push(due)
    return true
  }

  get #isRebuilt(): boolean {
    return this.#indexedEnd >= this.cursor.seen
  }

  async #readNew(step: Step): Promise<void> {
    const { index, cursor } = this
    const end = stableEnd(this.#partition)
    if (this.#indexedEnd >= end) return
    const now = earliestTime(this.#host.clock)
    let blockedUntil = 0
    this.#indexedEnd = await scan(this.#partition, this.#indexedEnd, end, ({ offset, timestamp }, headers, size) => {
      const due = storedDueTime(headers, timestamp)
      if (isBefore(cursor, { due, offset })) {
        if (index.isFull) return false
        index.add(due, offset, size)
      } else if (offset >= cursor.seen) {
        // The pair was reached by a clock that was ahead of this one, and the record must not be early.
        if (due > now) blockedUntil = due
        if (due > now || !this.#release(step, { due, offset, size })) return false
      }
      return true
    })
    if (this.#indexedEnd < end) step.nextAt = blockedUntil
  }
}
