// Selects the committed records of a view's source that match the view's labels, in the order of their offsets.

import type { RecordInput } from '../../../protocol/records/builder.ts'
import { type Cursor, NO_PROGRESS } from '../../coordinator/moves/progress.ts'
import type { Partition } from '../../replication/partition.ts'
import type { RecordFilter } from '../share/selection.ts'
import type { Selector, Step } from './selector.ts'
import { type SourceRecord, scan, stableEnd } from './source-log.ts'

export class ViewSelector implements Selector {
  cursor = NO_PROGRESS.cursor
  readonly #partition: Partition
  readonly #filter: RecordFilter

  constructor(partition: Partition, filter: RecordFilter) {
    this.#partition = partition
    this.#filter = filter
  }

  async open(cursor: Cursor): Promise<void> {
    this.cursor = cursor
  }

  async select(step: Step): Promise<void> {
    const from = Math.max(this.cursor.seen, this.#partition.log.earliestOffset)
    const end = stableEnd(this.#partition)
    if (from >= end) return
    const seen = await scan(this.#partition, from, end, ({ offset }, headers, size) => {
      return !this.#filter.accepts(headers) || step.add(offset, size)
    })
    this.cursor = { ...this.cursor, floor: seen, seen }
    if (seen < end) step.nextAt = 0
  }

  /** The floor of a view is always at `seen`. */
  raiseFloor(): void {}

  /** The source has its own retention. */
  trim(): void {}

  /** The view has offsets of its own. */
  convert({ key, value, timestamp, encodedHeaders }: SourceRecord): RecordInput {
    return { key, value, timestamp, encodedHeaders }
  }
}
