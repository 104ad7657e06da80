// How a log's written bytes become durable: through the journal, or by an fsync of its own files, which starts at once,
// in a group commit, or in the background.

export interface SyncConditions {
  /** A caller waits for written bytes that are neither durable nor on their way through the journal. */
  readonly isAwaited: boolean
  /** Those bytes are few and still in the tail cache, and the journal is open and has room. */
  readonly fitsJournal: boolean
  /** No fsync in flight covers those bytes, and the disk is so slow that theirs should not wait for any other. */
  readonly mayOverlap: boolean
  /** An fsync of the log's own files is in flight, or waits for its retry. The choice is repeated after it. */
  readonly isSyncing: boolean
  /** An fsync of the log's own files is queued in GroupCommit. */
  readonly isQueued: boolean
  /** A segment has rolled. The recovery point cannot pass it until it is fsynced with its index files. */
  readonly hasRolledSegment: boolean
  /** The log must stop depending on the journal, or an fsync has to be retried. */
  readonly isOwnFileDue: boolean
  /** So many bytes are dirty that their writeback would delay the fsyncs of other logs. */
  readonly isWriteBehindDue: boolean
}

/**
 * - `journal`: the bytes join the next journal record. The choice is then repeated, for the background fsync.
 * - `at once`: the log's own files are fsynced at the end of this turn, beside the fsyncs in flight.
 * - `group commit`: the log's own files are fsynced in the next round.
 * - `promote`: a queued background fsync moves into the next round.
 * - `background`: the log's own files are fsynced outside the rounds, a few logs at a time.
 */
export type SyncChoice = 'journal' | 'at once' | 'group commit' | 'promote' | 'background' | 'nothing'

/** The first row that matches decides. */
const SYNC_TABLE: readonly { readonly when: (log: SyncConditions) => boolean; readonly choice: SyncChoice }[] = [
  { when: (log) => log.isAwaited && log.fitsJournal, choice: 'journal' },
  { when: (log) => log.isAwaited && log.mayOverlap && !log.isQueued, choice: 'at once' },
  { when: (log) => log.isSyncing, choice: 'nothing' },
  { when: (log) => log.isQueued && log.isAwaited, choice: 'promote' },
  { when: (log) => log.isQueued, choice: 'nothing' },
  { when: (log) => log.isAwaited, choice: 'group commit' },
  { when: (log) => log.hasRolledSegment, choice: 'background' },
  { when: (log) => log.isOwnFileDue, choice: 'background' },
  { when: (log) => log.isWriteBehindDue, choice: 'background' },
]

export function chooseSync(conditions: SyncConditions): SyncChoice {
  for (const { when, choice } of SYNC_TABLE) if (when(conditions)) return choice
  return 'nothing'
}
