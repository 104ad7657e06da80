// Which records a group acquires next. InFlightRecords keeps their states, and an order chooses among them: by age
// (age-order.ts), in the order of each key (key-order.ts), or fairly among the keys (fair-order.ts).

import type { Acquisition } from '../in-flight/acquisition.ts'
import type { KeyedRead, Locked } from './keyed-reads.ts'

/** A fetch calls the methods in the order in which they stand here, and reads the log before `acquire`. */
export interface RecordOrder {
  /** Lets the possible poison messages go next if nothing else below `readableEnd` can be acquired. */
  endRoundIfIdle(readableEnd: number): void
  /** False if no record may be acquired, whatever the log holds. */
  canAcquire(): boolean
  /** Chooses the records of the next response, in an order that does so before the read. */
  plan?(maxRecords: number): void
  /** Where to read on. */
  nextFetchOffset(): number
  /** Locks records among those that were read. The state may have changed during the read. */
  acquire(ask: Acquisition, read: KeyedRead): Locked
  /** Planned records are left, which may lie far apart. */
  readonly hasPlan?: boolean
  /** The last read brought nothing to deliver, so a backlog of blocked keys is being passed. */
  readonly isSearching?: boolean
}
