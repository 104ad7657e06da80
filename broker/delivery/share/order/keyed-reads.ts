// What the two orders by key, key-order.ts and fair-order.ts, do with a read: learn the keys of its records, and lock
// the records that they have chosen.

import type { AcquiredRecords, Acquisition, FetchedBatches } from '../in-flight/acquisition.ts'
import type { InFlightRecords } from '../in-flight/in-flight-records.ts'
import { type InFlightRun, isCompleted } from '../in-flight/in-flight-run.ts'
import type { ReadBatches } from '../read-batches.ts'
import { type SelectionFilter, type SelectionLimits, select } from '../selection.ts'
import { keyHashOf, NO_KEY } from './key-index.ts'

export interface FilteredRead {
  readonly batches: ReadBatches
  readonly aborted: FetchedBatches | null
  readonly filter: SelectionFilter
}

/** What a fetch has read, and the bytes that its response has left. */
export interface KeyedRead extends FilteredRead, Pick<SelectionLimits, 'maxPayloadSize' | 'needsOne'> {}

export interface Locked {
  readonly acquired: AcquiredRecords[]
  readonly payloadSize: number
}

const ANY_SIZE = { maxPayloadSize: Number.POSITIVE_INFINITY, needsOne: true }

export class KeyedReads {
  readonly #records: InFlightRecords
  readonly #onSkipped: () => void

  constructor(records: InFlightRecords, onSkipped: () => void) {
    this.#records = records
    this.#onSkipped = onSkipped
  }

  /** The first offset from `offset` on that is not completed. */
  firstOpen(offset: number): number {
    const from = Math.max(offset, this.#records.startOffset)
    for (const run of this.runsIn(from, Infinity)) if (!isCompleted(run)) return Math.max(from, run.first)
    return Math.max(from, this.#records.nextOffset)
  }

  *runsIn(first: number, last: number): Generator<InFlightRun> {
    const records = this.#records
    for (
      let run = records.runFrom(first);
      run !== undefined && run.first <= last;
      run = records.runFrom(run.last + 1)
    ) {
      yield run
    }
  }

  /**
   * Visits the open records from `from` on, and archives the records that are not for the group. Returns the offset
   * after the last record that it has looked at.
   */
  learnKeys(
    { batches, aborted, filter }: FilteredRead,
    from: number,
    maxRecords: number,
    visit: (offset: number, keyHash: number, run: InFlightRun) => void,
  ): number {
    const offsets: number[] = []
    const keyHashes: number[] = []
    const accepts: SelectionFilter['accepts'] = (headers, offset) => {
      const keyHash = keyHashOf(headers)
      if (!filter.accepts(headers, offset)) return false
      offsets.push(offset)
      keyHashes.push(keyHash)
      return true
    }
    const limits = { fetchOffset: from, maxRecords, isRecordLimit: true, ...ANY_SIZE }
    const { lastOffset, skipped } = select(batches, aborted, { accepts }, limits)
    if (lastOffset < from) return from
    this.#records.passOver({ lastOffset, skipped })
    if (skipped.count > 0) this.#onSkipped()
    let at = 0
    for (const run of this.runsIn(from, lastOffset)) {
      if (isCompleted(run)) continue
      for (let offset = Math.max(from, run.first); offset <= Math.min(lastOffset, run.last); offset++) {
        while (at < offsets.length && offsets[at]! < offset) at++
        visit(offset, offsets[at] === offset ? keyHashes[at]! : NO_KEY, run)
      }
    }
    return lastOffset + 1
  }

  /**
   * Locks the first of the offsets that fit. They ascend, and are available. Compaction or a new label rule may have
   * taken some from the group, and those are archived.
   */
  lock(offsets: readonly number[], ask: Acquisition, { batches, aborted, filter, ...sizes }: KeyedRead): Locked {
    let next = 0
    const accepts: SelectionFilter['accepts'] = (headers, offset) => {
      while (next < offsets.length && offsets[next]! < offset) next++
      return offsets[next] === offset && filter.accepts(headers, offset)
    }
    const limits = { fetchOffset: offsets[0]!, maxRecords: offsets.length, isRecordLimit: true, ...sizes }
    const { lastOffset, skipped, payloadSize } = select(batches, aborted, { accepts }, limits)
    const ranges: { first: number; last: number }[] = []
    let gap = 0
    for (const offset of offsets) {
      if (offset > lastOffset) break
      while (gap < skipped.count && skipped.lasts[gap]! < offset) gap++
      const range = ranges.at(-1)
      if (gap < skipped.count && skipped.bases[gap]! <= offset) this.#skip(offset)
      else if (range?.last === offset - 1) range.last = offset
      else ranges.push({ first: offset, last: offset })
    }
    const acquired: AcquiredRecords[] = []
    for (const { first, last } of ranges) {
      for (let offset = first; offset <= last; offset = acquired.at(-1)!.lastOffset + 1) {
        acquired.push(this.#records.lock(offset, last, ask))
      }
    }
    return { acquired, payloadSize }
  }

  #skip(offset: number): void {
    this.#records.passOver({ lastOffset: offset, skipped: { count: 1, bases: [offset], lasts: [offset] } })
    this.#onSkipped()
  }
}
