// The life cycle of a journal. Journal makes every transition; its parts only read the state.
//
//   starting ──▶ idle ──▶ preparing ──▶ open ──▶ draining
//                 ▲                                 │
//                 └─────────────────────────────────┘
//
//   starting    the logs of the directory are being recovered
//   idle        logs fsync their own files, and the journal counts the fsyncs that it could have saved
//   preparing   the count is high enough: the first part of one file is being preallocated
//   open        records are written
//   draining    an erasure is due: no new records, until no log depends on the files
//   off         final, from any state: disabled, kept for a log that is not open, out of space, failed or closed

import type { DiskError } from '../../../host/disk.ts'

export type JournalState = 'starting' | 'idle' | 'preparing' | 'open' | 'draining' | 'off'

/** The journal as its parts see it. */
export interface JournalStatus {
  readonly state: JournalState
  /** An fsync of a journal file failed, so records may be lost: the log directory must go offline. */
  onSyncFailed(error: DiskError): void
}
