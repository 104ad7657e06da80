// Chooses the records that a FIFO group delivers next. The records of one key go out in order, and none of them while
// an earlier one is busy: locked, pending, waiting for a retry, or on its way to the dead letters. Other keys go on.
//
//    startOffset                   indexedTo
//   ──────┼────────────────────────────┼───────────────────▶  log
//         │ open records, by key       │ keys not known yet; read when no known key is free
//
// Nothing here is persisted. Whether a record is busy is always asked of InFlightRecords, and the keys are read from
// the log again after the state is loaded.
//
// Free keys are served by the age of their first record. A possible poison message (age-order.ts) is delivered
// alone, and such messages get every other response at most, so that a record that always fails does not starve the
// other keys.

import { Heap } from '../../../../host/scheduling/heap.ts'
import { type Acquisition, endOfBatch, type FetchedBatches } from '../in-flight/acquisition.ts'
import type { InFlightRecords } from '../in-flight/in-flight-records.ts'
import { isAvailable, isCompleted } from '../in-flight/in-flight-run.ts'
import { KeyIndex, type KeyQueue } from './key-index.ts'
import { type KeyedRead, KeyedReads, type Locked } from './keyed-reads.ts'
import type { RecordOrder } from './record-order.ts'

/** A key that waits for a consumer. The entry is void once its per-key queue has another generation. */
interface FreeKey {
  readonly firstOffset: number
  readonly generation: number
}

export class KeyOrder implements RecordOrder {
  readonly #records: InFlightRecords
  readonly #reads: KeyedReads
  readonly #index: KeyIndex
  /** Every open record below this offset is in the index. */
  #indexedTo: number
  /** The start offset that the index has followed. */
  #startOffset: number
  /** The per-key queues whose records have changed since they were last looked at. */
  readonly #changed = new Set<KeyQueue>()
  readonly #free = new Heap<FreeKey>((a, b) => a.firstOffset < b.firstOffset)
  /** The free keys that begin with a possible poison message, in the order in which they became free. */
  readonly #possiblePoison = new Heap<FreeKey>((a, b) => a.generation < b.generation)
  #lastGeneration = 0
  #isPoisonNext = true
  isSearching = false

  constructor(records: InFlightRecords, onSkipped: () => void) {
    this.#records = records
    this.#index = new KeyIndex(records.lookAheadMemory)
    this.#reads = new KeyedReads(records, onSkipped)
    this.#indexedTo = records.startOffset
    this.#startOffset = records.startOffset
    records.onChange = (first, last) => this.#onChange(first, last)
  }

  /** False at the limit of record locks, and if no key within the look-ahead is free. */
  canAcquire(): boolean {
    this.#update()
    return this.#records.freeLocks() > 0 && (this.#index.room > 0 || this.#nextKeyQueue() !== undefined)
  }

  /** Where to read on: at the next key, or else where the keys are not known yet. */
  nextFetchOffset(): number {
    this.#update()
    return this.#nextKeyQueue()?.head?.first ?? this.#indexedTo
  }

  endRoundIfIdle(readableEnd: number): void {
    if (!this.#isPoisonNext && (!this.canAcquire() || this.nextFetchOffset() >= readableEnd)) {
      this.#isPoisonNext = true
    }
  }

  /** The state may have changed during the read, so this relies on nothing that was decided before it. */
  acquire(ask: Acquisition, read: KeyedRead): Locked {
    this.#update()
    if (ask.fetchOffset <= this.#indexedTo) this.#indexMore(read)
    const offsets = this.#plan(ask, read.batches)
    this.isSearching = offsets.length === 0
    return offsets.length === 0 ? { acquired: [], payloadSize: 0 } : this.#reads.lock(offsets, ask, read)
  }

  // Following the records

  #onChange(first: number, last: number): void {
    this.#index.forEach(first, last, ({ keyQueue }) => this.#changed.add(keyQueue))
  }

