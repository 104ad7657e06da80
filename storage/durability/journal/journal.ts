// The write-ahead log of a log directory. It makes the small appends of all its logs durable with one write and one
// fdatasync, whatever the number of logs. The logs still write their own files, and fsync them in the background.
//
//   event-loop turn   log A ─┐  append: written to the log's .log file, or deferred
//                     log B ─┤
//                     log C ─┘
//   end of the turn   │ record: batches of A, B, C │ ──► one write, one fdatasync ──► A, B and C are durable
//   later             the .log files are fsynced, a few at a time ──► recovery points advance, journal space is freed
//
// Two files alternate. When one is full, every log that depends on it fsyncs its own files; only then is that file
// overwritten. While neither file has room, logs fsync their own files, as they do without a journal.
//
// Invariants:
// - An entry begins at its log's durable end offset, or where its entry in the record before ends. It counts only after
//   that one, so the log's files and the journal together have no gap below the durable end offset.
// - A record may leave a log's whole blocks to an fsync of its segment (batch-ends.ts). It then counts only with that
//   fsync, and no other record is in flight meanwhile.
// - The newer file has every record that was fsynced in its generation. Whatever has been overwritten is durable in the
//   logs' own files.
// - Several records may be in flight, and count in their order. A torn record was never acknowledged, nor was any after
//   it, and it does not hide them.
// - After an unclean stop no generation begins until every log in the journal is recovered and fsynced.
// - The folder milena-must-start-first is durable before the first record, and stays while a log depends on a record.
// - Every write covers whole pages, so that none waits for a read (journal-pages.ts).
// - A clean stop invalidates the journal.
//
// This file holds the state machine (journal-state.ts). Its parts: journal-files.ts, journal-recovery.ts,
// journal-preallocation.ts, journal-writer.ts, journal-erasure.ts. Measurements: docs/internals/decisions/journal.md.

import { DiskError } from '../../../host/disk.ts'
import { type Coroutine, runBlocking } from '../../../host/scheduling/coroutines.ts'
import type { StorageEnvironment } from '../../environment.ts'
import { SyncPacer } from '../commit/sync-pacer.ts'
import type { BatchEnd } from './batch-ends.ts'
import type { FormerLog, JournalEntry } from './journal-contents.ts'
import { JournalErasure } from './journal-erasure.ts'
import { JournalFiles } from './journal-files.ts'
import { ENTRY_HEADER_SIZE, RECORD_HEADER_SIZE } from './journal-layout.ts'
import { JournalPreallocation, type PreallocationOwner } from './journal-preallocation.ts'
import { JournalRecovery } from './journal-recovery.ts'
import { batchesOf } from './journal-replay.ts'
import type { JournalState } from './journal-state.ts'
import { JournalWriter } from './journal-writer.ts'
import type { JournaledLog } from './journaled-log.ts'

/**
 * Journaled bytes are written twice, which must cost less than the fsyncs that it saves. A record saves more of them
 * the more logs share it, so the limit of an entry grows with the number of busy logs. On a slow disk, where fsyncs
 * cost most, it is always the largest (docs/internals/decisions/journal.md).
 */
const ENTRY_SIZE_PER_BUSY_LOG = 32 * 1024
const MAX_ENTRY_SIZE = 96 * 1024

export class Journal implements PreallocationOwner {
  /** The most bytes of one log in one record. */
  readonly maxEntrySize: number
  /** For all fsyncs of the directory's logs, whether they use the journal or not. */
  readonly pacer: SyncPacer
  /** Why the journal has switched itself off until the next start; otherwise null. */
  problem: string | null = null
  readonly #environment: StorageEnvironment
  readonly #onFailed: (error: DiskError) => void
  readonly #files: JournalFiles
  readonly #recovery = new JournalRecovery()
  readonly #preallocation: JournalPreallocation
  readonly #writer: JournalWriter
  readonly #erasure: JournalErasure
  /** As `topicId-partition`: logs that are gone, and whose entries may still be in the files. */
  readonly #forgotten = new Set<string>()
  #state: JournalState = 'starting'
  /** The fsyncs that the journal could have saved while it was idle. */
  #missedCount = 0
  /** The journal is prepared when #missedCount exceeds this. It is 0 when complete files exist already. */
  #prepareAfter: number

