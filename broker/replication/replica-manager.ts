// The partitions of which this broker has a replica, and how they follow the metadata: opened, given their role, and
// deleted. A lookup takes two map or array steps and builds no string. Source: ReplicaManager.

import type { Host, Timer } from '../../host/host.ts'
import { type Coroutine, cancellable, runBlocking, TimeBudget } from '../../host/scheduling/coroutines.ts'
import { every } from '../../host/scheduling/every.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { ZERO_UUID } from '../../protocol/wire.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import { partitionLogConfig } from '../config/priority-log-config.ts'
import { awaitsReplicas } from '../controller/balance/restored-replicas.ts'
import { hasEnoughHealthy, hasFault } from '../metadata/broker-health.ts'
import type { MetadataDelta } from '../metadata/delta.ts'
import type { MetadataImage, PartitionImage, TopicImage } from '../metadata/image.ts'
import { isUnconfirmed, stateOnOneNode } from '../metadata/restore-progress.ts'
import { ReplicationThrottle } from '../network/quotas/replication-throttle.ts'
import { ActivePartitions } from './active-partitions.ts'
import type { LeaderRecovery } from './elections/leader-recovery.ts'
import type { ReplicaFetchers } from './follower/replica-fetchers.ts'
import { CommitRules } from './leader/commit-rules.ts'
import type { IsrChanges } from './leader/isr-changes.ts'
import type { LogPlacement } from './log-dirs/log-placement.ts'
import type { MissingLog } from './log-dirs/missing-logs.ts'
import { Partition } from './partition.ts'
import type { LogCopies } from './repair/log-copy.ts'
import type { ReplicaRepairs } from './repair/replica-repairs.ts'
import type { ReplicaContext } from './role.ts'
import { type TierGate, withoutTiering } from './tier-gate.ts'
import { Deadlines } from './waiting/deadlines.ts'

export interface ReplicaManagerOptions
  extends Pick<ReplicaContext, 'describeLeader' | 'earlierProducersAt' | 'isUploaded'> {
  readonly nodeId: number
  readonly host: Host
  readonly config: BrokerConfig
  /** The latest image, which may be ahead of what has been applied here while logs are being opened. */
  readonly metadata: { readonly image: MetadataImage }
  readonly placement: LogPlacement
  readonly fetchers: ReplicaFetchers
  readonly isrChanges: IsrChanges
  readonly repairs: ReplicaRepairs
  readonly recovery: LeaderRecovery
  readonly copies: LogCopies
}

/** `isLeader` false: the broker has resigned, or the partition is gone. */
export type LeaderListener = (topic: string, index: number, isLeader: boolean, leaderEpoch: number) => void

const REOPEN_MS = 5_000
/** The new partitions of one delta beyond this number are opened in the background, or by their first lookup. */
const CREATED_AT_ONCE = 200
const LAG_CHECK_MS = 250

export class ReplicaManager {
  readonly placement: LogPlacement
  readonly fetchers: ReplicaFetchers
  readonly isrChanges: IsrChanges
  readonly recovery: LeaderRecovery
  readonly repairs: ReplicaRepairs
  readonly copies: LogCopies
  readonly leaderThrottle: ReplicationThrottle
  readonly active: ActivePartitions
  /** Called when a log directory has failed, which the controller has to learn. */
  onDirectoryOffline: (() => void) | null = null
  /** Replaced before the start on a broker with tiered storage. */
  tiers: TierGate
  /** The timeouts of the fetch and produce requests that wait on partitions. */
  readonly deadlines: Deadlines
  /** For metrics: the traffic of partitions that have been closed since the start. */
  readonly goneTraffic = { recordsIn: 0, bytesIn: 0, bytesOut: 0 }
  /** For metrics: changes of the ISR of partitions led here, since the start. */
  readonly isrCounts = { shrinks: 0, expands: 0 }
  readonly #options: ReplicaManagerOptions
  readonly #context: ReplicaContext
  readonly #byName = new Map<string, (Partition | undefined)[]>()
  readonly #byId = new Map<string, (Partition | undefined)[]>()
  readonly #leaderListeners: LeaderListener[] = []
  /** The state in which `tiers` has not admitted an elected replica. */
  readonly #heldBack = new Map<Partition, PartitionImage>()
  #lagCheck: Timer | null = null
  /** The new partitions that have yet to be opened, by topic id. */
  readonly #toCreate = new Map<string, Set<number>>()
  #reopening: Timer | null = null
  /** Deltas that arrive while logs are opened in the background are applied afterwards. */
  #postponed: [MetadataImage, MetadataDelta][] | null = null
  #image: MetadataImage | null = null
  #isStarted = false
  #isStopped = false