  #update(): void {
    const { startOffset } = this.#records
    // Retention removes records without a change of their state.
    if (startOffset > this.#startOffset) this.#onChange(this.#startOffset, startOffset - 1)
    this.#startOffset = startOffset
    this.#indexedTo = this.#reads.firstOpen(this.#indexedTo)
    if (this.#changed.size === 0) return
    for (const keyQueue of this.#changed) this.#refresh(keyQueue)
    this.#changed.clear()
  }

  /** Drops the per-key queue's completed records, and lets it wait for a consumer if it is free. */
  #refresh(keyQueue: KeyQueue): void {
    keyQueue.generation = 0
    while (keyQueue.head !== null) {
      const { head } = keyQueue
      this.#index.trim(keyQueue, this.#reads.firstOpen(head.first))
      if (keyQueue.head === head) break
    }
    if (keyQueue.head === null || !isAvailable(this.#records.runFrom(keyQueue.head.first)!)) return
    keyQueue.generation = ++this.#lastGeneration
    const { first } = keyQueue.head
    const heap = this.#records.mayBePoison(this.#records.runFrom(first)!) ? this.#possiblePoison : this.#free
    heap.add({ firstOffset: first, generation: keyQueue.generation })
  }

  #indexMore(read: KeyedRead): void {
    this.#indexedTo = this.#reads.learnKeys(read, this.#indexedTo, this.#index.room, (offset, keyHash) => {
      const keyQueue = this.#index.add(offset, keyHash)
      if (keyQueue.head!.first === offset) this.#changed.add(keyQueue)
    })
    this.#update()
  }

  // Choosing

  #nextKeyQueue(): KeyQueue | undefined {
    return (this.#isPoisonNext ? this.#firstOf(this.#possiblePoison) : undefined) ?? this.#firstOf(this.#free)
  }

  #firstOf(heap: Heap<FreeKey>): KeyQueue | undefined {
    for (let entry = heap.first; entry !== undefined; entry = heap.first) {
      const keyQueue = this.#index.keyQueueAt(entry.firstOffset)
      if (keyQueue?.generation === entry.generation) return keyQueue
      heap.take()
    }
    return undefined
  }

  /**
   * The offsets for one response, ascending. Of each key they are the first ones, and all are within
   * `batches`.
   */
  #plan(ask: Acquisition, batches: FetchedBatches): number[] {
    const limit = Math.min(ask.maxRecords, this.#records.freeLocks())
    if (limit <= 0) return []
    const lastRead = batches.lasts[batches.count - 1] ?? -1
    const poisonOffset = this.#firstOf(this.#possiblePoison)?.head?.first ?? -1
    const hasPoison = poisonOffset >= ask.fetchOffset && poisonOffset <= lastRead
    const offsets: number[] = []
    while (offsets.length < limit && !(hasPoison && this.#isPoisonNext)) {
      const keyQueue = this.#firstOf(this.#free)
      if (keyQueue === undefined || keyQueue.head!.first > lastRead) break
      // The next update gives the per-key queue a new generation, unless it is blocked by then.
      keyQueue.generation = 0
      this.#changed.add(keyQueue)
      if (keyQueue.head!.first < ask.fetchOffset) continue
      let upTo = lastRead
      for (const offset of this.#deliverable(keyQueue)) {
        if (offset > upTo) break
        if (offsets.push(offset) === limit) upTo = ask.isRecordLimit ? offset : endOfBatch(batches, offset)
      }
    }
    this.#isPoisonNext = offsets.length > 0 || !hasPoison
    return this.#isPoisonNext ? offsets.sort((a, b) => a - b) : [poisonOffset]
  }

  /** The open offsets of a free per-key queue, up to the first that is busy or a possible poison message. */
  *#deliverable(keyQueue: KeyQueue): Generator<number> {
    for (let range = keyQueue.head; range !== null; range = range.next) {
      for (const run of this.#reads.runsIn(range.first, range.last)) {
        if (isCompleted(run)) continue
        if (!isAvailable(run) || this.#records.mayBePoison(run)) return
        const last = Math.min(range.last, run.last)
        for (let offset = Math.max(range.first, run.first); offset <= last; offset++) yield offset
      }
    }
  }
}
