// Schedules and writes the journal's records: collects the logs that wait, builds one record from them at the end of
// the event-loop turn, writes and fsyncs it, and reports the result to each log.
//
// On any disk, a second record starts beside the first once enough bytes wait. On a slow disk, records of any size
// overlap as far as sync-pacer.ts allows.
//
// On a disk at its limit, each record is a round. It waits for the one before and for the disk's budget of operations,
// and spends that budget on the logs with the most bytes, which fsync their whole blocks themselves (batch-ends.ts).

import { DiskError } from '../../../host/disk.ts'
import type { Coroutine } from '../../../host/scheduling/coroutines.ts'
import type { StorageEnvironment } from '../../environment.ts'
import { MAX_DEPTH, type SyncPacer } from '../commit/sync-pacer.ts'
import { syncOfPath } from '../sync-files.ts'
import { expectJournaled } from '../sync-rules.ts'
import type { JournalFile } from './journal-file.ts'
import type { JournalFiles } from './journal-files.ts'
import { SECTOR_SIZE } from './journal-layout.ts'
import type { JournalPreallocation } from './journal-preallocation.ts'
import { JournalRecord } from './journal-record.ts'
import type { JournalStatus } from './journal-state.ts'
import { type JournaledLog, NO_ENTRY, NO_ROOM } from './journaled-log.ts'
import { SPLIT_OVERHEAD } from './tail-entries.ts'
import { WriteSlot, type WriteSlotOwner } from './write-slot.ts'

/** After a failed write the journal accepts no log for this long. Otherwise the same logs would return at once. */
const BACKOFF_MS = 1000
/** Fewer bytes than 12 KiB are not worth an operation of their own. */
const MIN_SPLIT_BLOCK_COUNT = 3

export class JournalWriter implements WriteSlotOwner<JournaledLog> {
  /** Records written since the process started. */
  recordCount = 0
  readonly #environment: StorageEnvironment
  readonly #files: JournalFiles
  readonly #preallocation: JournalPreallocation
  readonly #journal: JournalStatus
  readonly #pacer: SyncPacer
  /** The first free one is used, so a fast disk leaves most of them untouched. */
  readonly #slots: readonly WriteSlot<JournaledLog>[]
  /** The slots whose records are being written or fsynced, oldest first. */
  readonly #inFlight: WriteSlot<JournaledLog>[] = []
  #waiting: JournaledLog[] = []
  /** The bytes that the waiting logs had when they were added. */
  #waitingSize = 0
  #backoffUntilMs = 0
  /** The slots that are not free. */
  #busyCount = 0
  #isQueued = false
  #isTimerSet = false
  /** The latest record has batch ends. */
  #hasSplitLogs = false

  constructor(
    environment: StorageEnvironment,
    files: JournalFiles,
    preallocation: JournalPreallocation,
    journal: JournalStatus,
    pacer: SyncPacer,
  ) {
    this.#environment = environment
    this.#files = files
    this.#preallocation = preallocation
    this.#journal = journal
    this.#pacer = pacer
    this.#slots = Array.from({ length: MAX_DEPTH }, (_, index) => new WriteSlot(index, files.maxRecordSize, this))
  }

