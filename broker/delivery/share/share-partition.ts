// A partition as one share group sees it, on the broker that leads it: its records in flight, the state that is kept of
// them, the locks that time out, the fetches that wait for records.
//
//   loading ──▶ active ──▶ fenced      fenced: the partition is led elsewhere or gone, or the group's offsets were
//      └───────────────────▶ ┘         set anew. Whoever comes next begins with what is kept (share-partitions.ts).
//
// Source: SharePartition of Apache Kafka.

import { DiskError } from '../../../host/disk.ts'
import type { Host, Timer } from '../../../host/host.ts'
import type { MemoryPool } from '../../../host/memory/memory-pool.ts'
import { every } from '../../../host/scheduling/every.ts'
import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import { ARCHIVED, isReservedGroupId, RENEW, type StateBatch } from '../../../protocol/share-record-state.ts'
import type { Removals } from '../../../protocol/share-removals.ts'
import { isSubscriber, owningGroup, SUBSCRIBER_IDLE_MS } from '../../../protocol/subscribers.ts'
import type { ShareKey } from '../../coordinator/share/share-machine.ts'
import type { ReadResponse, StateResponse, StateWrite } from '../../coordinator/share/share-state-events.ts'
import { readFailed } from '../../coordinator/share/share-state-events.ts'
import { hasExpiringRecords } from '../../metadata/derived-topics.ts'
import type { Partition } from '../../replication/partition.ts'
import type { CancelledRecords } from '../cancel/cancelled-records.ts'
import type { CopySender } from '../copy/copy-sender.ts'
import { type AuthorityLink, Limiter } from '../limits/limiter.ts'
import type { DeadLetters } from './dead-letters/dead-letters.ts'
import { Outbox } from './dead-letters/outbox.ts'
import { DeliveryRules } from './delivery-rules.ts'
import { DeliveryWrites } from './delivery-writes.ts'
import { Expiry, type ExpiryPass } from './expiry/expiry.ts'
import { RemovalTracker } from './expiry/removal-tracker.ts'
import type { Acknowledgement } from './in-flight/acknowledgement.ts'
import { InFlightRecords } from './in-flight/in-flight-records.ts'
import type { InFlightRun } from './in-flight/in-flight-run.ts'
import { queueStateBatches, stateBatches } from './in-flight/stored-runs.ts'
import { EARLIEST, initialOffset } from './initial-offset.ts'
import { LeaderLease } from './leader-lease.ts'
import { RecordOrders } from './order/record-orders.ts'
import type { ShareGroupSettings } from './share-group-settings.ts'
import type { SnapshotRoom } from './snapshot-room.ts'

/** Persists delivery state. A call resolves when the state is durable. */
export interface SharePersister {
  read(key: ShareKey, leaderEpoch: number): Promise<ReadResponse>
  write(key: ShareKey, asked: StateWrite): Promise<StateResponse>
}

/** Waits for records that may be acquired. */
export interface ShareWaiter {
  onShareProgress(): void
}

export interface SharePartitionOptions {
  readonly host: Host
  readonly key: ShareKey
  readonly partition: Partition
  readonly persister: SharePersister
  readonly deadLetters: DeadLetters
  readonly copySender: CopySender
  readonly snapshotRoom: SnapshotRoom
  readonly authorityLink: AuthorityLink
  /** For the records in flight and the look-ahead of all share partitions of the broker. */
  readonly memory: MemoryPool
  /** Only queue groups leave out cancelled records. */
  readonly cancelled: CancelledRecords
  readonly settings: () => ShareGroupSettings
  /** Called when the share partition is fenced. */
  readonly onFenced: (partition: SharePartition) => void
}

export type AcknowledgeDone = (errorCode: number, errorMessage: string | null) => void

/** Runs that are pending, and who waits until they are durable. */
interface PendingChange {
  readonly changed: readonly InFlightRun[]
  readonly done: AcknowledgeDone
}

/** A first guess of how large records are, until some were seen. */
const RECORD_SIZE = 1024

