// This broker's replica of one partition, and the only door to its Log. Anyone may read; only the current role writes.
//
//                ┌──▶ Leader (leader.ts)        appends for producers, tracks the ISR, moves the high watermark
//   metadata ────┼──▶ Follower (follower.ts)    copies the leader's log
//                └──▶ no role                   the partition has no leader, or this replica is closed

import { queueMicrotask } from '../../host/scheduling/microtask.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { type AppendResult, appendError } from '../../storage/log/append/append-result.ts'
import type { AppendOrigin } from '../../storage/log/append/append-validator.ts'
import type { Log } from '../../storage/log/log.ts'
import type { LogConfig } from '../../storage/log/log-config.ts'
import type { LogListener } from '../../storage/log/log-options.ts'
import type { RemoteTier } from '../../storage/log/remote-tier.ts'
import type { Hold } from '../../storage/log/removal/holds.ts'
import type { PartitionImage } from '../metadata/image.ts'
import { Follower } from './follower/follower.ts'
import type { Assignment } from './leader/isr.ts'
import { ACKS_ALL, Leader, type OffsetWaiter } from './leader/leader.ts'
import type { AppendPause } from './log-dirs/replica-move.ts'
import type { DescribeLeader, Replica, ReplicaContext } from './role.ts'
import { OffsetQueue } from './waiting/offset-queue.ts'
import { type PartitionWatcher, Watchers } from './waiting/watchers.ts'

/** In a request: the client does not know the leader epoch. */
export const NO_LEADER_EPOCH = -1

type Offsets = 'logStartOffset' | 'lastStableOffset' | 'highWatermark' | 'writtenEndOffset' | 'logEndOffset'
type Tiers = 'remote' | 'earliestOffset' | 'isLoaded'
type Copies = 'readStored' | 'readStoredToSend' | 'readUndeleted' | 'readSync'
type Reads = 'read' | 'readToSend' | 'abortedTransactions' | 'offsetForTimestamp' | 'offsetOfMaxTimestamp'
type DiskState = 'appendLimit' | 'durableEndOffset' | 'isSyncing' | 'isSyncQueued' | 'writeFailure'
type Epochs = 'endOffsetForEpoch' | 'epochForOffset'
type Facts = Names | 'directory' | 'config' | 'size' | 'segments' | 'isOffline' | 'producers' | 'cipher' | 'damage'
type Names = 'topic' | 'partition'
type Compaction = 'cleanedOffset' | 'purgedOffset' | 'holds'

/** A log without the means to append, truncate or move an offset. */
export type ReadableLog = Readonly<
  Pick<Log, Offsets | Tiers | Reads | Copies | Epochs | Facts | DiskState | Compaction | 'recoveryReport' | 'isRetry'>
>

/** The state that a Partition shares with its role, and with nobody else. */
class LocalReplica implements Replica {
  readonly topic: string
  readonly topicId: string
  readonly index: number
  readonly broker: ReplicaContext
  log: Log
  pause: AppendPause | null = null
  isInSync = false
  isPartialCopy = false
  /** Bytes appended since the start, and how many of them are visible: a fetch's minimum size counts the difference. */
  appendedSize = 0
  visibleSize = 0
  /** appendedSize after each append that is not visible yet; null while there is none. */
  invisible: OffsetQueue<number> | null = null
  consumers: Watchers | null = null
  /** The fetches of followers, which wait for writes too. */
  followers: Watchers | null = null
  onActive: (() => void) | null = null
  #idleWatchers: Watchers | null = null

  constructor(topicId: string, log: Log, broker: ReplicaContext) {
    this.topic = log.topic
    this.topicId = topicId
    this.index = log.partition
    this.log = log
    this.broker = broker
  }

  get idleWatchers(): Watchers {
    this.#idleWatchers ??= new Watchers()
    return this.#idleWatchers
  }

  activate(): void {
    const { onActive } = this
    this.onActive = null
    onActive?.()
  }

  wake(): void {
    this.activate()
    this.#idleWatchers?.notify()
  }

  onAppended(size: number): void {
    this.wake()
    this.appendedSize += size
    this.invisible ??= new OffsetQueue()
    this.invisible.push(this.log.logEndOffset, this.appendedSize)
  }

