// The metadata log of a single voter, which is always its leader. The directory `__cluster_metadata-0` has KRaft's
// format, so Kafka and Milena can each open what the other wrote.
//
//   00000000000000000000.log     batches with the leader epoch; each leadership begins with a LeaderChange record
//   *.checkpoint                 snapshots (snapshot-file.ts); the one at offset 0 is the bootstrap snapshot
//   quorum-state                 JSON: epoch and leader
//
// A record is committed when it is fsynced. That includes records found at startup, which a process crash may have left
// in the page cache only. Appends of one event loop iteration, and those that arrive during an fsync, share the next
// fsync. Source: KafkaRaftClient, KafkaMetadataLog, FileQuorumStateStore.

import { dirname } from 'node:path'
import { asDiskError, type Disk, DiskError } from '../../../host/disk.ts'
import { CANCELLED, type Coroutine, cancellable, runBlocking, TimeBudget } from '../../../host/scheduling/coroutines.ts'
import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import { METADATA_TOPIC, METADATA_TOPIC_ID } from '../../../protocol/internal-topics.ts'
import { tryJson } from '../../../protocol/json.ts'
import { buildBatch, type RecordInput } from '../../../protocol/records/builder.ts'
import { cursorOver } from '../../../protocol/records/cursor.ts'
import { ZERO_UUID } from '../../../protocol/wire.ts'
import { readTextFile, replaceFile } from '../../../storage/checkpoint.ts'
import { syncFile } from '../../../storage/durability/sync-files.ts'
import type { StorageEnvironment } from '../../../storage/environment.ts'
import {
  LOG_SUFFIX,
  META_PROPERTIES,
  PARTITION_METADATA,
  parentOf,
  segmentFileName,
} from '../../../storage/file-names.ts'
import { isNoSpace } from '../../../storage/limits/disk-space.ts'
import { Log } from '../../../storage/log/log.ts'
import { defaultLogConfig, UNLIMITED } from '../../../storage/log/log-config.ts'
import { topicIdText } from '../../../storage/log/partition-metadata.ts'
import type { SetAside } from '../../../storage/set-aside/set-aside.ts'
import { StorageFault } from '../../../storage/storage-fault.ts'
import { NotCommitted, TooManyRecords } from '../../metadata/controller-channel.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { recordsOf } from '../../metadata/image-records.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { batchesOf, leaderChangeRecord, MAX_BATCH_SIZE } from './batches.ts'
import { featureRecords, statesMetadataVersion } from './bootstrap.ts'
import { readBootstrapFile } from './bootstrap-file.ts'
import { readVoters } from './kafka-voters.ts'
import { checkMetadataLog } from './log-check.ts'
import {
  isDamage,
  isSnapshotSound,
  removeRetired,
  retire,
  retireBelow,
  verifySegments,
  writeDraft,
} from './log-repair.ts'
import type { Quorum, QuorumListener, QuorumVoters, ReadMetadata, SnapshotId } from './quorum.ts'
import * as snapshots from './snapshot-file.ts'

const QUORUM_STATE = 'quorum-state'
/** The snapshot that the storage tool writes before there is a log. */
const BOOTSTRAP_SNAPSHOT: SnapshotId = { endOffset: 0, epoch: 0 }
const REPLAY_SIZE = 4 * 1024 * 1024
/** The newest snapshot, and the previous one for brokers that are still fetching it. */
const SNAPSHOTS_KEPT = 2
/** The snapshot of a repair, until it is complete. */
const DRAFT = 'milena-repair.tmp'
/** Snapshots keep the log far smaller, except for a segment that Kafka has written. */
const MAX_BLOCKING_CHECK_SIZE = 128 * 1024 * 1024

export interface LocalQuorumOptions {
  readonly environment: StorageEnvironment
  /** The directory of the metadata log: `<metadata.log.dir>/__cluster_metadata-0`. */
  readonly directory: string
  readonly nodeId: number
  /** Id of the log directory that the metadata log is in. */
  readonly directoryId: string
  /** Where Kafka would reach this controller. */
  readonly controllerEndpoint: { readonly name: string; readonly host: string; readonly port: number }
  readonly cleanShutdown: boolean
  readonly segmentBytes: number
  /** Keeps the torn end that a start cuts from the log. */
  readonly setAside?: SetAside
}

const IDLE: QuorumListener = { onCommit() {}, onFailed() {} }