  /** `onFailed`: an fsync of the journal failed, and the log directory must go offline. Throws DiskError. */
  constructor(
    environment: StorageEnvironment,
    directory: string,
    wasCleanShutdown: boolean,
    onFailed: (error: DiskError) => void,
  ) {
    const { host, options } = environment
    const files = new JournalFiles(host, directory, options.journalSize)
    this.#environment = environment
    this.#onFailed = onFailed
    this.#files = files
    this.#preallocation = new JournalPreallocation(environment, files, this)
    this.pacer = new SyncPacer(host)
    this.#writer = new JournalWriter(environment, files, this.#preallocation, this, this.pacer)
    this.#erasure = new JournalErasure(environment, files, wasCleanShutdown, () => this.#tryErase())
    this.maxEntrySize = Math.min(MAX_ENTRY_SIZE, files.maxRecordSize - RECORD_HEADER_SIZE - ENTRY_HEADER_SIZE)
    this.#prepareAfter = files.all.every((file) => file.size === files.fileSize) ? 0 : options.journalAfterSyncs
    if (wasCleanShutdown) files.invalidate()
    else this.#recovery.read(files, host.logger)
  }

  get state(): JournalState {
    return this.#state
  }

  /** Records written since the process started. */
  get recordCount(): number {
    return this.#writer.recordCount
  }

  // Recovery

  /** The entries that an unclean stop has left for a log, in offset order. */
  entriesOf(topicId: string, partition: number): readonly JournalEntry[] {
    return this.#recovery.entriesOf(topicId, partition)
  }

  /** They must be in the log's files before anything reads those. */
  batchEndsOf(topicId: string, partition: number): readonly BatchEnd[] {
    return this.#recovery.batchEndsOf(topicId, partition)
  }

  /** The logs that have entries of the previous run. */
  get formerLogs(): FormerLog[] {
    return this.#recovery.logs
  }

  has(topicId: string, partition: number): boolean {
    return this.entriesOf(topicId, partition).length > 0
  }

  /** The log may belong to this directory. Its entries are kept until `opened` is called for it. */
  opening(topicId: string, partition: number): void {
    this.#recovery.opening(topicId, partition)
  }