/** How soon the start offset is persisted after it has passed records that were not for the group. */
const SKIPPED_WRITE_MS = 1000

/** A coordinator on another broker refuses more than 20,000. */
const MAX_WRITE_BATCHES = 5000

/** The coordinator deletes a subscriber's state unless it is written, even while the subscriber waits for records. */
const KEEP_ALIVE_MS = SUBSCRIBER_IDLE_MS / 7

/** Returned in place of an offset that could not be read from disk. */
export const UNREADABLE = -1

export class SharePartition {
  readonly key: ShareKey
  readonly partition: Partition
  readonly #options: SharePartitionOptions
  /** The leader epoch used to read and write the state. The partition's own epoch may move on. */
  readonly leaderEpoch: number
  /** Only in the simulation. */
  readonly rules: DeliveryRules | undefined
  readonly #lease: LeaderLease
  /** null unless the partition is a queue's. */
  #expiry: Expiry | null = null
  /** Set before the records. */
  #tracker: RemovalTracker | null = null
  #stateEpoch = 0
  #records: InFlightRecords | null = null
  /** Set together with the records. */
  outbox: Outbox | null = null
  #orders: RecordOrders | null = null
  #limiter: Limiter | null = null
  /** Set once it is fenced. */
  #errorCode: number = ErrorCode.NONE
  /** A fetch is reading from disk. A second one would read the same records. */
  isReading = false
  /** The recent average size of a record, in bytes. */
  recordSize = RECORD_SIZE
  /** The records that consumers without a session have acquired since the state was loaded. */
  deliveredCount = 0
  /** The responses to such consumers that were undone, and whose undoing is still being written. */
  undoingCount = 0
  /** The log's end offset when the load began. No earlier leader or process has delivered a record from there on. */
  readonly endAtLoad: number
  readonly #waiters = new Set<ShareWaiter>()
  /** A flush of the visible records is in flight. */
  #isFlushRequested = false
  /** The number of state writes and dead letter writes in flight. */
  #openCount = 0
  /** Changes that will share one write. Together they count as one in `#openCount`. */
  #unwritten: PendingChange[] = []
  /** The offsets whose locks that write persists too. */
  readonly #unwrittenLocks: number[] = []
  /** The group has no session left. The share partition is evicted once no write is in flight. */
  #isEvicting = false
  #lockTimer: Timer | null = null
  #lockTimerAt = 0
  #skippedTimer: Timer | null = null
  #deliveries: DeliveryWrites | null = null
  #leaveHandOvers: (() => void) | undefined
  #keepAliveTimer: Timer | null = null
  /** The broker has loaded it for its own work, and no consumer has come since. */
  isUnattended = false
  /** Postpones the eviction while consumers without a session may hold locks. */
  #retainedUntilMs = 0

  constructor(options: SharePartitionOptions) {
    this.#options = options
    this.key = options.key
    this.partition = options.partition
    this.leaderEpoch = options.partition.leaderEpoch
    this.endAtLoad = options.partition.log.logEndOffset
    this.rules = options.host.verify && new DeliveryRules(options.host.verify, options.partition)
    this.#lease = new LeaderLease(options.host)
    this.#load().catch((error: unknown) => this.#onBug('cannot load the delivery state', error))
  }

  /** Null: it is not loaded yet, or fenced. */
  get records(): InFlightRecords | null {
    return this.#errorCode === ErrorCode.NONE ? this.#records : null
  }

  /** Null whenever `records` is. */
  get orders(): RecordOrders | null {
    return this.#errorCode === ErrorCode.NONE ? this.#orders : null
  }