  constructor(options: ReplicaManagerOptions) {
    this.#options = options
    const { nodeId, host, metadata, placement, fetchers, isrChanges } = options
    this.placement = placement
    this.fetchers = fetchers
    this.isrChanges = isrChanges
    this.repairs = options.repairs
    this.copies = options.copies
    this.recovery = options.recovery
    this.recovery.onRecovered = (partition, state) => this.#takeRole(partition, state)
    this.tiers = withoutTiering(host.logger, metadata)
    this.leaderThrottle = new ReplicationThrottle('leader', host.clock, options.config)
    this.deadlines = new Deadlines(host)
    this.active = new ActivePartitions(host, () => this.partitions())
    const state = () => ({ image: metadata.image, config: options.config })
    this.#context = {
      nodeId,
      clock: host.clock,
      logger: host.logger,
      copies: options.copies,
      rules: host.verify && new CommitRules(host.verify, nodeId, state),
      eligibleEpoch: (brokerId, isr, minInsyncReplicas) => {
        const broker = metadata.image.brokers.get(brokerId)
        if (broker === undefined || broker.fenced || broker.inControlledShutdown) return null
        return hasFault(broker) && hasEnoughHealthy(metadata.image, isr, minInsyncReplicas) ? null : broker.epoch
      },
      awaitsRestoredReplicas: (topic, isr) =>
        isUnconfirmed(metadata.image.configs) && awaitsReplicas(state(), topic, isr),
      isUploaded: options.isUploaded,
      describeLeader: options.describeLeader,
      earlierProducersAt: options.earlierProducersAt,
      setAside: (log, offset) => placement.requireDirectory(log).setAside.keep(log, offset, 'diverged'),
      submit: (proposer) => isrChanges.submit(proposer),
      beforeTruncation: ({ topicId, index }) => placement.moves.restart(this.partitionById(topicId, index)!),
      onDamaged: ({ topicId, index }) => {
        const partition = this.partitionById(topicId, index)
        if (partition !== undefined) options.repairs.consider(partition)
      },
    }
    for (const directory of this.directories) directory.onOffline = this.#onDirectoryFailed
  }

  get directories(): readonly LogDirectory[] {
    return this.placement.directories
  }

  /** Some replica that may be elected could lack records. A clean stop would make the next process trust it. */
  get mayLackRecords(): boolean {
    return this.recovery.hasUnverifiedLogs || !(this.#isStarted || this.recovery.wasCleanRestart)
  }

  partition(topic: string, index: number): Partition | undefined {
    const partition = this.#byName.get(topic)?.[index]
    if (partition !== undefined || this.#toCreate.size === 0) return partition
    return this.partitionById(this.#image?.topics.byName(topic)?.id ?? ZERO_UUID, index)
  }

  partitionById(topicId: string, index: number): Partition | undefined {
    if (this.#toCreate.size > 0) this.#create(topicId, index)
    return this.#byId.get(topicId)?.[index]
  }

  /** By `topicId` unless that is zero, else by name. A number is the error code that says why it is not here. */
  find(name: string, topicId: string, index: number): Partition | number {
    const byId = topicId !== ZERO_UUID
    const partition = byId ? this.partitionById(topicId, index) : this.partition(name, index)
    if (partition !== undefined) return partition
    const { topics } = this.#options.metadata.image
    const topic = byId ? topics.byId(topicId) : topics.byName(name)
    if (topic === undefined && (byId || name === '')) return ErrorCode.UNKNOWN_TOPIC_ID
    if (topic?.partitions[index] === undefined) return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    return this.isOffline(topic.name, index) ? ErrorCode.KAFKA_STORAGE_ERROR : ErrorCode.NOT_LEADER_OR_FOLLOWER
  }

  /** For APIs that have no topic ids. */
  findByName(name: string, index: number): Partition | number {
    return name === '' ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : this.find(name, ZERO_UUID, index)
  }

  /** This broker should have a replica, and its log is missing, lies in a failed directory or could not be opened. */
  isOffline(topic: string, index: number): boolean {
    const topicId = this.#image?.topics.byName(topic)?.id
    return topicId !== undefined && this.placement.isUnavailable(topicId, index)
  }

  *partitions(): IterableIterator<Partition> {
    for (const partitions of this.#byId.values()) {
      for (const partition of partitions) if (partition !== undefined) yield partition
    }
  }

  /**
   * The partitions of which this broker is the elected leader, but which it does not serve: the replica is compared
   * with others after a crash, is held back by `tiers`, or has no usable log. The metadata does not show that.
   */
  *unservedPartitions(): IterableIterator<{
    readonly state: PartitionImage
    readonly partition: Partition | undefined
  }> {
    const { metadata, nodeId } = this.#options
    for (const { id, partitions } of metadata.image.topics.values()) {
      for (const [index, state] of partitions.entries()) {
        if (state.leader !== nodeId) continue
        const partition = this.partitionById(id, index)
        if (!partition?.isLeader) yield { state, partition }
      }
    }
  }

  /** The listener is called for the partitions that are led already, and for every change from then on. */
  onLeaderChange(listener: LeaderListener): void {
    this.#leaderListeners.push(listener)
    for (const { topic, index, isLeader, leaderEpoch } of this.partitions()) {
      if (isLeader) listener(topic, index, isLeader, leaderEpoch)
    }
  }

  /** Opens every replica that the image gives this broker, and takes its role. */
  async start(image: MetadataImage): Promise<void> {
    this.#image = image
    await this.#inBackground(this.#applyAll(image), new TimeBudget(this.#options.host, 'cluster', 'applying metadata'))
    await this.placement.whenLossesReported()
    if (this.#isStopped) return
    this.#isStarted = true
    // Coordinators load only now: their members' sessions would expire while no client can be served.
    for (const partition of this.partitions()) if (partition.isLeader) this.#notify(partition)
    for (const { follower } of this.partitions()) if (follower !== null) this.fetchers.add(follower)
    this.placement.finishStart(
      (topic, index) => this.partition(topic, index),
      (topic, index) => this.isOffline(topic, index),
      (topicId, index) =>
        image.topics.byId(topicId)?.partitions[index]?.replicas.includes(this.#options.nodeId) ?? false,
    )
    this.#applyPostponed()
  }

  /** Deletions come first, and at once: a topic may have been deleted and created again under its name. */
  apply(image: MetadataImage, delta: MetadataDelta): void {
    for (const topic of delta.deletedTopics) this.#deleteTopic(topic)
    if (this.#postponed !== null) {
      this.#postponed.push([image, delta])
      return
    }
    this.#image = image
    this.fetchers.onBrokersChanged(delta.changedBrokers)
    // A high watermark that a restore has held may go on with fewer nodes, or once the state has a second copy.
    const isReleased = stateOnOneNode(delta.from) !== null && stateOnOneNode(image) === null
    if (isReleased || (delta.changedBrokers.size > 0 && isUnconfirmed(image.configs))) this.refreshConfigs(null)
    const isCreating = this.#toCreate.size > 0
    let createdCount = 0
    for (const [topicId, indexes] of delta.changedPartitions) {
      const topic = image.topics.byId(topicId)
      if (topic === undefined) continue
      const before = delta.from.topics.byId(topicId)?.partitions
      for (const index of indexes) {
        this.#countIsrChange(before?.[index], topic.partitions[index])
        const isNew = before?.[index] === undefined && topic.partitions[index]!.replicas.includes(this.#options.nodeId)
        if (isNew && ++createdCount > CREATED_AT_ONCE) {
          this.#toCreate.set(topicId, (this.#toCreate.get(topicId) ?? new Set<number>()).add(index))
        } else if (!this.#create(topicId, index)) runBlocking(this.#applyPartition(topic, index))
      }
    }
    if (!isCreating && this.#toCreate.size > 0) void this.#createRest()
    this.#reopenLater()
  }

  async #createRest(): Promise<void> {
    const budget = new TimeBudget(this.#options.host, 'cluster', 'creating replicas')
    for (const [topicId, indexes] of this.#toCreate) {
      for (const index of indexes) {
        if (budget.isOver) await budget.next()
        this.#create(topicId, index)
      }
      this.#toCreate.delete(topicId)
    }
    if (!this.#isStopped) this.#reopenLater()
  }

  /** Returns false unless the partition was waiting to be opened. */
  #create(topicId: string, index: number): boolean {
    if (this.#isStopped || !this.#toCreate.get(topicId)?.delete(index)) return false
    runBlocking(this.#applyPartition(this.#image!.topics.byId(topicId)!, index))
    return true
  }

  /** The configuration of these topics has changed; null: of all, because a broker default has. */
  refreshConfigs(topics: readonly string[] | null): void {
    for (const topic of topics ?? this.#byName.keys()) {
      const config = this.#options.config.logConfigFor(topic)
      for (const partition of this.#byName.get(topic) ?? []) {
        if (partition === undefined) continue
        partition.reconfigure(partitionLogConfig(config, topic, partition.index))
        this.tiers.onReconfigured(partition)
      }
    }
  }

  /** For an elected replica that `tiers` has held back. */
  retakeRole(partition: Partition): void {
    const state = this.#heldBack.get(partition)
    if (state !== undefined) this.#takeRole(partition, state)
  }

  /** The replicas go on without these logs. */
  acceptLosses(logs: readonly MissingLog[]): void {
    for (const log of logs) this.placement.missing.acceptLoss(log)
    this.#reopenLater(0)
  }

  /** To be called before the directories are closed. */
  stop(): void {
    this.#isStopped = true
    this.#reopening?.cancel()
    this.#lagCheck?.cancel()
    this.isrChanges.stop()
    this.fetchers.stop()
    this.#options.repairs.stop()
    this.recovery.stop()
    this.copies.stop()
    this.placement.stop()
  }

  *#applyAll(image: MetadataImage): Coroutine {
    for (const topic of image.topics.values()) {
      for (let index = 0; index < topic.partitions.length; index++) yield* this.#applyPartition(topic, index)
    }
  }

  /** Recovery after an unclean stop may read a gigabyte of one log, so it yields to the event loop. */
  async #inBackground(steps: Coroutine, slices: TimeBudget): Promise<void> {
    this.#postponed = []
    await slices.run(cancellable(() => !this.#isStopped, steps))
  }

  #applyPostponed(): void {
    const postponed = this.#postponed ?? []
    this.#postponed = null
    for (const [image, delta] of postponed) this.apply(image, delta)
    this.#reopenLater()
  }

  *#applyPartition(topic: TopicImage, index: number): Coroutine {
    const { nodeId, host } = this.#options
    const state = topic.partitions[index]
    let partition = this.partitionById(topic.id, index)
    if (!state?.replicas.includes(nodeId)) {
      this.placement.forget(topic.id, index)
      if (partition === undefined) return
      host.logger.info('replica reassigned to another broker; its log is deleted', { topic: topic.name, index })
      this.#close(partition, ErrorCode.NOT_LEADER_OR_FOLLOWER)
      this.placement.deleteLog(partition, 'reassigned')
      return
    }
    if (partition !== undefined && this.placement.incomplete.mustGiveWay(partition, state)) {
      this.#closeAndReopen(partition)
      return
    }
    partition ??= yield* this.#open(topic, index)
    if (partition === undefined || !this.placement.incomplete.admits(partition, state)) return
    this.#takeRole(partition, state)
    this.#options.repairs.consider(partition)
  }

  *#open(topic: TopicImage, index: number): Coroutine<Partition | undefined> {
    const { config } = this.#options
    const isFromEarlierRun = !this.#isStarted || this.placement.isUnavailable(topic.id, index)
    yield
    const log = yield* this.placement.openLog(topic, index, config.logConfigFor(topic.name))
    if (log === undefined) return undefined
    // The configuration may have changed while the log was opened.
    log.config = partitionLogConfig(config.logConfigFor(topic.name), topic.name, index)
    const isPartialCopy = this.placement.directoryHolding(log)?.isPartialCopy(topic.name, index)
    const partition = new Partition(topic.id, log, this.#context, isPartialCopy)
    if (isFromEarlierRun) this.recovery.onOpened(partition, topic.partitions[index]!)
    else this.recovery.onCreated(partition)
    register(this.#byName, topic.name, partition)
    register(this.#byId, topic.id, partition)
    this.active.add(partition)
    return partition
  }

  #takeRole(partition: Partition, state: PartitionImage): void {
    const { leader: formerLeader, follower: formerFollower } = partition
    const isRecovered = this.recovery.admits(partition, state)
    const mayLead = isRecovered && state.leader === this.#options.nodeId
    const isAdmitted = mayLead ? this.tiers.admits(partition, state) : isRecovered
    if (mayLead && !isAdmitted) this.#heldBack.set(partition, state)
    else this.#heldBack.delete(partition)
    const isNewEpoch = partition.apply(isAdmitted ? state : { ...state, leader: -1 })
    const { leader, follower } = partition
    if (leader !== null && state.replicas.length > 1) this.#watchLag()
    if (leader !== null && leader !== formerLeader) {
      this.placement.directoryHolding(partition.log)?.onElected(partition.topic, partition.index)
    }
    if (follower !== formerFollower && this.#isStarted && !this.#isStopped) {
      if (formerFollower !== null) this.fetchers.remove(formerFollower)
      const { nodeId } = this.#options
      const isBeingAdded = state.addingReplicas.includes(nodeId) && !state.isr.includes(nodeId)
      if (follower !== null) this.fetchers.add(follower, isBeingAdded)
    }
    if (isAdmitted && (isNewEpoch || leader !== formerLeader)) this.#notify(partition)
    // This comes last, because readers that have not been told yet would take the records in the bucket for deleted.
    if (!mayLead) this.tiers.forget(partition)
  }

  #watchLag(): void {
    const { host, config } = this.#options
    this.#lagCheck ??= every(host.timers, LAG_CHECK_MS, () => {
      const [now, maxLagMs] = [host.clock.monotonic(), config.get('replica.lag.time.max.ms')]
      for (const { leader } of this.active.list()) {
        if (leader !== null && leader.isr.followers.length > 0) leader.checkLag(now, maxLagMs)
      }
    })
  }

  #countIsrChange(before: PartitionImage | undefined, after: PartitionImage | undefined): void {
    if (before === undefined || after?.leader !== this.#options.nodeId) return
    if (after.isr.some((id) => !before.isr.includes(id))) this.isrCounts.expands++
    if (before.isr.some((id) => !after.isr.includes(id))) this.isrCounts.shrinks++
  }

  #closeAndReopen(partition: Partition): void {
    this.#close(partition, ErrorCode.NOT_LEADER_OR_FOLLOWER)
    this.placement.moves.cancel(partition)
    this.placement.markUnopened(partition.topicId, partition.index)
    this.#reopenLater(0)
  }

  #reopenLater(delayMs = REOPEN_MS): void {
    if (this.#reopening !== null || this.placement.unopened.length === 0) return
    this.#reopening = this.#options.host.timers.after(delayMs, () => this.#reopen())
  }

  async #reopen(): Promise<void> {
    const slices = new TimeBudget(this.#options.host, 'cluster', 'applying metadata')
    for (const { topicId, index } of this.placement.unopened) {
      const topic = this.#image?.topics.byId(topicId)
      if (topic === undefined) this.placement.forget(topicId, index)
      else await this.#inBackground(this.#applyPartition(topic, index), slices)
      if (this.#isStopped) return
      this.#applyPostponed()
    }
    this.#reopening = null
    this.placement.removeAbandonedCopies((topic, index) => this.isOffline(topic, index))
    this.#reopenLater()
  }

  /** With no directory left the partitions stay open, so that what they hold can still be read. */
  readonly #onDirectoryFailed = (directory: LogDirectory, error: Error): void => {
    this.#options.host.logger.error('a log directory has failed', { path: directory.path, error: error.message })
    if (this.directories.some(({ isOffline }) => !isOffline)) this.#closeAllIn(directory)
    this.onDirectoryOffline?.()
  }

  #closeAllIn(directory: LogDirectory): void {
    this.placement.moves.directoryFailed(directory)
    for (const partition of [...this.partitions()]) {
      // No directory holds a log whose deletion for a move or a replacement has just failed.
      if ((this.placement.directoryHolding(partition.log) ?? directory) !== directory) continue
      this.placement.markOffline(partition.topicId, partition.index)
      this.#close(partition, ErrorCode.KAFKA_STORAGE_ERROR)
    }
  }

  #deleteTopic(topic: TopicImage): void {
    this.#toCreate.get(topic.id)?.clear()
    for (let index = 0; index < topic.partitions.length; index++) {
      this.placement.forget(topic.id, index)
      this.placement.missing.moved.delete(topic.id, index)
    }
    const partitions = this.#byId.get(topic.id) ?? []
    if (this.#byName.get(topic.name)?.every((partition) => (partition?.topicId ?? topic.id) === topic.id)) {
      this.#byName.delete(topic.name)
    }
    this.#byId.delete(topic.id)
    for (const partition of partitions) {
      if (partition === undefined) continue
      this.#close(partition, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
      this.placement.deleteLog(partition, 'topic deleted')
    }
  }

  #close(partition: Partition, errorCode: number): void {
    const { topic, topicId, index, follower } = partition
    delete this.#byId.get(topicId)?.[index]
    if (this.partition(topic, index) === partition) delete this.#byName.get(topic)?.[index]
    this.goneTraffic.recordsIn += partition.recordsIn
    this.goneTraffic.bytesIn += partition.bytesIn
    this.goneTraffic.bytesOut += partition.bytesOut
    if (follower !== null) this.fetchers.remove(follower)
    this.recovery.forget(partition)
    this.#heldBack.delete(partition)
    partition.close(errorCode)
    this.active.delete(partition)
    this.#notify(partition)
    this.tiers.forget(partition)
  }

  #notify({ topic, index, isLeader, leaderEpoch }: Partition): void {
    if (!this.#isStarted) return
    for (const listener of this.#leaderListeners) listener(topic, index, isLeader, leaderEpoch)
  }
}

function register(map: Map<string, (Partition | undefined)[]>, key: string, partition: Partition): void {
  const partitions = map.get(key) ?? []
  partitions[partition.index] = partition
  map.set(key, partitions)
}
