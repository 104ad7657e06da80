// The partitions that this broker has, and how they follow the metadata image: created, led and deleted as its deltas
// say. (Kafka: ReplicaManager.) Lookups are two array or map steps, with no string made on the way of a request.

import { DiskError } from '../../host/disk.ts'
import type { Host, Timer } from '../../host/host.ts'
import { asLongAs, atOnce, Slices, type Steps } from '../../host/slices.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import type { Log } from '../../storage/log/log.ts'
import type { LogConfig } from '../../storage/log/log-config.ts'
import type { MetadataDelta } from '../metadata/delta.ts'
import { DIRECTORIES_METADATA_VERSION } from '../metadata/features.ts'
import { DIRECTORY, type MetadataImage, type TopicImage } from '../metadata/image.ts'
import { Deadlines } from './deadlines.ts'
import { DirectoryAssignments, type SendAssignments } from './directory-assignments.ts'
import { Partition } from './partition.ts'
import { ReplicaMoves } from './replica-moves.ts'

export interface ReplicaManagerOptions {
  readonly nodeId: number
  readonly host: Host
  readonly directories: readonly LogDirectory[]
  /** Of log.dirs, those that could not be opened. */
  readonly offlinePaths: readonly string[]
  readonly assignReplicas: SendAssignments
  /** Of cordoned.log.dirs: no new replica is put there (KIP-1066). */
  readonly isCordoned: (path: string) => boolean
  readonly logConfigFor: (topic: string) => LogConfig
  /** Of moves between log directories; Infinity: as fast as they go. */
  readonly moveBytesPerSecond: () => number
  /** acks=all waits for the disk; see Partition. */
  readonly syncsAcksAll: boolean
}

/** `isLeader` false: resigned or deleted. */
export type LeaderListener = (topic: string, index: number, isLeader: boolean, leaderEpoch: number) => void

const REOPEN_MS = 5_000

export class ReplicaManager {
  readonly directories: readonly LogDirectory[]
  readonly moves: ReplicaMoves
  /** A log directory has failed, its partitions are closed: for the heartbeat. */
  onDirectoryOffline: (() => void) | null = null
  /** Of the fetches and produce requests that wait for partitions. */
  readonly deadlines: Deadlines
  /** Of partitions that were deleted since the start, or whose log directory has failed. */
  readonly goneTraffic = { recordsIn: 0, bytesIn: 0, bytesOut: 0 }
  readonly #options: ReplicaManagerOptions
  readonly #byName = new Map<string, (Partition | undefined)[]>()
  readonly #byId = new Map<string, (Partition | undefined)[]>()
  readonly #leaderListeners: LeaderListener[] = []
  /** Ours, but the disk did not take their logs. */
  readonly #unopened = new Map<string, { readonly topicId: string; readonly index: number }>()
  #reopening: Timer | null = null
  /** What changes while logs are opened in slices comes after that. */
  #changes: [MetadataImage, MetadataDelta][] | null = null
  /** Ours, and their logs are in directories that have failed, or that could not be opened. */
  readonly #offline = new Set<string>()
  readonly #assignments: DirectoryAssignments
  #image: MetadataImage | null = null
  #isStarted = false
  #isStopped = false

  constructor(options: ReplicaManagerOptions) {
    this.#options = options
    const { host } = options
    this.deadlines = new Deadlines(host)
    this.directories = options.directories
    this.#assignments = new DirectoryAssignments(host, options.assignReplicas)
    const moved = (partition: Partition, directory: LogDirectory): void => {
      this.#assignments.add(partition.topicId, partition.index, directory.directoryId)
    }
    this.moves = new ReplicaMoves(host, options.directories, moved, options.moveBytesPerSecond)
    for (const directory of this.directories) directory.onOffline = this.#directoryFailed
  }

  partition(topic: string, index: number): Partition | undefined {
    return this.#byName.get(topic)?.[index]
  }

  partitionById(topicId: string, index: number): Partition | undefined {
    return this.#byId.get(topicId)?.[index]
  }