  raiseHighWatermark(offset: number): void {
    const { log } = this
    if (offset <= log.highWatermark) return
    if (offset > log.writtenEndOffset) {
      throw new Error(`assertion: high watermark ${offset} above written ${log.writtenEndOffset} of ${log.directory}`)
    }
    log.updateHighWatermark(offset)
    for (;;) {
      const size = this.invisible?.shiftUpTo(offset)
      if (size === undefined) break
      this.visibleSize = Math.max(this.visibleSize, size)
    }
    if (this.invisible?.isBare) this.invisible = null
    this.wake()
    this.consumers?.notify()
    this.followers?.notify()
  }
}

export class Partition implements LogListener {
  readonly topic: string
  readonly topicId: string
  readonly index: number
  /** For metrics, since the start: what producers appended here, and what consumers fetched. */
  recordsIn = 0
  bytesIn = 0
  bytesOut = 0
  readonly #replica: LocalReplica
  #remote: RemoteTier | null = null
  #leaderEpoch = -1
  #leader: Leader | null = null
  #follower: Follower | null = null
  /** Copies records from another replica, while this one has been elected but does not lead yet. */
  #copier: Follower | null = null
  #closeError: number = ErrorCode.NONE
  #isIsrFull = false
  #holds: readonly Hold[] = []

  constructor(topicId: string, log: Log, broker: ReplicaContext, isPartialCopy = false) {
    this.#replica = new LocalReplica(topicId, log, broker)
    this.#replica.isPartialCopy = isPartialCopy
    this.topic = log.topic
    this.topicId = topicId
    this.index = log.partition
    log.listener = this
  }

  get log(): ReadableLog {
    return this.#replica.log
  }

  /** Set at the end of a move between log directories. An append ends it, so `log` may be another one afterwards. */
  get pause(): AppendPause | null {
    return this.#replica.pause
  }

  set pause(pause: AppendPause | null) {
    this.#replica.pause = pause
  }

  /** Set by broker/tiering/ while this broker leads a tiered partition. */
  get remote(): RemoteTier | null {
    return this.#remote
  }

  set remote(remote: RemoteTier | null) {
    this.#remote = remote
    this.#replica.wake()
  }

  /** The same object for as long as this broker leads without a break, across leader epochs. */
  get leader(): Leader | null {
    return this.#leader
  }

  get follower(): Follower | null {
    return this.#follower
  }

  get isLeader(): boolean {
    return this.#leader !== null
  }

  /** -1 before the first metadata. */
  get leaderEpoch(): number {
    return this.#leaderEpoch
  }

  /** Deleted, reassigned away, or in a log directory that has failed. */
  get isClosed(): boolean {
    return this.#closeError !== ErrorCode.NONE
  }

  /** Why a request that needs the leader cannot be served here. */
  get notLeaderError(): number {
    return this.isClosed ? this.#closeError : ErrorCode.NOT_LEADER_OR_FOLLOWER
  }

  get highWatermark(): number {
    return this.#replica.log.highWatermark
  }

  /** Leader.committedOffset; without leadership nothing is promised beyond the log's start. */
  get committedOffset(): number {
    return this.#leader?.committedOffset ?? this.log.logStartOffset
  }

  /** A running count of visible bytes; only differences mean something. */
  get visibleSize(): number {
    return this.#replica.visibleSize
  }