  /**
   * Cancels the entries that recovery has set aside, because they did not continue the log at `endOffset`. Once other
   * records have filled the gap before them, the next recovery would replay them. Throws DiskError.
   */
  cancelUnreplayed(topicId: string, partition: number, endOffset: number): void {
    for (const { lastOffset } of batchesOf(this.entriesOf(topicId, partition))) {
      if (lastOffset < endOffset) continue
      runBlocking(this.#writer.writeTruncation(topicId, partition, endOffset))
      return
    }
  }

  opened(topicId: string, partition: number): void {
    this.#recovery.opened(topicId, partition)
  }

  /** A log with entries could not be opened. The journal may hold its only copy: it may not even have a directory. */
  get isNeeded(): boolean {
    return this.#recovery.unopenedCount > 0
  }

  /**
   * All logs are open and fsynced, so the entries of the previous run are not needed. They are invalidated: an entry
   * that did not fit its log would otherwise precede that log's new entries in the next recovery.
   */
  recovered(): void {
    if (this.#state !== 'starting') return
    if (this.isNeeded) {
      const fields = { directory: this.#files.directory, logs: this.#recovery.unopenedCount }
      this.#environment.host.logger.warn('the journal is kept for logs that are not open, and not used', fields)
      this.problem = 'it is kept for logs that could not be opened at the start'
      this.#state = 'off'
      return
    }
    this.#recovery.clear()
    this.#files.unmark()
    const isEnabled = this.#files.fileSize > 0
    this.#state = isEnabled ? 'idle' : 'off'
    this.#attempt(() => {
      if (!isEnabled) this.#files.remove()
      else if (this.#erasure.isNeeded) this.#erase()
      else {
        this.#files.invalidate()
        this.#erasure.eraseInheritedLater()
      }
    })
  }

  // Writing

  /** At present, a log with more bytes than this to make durable fsyncs its own file. */
  get entrySizeLimit(): number {
    if (this.pacer.isSlow) return this.maxEntrySize
    return Math.min(this.maxEntrySize, ENTRY_SIZE_PER_BUSY_LOG * this.#environment.writer.busyLogCount)
  }

  /** Whether a log may be added. `syncCount`: the fsyncs of its own files that the log needs otherwise. */
  admits(syncCount: number): boolean {
    if (this.#state === 'open') return this.#writer.canWrite
    if (this.#state === 'preparing') return true
    if (this.#state !== 'idle') return false
    this.#missedCount += syncCount
    if (this.#missedCount > this.#prepareAfter) {
      this.#state = 'preparing'
      this.#attempt(() => this.#preallocation.start())
    }
    return false
  }

  /** `size`: the bytes of the log's entry. The log must not be added again until it has an entry or is left out. */
  add(log: JournaledLog, size: number): void {
    this.#writer.add(log, size)
  }

  /** The log's own files are durable up to `endOffset`. */
  synced(log: JournaledLog, endOffset: number): void {
    for (const { dependents } of this.#files.all) {
      const end = dependents.get(log)
      if (end !== undefined && end <= endOffset) dependents.delete(log)
    }
  }

  /** The files may hold entries from before this process started. */
  get mayHaveEarlierRuns(): boolean {
    return this.#state === 'starting' || this.#state === 'off'
  }

  /** The log is gone, so its entries may be overwritten. */
  forget(log: JournaledLog, topicId: string | null, partition: number): void {
    for (const { dependents } of this.#files.all) dependents.delete(log)
    if (topicId !== null && this.recordCount > 0) this.#forgotten.add(`${topicId}-${partition}`)
  }

  /**
   * A partition that was reassigned or moved away may come back, and the entries of its former log must not be replayed
   * then. Call it when the log is deleted, and again before a log is opened in case that failed. Throws DiskError.
   */
  cancelFormerLog(topicId: string, partition: number): void {
    const key = `${topicId}-${partition}`
    if (!this.#forgotten.has(key)) return
    if (this.#files.all.some((file) => file.isInUse)) runBlocking(this.#writer.writeTruncation(topicId, partition, 0))
    this.#forgotten.delete(key)
  }

  /** Cancels the log's entries from `offset` on, durably. Call it before the log is truncated. Throws DiskError. */
  *truncate(log: JournaledLog, topicId: string, partition: number, offset: number): Coroutine {
    if (this.#files.all.some((file) => file.isInUse)) yield* this.#writer.writeTruncation(topicId, partition, offset)
    for (const { dependents } of this.#files.all) {
      const end = dependents.get(log)
      if (end !== undefined) dependents.set(log, Math.min(end, offset))
    }
  }

  // Erasure

  /** A partition has been deleted: its records leave the files after `delayMs`, or at a clean stop. */
  eraseLater(delayMs: number): void {
    if (this.#state !== 'idle' || this.#files.exist) this.#erasure.schedule(delayMs)
  }

  /** Logs report their entries and removals, so that only records which the files may hold cause an erasure. */
  get erasure(): Pick<JournalErasure, 'onEntry' | 'onRemoved'> {
    return this.#erasure
  }

  /** Returns false if it must be called again, because logs still depend on the files or I/O is in flight. */
  #tryErase(): boolean {
    // The contents may be needed by a recovery. The erasure is left to `recovered` or to a clean stop.
    if (this.#state === 'off' || this.#state === 'starting') return true
    if (this.#state === 'preparing') return false
    if (this.#state === 'open') {
      this.#state = 'draining'
      this.#erasure.drain()
    }
    if (!this.#writer.isIdle || !this.#erasure.isDrained) return false
    this.#state = 'idle'
    this.#files.unmark()
    this.#attempt(() => this.#erase())
    return true
  }

  #erase(): void {
    this.#preallocation.cancel()
    this.#missedCount = 0
    this.#prepareAfter = this.#environment.options.journalAfterSyncs
    this.#erasure.erase()
    this.#forgotten.clear()
  }

  // Stopping

  /** `isClean`: the logs' own files hold everything, so no entry may be replayed over them. Throws DiskError. */
  close(isClean: boolean): void {
    try {
      if (isClean) this.#files.invalidate()
      if (isClean && this.#erasure.isNeeded) this.#erasure.erase()
    } finally {
      if (isClean) this.#files.unmark()
      this.#erasure.cancel()
      this.#state = 'off'
      for (const file of this.#files.all) file.close()
    }
  }

  /** Call it after `close`, before the directory is unlocked. Resolves when the journal touches its files no more. */
  async quiet(): Promise<void> {
    for (const file of this.#files.all) await file.quiet()
    this.#erasure.eraseDeferred()
  }

  // Events from the parts

  onPrepared(): void {
    this.#state = 'open'
    this.#writer.schedule()
  }

  onPrepareFailed(error: DiskError): void {
    this.#switchOff(error)
    this.#files.unmark()
    this.#attempt(() => this.#files.remove())
  }

  onSyncFailed(error: DiskError): void {
    this.#switchOff(error)
    this.#onFailed(error)
  }

  #attempt(run: () => void): void {
    try {
      run()
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.#switchOff(error)
    }
  }

  #switchOff(error: DiskError): void {
    this.#state = 'off'
    this.problem ??= error.message
    const fields = { directory: this.#files.directory, error: error.message }
    this.#environment.host.logger.warn('the journal is not used', fields)
    this.#writer.schedule()
  }
}