export class LocalQuorum implements Quorum {
  readonly nodeId: number
  readonly leaderEpoch: number
  readonly bootstrapSnapshot: Uint8Array | null
  readonly isExternal = false
  listener: QuorumListener = IDLE
  readonly #environment: StorageEnvironment
  readonly #directory: string
  readonly #options: LocalQuorumOptions
  /** A repair replaces it. */
  #log: Log
  readonly #controllerEndpoint: LocalQuorumOptions['controllerEndpoint']
  /** This node as the only voter, in the form of kraft.version 1. */
  readonly #self: QuorumVoters
  #voters: QuorumVoters | null
  #snapshots: SnapshotId[]
  #logSize: number
  #isClosed = false

  static open(options: LocalQuorumOptions): LocalQuorum {
    return new LocalQuorum(options)
  }

  private constructor(options: LocalQuorumOptions) {
    const { environment, directory, nodeId } = options
    const { disk } = environment.host
    this.#options = options
    this.#environment = environment
    this.#directory = directory
    this.nodeId = nodeId
    this.#controllerEndpoint = options.controllerEndpoint
    const voter = {
      voterId: nodeId,
      voterDirectoryId: options.directoryId,
      endpoints: [options.controllerEndpoint],
      kraftVersionFeature: { minSupportedVersion: 0, maxSupportedVersion: 1 },
    }
    this.#self = { kraftVersion: 1, voters: [voter] }
    disk.makeDirectory(directory)
    snapshots.removePartialSnapshots(disk, directory)
    const isRepaired = this.#checkFiles()
    const logStartOffset = logStartOf(snapshots.listSnapshots(disk, directory))
    this.#log = this.#openLog(logStartOffset, options.cleanShutdown && !isRepaired)
    this.#logSize = this.#log.size
    const isNew = this.#log.logEndOffset === 0
    const olderBootstrap = readBootstrapFile(disk, dirname(directory), isNew)
    const isFormatted =
      olderBootstrap !== null || disk.exists(`${directory}/${snapshots.snapshotFileName(BOOTSTRAP_SNAPSHOT)}`)
    if (isNew && !isFormatted) this.#format()
    this.#snapshots = this.#readableSnapshots()
    if ((this.latestSnapshot?.endOffset ?? 0) < this.logStartOffset) {
      const reason = `begins at offset ${this.logStartOffset}, and no readable snapshot covers the earlier records`
      throw new StorageFault(directory, `${reason}; run milena metadata recover`)
    }
    this.#startAfterSnapshot()
    const firstSnapshot = snapshots.readSnapshotFile(disk, directory, BOOTSTRAP_SNAPSHOT)
    this.bootstrapSnapshot = statesMetadataVersion(firstSnapshot) ? firstSnapshot : olderBootstrap
    this.#voters = readVoters(firstSnapshot === null ? [] : [firstSnapshot])
    if (!isNew) this.#findVoters()
    const state = readQuorumState(disk, directory)
    this.#refuseOtherVoters(state.voterIds)
    this.#syncRecovered()
    this.leaderEpoch = this.#beginEpoch(state.leaderEpoch)
    this.#listen(this.#log.logEndOffset)
    this.#becomeLeader(isNew)
    // Kafka votes only if the log records its directory id, which differs after a move or a restore from a copy.
    const hasMoved = this.#voters?.voters[0]?.voterDirectoryId !== options.directoryId
    if (this.#voters !== null && hasMoved) this.stateVoters()
  }

  get logSize(): number {
    return this.#logSize
  }

  get logStartOffset(): number {
    return this.#log.logStartOffset
  }

  get logEndOffset(): number {
    return this.#log.logEndOffset
  }

  get highWatermark(): number {
    return this.#log.highWatermark
  }

  /** A static quorum (kraft.version 0) has its voters in a property, which on one node names this one. */
  get voters(): QuorumVoters {
    if (this.#voters !== null) return this.#voters
    const voter = {
      voterId: this.nodeId,
      voterDirectoryId: ZERO_UUID,
      endpoints: [this.#controllerEndpoint],
      kraftVersionFeature: { minSupportedVersion: 0, maxSupportedVersion: 0 },
    }
    return { kraftVersion: 0, voters: [voter] }
  }

  get latestSnapshot(): SnapshotId | null {
    const latest = this.#snapshots.at(-1)
    // The bootstrap snapshot holds nothing that the log does not.
    return latest === undefined || latest.endOffset === 0 ? null : latest
  }

  append(records: readonly MetadataRecord[], divisible: boolean): number {
    let lastOffset = -1
    for (const inputs of batchesOf(records, divisible)) lastOffset = this.#appendBatch(inputs, false)
    return lastOffset
  }

  #appendBatch(records: readonly RecordInput[], control: boolean): number {
    const timestamp = this.#environment.host.clock.now()
    const batch = buildBatch({ leaderEpoch: this.leaderEpoch, timestamp, control, records })
    if (batch.length > MAX_BATCH_SIZE) throw new TooManyRecords(batch.length, MAX_BATCH_SIZE)
    const result = this.#log.append(batch, this.leaderEpoch, 'controller')
    if (result.errorCode !== ErrorCode.NONE) throw new NotCommitted(result.errorMessage ?? '')
    this.#log.requestSync()
    this.#logSize += batch.length
    return result.lastOffset
  }

  stateVoters(): void {
    this.#appendBatch(snapshots.voterRecords(this.#self), true)
    this.#voters = this.#self
  }

  #committed(): void {
    this.#log.updateHighWatermark(this.#log.durableEndOffset)
    this.listener.onCommit()
  }

  endOffsetForEpoch(epoch: number): SnapshotId {
    return this.#log.endOffsetForEpoch(epoch)
  }

  read(offset: number, maxSize: number, done: ReadMetadata): void {
    this.#log.read(offset, maxSize, this.#log.highWatermark, true, done)
  }

  replay(offset: number, onBatches: (bytes: Uint8Array) => void): void {
    let next = offset
    const end = this.#log.logEndOffset
    while (next < end) {
      const from = next
      this.#log.readSync(from, REPLAY_SIZE, end, true, (errorCode, slices, _size, nextOffset) => {
        if (errorCode !== ErrorCode.NONE) {
          throw new StorageFault(this.#directory, `cannot be read at offset ${from}: ${errorName(errorCode)}`)
        }
        for (const slice of slices) {
          verifyBatches(this.#directory, slice)
          onBatches(slice)
        }
        next = nextOffset
      })
      if (next === from) throw new Error(`assertion: metadata log ends at ${from}, below ${end}`)
    }
  }

  readSnapshot(id: SnapshotId): Uint8Array | null {
    return snapshots.readSnapshotFile(this.#environment.host.disk, this.#directory, id)
  }

  writeSnapshot(image: MetadataImage, done: (error: Error | null, size: number) => void): void {
    const { disk } = this.#environment.host
    const id = { endOffset: image.offset + 1, epoch: image.epoch }
    snapshots.encodeSnapshot(this.#environment.host, image, this.#voters).then(
      (batches) => {
        if (this.#isClosed) return
        const size = batches.reduce((sum, { length }) => sum + length, 0)
        snapshots.writeSnapshotFile(disk, this.#directory, snapshots.snapshotFileName(id), batches, (error) => {
          done(error ?? (this.#isClosed ? null : this.#tryDeleteObsolete(id)), size)
        })
      },
      (error: Error) => done(error, 0),
    )
  }

  /** A deletion that fails is retried after the next snapshot. */
  #tryDeleteObsolete(latest: SnapshotId): DiskError | null {
    try {
      this.#deleteObsolete(latest)
      return null
    } catch (error) {
      return asDiskError(error)
    }
  }

  /** Deletes older snapshots, and the segments that only they needed. */
  #deleteObsolete(latest: SnapshotId): void {
    const { disk } = this.#environment.host
    this.#snapshots.push(latest)
    const old = this.#snapshots.filter((one) => one.endOffset > 0).slice(0, -SNAPSHOTS_KEPT)
    for (const id of old) snapshots.removeSnapshotFile(disk, this.#directory, id)
    this.#snapshots = this.#snapshots.filter((one) => !old.includes(one))
    this.#log.deleteRecordsBefore(logStartOf(this.#snapshots))
    // A crash may undo the deletions; the next start derives the log start offset from the snapshots' names.
    if (!this.#log.isEnding) runBlocking(this.#log.deleteExpired())
    // A new segment lets a later snapshot delete the current one.
    this.#log.roll()
  }

  close(): void {
    this.#isClosed = true
    try {
      this.#log.close()
    } catch (error) {
      // A full disk must not block the shutdown; all committed records are already fsynced.
      if (!(error instanceof DiskError)) throw error
      const { logger } = this.#environment.host
      logger.error('metadata log could not be closed cleanly', { error: error.message })
      this.#log.abandon()
      // The shutdown must not count as clean, so that the next start recovers the log.
      this.#environment.unclosed.add(this.#directory)
    }
  }

  // Repairing

  async findDamage(): Promise<string | null> {
    const found = await new TimeBudget(this.#environment.host, 'background', 'metadata log check').run(
      cancellable(() => !this.#isClosed, this.#verify()),
    )
    return found === CANCELLED ? null : found
  }

  findDamageNow(): string | null {
    return this.#isClosed || this.#log.size > MAX_BLOCKING_CHECK_SIZE ? null : runBlocking(this.#verify())
  }

  *#verify(): Coroutine<string | null> {
    const { disk } = this.#environment.host
    const directory = this.#directory
    // A new directory in place of a disk that is gone would hide that loss from the next start.
    if (!disk.exists(directory) && !disk.exists(`${parentOf(directory)}/${META_PROPERTIES}`)) {
      throw new DiskError('missing', parentOf(directory), 'the log directory is gone')
    }
    try {
      readQuorumState(disk, directory)
      if (readTextFile(disk, `${directory}/${PARTITION_METADATA}`)?.includes(METADATA_TOPIC_ID) === false) {
        return `${directory}/${PARTITION_METADATA} is damaged`
      }
      for (const id of this.#snapshots) {
        if (!isSnapshotSound(disk, directory, id))
          return `${directory}/${snapshots.snapshotFileName(id)} is damaged or missing`
        yield
      }
      yield* verifySegments(disk, this.#log)
      return null
    } catch (error) {
      if (isDamage(error)) return error.message
      throw error
    }
  }

  /** It blocks the event loop, so that nothing is appended meanwhile. The snapshot commits all that it has. */
  rewrite(image: MetadataImage, done: (error: Error | null, size: number) => void): void {
    const { disk, clock } = this.#environment.host
    const id = { endOffset: image.offset + 1, epoch: image.epoch }
    if (id.endOffset !== this.logEndOffset)
      throw new Error(`assertion: the image ends at ${id.endOffset}, the log at ${this.logEndOffset}`)
    const bytes = concat([
      ...snapshots.snapshotBatches(recordsOf(image), id.epoch, image.timestamp, clock.now(), this.#voters),
    ])
    const draft = `${this.#directory}/${DRAFT}`
    let isAbandoned = false
    try {
      disk.makeDirectory(this.#directory)
      disk.syncDirectory(parentOf(this.#directory))
      removeRetired(disk, this.#directory)
      writeDraft(disk, draft, bytes)
      this.#log.abandon()
      isAbandoned = true
      this.#restartWith(draft, id)
    } catch (error) {
      if (!(error instanceof DiskError || error instanceof StorageFault)) throw error
      if (isAbandoned) {
        this.#environment.unclosed.add(this.#directory)
        this.listener.onFailed(error, true)
      }
      done(error, 0)
      return
    }
    this.#committed()
    done(null, bytes.length)
  }

  #restartWith(draft: string, id: SnapshotId): void {
    const { disk } = this.#environment.host
    const directory = this.#directory
    const name = snapshots.snapshotFileName(id)
    if (disk.exists(`${directory}/${name}`) && !isSnapshotSound(disk, directory, id)) retire(disk, directory, name)
    disk.rename(draft, `${directory}/${name}`)
    disk.syncDirectory(directory)
    replaceFile(disk, directory, segmentFileName(id.endOffset, LOG_SUFFIX), '')
    retireBelow(disk, directory, id.endOffset)
    replaceFile(disk, directory, PARTITION_METADATA, topicIdText(METADATA_TOPIC_ID))
    this.#writeQuorumState(this.leaderEpoch)
    this.#snapshots = snapshots.listSnapshots(disk, directory)
    this.#log = this.#openLog(id.endOffset, false)
    this.#listen(-1)
  }

  // Starting

  /** Returns whether it has retired damaged files, which it does if the newest snapshot has replaced them. */
  #checkFiles(): boolean {
    const { disk, logger } = this.#environment.host
    const { directory, cleanShutdown } = this.#options
    const found = snapshots.listSnapshots(disk, directory)
    const committedOffset = found.at(-1)?.endOffset ?? 0
    try {
      checkMetadataLog(disk, directory, { cleanShutdown, logStartOffset: logStartOf(found), committedOffset })
      return false
    } catch (error) {
      const goesOn = committedOffset > 0 && disk.exists(`${directory}/${segmentFileName(committedOffset, LOG_SUFFIX)}`)
      if (!isDamage(error) || !goesOn || !isSnapshotSound(disk, directory, found.at(-1)!)) throw error
      checkMetadataLog(disk, directory, { cleanShutdown, logStartOffset: committedOffset, committedOffset })
      logger.warn('the metadata log is damaged below its snapshot, and begins there now', { offset: committedOffset })
      retireBelow(disk, directory, committedOffset)
      return true
    }
  }

  #openLog(logStartOffset: number, cleanShutdown: boolean): Log {
    const { environment, directory, segmentBytes, setAside } = this.#options
    return Log.open({
      spendsReserve: 'metadata',
      environment,
      directory,
      topic: METADATA_TOPIC,
      partition: 0,
      topicId: METADATA_TOPIC_ID,
      config: {
        ...defaultLogConfig,
        segmentBytes,
        maxMessageBytes: MAX_BATCH_SIZE,
        retentionMs: UNLIMITED,
        cleanupPolicy: [],
      },
      logStartOffset,
      cleanShutdown,
      ...(setAside && { setAside }),
    })
  }

  /** `epochStartOffset` is -1 if a snapshot has the first record of this epoch. */
  #listen(epochStartOffset: number): void {
    this.#log.listener = {
      onWritten() {},
      onDurable: () => this.#committed(),
      // Without the first record of its epoch this leader can commit nothing, and only a restart writes that again.
      onFailed: (error) =>
        this.listener.onFailed(error, this.#log.isOffline || this.#log.logEndOffset <= epochStartOffset),
    }
  }

  /** Writes the voters and the features of a new cluster, as Kafka's storage tool does. */
  #format(): void {
    const { disk, clock } = this.#environment.host
    const now = clock.now()
    const batches = snapshots.snapshotBatches(featureRecords(), 0, now, now, this.#self)
    const name = snapshots.snapshotFileName(BOOTSTRAP_SNAPSHOT)
    replaceFile(disk, this.#directory, name, concat([...batches]))
    replaceFile(disk, this.#directory, PARTITION_METADATA, topicIdText(METADATA_TOPIC_ID))
  }

  /** A log that ends below the newest snapshot has nothing that the snapshot lacks, and restarts at its end offset. */
  #startAfterSnapshot(): void {
    const latest = this.latestSnapshot
    if (latest === null || this.#log.logEndOffset >= latest.endOffset) return
    const { logger } = this.#environment.host
    logger.warn('metadata log ends below its snapshot and restarts at the end of the snapshot', {
      logEndOffset: this.#log.logEndOffset,
      ...latest,
    })
    this.#log.truncateFullyAndStartAt(latest.endOffset)
  }

  /**
   * The snapshots by end offset, of which the newest is readable. A damaged snapshot is deleted only if an older one or
   * the log can replace it.
   */
  #readableSnapshots(): SnapshotId[] {
    const { disk, logger } = this.#environment.host
    const found = snapshots.listSnapshots(disk, this.#directory)
    const damaged: SnapshotId[] = []
    while (found.length > 0 && snapshots.readSnapshotFile(disk, this.#directory, found.at(-1)!) === null) {
      damaged.push(found.pop()!)
    }
    const isReplaced = (found.at(-1)?.endOffset ?? 0) >= this.logStartOffset
    for (const id of damaged) {
      logger.error('metadata snapshot is damaged', { ...id, isReplaced })
      if (isReplaced) snapshots.removeSnapshotFile(disk, this.#directory, id)
    }
    return found
  }

  /** The next recovery assumes that all records before a leader's first one were fsynced (log-check.ts). */
  #syncRecovered(): void {
    const { durableEndOffset, logEndOffset, segments } = this.#log
    if (durableEndOffset === logEndOffset) return
    for (const segment of segments) syncFile(this.#environment.host.disk, segment.path(LOG_SUFFIX))
  }

  /** Starts an epoch above all earlier ones, and makes it durable before any record is written in it. */
  #beginEpoch(latestEpoch: number): number {
    const epoch = Math.max(latestEpoch, this.#log.latestEpoch, this.latestSnapshot?.epoch ?? 0) + 1
    this.#writeQuorumState(epoch)
    return epoch
  }

  #writeQuorumState(epoch: number): void {
    const { disk, logger } = this.#environment.host
    const leader = { leaderId: this.nodeId, leaderEpoch: epoch, votedId: -1 }
    const state =
      this.#voters === null
        ? { clusterId: '', ...leader, appliedOffset: 0, currentVoters: [{ voterId: this.nodeId }], data_version: 0 }
        : { ...leader, votedDirectoryId: ZERO_UUID, data_version: 1 }
    const write = () => replaceFile(disk, this.#directory, QUORUM_STATE, JSON.stringify(state))
    try {
      this.#environment.space.spendOn(parentOf(this.#directory), 'metadata', write)
    } catch (error) {
      if (!isNoSpace(error)) throw error
      // This is safe: a sole voter has cast no vote for another, and the next start finds the epoch in the log.
      logger.warn(`the disk is full: ${QUORUM_STATE} is not updated`, { error: error.message })
    }
  }

  #becomeLeader(isNew: boolean): void {
    const voters = isNew && this.#voters !== null ? snapshots.voterRecords(this.#voters) : []
    this.#appendBatch([leaderChangeRecord(this.nodeId), ...voters], true)
  }

  /** Voters change by control records in snapshots and in the log; the last one counts. */
  #findVoters(): void {
    const latest = this.latestSnapshot
    const parts: Uint8Array[] = []
    const bytes = latest === null ? null : this.readSnapshot(latest)
    if (bytes !== null) parts.push(bytes)
    const from =
      bytes === null || latest === null ? this.logStartOffset : Math.max(latest.endOffset, this.logStartOffset)
    this.replay(from, (batches) => parts.push(batches))
    this.#voters = readVoters(parts) ?? this.#voters
  }

  /** Refuses the directory of one of several voters: alone it would commit records that the others do not have. */
  #refuseOtherVoters(statedIds: readonly number[]): void {
    const ids = this.#voters === null ? statedIds : this.#voters.voters.map(({ voterId }) => voterId)
    if (ids.every((id) => id === this.nodeId)) return
    const found = `belongs to the quorum of nodes ${ids.join(', ')}, of which one alone must not go on`
    const advice =
      this.#voters === null
        ? `if the others are gone for good, remove ${QUORUM_STATE} there`
        : 'remove the others there with kafka-metadata-quorum first'
    throw new StorageFault(this.#directory, `${found}; run milena cluster move-from-kraft on every node, or ${advice}`)
  }
}

/** The log start offset: the end of the oldest retained snapshot, once SNAPSHOTS_KEPT snapshots exist. */
function logStartOf(found: readonly SnapshotId[]): number {
  const kept = found.filter((one) => one.endOffset > 0).slice(-SNAPSHOTS_KEPT)
  return kept.length < SNAPSHOTS_KEPT ? 0 : kept[0]!.endOffset
}

function verifyBatches(directory: string, bytes: Uint8Array): void {
  const cursor = cursorOver(bytes)
  while (cursor.next()) {
    if (cursor.verifyCrc()) continue
    throw new StorageFault(
      directory,
      `is damaged: the checksum of the batch at offset ${cursor.baseOffset} does not match`,
    )
  }
}

interface QuorumState {
  readonly leaderEpoch: number
  /** The voters of a static quorum; a dynamic quorum records its voters in the log. */
  readonly voterIds: readonly number[]
}

export function readQuorumState(disk: Disk, directory: string): QuorumState {
  const path = `${directory}/${QUORUM_STATE}`
  const text = readTextFile(disk, path)
  if (text === null) return { leaderEpoch: 0, voterIds: [] }
  const state: { leaderEpoch?: unknown; currentVoters?: unknown } | null = tryJson(text) ?? null
  if (typeof state?.leaderEpoch === 'number') {
    const voters: readonly { voterId: number }[] = Array.isArray(state.currentVoters) ? state.currentVoters : []
    return { leaderEpoch: state.leaderEpoch, voterIds: voters.map(({ voterId }) => voterId) }
  }
  // A single node finds the epoch in its log as well.
  throw new StorageFault(path, 'is damaged: it states no leaderEpoch; remove it, and it is rebuilt from the log')
}

function concat(chunks: readonly Uint8Array[]): Uint8Array {
  const whole = new Uint8Array(chunks.reduce((size, chunk) => size + chunk.length, 0))
  let position = 0
  for (const chunk of chunks) {
    whole.set(chunk, position)
    position += chunk.length
  }
  return whole
}