  /** Checks the role, and a request's idea of the leader epoch (KIP-320). */
  accessError(currentLeaderEpoch: number, allowsFollower = false): number {
    if (this.#leader === null && (!allowsFollower || this.#follower === null)) return ErrorCode.NOT_LEADER_OR_FOLLOWER
    if (currentLeaderEpoch === NO_LEADER_EPOCH || currentLeaderEpoch === this.#leaderEpoch) return ErrorCode.NONE
    return currentLeaderEpoch < this.#leaderEpoch ? ErrorCode.FENCED_LEADER_EPOCH : ErrorCode.UNKNOWN_LEADER_EPOCH
  }

  /** Takes the role that the metadata gives this broker. Returns whether the leader epoch has changed. */
  apply(state: Assignment & Pick<PartitionImage, 'leader'>): boolean {
    const { leader: leaderId, leaderEpoch } = state
    if (this.isClosed || leaderEpoch < this.#leaderEpoch) {
      const was = this.isClosed ? 'is closed' : `is in epoch ${this.#leaderEpoch}`
      throw new Error(`assertion: ${this.topic}-${this.index} ${was}, and gets epoch ${leaderEpoch}`)
    }
    // This comes first, so that no later request of a session counts as a fetch in the epoch that ends here.
    this.#replica.wake()
    const isFirst = this.#leaderEpoch < 0
    const isNewEpoch = leaderEpoch !== this.#leaderEpoch
    this.#leaderEpoch = leaderEpoch
    this.#isIsrFull = state.replicas.every((id) => state.isr.includes(id))
    const { broker } = this.#replica
    this.#replica.isInSync = leaderId >= 0 && state.isr.includes(broker.nodeId)
    if (leaderId === broker.nodeId) {
      if (this.#leader === null) this.#dropRole(ErrorCode.NOT_LEADER_OR_FOLLOWER)
      this.#leader ??= new Leader(this.#replica, state, isFirst)
      this.#leader.update(state)
    } else if (isNewEpoch) {
      this.#dropRole(ErrorCode.NOT_LEADER_OR_FOLLOWER)
      if (leaderId >= 0) this.#follower = new Follower(this.#replica, leaderId, leaderEpoch, broker.describeLeader)
    }
    if (isNewEpoch) this.#notifyAll()
    return isNewEpoch
  }

  /** For a replica without a role (catch-up.ts). The next role ends this follower too. */
  beginCatchUp(sourceId: number, describeSource: DescribeLeader): Follower {
    if (this.#role !== null) throw new Error(`assertion: ${this.topic}-${this.index} copies while it has a role`)
    this.#copier = new Follower(this.#replica, sourceId, this.#leaderEpoch, describeSource)
    return this.#copier
  }

  endCatchUp(): void {
    const copier = this.#copier
    this.#copier = null
    copier?.end()
  }

  /** Whatever waits on the partition fails with `errorCode`. The log is its directory's to close or delete. */
  close(errorCode: number): void {
    this.#replica.wake()
    this.#closeError = errorCode
    this.#dropRole(errorCode)
    this.#notifyAll()
  }

  /** Validates, assigns offsets and queues the write; the log owns `records` from now on. Errors are values. */
  appendAsLeader(records: Uint8Array, origin: AppendOrigin, requiredAcks: number = ACKS_ALL): AppendResult {
    this.#replica.pause?.end()
    if (this.#leader === null) {
      return appendError(ErrorCode.NOT_LEADER_OR_FOLLOWER, `${this.topic}-${this.index} is not led by this broker`)
    }
    const result = this.#leader.append(records, origin, requiredAcks)
    if (result.errorCode === ErrorCode.NONE && !result.duplicate) {
      this.recordsIn += result.lastOffset - result.baseOffset + 1
      this.bytesIn += records.length
    }
    return result
  }

  /** Notifies the waiter once everything below `endOffset` is written; at once if it already is. */
  whenWritten(endOffset: number, waiter: OffsetWaiter): void {
    if (this.#leader === null) waiter.onOffset(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    else this.#leader.whenWritten(endOffset, waiter)
  }

  /** As whenWritten, once everything below `endOffset` is on every in-sync replica and, by default, fsynced there. */
  whenCommitted(endOffset: number, waiter: OffsetWaiter): void {
    if (this.#leader === null) waiter.onOffset(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    else this.#leader.whenCommitted(endOffset, waiter)
  }

  /** Fsyncs what was appended with acks 0 or 1, so that committedOffset catches up with the high watermark. */
  requestSync(): void {
    this.#replica.log.requestSync()
  }

  /**
   * Moves the log start offset up to `offset`, which is not above the high watermark. Followers follow. A tiered log
   * keeps what no restore point has, unless RemoteTier.deleteBefore has given it up. Records that must not be
   * served from the disk need only be uploaded (`endOffset`), because they may be what holds the restore points up.
   */
  deleteRecordsBefore(offset: number, bound: 'evictableOffset' | 'endOffset' = 'evictableOffset'): void {
    if (this.#leader === null) throw new Error(`assertion: ${this.topic}-${this.index} deletes without leading`)
    this.#replica.log.deleteRecordsBefore(Math.min(offset, this.remote?.[bound] ?? offset))
    this.#replica.followers?.notify()
  }

  /** For an elected replica without a role, whose log does not continue the bucket's records. Throws DiskError. */
  startLocallyAt(offset: number, keepsTail: boolean): void {
    if (this.#role !== null) throw new Error(`assertion: ${this.topic}-${this.index} restarts while it has a role`)
    const replica = this.#replica
    if (keepsTail) {
      replica.raiseHighWatermark(offset)
      replica.log.deleteRecordsBefore(offset)
    } else {
      replica.broker.beforeTruncation(replica)
      replica.log.truncateFullyAndStartAt(offset)
    }
  }

  /** A read from the bucket has ended, for which a fetch may wait. */
  onRemoteLoaded(): void {
    this.#replica.consumers?.notify()
  }

  reconfigure(config: LogConfig): void {
    const { log } = this.#replica
    const changesFlush = config.flushOnAcksAll !== log.config.flushOnAcksAll
    log.config = config
    this.#replica.wake()
    // Requests that wait were appended without asking for the fsync that they now need.
    if (changesFlush) log.requestSync()
    this.#leader?.update(null)
  }

  /** The log has moved to another directory, or a copy has replaced it. All records of the new log are durable. */
  replaceLog(log: Log): void {
    log.listener = this
    log.producers.inheritAwaited(this.#replica.log.producers)
    this.#replica.log = log
    this.#replica.wake()
    const notify = (): void => {
      this.#leader?.update(null)
      this.onWritten()
    }
    // An append may be ending the pause, and those who wait for earlier records must not run within it.
    if (this.pause === null) notify()
    else queueMicrotask(notify)
  }

  watch(watcher: PartitionWatcher, isFollower = false): void {
    if (isFollower) {
      this.#replica.followers ??= new Watchers()
      this.#replica.followers.add(watcher)
    } else {
      this.#replica.consumers ??= new Watchers()
      this.#replica.consumers.add(watcher)
    }
  }

  unwatch(watcher: PartitionWatcher, isFollower = false): void {
    const watchers = isFollower ? this.#replica.followers : this.#replica.consumers
    watchers?.remove(watcher)
  }

  /**
   * Those who skip the partition until its offsets, its role, its ISR or its log change. They may be notified in the
   * middle of the change, so they only note that they have to look again.
   */
  get idleWatchers(): Watchers {
    return this.#replica.idleWatchers
  }

  /** For ActivePartitions alone. `onActive` is called once. */
  whenActive(onActive: () => void): void {
    this.#replica.onActive = onActive
  }

  onChanged(): void {
    this.#replica.wake()
  }

  mayDefer(): boolean {
    return this.#role?.mayDefer() ?? false
  }

  onWritten(): void {
    this.#replica.followers?.notify()
    this.#role?.onWritten()
  }

  onDurable(): void {
    this.#role?.onDurable()
  }

  onFailed(): void {
    this.#replica.wake()
    this.#replica.invisible?.takeAbove(this.log.logEndOffset)
    this.#replica.followers?.notify()
    this.#role?.onFailed()
  }

  onDamaged(): void {
    this.#replica.broker.onDamaged(this.#replica)
  }

  /**
   * A follower knows only its metadata, which may be stale. If it removes a tombstone too early and leads later, the
   * replica that missed the tombstone copies the log from its start (follower.ts).
   */
  get holds(): readonly Hold[] {
    const areAllInSync = this.#isIsrFull && (this.#leader?.mayPurge() ?? this.#follower !== null)
    return areAllInSync ? this.#holds : [...this.#holds, { reason: 'replica', purging: 0 }]
  }

  /** The hold lasts until the returned function is called. */
  hold(hold: Hold): () => void {
    const own = { ...hold }
    this.#holds = [...this.#holds, own]
    return () => {
      this.#holds = this.#holds.filter((one) => one !== own)
    }
  }

  get #role(): Leader | Follower | null {
    return this.#leader ?? this.#follower ?? this.#copier
  }

  #dropRole(errorCode: number): void {
    const [leader, follower] = [this.#leader, this.#follower]
    this.#leader = null
    this.#follower = null
    leader?.resign(errorCode)
    follower?.end()
    this.endCatchUp()
  }

  #notifyAll(): void {
    this.#replica.consumers?.notify()
    this.#replica.followers?.notify()
  }
}
