// What a forwarder asks of an inlet or a view: which records to move next.

import type { RecordInput } from '../../../protocol/records/builder.ts'
import type { Cursor } from '../../coordinator/moves/progress.ts'
import type { SourceRecord } from './source-log.ts'

const MAX_STEP_RECORDS = 2_000
/** The most that a batch adds to a record's key, value and headers. */
const RECORD_OVERHEAD = 32

/** The records of one batch. */
export class Step {
  readonly offsets: number[] = []
  /** The due time of each delayed record. */
  readonly dueTimes: number[] = []
  /** If the step is empty: the wall-clock time at which there is more to do without new records. */
  nextAt = Infinity
  /** The cancelled records that the cursor has passed. */
  droppedCount = 0
  /** Of the records, decompressed. */
  size = 0
  readonly #maxSize: number

  constructor(maxSize: number) {
    this.#maxSize = maxSize
  }

  /** False if the step has dropped all that it may, so that millions which are due together do not block the broker. */
  drop(): boolean {
    if (this.droppedCount >= MAX_STEP_RECORDS) return false
    this.droppedCount++
    return true
  }

  /** False if the batch is full. The first record always fits. */
  add(offset: number, size: number): boolean {
    const fits = this.offsets.length < MAX_STEP_RECORDS && this.size + size + RECORD_OVERHEAD <= this.#maxSize
    if (!fits && this.offsets.length > 0) return false
    this.size += size + RECORD_OVERHEAD
    this.offsets.push(offset)
    return true
  }
}

export interface Selector {
  /** Counts the records of all steps so far as moved. */
  readonly cursor: Cursor
  open(cursor: Cursor, isStopped: () => boolean): Promise<void>
  /** Called only when all earlier steps are in the target. */
  select(step: Step): Promise<void>
  /** Raises the cursor's floor to the first record that has not been moved. */
  raiseFloor(): void
  /** The cursor is stored without an intent, so nothing below both its floor and `keptOffset` is needed any more. */
  trim(keptOffset: number): void
  /** The record as the target gets it. */
  convert(record: SourceRecord): RecordInput
}
