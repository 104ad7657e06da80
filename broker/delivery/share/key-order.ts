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
// Free keys are served by the age of their first record. A suspect (in-flight-records.ts) is delivered alone, and
// suspects get every other response at most, so that a record that always fails does not starve the other keys.

import { DueHeap } from '../delay/due-heap.ts'
import { type Acquisition, endOfBatch, type FetchedBatches } from './acquisition.ts'
import type { InFlightRecords } from './in-flight-records.ts'
import { isAvailable, isCompleted } from './in-flight-run.ts'
import { KeyIndex, type Lane } from './key-index.ts'
import { type KeyedRead, KeyedReads, type Locked } from './keyed-reads.ts'

export class KeyOrder {
  readonly #records: InFlightRecords
  readonly #reads: KeyedReads
  readonly #index = new KeyIndex()
  /** Every open record below this offset is in the index. */
  #indexedTo: number
  /** The start offset that the index has followed. */
  #startOffset: number
  /** The lanes whose records have changed since they were last looked at. */
  readonly #changed = new Set<Lane>()
  /** An entry has a free lane's first offset, and its generation as `size`. A later generation makes it void. */
  readonly #free = new DueHeap()
  /** The same for free lanes that begin with a suspect, in the order of their generations. */
  readonly #suspects = new DueHeap()
  #lastGeneration = 0
  #areSuspectsNext = true
  /** The last read brought nothing to deliver, so a backlog of blocked keys is being passed. */
  isSearching = false

  constructor(records: InFlightRecords, onSkipped: () => void) {
    this.#records = records
    this.#reads = new KeyedReads(records, onSkipped)
    this.#indexedTo = records.startOffset
    this.#startOffset = records.startOffset
    records.onChange = (first, last) => this.#onChange(first, last)
  }

  /** False at the limit of record locks, and if no key within the look-ahead is free. */
  canAcquire(): boolean {
    this.#update()
    return this.#records.freeLocks() > 0 && (this.#index.room > 0 || this.#nextLane() !== undefined)
  }

  /** Where to read on: at the next key, or else where the keys are not known yet. */
  nextFetchOffset(): number {
    this.#update()
    return this.#nextLane()?.head?.first ?? this.#indexedTo
  }

  /** Lets the suspects go next if nothing else below `readableEnd` can be acquired. */
  endRoundIfIdle(readableEnd: number): void {
    if (!this.#areSuspectsNext && (!this.canAcquire() || this.nextFetchOffset() >= readableEnd)) {
      this.#areSuspectsNext = true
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
    this.#index.forEach(first, last, ({ lane }) => this.#changed.add(lane))
  }

  #update(): void {
    const { startOffset } = this.#records
    // Retention removes records without a change of their state.
    if (startOffset > this.#startOffset) this.#onChange(this.#startOffset, startOffset - 1)
    this.#startOffset = startOffset
    this.#indexedTo = this.#reads.firstOpen(this.#indexedTo)
    if (this.#changed.size === 0) return
    for (const lane of this.#changed) this.#refresh(lane)
    this.#changed.clear()
  }

  /** Drops the lane's completed records, and lets it wait for a consumer if it is free. */
  #refresh(lane: Lane): void {
    lane.generation = 0
    while (lane.head !== null) {
      const { head } = lane
      this.#index.trim(lane, this.#reads.firstOpen(head.first))
      if (lane.head === head) break
    }
    if (lane.head === null || !isAvailable(this.#records.runFrom(lane.head.first)!)) return
    lane.generation = ++this.#lastGeneration
    const { first } = lane.head
    if (this.#records.isSuspect(this.#records.runFrom(first)!))
      this.#suspects.push(lane.generation, first, lane.generation)
    else this.#free.push(first, first, lane.generation)
  }

  #indexMore(read: KeyedRead): void {
    this.#indexedTo = this.#reads.learnKeys(read, this.#indexedTo, this.#index.room, (offset, keyHash) => {
      const lane = this.#index.add(offset, keyHash)
      if (lane.head!.first === offset) this.#changed.add(lane)
    })
    this.#update()
  }

  // Choosing

  #nextLane(): Lane | undefined {
    return (this.#areSuspectsNext ? this.#firstOf(this.#suspects) : undefined) ?? this.#firstOf(this.#free)
  }

  #firstOf(heap: DueHeap): Lane | undefined {
    for (let entry = heap.first; entry !== null; entry = heap.first) {
      const lane = this.#index.laneAt(entry.offset)
      if (lane?.generation === entry.size) return lane
      heap.removeFirst()
    }
    return undefined
  }

  /** The offsets for one response, ascending. Of each lane they are the first ones, and all are within `batches`. */
  #plan(ask: Acquisition, batches: FetchedBatches): number[] {
    const limit = Math.min(ask.maxRecords, this.#records.freeLocks())
    if (limit <= 0) return []
    const lastRead = batches.lasts[batches.count - 1] ?? -1
    const suspect = this.#firstOf(this.#suspects)?.head?.first ?? -1
    const hasSuspect = suspect >= ask.fetchOffset && suspect <= lastRead
    const offsets: number[] = []
    while (offsets.length < limit && !(hasSuspect && this.#areSuspectsNext)) {
      const lane = this.#firstOf(this.#free)
      if (lane === undefined || lane.head!.first > lastRead) break
      // The next update gives the lane a new generation, unless it is blocked by then.
      lane.generation = 0
      this.#changed.add(lane)
      if (lane.head!.first < ask.fetchOffset) continue
      let upTo = lastRead
      for (const offset of this.#deliverable(lane)) {
        if (offset > upTo) break
        if (offsets.push(offset) === limit) upTo = ask.isRecordLimit ? offset : endOfBatch(batches, offset)
      }
    }
    this.#areSuspectsNext = offsets.length > 0 || !hasSuspect
    return this.#areSuspectsNext ? offsets.sort((a, b) => a - b) : [suspect]
  }

  /** The open offsets of a free lane, up to the first that is busy or a suspect. */
  *#deliverable(lane: Lane): Generator<number> {
    for (let stretch = lane.head; stretch !== null; stretch = stretch.next) {
      for (const run of this.#reads.runsIn(stretch.first, stretch.last)) {
        if (isCompleted(run)) continue
        if (!isAvailable(run) || this.#records.isSuspect(run)) return
        const last = Math.min(stretch.last, run.last)
        for (let offset = Math.max(stretch.first, run.first); offset <= last; offset++) yield offset
      }
    }
  }
}