  /** There is room for a record, and no write has failed recently. */
  get canWrite(): boolean {
    if (!this.#files.hasRoom && !this.#files.canBeginGeneration) return false
    return this.#backoffUntilMs === 0 || this.#environment.host.clock.monotonic() >= this.#backoffUntilMs
  }

  /** No record is queued or in flight. */
  get isIdle(): boolean {
    return this.#busyCount === 0
  }

  add(log: JournaledLog, size: number): void {
    this.#waiting.push(log)
    this.#waitingSize += size
    this.schedule()
  }

  /** Queues a record for the logs that wait. If the journal is not open by then, they are all left out. */
  schedule(hasWaited = false): void {
    if (this.#waiting.length === 0 || this.#isQueued || this.#journal.state === 'preparing') return
    // A round waits only once, because the fsyncs of other logs can keep the budget spent for ever.
    const delayMs = hasWaited && this.isIdle ? 0 : this.#delayMs
    if (delayMs > 0) {
      if (delayMs !== Number.POSITIVE_INFINITY) this.#scheduleAfter(delayMs)
      return
    }
    const slot = this.#slots.find(({ state }) => state === 'free')!
    slot.state = 'queued'
    this.#isQueued = true
    this.#busyCount++
    this.#environment.commits.addImmediate(slot)
  }

  /** The time until the next record may start. Infinity means that a record in flight has to end first. */
  get #delayMs(): number {
    if (this.isIdle) return this.#pacer.roundDelayMs
    if (this.#pacer.isThroughputLimited || this.#hasSplitLogs) return Number.POSITIVE_INFINITY
    // The files of a journal that is off may be closed.
    const hasRoom = this.#journal.state === 'open' && this.#files.hasRoom && this.#busyCount < MAX_DEPTH
    if (!hasRoom) return Number.POSITIVE_INFINITY
    if (this.#busyCount === 1 && this.#waitingSize >= this.#environment.options.journalConcurrentFromSize) return 0
    return this.#pacer.recordDelayMs
  }

  #scheduleAfter(delayMs: number): void {
    if (this.#isTimerSet) return
    this.#isTimerSet = true
    this.#environment.host.timers.after(delayMs, () => {
      this.#isTimerSet = false
      this.schedule(true)
    })
  }

  start(slot: WriteSlot<JournaledLog>): void {
    this.#isQueued = false
    const waiting = this.#waiting
    this.#waiting = []
    this.#waitingSize = 0
    const { record } = slot
    const isReady = this.#journal.state === 'open' && this.#makeRoom()
    this.#pacer.charge()
    const others = isReady && this.#pacer.isThroughputLimited ? this.#splitLargest(slot, waiting) : waiting
    this.#hasSplitLogs = slot.logs.length > 0
    for (const log of others) {
      const endOffset = isReady ? log.fillEntry(record) : NO_ENTRY
      if (endOffset === NO_ROOM) this.#waiting.push(log)
      else if (endOffset === NO_ENTRY) log.onLeftOut()
      else this.#enter(slot, log, endOffset)
    }
    if (this.#waiting.length > 0) this.#waitingSize = this.#files.maxRecordSize
    if (record.isEmpty) slot.report()
    else this.#write(slot)
  }

  /** Returns the logs that are left for ordinary entries. */
  #splitLargest(slot: WriteSlot<JournaledLog>, logs: readonly JournaledLog[]): readonly JournaledLog[] {
    if (this.#inFlight.length > 0) return logs
    const { deferralBuffers, options } = this.#environment
    const { blockSize } = deferralBuffers
    const sized = logs.map((log) => ({ log, size: log.splittableSize })).sort((a, b) => b.size - a.size)
    const synced = (): void => {
      slot.segmentSyncCount--
      this.#reportEnded()
    }
    for (const { log, size } of sized) {
      if (size < MIN_SPLIT_BLOCK_COUNT * blockSize || !this.#pacer.hasBudget) break
      if (slot.logs.length >= options.maxConcurrentSyncs || slot.record.room < blockSize + SPLIT_OVERHEAD) break
      this.#pacer.charge()
      slot.segmentSyncCount++
      this.#enter(slot, log, log.syncBlocks(slot.record, synced))
    }
    return sized.slice(slot.logs.length).map(({ log }) => log)
  }

  #enter(slot: WriteSlot<JournaledLog>, log: JournaledLog, endOffset: number): void {
    slot.logs.push(log)
    this.#files.current.dependents.set(log, endOffset)
  }

  #makeRoom(): boolean {
    if (this.#files.hasRoom) return true
    if (!this.#files.canBeginGeneration) return false
    this.#files.beginGeneration()
    return true
  }

  #write(slot: WriteSlot<JournaledLog>): void {
    this.recordCount++
    this.#inFlight.push(slot)
    this.#preallocation.resumeIfNeeded()
    const file = this.#files.current
    const { position } = file
    slot.occupy(file)
    slot.startMs = this.#environment.host.clock.monotonic()
    try {
      this.#writeRecord(slot, file)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.#onWritten(slot, file, error)
    }
    if (this.#environment.host.verify) slot.check = expectJournaled(file.path, position, file.position)
    this.schedule()
  }

  #writeRecord(slot: WriteSlot<JournaledLog>, file: JournalFile<JournaledLog>): void {
    const { writer, options } = this.#environment
    const { policy } = writer
    file.prepareSync(slot.index)
    const bytes = slot.record.finish(file.generation, file.salt)
    if (bytes.length >= options.poolWriteFromSize || policy.isPool(bytes.length)) {
      file.writeLater(bytes, (error) => this.#onWritten(slot, file, error))
      return
    }
    const startMs = policy.now()
    file.write(bytes)
    policy.wroteInLoop(startMs)
    this.#onWritten(slot, file, null)
  }

  #onWritten(slot: WriteSlot<JournaledLog>, file: JournalFile<JournaledLog>, error: DiskError | null): void {
    const isLate = error === null && file.isClosed
    const late = isLate ? new DiskError('failed', file.path, 'the journal was closed during a write') : null
    slot.written(file, error ?? late)
  }

  onEnded(slot: WriteSlot<JournaledLog>): void {
    if (slot.error === null) this.#pacer.measure(slot.startMs, slot.record.size, 'record')
    this.#reportEnded()
  }

  /** Results are reported in the order of the records, because a log's entry may continue one in the record before. */
  #reportEnded(): void {
    const slots = this.#inFlight
    while (slots[0]?.state === 'ended' && slots[0].segmentSyncCount === 0) slots.shift()!.report()
  }

  finish(slot: WriteSlot<JournaledLog>): void {
    const { logs, error, isWritten } = slot
    slot.logs = []
    this.#busyCount--
    if (error !== null && isWritten) this.#journal.onSyncFailed(error)
    else if (error !== null) this.#backOff(error)
    else if (logs.length > 0 && this.#journal.state !== 'off') this.#environment.host.verify?.(slot.check!)
    for (const log of logs) {
      if (error === null) log.onJournaled()
      else log.onEntryFailed()
    }
    this.schedule()
  }

  #backOff(error: DiskError): void {
    const { logger, clock } = this.#environment.host
    logger.warn('a write of the journal failed', { directory: this.#files.directory, error: error.message })
    this.#backoffUntilMs = clock.monotonic() + BACKOFF_MS
  }

  /** Writes and fsyncs a truncation record. Throws DiskError. */
  *writeTruncation(topicId: string, partition: number, offset: number): Coroutine {
    this.#makeRoomForTruncation()
    const file = this.#files.current
    const record = new JournalRecord(SECTOR_SIZE)
    record.addTruncation(topicId, partition, offset)
    file.write(record.finish(file.generation, file.salt))
    this.#preallocation.resumeIfNeeded()
    try {
      // With its own handle, so that it takes no error away from the fsync of a record in flight.
      yield syncOfPath(this.#environment.host.disk, file.path)
    } catch (error) {
      // The failed fsync may have covered a record in flight.
      if (error instanceof DiskError && error.reason !== 'exhausted') this.#journal.onSyncFailed(error)
      throw error
    }
  }

  #makeRoomForTruncation(): void {
    const { current } = this.#files
    if (current.position + SECTOR_SIZE <= current.size) return
    if (this.#journal.state !== 'open' || !this.#files.canBeginGeneration) {
      throw new DiskError('exhausted', current.path, 'the journal has no room for a truncation')
    }
    this.#files.beginGeneration()
  }
}