  /** Of log.dirs. */
  get offlinePaths(): readonly string[] {
    const failed = this.directories.filter(({ isOffline }) => isOffline).map(({ path }) => path)
    return [...this.#options.offlinePaths, ...failed]
  }

  /** Ours, and its log lies in a directory that has failed, or could not be made. */
  isOffline(topic: string, index: number): boolean {
    const key = `${this.#image?.topics.byName(topic)?.id}-${index}`
    return this.#unopened.has(key) || this.#offline.has(key)
  }

  /** What it holds cannot be read or written any more; where it is the only one, reads of what is there go on. */
  readonly #directoryFailed = (directory: LogDirectory, error: Error): void => {
    const { path } = directory
    this.#options.host.logger.error('a log directory has failed', { path, error: error.message })
    if (this.directories.every(({ isOffline }) => isOffline)) return
    this.moves.directoryFailed(directory)
    for (const partition of [...this.partitions()]) {
      if (directory.log(partition.topic, partition.index) !== partition.log) continue
      const { topic, topicId, index } = partition
      this.#offline.add(`${topicId}-${index}`)
      delete this.#byId.get(topicId)?.[index]
      delete this.#byName.get(topic)?.[index]
      this.#countGone(partition)
      partition.resign(ErrorCode.KAFKA_STORAGE_ERROR, { closed: true })
      this.#tell(partition)
    }
    this.onDirectoryOffline?.()
  };

  *partitions(): IterableIterator<Partition> {
    for (const partitions of this.#byId.values()) {
      for (const partition of partitions) if (partition !== undefined) yield partition
    }
  }

  /** Called for the partitions led already, and from then on. */
  onLeaderChange(listener: LeaderListener): void {
    this.#leaderListeners.push(listener)
    for (const { topic, index, isLeader, leaderEpoch } of this.partitions()) {
      if (isLeader) listener(topic, index, isLeader, leaderEpoch)
    }
  }

  /**
   * Opens and leads what the image says is ours, and sets aside what no topic has: deleted while this broker was down.
   * So too what lies in two directories: one was missing, the partition began anew, and then it was there again.
   */
  async start(image: MetadataImage): Promise<void> {
    this.#image = image
    await this.#inSlices(this.#openAll(image), new Slices(this.#options.host))
    this.#isStarted = true
    // Not before: sessions of members would end while no client can be served yet.
    for (const partition of this.partitions()) if (partition.isLeader) this.#tell(partition)
    this.moves.resume((topic, index) => this.partition(topic, index))
    this.#removeLeftCopies()
    for (const directory of this.directories) {
      for (const { topic, partition } of directory.unopened()) {
        // The disk may take it later.
        if (this.isOffline(topic, partition)) continue
        const { logger } = this.#options.host
        const served = this.partition(topic, partition)?.log.directory
        const fields = { topic, partition, in: directory.path }
        if (served === undefined) logger.warn('a partition that no topic has is set aside', fields)
        else logger.error('a partition lies in two log directories: one is set aside', { ...fields, served })
        directory.setAside(topic, partition)
      }
    }
    this.#applyChanges()
  }

