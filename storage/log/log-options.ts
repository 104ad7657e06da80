// The options for opening a log, and the events that a log reports.

import type { DiskError } from '../../host/disk.ts'
import type { Coroutine } from '../../host/scheduling/coroutines.ts'
import type { Journal } from '../durability/journal/journal.ts'
import type { JournalEntry } from '../durability/journal/journal-contents.ts'
import type { StorageEnvironment } from '../environment.ts'
import type { ReserveUse } from '../limits/disk-reserve.ts'
import type { SetAside } from '../set-aside/set-aside.ts'
import type { LogConfig } from './log-config.ts'
import type { RemoteTier } from './remote-tier.ts'
import type { Hold } from './removal/holds.ts'

export interface LogOptions {
  readonly environment: StorageEnvironment
  /** The partition's directory. The first write creates it if it is missing. */
  readonly directory: string
  readonly topic: string
  readonly partition: number
  readonly topicId?: string
  readonly config: LogConfig
  /** Set for a log that may use the reserved space of a full disk. */
  readonly spendsReserve?: ReserveUse
  /** The log will replace another one, so the broker's storage limit must not count both. */
  readonly isStaged?: boolean
  /** Everything below this offset is known to be on disk; 0 when unknown. */
  readonly recoveryPoint?: number
  /** Compaction may have gone past the recovery point: Kafka may have had the log open, or the checkpoint is lost. */
  readonly mayBeCompactedFurther?: boolean
  /** The checkpointed end offset of a log whose directory is gone. */
  readonly lostEndOffset?: number
  /** partition.metadata has been read, and holds `topicId`. */
  readonly isTopicIdSound?: boolean
  /** The partition's leader epoch, if it has other replicas. What is in doubt may then be truncated and refetched. */
  readonly replicatedEpoch?: number
  readonly logStartOffset?: number
  /** The checkpoint has a line for `logStartOffset`. */
  readonly isStartCheckpointed?: boolean
  readonly highWatermark?: number
  /** The log is compacted up to this offset; null if it never was. */
  readonly cleanedOffset?: number | null
  /** After a clean shutdown only the tail of the active segment is scanned. */
  readonly cleanShutdown?: boolean
  /** The log directory's journal. A log without a topic id does not use it. */
  readonly journal?: Journal
  /** For a log without a journal: the entries of a former one that recovery replays. */
  readonly journaled?: readonly JournalEntry[]
  /** Keeps what recovery truncates from the log. */
  readonly setAside?: SetAside
  /** Set if the partition has other replicas, from which the log can get back what it has lost. */
  readonly lossNotes?: LossNotes | undefined
  /** Recovery calls this with the end of the segments, before it replays the journal there. Throws DiskError. */
  readonly beforeAppendAt?: ((offset: number) => void) | undefined
  readonly directoryListener?: DirectoryListener
}

/** To be called before the sign of a loss is removed. Each note is durable on return. Both throw DiskError. */
export interface LossNotes {
  /** The log lacks fsynced records below `endOffset`. */
  noteLoss(endOffset: number): void
  /** The log may lack fsynced records. */
  noteDamage(): void
}

/** Events for the log directory, which keeps the checkpoints of its logs. */
export interface DirectoryListener {
  /** The log's records, offsets, segments or configuration have changed, or are changing in this turn. */
  onChanged(log: object): void
  /** DeleteRecords is about to move the log start offset, in this event-loop turn. */
  onRecordsDeleted(): void
  /**
   * Before a truncation: lowers the log's recovery point and high watermark in their checkpoints, because a start takes
   * a log that ends below them for incomplete. A failure is only reported, since the truncation may free a full disk.
   */
  tryToLowerEnds(topic: string, partition: number): Coroutine
  /**
   * After a truncation: lowers all of the log's checkpointed offsets that are too high. After a restart, a former log
   * start offset would hide new records, and a former cleaned offset would make them pass for compacted.
   * Throws DiskError.
   */
  lowerCheckpoints(topic: string, partition: number): Coroutine
  /** A write or fsync failed, and not for lack of space: the other logs on that disk are in doubt too. */
  onDiskFailed(error: DiskError): void
}

/** Events for whoever appends to the log. */
export interface LogListener {
  /** The log's older records, while this replica leads a tiered partition. */
  readonly remote?: RemoteTier | null
  /** While this is false, retention need not watch the log's age and size. */
  readonly isLeader?: boolean
  readonly holds?: readonly Hold[]
  /** writtenEndOffset or undeferredEndOffset has moved. */
  onWritten(): void
  /** durableEndOffset has moved. */
  onDurable(): void
  /** A write or fsync failed, and offsets from writtenEndOffset on are rolled back. The log may be offline. */
  onFailed(error: Error): void
  /** The log's start has moved in either tier, records were truncated, or an fsync is due. */
  onChanged?(): void
  /** Nobody waits for the unwritten records until they are durable, so their write may be deferred. */
  mayDefer?(): boolean
  /** A read has found damaged batches. */
  onDamaged?(): void
}

export const IDLE_LISTENER: LogListener = { onWritten() {}, onDurable() {}, onFailed() {} }
