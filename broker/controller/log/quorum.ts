// The controller's interface to the metadata log: appended records get offsets and are committed in order.
// local-quorum.ts implements it on one node's disk, and etcd/etcd-quorum.ts in etcd.

import type { ApiError } from '../../../protocol/api-error.ts'
import type { VotersRecord } from '../../../protocol/messages/control-records.ts'
import type { Input } from '../../../protocol/schema.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import type { ReplicaKey } from './voter-errors.ts'

export interface SnapshotId {
  /** The snapshot covers all records below this offset. */
  readonly endOffset: number
  /** The leader epoch of the last record that the snapshot covers. */
  readonly epoch: number
}

/** The voters as the log records them. The log of a static quorum (kraft.version 0) records none. */
export interface QuorumVoters {
  readonly kraftVersion: number
  readonly voters: Input<typeof VotersRecord>['voters']
}

/** Changes a list of voters that is kept beside the log, and not in it. */
export interface VoterChanges {
  /** The nodes with the role controller that do not vote: one that is joining, and those that could be added. */
  observers(): ReplicaKey[]
  /** Without `waitsForVote`, it resolves as soon as the change has begun. */
  add(voter: ReplicaKey, timeoutMs: number, waitsForVote: boolean): Promise<ApiError>
  remove(voter: ReplicaKey): Promise<ApiError>
}

export interface QuorumListener {
  /** highWatermark has moved. */
  onCommit(): void
  /** Records from `highWatermark` on were rolled back; or, if `final`, the log accepts no further appends. */
  onFailed(error: Error, final: boolean): void
}

export type ReadMetadata = (errorCode: number, slices: readonly Uint8Array[]) => void

export interface Quorum {
  readonly nodeId: number
  /** The epoch of this leadership, which every appended batch carries. */
  readonly leaderEpoch: number
  /** The size of the log at startup plus all bytes appended since; deletion does not lower it. */
  readonly logSize: number
  readonly logStartOffset: number
  readonly logEndOffset: number
  /** Records below this offset are committed and survive any crash. */
  readonly highWatermark: number
  readonly latestSnapshot: SnapshotId | null
  /** The voters and their endpoints. */
  readonly voters: QuorumVoters
  /** Present if the log is in the etcd of voters. */
  readonly voterChanges?: VoterChanges | undefined
  /** The batches that the storage tool wrote when it formatted the cluster; null if unknown. */
  readonly bootstrapSnapshot: Uint8Array | null
  /** The log is kept by another service: it has no voters of its own, and any node may lead next. */
  readonly isExternal: boolean
  listener: QuorumListener
  /**
   * Resolves if no other node had taken over at some moment after the call. Absent where none can.
   * @throws {NotCommitted}
   */
  confirmLeadership?(): Promise<void>
  /**
   * Appends the records, atomically unless `divisible`, and returns the offset of the last. They are committed when
   * highWatermark has passed it.
   * @throws {NotCommitted} if the log refuses a batch. The earlier batches of a divisible append stay in the log.
   * @throws {TooManyRecords} if indivisible records do not fit into one batch. Nothing is appended.
   */
  append(records: readonly MetadataRecord[], divisible: boolean): number
  /**
   * Records the voters in the log, which makes a static quorum a dynamic one.
   * @throws {NotCommitted} as `append`.
   */
  stateVoters(): void
  /** The highest leader epoch in the log that is not above `epoch`, and the offset at which it ends. */
  endOffsetForEpoch(epoch: number): SnapshotId
  /** Batches of committed records from `offset` on. */
  read(offset: number, maxSize: number, done: ReadMetadata): void
  /**
   * Reads all batches from `offset` on synchronously, also uncommitted ones: a new leader continues from its whole log.
   */
  replay(offset: number, onBatches: (bytes: Uint8Array) => void): void
  /** A snapshot's batches; null if no snapshot has that id. */
  readSnapshot(id: SnapshotId): Uint8Array | null
  /**
   * Writes a snapshot of the image, then deletes obsolete snapshots and segments. `size` is the snapshot's, in bytes.
   */
  writeSnapshot(image: MetadataImage, done: (error: Error | null, size: number) => void): void
  /**
   * Reads the stored log and its snapshots, and resolves to what is damaged or missing, or to null. It rejects if that
   * cannot be told now. No snapshot may be written meanwhile.
   */
  findDamage(): Promise<string | null>
  /** As `findDamage`, for a stop. Absent where it would need the network. @throws {DiskError} */
  findDamageNow?(): string | null
  /** Replaces the stored log and its snapshots with a snapshot of the image, which has every appended record. */
  rewrite(image: MetadataImage, done: (error: Error | null, size: number) => void): void
  /** Fsyncs and closes the log. */
  close(): void
}
