// One journal record on its way to the disk: its buffer, the logs in it, and the result of its write and fsync.
//
//   free ──▶ queued, until the end of the event-loop turn ──▶ in flight: written, then fsynced ──▶ ended ──▶ free
//
// The journal has several slots, so that an append need not wait for an earlier fsync to end. A log may be in several
// records (entries-in-flight.ts). A slot takes memory and file handles only once it is used.

import type { DiskError } from '../../../host/disk.ts'
import type { Syncable } from '../commit/group-commit.ts'
import type { SyncCheck } from '../sync-rules.ts'
import type { JournalFile } from './journal-file.ts'
import { JournalRecord } from './journal-record.ts'

export interface WriteSlotOwner<Log> {
  /** Builds and writes the slot's record. */
  start(slot: WriteSlot<Log>): void
  /** The slot has ended. The owner calls its `report`, now or later. */
  onEnded(slot: WriteSlot<Log>): void
  /** Handles the result, at the end of the event-loop turn of `report`. */
  finish(slot: WriteSlot<Log>): void
}

export class WriteSlot<Log> implements Syncable {
  readonly isAwaited = true
  state: 'free' | 'queued' | 'in flight' | 'ended' = 'free'
  logs: Log[] = []
  error: DiskError | null = null
  /** The write succeeded, so `error` comes from the fsync. */
  isWritten = false
  /** Only in the simulation: what must hold if the record succeeds. */
  check: SyncCheck | null = null
  /** Selects the file handle for this slot's fsyncs. */
  readonly index: number
  /** The monotonic time at which the write began. */
  startMs = 0
  /** The fsyncs of segments that belong to the record, and have not ended. */
  segmentSyncCount = 0
  readonly #owner: WriteSlotOwner<Log>
  readonly #recordSize: number
  #record: JournalRecord | null = null
  #ended: ((slot: Syncable) => void) | null = null
  /** The file that receives the record, until the result is handled. */
  #file: JournalFile<Log> | null = null

  constructor(index: number, recordSize: number, owner: WriteSlotOwner<Log>) {
    this.index = index
    this.#recordSize = recordSize
    this.#owner = owner
  }

  /** The record is empty when the owner's `start` is called. */
  get record(): JournalRecord {
    this.#record ??= new JournalRecord(this.#recordSize)
    return this.#record
  }

  startSync(ended: (slot: Syncable) => void): void {
    this.state = 'in flight'
    this.#ended = ended
    this.error = null
    this.isWritten = false
    this.record.clear()
    this.#owner.start(this)
  }

  /** Keeps `file` from being reused for a new generation until this slot is free again. */
  occupy(file: JournalFile<Log>): void {
    this.#file = file
    file.recordsInFlight++
  }

  /** The write has completed, or failed with `error`. */
  written(file: JournalFile<Log>, error: DiskError | null): void {
    this.isWritten = error === null
    if (error === null) file.sync(this.index, this.#end)
    else this.#end(error)
  }

  /** The record is durable, or has failed with `error`. */
  readonly #end = (error: DiskError | null): void => {
    this.error = error
    this.state = 'ended'
    this.#owner.onEnded(this)
  }

  report(): void {
    this.#ended?.(this)
  }

  finishSync(): void {
    this.#ended = null
    this.state = 'free'
    if (this.#file !== null) this.#file.recordsInFlight--
    this.#file = null
    this.#owner.finish(this)
  }
}