  *#openAll(image: MetadataImage): Steps {
    for (const topic of image.topics.values()) {
      for (let index = 0; index < topic.partitions.length; index++) yield* this.#changing(topic, index)
    }
  }

  /** After an unclean stop logs are read, a gigabyte of one may be: others have their turn meanwhile. */
  async #inSlices(steps: Steps, slices: Slices): Promise<void> {
    this.#changes = []
    await slices.run(asLongAs(() => !this.#isStopped, steps))
  }

  #applyChanges(): void {
    const changes = this.#changes ?? []
    this.#changes = null
    for (const [image, delta] of changes) this.apply(image, delta)
    this.#reopenLater()
  }

  /** Follows the image. Deletions first: a topic may have been deleted and created again under its name. */
  apply(image: MetadataImage, delta: MetadataDelta): void {
    // Nobody may write to what is gone.
    for (const topic of delta.deletedTopics) this.#delete(topic)
    if (this.#changes !== null) {
      this.#changes.push([image, delta])
      return
    }
    this.#image = image
    for (const [topicId, indexes] of delta.changedPartitions) {
      const topic = image.topics.byId(topicId)
      if (topic === undefined) continue
      for (const index of indexes) atOnce(this.#changing(topic, index))
    }
    this.#reopenLater()
  }

  /** The settings of these topics' logs have changed; null: of all, since a broker default has. */
  refreshConfigs(topics: readonly string[] | null): void {
    for (const topic of topics ?? this.#byName.keys()) {
      const config = this.#options.logConfigFor(topic)
      for (const partition of this.#byName.get(topic) ?? []) if (partition !== undefined) partition.log.config = config
    }
  }

  /** Before the directories are closed. */
  stop(): void {
    this.#isStopped = true
    this.#reopening?.cancel()
    this.#assignments.stop()
    this.moves.stop()
  }

  *#changing(topic: TopicImage, index: number): Steps {
    const { nodeId } = this.#options
    const wanted = topic.partitions[index]
    if (wanted === undefined || !wanted.replicas.includes(nodeId) || this.#offline.has(`${topic.id}-${index}`)) return
    const partition = this.#byId.get(topic.id)?.[index] ?? (yield* this.#creating(topic, index))
    if (partition === undefined || wanted.leaderEpoch === partition.leaderEpoch) return
    if (wanted.leader === nodeId) {
      partition.becomeLeader(wanted.leaderEpoch, nodeId)
      this.#tell(partition)
    } else {
      partition.resign(ErrorCode.NOT_LEADER_OR_FOLLOWER, { closed: false })
      this.#tell(partition)
    }
  }

  *#creating(topic: TopicImage, index: number): Steps<Partition | undefined> {
    const { syncsAcksAll, logConfigFor } = this.#options
    yield
    const log = yield* this.#openingLog(topic, index)
    if (log === undefined) return undefined
    // It may have changed meanwhile.
    log.config = logConfigFor(topic.name)
    const partition = new Partition(topic.name, topic.id, index, log, { syncsAcksAll })
    register(this.#byName, topic.name, partition)
    register(this.#byId, topic.id, partition)
    return partition
  }

  /**
   * A disk that does not take a new log (full, say) may take it later: the partition answers KAFKA_STORAGE_ERROR until
   * then.
   */
  *#openingLog(topic: TopicImage, index: number): Steps<Log | undefined> {
    const { host, logConfigFor } = this.#options
    const key = `${topic.id}-${index}`
    const directory = this.#directoryFor(topic, index)
    if (directory !== undefined) {
      this.#assign(topic, index, directory)
      try {
        if (directory.directoryId === this.#assignedDirectory(topic, index)) directory.adoptLeft(topic.name, index)
        const log = yield* directory.openingLog(topic.name, topic.id, index, logConfigFor(topic.name))
        this.#unopened.delete(key)
        return log
      } catch (error) {
        if (!(error instanceof DiskError)) throw error
        // It is tried again every few seconds.
        if (!this.#unopened.has(key)) {
          host.logger.error('a log cannot be opened', { topic: topic.name, partition: index, error: error.message })
        }
        this.#unopened.set(key, { topicId: topic.id, index })
        if (!directory.isOffline) return undefined
      }
    }
    this.#offline.add(key)
    this.#unopened.delete(key)
    return undefined
  }

  #reopenLater(): void {
    if (this.#unopened.size > 0) this.#reopening ??= this.#options.host.timers.after(REOPEN_MS, () => this.#reopen())
  }

  async #reopen(): Promise<void> {
    const slices = new Slices(this.#options.host)
    for (const [key, { topicId, index }] of [...this.#unopened]) {
      const topic = this.#image?.topics.byId(topicId)
      if (topic === undefined) this.#unopened.delete(key)
      else await this.#inSlices(this.#changing(topic, index), slices)
      if (this.#isStopped) return
      this.#applyChanges()
    }
    this.#reopening = null
    this.#removeLeftCopies()
    this.#reopenLater()
  }

  /** Of moves that a broker before has begun. One whose log cannot be opened may be wanted instead. */
  #removeLeftCopies(): void {
    for (const { futures } of this.directories) futures.removeLeft((topic, index) => !this.isOffline(topic, index))
  }

  /**
   * Where its log is; for a new one, what was chosen for it, or the directory with the fewest logs, as Kafka chooses.
   * undefined: it may lie in one that is offline, where it must not begin anew elsewhere.
   */
  #directoryFor(topic: TopicImage, index: number): LogDirectory | undefined {
    const online = this.directories.filter(({ isOffline }) => !isOffline)
    const assigned = this.#assignedDirectory(topic, index)
    const having = online.filter((directory) => directory.hasLog(topic.name, index))
    const found = having.find(({ directoryId }) => directoryId === assigned) ?? having[0]
    if (found !== undefined) return found
    const isAssigned = assigned !== DIRECTORY.unassigned && assigned !== DIRECTORY.migrating
    const wanted = online.find(({ directoryId }) => directoryId === assigned)
    if (isAssigned && wanted !== undefined) return wanted
    if (this.offlinePaths.length > 0 && (isAssigned || !this.#isStarted)) {
      // What the journals have of it is for the next start.
      if (!isAssigned) for (const { journal } of online) journal.opening(topic.id, index)
      return undefined
    }
    const withEntries = online.find(({ journal }) => journal.has(topic.id, index))
    return withEntries ?? this.moves.preferred(topic.name, index) ?? this.#leastLoaded(online)
  }

  #leastLoaded(online: readonly LogDirectory[]): LogDirectory | undefined {
    const open = online.filter(({ path }) => !this.#options.isCordoned(path))
    const choice = open.length > 0 ? open : online
    return choice.reduce<LogDirectory | undefined>(
      (best, next) => (best === undefined || next.logCount < best.logCount ? next : best),
      undefined,
    )
  }

  #assignedDirectory({ partitions }: TopicImage, index: number): string {
    const partition = partitions[index]
    const place = partition?.replicas.indexOf(this.#options.nodeId) ?? -1
    return partition?.directories[place] ?? DIRECTORY.unassigned
  }

  /**
   * A broker of one directory has it from the controller; but what lay in another, which is gone, is led again only
   * once the controller knows that it begins anew here. Records of an older metadata.version have no room for this.
   */
  #assign(topic: TopicImage, index: number, { directoryId }: LogDirectory): void {
    if ((this.#image?.metadataVersion ?? 0) < DIRECTORIES_METADATA_VERSION) return
    const assigned = this.#assignedDirectory(topic, index)
    const isOnly = this.directories.length + this.#options.offlinePaths.length === 1
    if (assigned === directoryId || (isOnly && assigned === DIRECTORY.unassigned)) return
    this.#assignments.add(topic.id, index, directoryId)
  }

  #delete(topic: TopicImage): void {
    const partitions = this.#byId.get(topic.id) ?? []
    for (let index = 0; index < topic.partitions.length; index++) this.#offline.delete(`${topic.id}-${index}`)
    this.#byId.delete(topic.id)
    if (this.#byName.get(topic.name)?.some((partition) => partition?.topicId === topic.id)) {
      this.#byName.delete(topic.name)
    }
    for (const partition of partitions) {
      if (partition === undefined) continue
      this.moves.cancel(partition)
      this.#countGone(partition)
      partition.resign(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, { closed: true })
      this.#tell(partition)
      for (const directory of this.directories) {
        if (directory.log(topic.name, partition.index) === partition.log) directory.deleteLog(partition.log)
      }
    }
  }

  #countGone({ recordsIn, bytesIn, bytesOut }: Partition): void {
    this.goneTraffic.recordsIn += recordsIn
    this.goneTraffic.bytesIn += bytesIn
    this.goneTraffic.bytesOut += bytesOut
  }

  #tell({ topic, index, isLeader, leaderEpoch }: Partition): void {
    if (!this.#isStarted) return
    for (const listener of this.#leaderListeners) listener(topic, index, isLeader, leaderEpoch)
  }
}

function register(map: Map<string, (Partition | undefined)[]>, key: string, partition: Partition): void {
  const partitions = map.get(key)
  if (partitions === undefined) {
    const sparse: (Partition | undefined)[] = []
    sparse[partition.index] = partition
    map.set(key, sparse)
  } else {
    partitions[partition.index] = partition
  }
}
