// What the journal needs from a log. LogSync implements it.

import type { JournalRecord } from './journal-record.ts'

/** The log has nothing for the journal, or cannot use the journal this time. */
export const NO_ENTRY = -1
/** The log's entry does not fit into this record, and waits for the next one. */
export const NO_ROOM = -2

export interface JournaledLog {
  /** The written bytes that still need an entry, if `syncBlocks` could take them. Otherwise 0. */
  readonly splittableSize: number
  /**
   * Starts an fsync of the segment's whole blocks, adds the bytes behind them to the record, and returns their end
   * offset. `done` is called when that fsync has ended, and must precede the result of the record.
   */
  syncBlocks(record: JournalRecord, done: () => void): number
  /** Adds the written batches that still need an entry to the record. Returns their end offset, NO_ENTRY or NO_ROOM. */
  fillEntry(record: JournalRecord): number
  /** The record with the log's oldest entry in flight has been fsynced. */
  onJournaled(): void
  /** That record has failed: the log must fsync its own files. */
  onEntryFailed(): void
  /** The log has got no entry, and must fsync its own files. */
  onLeftOut(): void
  /** Asks for a background fsync of the log's own files, so that the log stops depending on the journal. */
  syncOwnFile(): void
}