  /** Null whenever `records` is, and for a group without limits. Each change of the limits brings a new one. */
  get limiter(): Limiter | null {
    const limits = this.records === null ? null : this.settings.limits
    if (limits?.signature === this.#limiter?.limits.signature) return this.#limiter
    this.#limiter?.close()
    const { host, authorityLink } = this.#options
    this.#limiter =
      limits && new Limiter(host, authorityLink, this, (error) => this.#onBug('cannot get permits', error))
    return this.#limiter
  }

  /** The error that it was fenced with; NONE while it is loading or active. */
  get errorCode(): number {
    return this.#errorCode
  }

  /** Changes when the group's offsets are reset. Valid once the state is loaded. */
  get stateEpoch(): number {
    return this.#stateEpoch
  }

  get settings(): ShareGroupSettings {
    return this.#options.settings()
  }

  /**
   * Members get the records below this offset; UNREADABLE if it cannot be read from disk. Records that a power loss
   * could remove are excluded: their acknowledgements are durable, and would apply to the records that replace them.
   */
  get readableEnd(): number {
    const { log, committedOffset } = this.partition
    if (!this.settings.readCommitted) return committedOffset
    try {
      return Math.min(log.lastStableOffset, committedOffset)
    } catch (error) {
      if (error instanceof DiskError) return UNREADABLE
      throw error
    }
  }

  /** Called when a fetch waits: records produced with acks=1 cannot be delivered until they are durable. */
  requestFlush(): void {
    const { partition } = this
    const end = partition.log.highWatermark
    if (this.#isFlushRequested || partition.committedOffset >= end) return
    this.#isFlushRequested = true
    const onOffset = (errorCode: number) => {
      this.#isFlushRequested = false
      if (errorCode === ErrorCode.NONE) this.wake()
    }
    partition.whenCommitted(end, { onOffset })
    partition.requestSync()
  }

  /** Whether a fetch from `offset` must call `verifyLeadership` first. Only another replica can become the leader. */
  mayBeReplaced(offset: number): boolean {
    const { leader } = this.partition
    if (!this.settings.isQueue || leader?.isr.replicas.length === 1) return false
    return !this.#lease.covers(leader?.earliestAppendMs(offset) ?? Number.NEGATIVE_INFINITY)
  }

  verifyLeadership(records: InFlightRecords): Promise<boolean> {
    return this.#lease.verify((done) => this.#write(records, [], ({ errorCode }) => done(errorCode === ErrorCode.NONE)))
  }

  addWaiter(waiter: ShareWaiter): void {
    this.#waiters.add(waiter)
  }

  removeWaiter(waiter: ShareWaiter): void {
    this.#waiters.delete(waiter)
  }

  async #load(): Promise<void> {
    const { settings, cancelled } = this.#options
    const { errorCode, errorMessage, startOffset, stateEpoch, batches, removals } = await this.#read()
    if (this.#errorCode !== ErrorCode.NONE) return
    if (errorCode !== ErrorCode.NONE) {
      this.#log('cannot read the delivery state', errorCode, errorMessage)
      // ShareFetch has no error for an unavailable coordinator, only one for a change of leader.
      // A queue's groups have no state in a new partition until they are started there, a moment later.
      const isUnstarted = errorCode === ErrorCode.INVALID_REQUEST && this.settings.isQueue
      const isTransient = isUnstarted || clientError(errorCode) === ErrorCode.COORDINATOR_NOT_AVAILABLE
      this.fence(isTransient ? ErrorCode.NOT_LEADER_OR_FOLLOWER : clientError(errorCode))
      return
    }
    this.#stateEpoch = stateEpoch
    this.rules?.onLoaded(startOffset, batches)
    if (this.leaderEpoch > 0 && this.settings.isQueue) this.#lease.onTakeover()
    const start = startOffset >= 0 ? startOffset : await this.#initialOffset()
    if (this.#errorCode !== ErrorCode.NONE) return
    if (start === UNREADABLE) {
      this.fence(ErrorCode.KAFKA_STORAGE_ERROR)
      return
    }
    const records = new InFlightRecords(start, batches, settings, this.#options.host, this.#options.memory)
    this.#tracker = this.#newTracker(records, removals)
    if (this.settings.isQueue) records.followCancelled(cancelled)
    if (this.#expiry !== null) await this.#expiry.follow()
    if (this.#errorCode !== ErrorCode.NONE) return
    // More may have been cancelled meanwhile.
    if (this.settings.isQueue) records.followCancelled(cancelled)
    this.#records = records
    const onBug = (error: unknown) => this.#onBug('cannot read ahead', error)
    this.#orders = new RecordOrders(this.#options.host, this, records, onBug)
    this.#persistDeliveries(this.#records)
    // Choosing again at the next load would skip records appended meanwhile, except with `earliest`.
    if (startOffset < 0 && this.settings.autoOffsetReset !== EARLIEST) this.#write(this.#records, [], () => {})
    // The stored lag of a new or reset group still counts the cancelled records.
    if (!this.#tracker.isSaved || cancelled.countFrom(start) > 0) this.#saveRemovals()
    if (!this.isUnattended) this.#keepAlive()
    this.outbox = this.#newOutbox(this.#records)
    this.outbox.writeLetters()
    this.expireLocks()
  }

  #read(): Promise<ReadResponse> {
    const { persister, cancelled } = this.#options
    const failure = (errorCode: number) => readFailed({ errorCode, errorMessage: null })
    // A client that named such a group could cancel messages for all others, or lift their limits.
    if (isReservedGroupId(owningGroup(this.key.groupId))) return Promise.resolve(failure(ErrorCode.GROUP_ID_NOT_FOUND))
    const read = () => persister.read(this.key, this.leaderEpoch)
    if (!this.settings.isQueue || !cancelled.needsLoad) return read()
    return cancelled.load().then((errorCode) => (errorCode === ErrorCode.NONE ? read() : failure(errorCode)))
  }

  #persistDeliveries(records: InFlightRecords): void {
    const deliveries = new DeliveryWrites(this.#options.host.timers, records, (runs, done) =>
      this.#write(records, this.#batchesOf(runs), ({ errorCode }) => done(errorCode === ErrorCode.NONE), false),
    )
    this.#deliveries = deliveries
    this.#leaveHandOvers = this.partition.leader?.beforeHandOver(() => deliveries.flush())
  }

  #newTracker(records: InFlightRecords, stored: Removals | undefined): RemovalTracker {
    const { partition, key, settings } = this
    const isExpiring = settings.isQueue && hasExpiringRecords(partition.topic)
    const hasConsumers = !settings.isBroadcast || isSubscriber(key.groupId)
    const { host } = this.#options
    const tracker = new RemovalTracker({ clock: host.clock, partition, records, stored, isExpiring, hasConsumers })
    const onPass = ({ endOffset, skipped, overdueOffset }: ExpiryPass): void => {
      const hasEnded = tracker.onExpired(endOffset, skipped)
      if (!tracker.isSaved) this.#saveRemovals()
      if (hasEnded && this.#records !== null) this.wake()
      this.#endLastAttemptsPastRetention()
      if (records.shortenLocksBefore(overdueOffset, this.#now())) this.expireLocks()
    }
    const onBug = (error: unknown) => this.#onBug('cannot look for expired records', error)
    if (isExpiring) this.#expiry = new Expiry({ ...this.#options, records, onPass, onBug })
    return tracker
  }

  /** A record that has passed its retention cannot wait for a receive, which may never come. */
  #endLastAttemptsPastRetention(): void {
    this.endExpiredLastAttempts(({ first }) => first < this.#tracker!.expiredOffset)
  }

  #saveRemovals(): void {
    const { records } = this
    if (records === null) return
    this.#write(records, [], () => {})
    this.outbox?.writeLetters()
  }

  /** Undefined unless the group is a queue's, or has lost records. */
  get removals(): Removals | undefined {
    return this.#tracker?.removals
  }

  /** The records below `endOffset` are about to be purged, and must not count as expired. Resolves to an error code. */
  exempt(endOffset: number): Promise<number> {
    const { records } = this
    if (records === null) return Promise.resolve(this.#errorCode)
    this.#tracker!.exempt(endOffset)
    return new Promise((resolve) => this.#write(records, [], ({ errorCode }) => resolve(clientError(errorCode))))
  }

  /** Also writes at once, because a subscriber that polls rarely is evicted between its calls. */
  #keepAlive(): void {
    const { records } = this
    if (records === null || !isSubscriber(this.key.groupId)) return
    const write = () => this.#write(records, [], () => {})
    this.#keepAliveTimer = every(this.#options.host.timers, KEEP_ALIVE_MS, write)
    write()
  }

  async #initialOffset(): Promise<number> {
    const { partition, settings, host } = this.#options
    try {
      return await initialOffset(partition.log, settings(), host.clock)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.#log('cannot determine the start offset', ErrorCode.KAFKA_STORAGE_ERROR, error.message)
      return UNREADABLE
    }
  }

  /** Must be called before anything is read or acquired. */
  followLogStart(): void {
    if (this.records !== null && this.#tracker!.follow()) this.#saveRemovals()
  }

  /** Called after records were acquired: schedules their lock timeout and, in a queue group, their write. */
  watchLocks(): void {
    const { records } = this
    if (records === null) return
    this.#watchFirstLock(records)
    this.#deliveries?.saveSoon()
  }

  /** Persists the locks of these records. Resolves to an error code, once no earlier leader can deliver them. */
  saveLocks(offsets: readonly number[]): Promise<number> {
    const { records } = this
    if (records === null) return Promise.resolve(this.#errorCode)
    return new Promise((resolve) => {
      for (const offset of offsets) this.#unwrittenLocks.push(offset)
      this.#keep(records, [], resolve)
    })
  }

  /** As `saveLocks`, for a caller that promises nothing. */
  trySaving(offsets: readonly number[]): Promise<void> {
    const { records } = this
    if (records === null) return Promise.resolve()
    return new Promise((resolve) => this.#deliveries!.save(records.takeUnsaved(offsets), resolve))
  }

  /** Undoes deliveries that were not sent. Their write may have taken effect, so this resolves after another one. */
  giveBack(memberId: string, delivered: readonly number[]): Promise<void> {
    const { records } = this
    if (records === null) return Promise.resolve()
    const offsets = delivered.filter((offset) => records.reclaim(memberId, offset))
    for (const offset of offsets) {
      this.#limiter?.refund(offset)
      records.giveBack(offset)
    }
    const saved = this.trySaving(offsets)
    this.wake()
    return saved
  }

  /**
   * Resolves to an error code, which is NONE once no leader can deliver these records again. They have ended here, but
   * a timeout is not durable at once, and this broker may have been replaced.
   */
  saveEnded(offsets: readonly number[]): Promise<number> {
    const { records } = this
    if (records === null) return Promise.resolve(this.#errorCode)
    const runs = offsets.toSorted((a, b) => a - b).flatMap((offset) => records.runAt(offset) ?? [])
    return new Promise((resolve) => {
      this.#write(records, this.#batchesOf([...new Set(runs)]), ({ errorCode }) => resolve(errorCode), true)
    })
  }

  /** Records were archived without a delivery. Unless that is persisted, the group's lag would never fall. */
  onSkipped(): void {
    this.#skippedTimer ??= this.#options.host.timers.after(SKIPPED_WRITE_MS, () => {
      this.#skippedTimer = null
      if (this.records !== null) this.#write(this.records, [], () => {})
    })
  }

  /** `done` is called, now or later, when the change is durable or with the error that prevented it. */
  acknowledge(memberId: string, acknowledgements: readonly Acknowledgement[], done: AcknowledgeDone): void {
    const records = this.records
    if (records === null) {
      done(this.#errorCode === ErrorCode.NONE ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : this.#errorCode, null)
      return
    }
    this.followLogStart()
    const changed: InFlightRun[] = []
    const fault = records.acknowledge(memberId, acknowledgements, this.#now(), changed)
    const dropped = changed.filter(({ state }) => state === ARCHIVED)
    if (dropped.length > 0) this.#tracker!.note(stateBatches(dropped), 'rejected')
    if (this.rules !== undefined) done = this.rules.confirming(changed, done)
    const renewals = fault === null ? acknowledgements.filter(({ types }) => types.includes(RENEW)) : []
    // The next leader counts only the locks that were stored.
    const renewed = this.settings.limits?.countsLocks ? renewals.flatMap((range) => runStartsIn(records, range)) : []
    for (const offset of renewed) this.#unwrittenLocks.push(offset)
    if (fault !== null) done(fault.errorCode, fault.errorMessage)
    else if (changed.length + renewed.length === 0) done(ErrorCode.NONE, null)
    else this.#keep(records, changed, done)
    if (renewals.length > 0) this.watchLocks()
  }

  /** Releases the records of a member that has left. */
  release(memberId: string, done: AcknowledgeDone): void {
    const { records } = this
    const changed: InFlightRun[] = []
    records?.release(memberId, changed)
    if (records === null || changed.length === 0) done(ErrorCode.NONE, null)
    else this.#keep(records, changed, done)
  }

  /** Makes pending changes durable. Those of requests that have started together share a write. */
  #keep(records: InFlightRecords, changed: readonly InFlightRun[], done: AcknowledgeDone): void {
    if (this.#unwritten.push({ changed, done }) > 1) return
    this.#openCount++
    Promise.resolve()
      .then(() => this.#writeChanges(records))
      .catch((error: unknown) => this.#onBug('a delivery state update failed', error))
  }

  #writeChanges(records: InFlightRecords): void {
    const changes = this.#unwritten
    if (changes.length === 0) return
    this.#unwritten = []
    this.#openCount--
    const changed = changes.flatMap((change) => change.changed).sort((a, b) => a.first - b.first)
    const locked = this.#unwrittenLocks.length === 0 ? [] : records.takeUnsaved(this.#unwrittenLocks.splice(0))
    const onWritten = ({ errorCode, errorMessage }: StateResponse): void => {
      records.settle(changed, errorCode === ErrorCode.NONE, this.#now())
      for (const { done } of changes) done(clientError(errorCode), errorCode === ErrorCode.NONE ? null : errorMessage)
      this.followLogStart()
      // After a rollback, a lock may have expired on its last delivery.
      this.outbox?.writeLetters()
      this.#watchFirstLock(records)
      if (changed.length > 0) this.wake()
    }
    this.#write(records, this.#batchesOf([...changed, ...locked].sort((a, b) => a.first - b.first)), onWritten, true)
  }

  #batchesOf(runs: readonly InFlightRun[]): StateBatch[] {
    const { isQueue, maxDeliveryCount } = this.settings
    return isQueue ? queueStateBatches(runs, this.#options.host.clock, maxDeliveryCount) : stateBatches(runs)
  }

  #write(
    records: InFlightRecords,
    batches: readonly StateBatch[],
    done: (response: StateResponse) => void,
    waitsForPredecessor = batches.length > 0,
  ): void {
    // Writes keep the order of their changes.
    this.#writeChanges(records)
    const merged = this.settings.isQueue ? stateBatches(records.takeMerged()) : []
    if (this.settings.isQueue) this.#options.snapshotRoom.reserve(records.runs.length)
    const { removals, unsavedBatches } = this.#tracker!
    const startedAtMs = this.#now()
    this.#openCount++
    this.#writeInParts({
      stateEpoch: this.#stateEpoch,
      leaderEpoch: this.leaderEpoch,
      // A start offset chosen by `latest` may not be durable yet, and the persisted one must not exceed the log end.
      startOffset: Math.min(records.startOffset, this.partition.committedOffset),
      deliveryCompleteCount: records.deliveryCompleteCount(),
      batches: merged.length + unsavedBatches.length === 0 ? batches : [...unsavedBatches, ...batches, ...merged],
      removals,
    })
      .then((response) => (waitsForPredecessor ? this.#lease.afterPredecessor(response) : response))
      .then((response) => {
        if (response.errorCode === ErrorCode.NONE) {
          this.#lease.renew(startedAtMs)
          this.#tracker!.onSaved(removals)
        } else this.#onWriteFailed(response)
        done(response)
        // Decremented last: the callback may have closed the group's last session and left dead letters to write.
        this.#openCount--
        if (this.#isEvicting) this.evictWhenIdle()
      })
      .catch((error: unknown) => this.#onBug('a delivery state update failed', error))
  }

  /** After an error some parts may be durable, as all of a write may be that has timed out. */
  #writeInParts(write: StateWrite): Promise<StateResponse> {
    const { batches } = write
    if (batches.length <= MAX_WRITE_BATCHES) return this.#persist(write)
    const rest = { ...write, batches: batches.slice(MAX_WRITE_BATCHES) }
    const first = this.#persist({ ...write, batches: batches.slice(0, MAX_WRITE_BATCHES) })
    return first.then((response) => (response.errorCode === ErrorCode.NONE ? this.#writeInParts(rest) : response))
  }

  #persist(write: StateWrite): Promise<StateResponse> {
    const { persister, cancelled } = this.#options
    const send = () => persister.write(this.key, write)
    const fenced = { errorCode: ErrorCode.FENCED_LEADER_EPOCH, errorMessage: null }
    const response = cancelled.whenSaved?.then((isSaved) => (isSaved ? send() : fenced)) ?? send()
    this.rules?.onWrite(write, response)
    return response
  }

  #onWriteFailed({ errorCode, errorMessage }: StateResponse): void {
    this.#log('a delivery state update was rejected', errorCode, errorMessage)
    if (FENCING.has(errorCode)) this.fence(clientError(errorCode))
  }

  #newOutbox(records: InFlightRecords): Outbox {
    const write = (batches: readonly StateBatch[]) =>
      new Promise<number>((resolve) =>
        this.#write(records, batches, ({ errorCode }) => resolve(clientError(errorCode))),
      )
    const track = (work: Promise<unknown>): void => {
      this.#openCount++
      work
        .then(() => {
          this.#openCount--
          if (this.#isEvicting) this.evictWhenIdle()
        })
        .catch((error: unknown) => this.#onBug('records cannot be copied', error))
    }
    return new Outbox({ ...this.#options, share: this, records, tracker: this.#tracker!, write, track })
  }

  #armLockTimer(at: number): void {
    if (this.#lockTimer !== null && this.#lockTimerAt <= at) return
    this.#lockTimer?.cancel()
    this.#lockTimerAt = at
    this.#lockTimer = this.#options.host.timers.after(Math.max(1, at - this.#now()), () => this.#onLockTimer())
  }

  #onLockTimer(): void {
    this.#lockTimer = null
    this.expireLocks()
  }

  /** Ends the locks and retry delays whose time has come, and notifies the waiting fetches. */
  expireLocks(): void {
    const { records } = this
    if (records === null) return
    const changed: InFlightRun[] = []
    records.expire(this.#now(), changed)
    this.#watchFirstLock(records)
    if (changed.length > 0) this.#writeExpired(records, changed)
    if (this.#expiry !== null) {
      this.#endLastAttemptsPastRetention()
      this.followLogStart()
    }
    this.wake()
  }

  /** Ends the last attempts that have outlasted their locks. A receive ends all of them. */
  endExpiredLastAttempts(isMeant?: (run: InFlightRun) => boolean): void {
    const { records } = this
    if (records === null || records.counts.expiredLastAttempt === 0) return
    const ended = records.endExpiredLastAttempts(isMeant ?? (() => true))
    if (ended.length > 0) this.#writeExpired(records, ended)
  }

  #writeExpired(records: InFlightRecords, changed: readonly InFlightRun[]): void {
    this.#write(records, this.#batchesOf(changed), () => {
      this.outbox?.writeLetters()
      this.wake()
    })
  }

  #watchFirstLock(records: InFlightRecords): void {
    const at = records.firstLockEndMs()
    if (at !== Number.POSITIVE_INFINITY && this.#errorCode === ErrorCode.NONE) this.#armLockTimer(at)
  }

  /** Stops serving, and notifies the waiting fetches. Idempotent. */
  fence(errorCode: number): void {
    if (this.#errorCode !== ErrorCode.NONE) return
    // The write must be on its way before a successor reads the state.
    if (this.#records !== null) this.#writeChanges(this.#records)
    this.#errorCode = errorCode
    this.#lockTimer?.cancel()
    this.#lockTimer = null
    this.#skippedTimer?.cancel()
    this.#deliveries?.stop()
    this.#orders?.stop()
    this.#limiter?.close()
    this.#records?.memory.close()
    this.#records?.lookAheadMemory.close()
    this.#leaveHandOvers?.()
    this.#keepAliveTimer?.cancel()
    this.#expiry?.stop()
    this.#options.onFenced(this)
    this.wake()
  }

  /** The group has no session left. A later session loads the persisted state. */
  evictWhenIdle(): void {
    if (this.retainedMs > 0) return
    this.#isEvicting = true
    if (this.#openCount === 0) this.fence(ErrorCode.NOT_LEADER_OR_FOLLOWER)
  }

  /** Prevents the eviction for this long. The caller must call `evictWhenIdle` afterwards. */
  retain(durationMs: number): void {
    this.#retainedUntilMs = Math.max(this.#retainedUntilMs, this.#now() + durationMs)
  }

  get retainedMs(): number {
    return this.#retainedUntilMs - this.#now()
  }

  /** A new session has arrived before the eviction. */
  cancelEviction(): void {
    this.#isEvicting = false
    if (!this.isUnattended) return
    this.isUnattended = false
    this.#keepAlive()
  }

  /** A waiter that is added during the wake-up waits for the next one. */
  wake(): void {
    for (const waiter of [...this.#waiters]) if (this.#waiters.has(waiter)) waiter.onShareProgress()
  }

  #now(): number {
    return this.#options.host.clock.monotonic()
  }

  #onBug(message: string, error: unknown): void {
    const text = error instanceof Error ? (error.stack ?? error.message) : String(error)
    this.#options.host.logger.error(`share: ${message}`, { ...this.#fields(), error: text })
    this.fence(ErrorCode.UNKNOWN_SERVER_ERROR)
  }

  #log(message: string, errorCode: number, errorMessage: string | null): void {
    const fields = { ...this.#fields(), error: errorName(errorCode), message: errorMessage ?? '' }
    this.#options.host.logger.warn(`share: ${message}`, fields)
    this.#options.host.failures?.repeated('storing deliveries', `${message}: ${fields.error}`, 0, this.partition.topic)
  }

  #fields() {
    return { group: this.key.groupId, topic: this.partition.topic, partition: this.partition.index }
  }
}

function runStartsIn(records: InFlightRecords, { firstOffset, lastOffset }: Acknowledgement): number[] {
  const offsets: number[] = []
  for (let run = records.runFrom(firstOffset); run && run.first <= lastOffset; run = records.runFrom(run.last + 1)) {
    offsets.push(run.first)
  }
  return offsets
}

/** Errors after which the state in memory cannot be used. */
const FENCING: ReadonlySet<number> = new Set([
  ErrorCode.FENCED_LEADER_EPOCH,
  ErrorCode.FENCED_STATE_EPOCH,
  ErrorCode.GROUP_ID_NOT_FOUND,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.INVALID_REQUEST,
])

/** Maps a coordinator error to one that share consumers understand. */
function clientError(errorCode: number): number {
  switch (errorCode) {
    case ErrorCode.NONE:
    case ErrorCode.GROUP_ID_NOT_FOUND:
    case ErrorCode.GROUP_MAX_SIZE_REACHED:
    case ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
      return errorCode
    case ErrorCode.NOT_COORDINATOR:
    case ErrorCode.COORDINATOR_NOT_AVAILABLE:
    case ErrorCode.COORDINATOR_LOAD_IN_PROGRESS:
      return ErrorCode.COORDINATOR_NOT_AVAILABLE
    case ErrorCode.FENCED_LEADER_EPOCH:
    case ErrorCode.FENCED_STATE_EPOCH:
      return ErrorCode.NOT_LEADER_OR_FOLLOWER
    default:
      return ErrorCode.UNKNOWN_SERVER_ERROR
  }
}
