// Which log directory each replica of this broker lies in (KIP-858): finds or chooses it, opens and deletes the log
// there, keeps the controller informed, and remembers the replicas whose directory or log is not available.

import { DiskError } from '../../../host/disk.ts'
import type { Host } from '../../../host/host.ts'
import type { Coroutine } from '../../../host/scheduling/coroutines.ts'
import type { LogDirectory } from '../../../storage/directory/log-directory.ts'
import { IO_JOBS } from '../../../storage/log/io-jobs.ts'
import type { Log } from '../../../storage/log/log.ts'
import type { LogConfig } from '../../../storage/log/log-config.ts'
import { DIRECTORIES_METADATA_VERSION } from '../../metadata/features.ts'
import { DIRECTORY, type TopicImage } from '../../metadata/image.ts'
import { DirectoryAssignments, type SendAssignments } from './directory-assignments.ts'
import { IncompleteReplicas } from './incomplete-replicas.ts'
import { MissingLogs } from './missing-logs.ts'
import type { MovableReplica } from './replica-move.ts'
import { ReplicaMoves } from './replica-moves.ts'

export interface LogPlacementOptions {
  readonly nodeId: number
  readonly host: Host
  readonly directories: readonly LogDirectory[]
  /** The entries of log.dirs that could not be opened, with their errors. */
  readonly offlineReasons: ReadonlyMap<string, string>
  readonly assignReplicas: SendAssignments
  /** No new replica is put in a directory of cordoned.log.dirs (KIP-1066). */
  readonly isCordoned: (path: string) => boolean
  /** The rate limit of moves between log directories; Infinity: none. */
  readonly moveBytesPerSecond: () => number
  /** Whether the metadata has been rolled back, and the operator has not confirmed that yet. */
  readonly isRestored: () => boolean
  readonly metadataVersion: () => number
  readonly isControllerKafka: () => boolean
}

/** How long a start waits for the controller to learn of lost records. Those replicas take no role until it has. */
const REPORT_LIMIT_MS = 10_000

export interface ReplicaId {
  readonly topicId: string
  readonly index: number
}

export class LogPlacement {
  readonly directories: readonly LogDirectory[]
  readonly moves: ReplicaMoves
  readonly incomplete: IncompleteReplicas
  readonly missing: MissingLogs
  readonly #options: LogPlacementOptions
  readonly #assignments: DirectoryAssignments
  /** Replicas whose log could not be opened yet, on a full disk for example; by `topicId-index`. */
  readonly #unopened = new Map<string, ReplicaId>()
  /** Replicas whose log lies, or may lie, in a directory that is offline. */
  readonly #offline = new Set<string>()
  #hasStarted = false

  constructor(options: LogPlacementOptions) {
    this.#options = options
    const { host, directories } = options
    this.directories = directories
    this.#assignments = new DirectoryAssignments(host, options.assignReplicas)
    this.incomplete = new IncompleteReplicas({
      nodeId: options.nodeId,
      logger: host.logger,
      directories,
      assignments: this.#assignments,
      hasDirectories: () => options.metadataVersion() >= DIRECTORIES_METADATA_VERSION,
      isControllerKafka: options.isControllerKafka,
    })
    const assign = (topicId: string, index: number, directoryId: string): void => {
      if (options.metadataVersion() >= DIRECTORIES_METADATA_VERSION) this.#assignments.add(topicId, index, directoryId)
    }
    this.missing = new MissingLogs({ ...options, assign })
    this.moves = new ReplicaMoves(host, directories, this.missing.moved, assign, options.moveBytesPerSecond)
  }

  get offlinePaths(): readonly string[] {
    return [...this.offlineReasons.keys()]
  }

  /** By path, the error that has taken each directory offline. */
  get offlineReasons(): ReadonlyMap<string, string> {
    const reasons = new Map(this.#options.offlineReasons)
    for (const { path, fault } of this.directories) if (fault !== null) reasons.set(path, fault.message)
    return reasons
  }

  /** The replicas for which opening the log is worth another attempt. */
  get unopened(): readonly ReplicaId[] {
    return [...this.#unopened.values(), ...this.missing.all.filter(({ isLossAccepted }) => isLossAccepted)]
  }

  isUnavailable(topicId: string, index: number): boolean {
    const key = keyOf(topicId, index)
    return this.#unopened.has(key) || this.#offline.has(key) || this.missing.get(topicId, index) !== undefined
  }

  directoryHolding(log: Pick<Log, 'topic' | 'partition'>): LogDirectory | undefined {
    return this.directories.find((directory) => directory.log(log.topic, log.partition) === log)
  }

  /** Throws DiskError if the log has been deleted, moved or replaced, or is offline. */
  requireDirectory(log: Log): LogDirectory {
    const directory = log.isEnding ? undefined : this.directoryHolding(log)
    if (directory === undefined) throw new DiskError('missing', log.directory, 'the log is not open')
    return directory
  }

  markUnopened(topicId: string, index: number): void {
    this.#unopened.set(keyOf(topicId, index), { topicId, index })
  }

  markOffline(topicId: string, index: number): void {
    this.#offline.add(keyOf(topicId, index))
    this.missing.remove(topicId, index)
    this.#unopened.delete(keyOf(topicId, index))
  }

  /** undefined: the replica is unavailable, and requests for it fail with KAFKA_STORAGE_ERROR. */
  *openLog(topic: TopicImage, index: number, config: LogConfig): Coroutine<Log | undefined> {
    const log = yield* this.#findAndOpen(topic, index, config)
    if (log !== undefined) return log
    // A journal may have the only copy of the last records, so it keeps them for every log that stays closed.
    for (const directory of this.directories) {
      if (directory.log(topic.name, index)?.topicId !== topic.id) directory.journal.opening(topic.id, index)
    }
    return undefined
  }

  *#findAndOpen(topic: TopicImage, index: number, config: LogConfig): Coroutine<Log | undefined> {
    const key = keyOf(topic.id, index)
    if (this.#offline.has(key)) return undefined
    const { moved } = this.missing
    moved.finish(topic.name, topic.id, index)
    const directory = this.#directoryFor(topic, index)
    if (directory !== undefined) {
      try {
        // Metadata that has missed a move may name a directory to which the log has only begun to move back.
        if (directory.directoryId === this.#assignedDirectory(topic, index) && !moved.has(topic.id, index))
          directory.staged.promoteLeftover(topic.name, index)
        const isFromStart = !this.#hasStarted || this.#unopened.has(key)
        if (isFromStart) yield* directory.takingBack(topic.name, topic.id, index, config)
        if (!this.#hasStarted) this.missing.examine(topic, index, directory)
        if (!this.missing.admits(topic, index)) return undefined
        moved.withdraw(topic.id, index)
        for (const { setAside } of this.directories) setAside.supersede(topic.id, index)
        this.#assign(topic, index, directory)
        const state = topic.partitions[index]!
        const known = state.replicas.length > 1 ? { replicatedEpoch: state.leaderEpoch } : {}
        const log = yield* directory.openingLog(topic.name, topic.id, index, config, known)
        yield* this.incomplete.onOpened(directory, log, state)
        this.#unopened.delete(key)
        if (!log.hasDirectory || !this.#assignments.isPending(topic.id, index)) moved.delete(topic.id, index)
        return log
      } catch (error) {
        if (!(error instanceof DiskError)) throw error
        this.#options.host.failures?.repeated(IO_JOBS.open, error)
        // Logged once, although opening is retried every few seconds.
        if (!this.#unopened.has(key)) {
          const fields = { topic: topic.name, partition: index, error: error.message }
          this.#options.host.logger.error('a log cannot be opened', fields)
        }
        this.markUnopened(topic.id, index)
        if (!directory.isOffline) return undefined
      }
    }
    this.markOffline(topic.id, index)
    return undefined
  }

  /** To be awaited before the broker is unfenced, when it could be elected in place of a complete replica. */
  async whenLossesReported(): Promise<void> {
    if (this.incomplete.hasUnreported || this.missing.all.length > 0)
      await this.#assignments.whenAccepted(REPORT_LIMIT_MS)
  }

  /** The broker has no such replica any more. */
  forget(topicId: string, index: number): void {
    this.incomplete.forget(topicId, index)
    this.missing.forget(topicId, index)
    this.#offline.delete(keyOf(topicId, index))
    this.#unopened.delete(keyOf(topicId, index))
  }

  deleteLog(replica: MovableReplica, cause: 'reassigned' | 'topic deleted'): void {
    this.moves.cancel(replica)
    for (const directory of this.directories) {
      const log = directory.log(replica.topic, replica.index)
      if (log === null || log !== replica.log) continue
      if (cause === 'reassigned') this.missing.moved.add(replica.topicId, replica.index, log.logEndOffset)
      directory.deleteLog(log, cause === 'reassigned')
    }
  }

  /**
   * Once every replica's log is open: resumes moves, and marks as stray the logs that no replica claims. Those were
   * deleted or reassigned while the broker was down, or began anew elsewhere while their directory was missing.
   */
  finishStart(
    find: (topic: string, index: number) => MovableReplica | undefined,
    isUnavailable: (topic: string, index: number) => boolean,
    isReplica: (topicId: string, index: number) => boolean,
  ): void {
    this.#hasStarted = true
    this.moves.resume(find)
    this.removeAbandonedCopies(isUnavailable)
    const { logger } = this.#options.host
    for (const directory of this.directories) {
      const strays = directory.unopened().filter(({ topic, partition }) => !isUnavailable(topic, partition))
      for (const { topic, partition } of strays) {
        const served = find(topic, partition)?.log.directory
        const fields = { topic, partition, in: directory.path }
        if (served === undefined) logger.warn('a partition that no topic has is set aside', fields)
        else logger.error('a partition lies in two log directories: one is set aside', { ...fields, served })
        directory.markStray(topic, partition, { mayReturn: served === undefined })
      }
      if (strays.length > 0) directory.dropStrayEndOffsets()
      // Unless the metadata was rolled back, such entries are those of deleted logs.
      if (this.#options.isRestored()) directory.keepJournaledLogs(isReplica)
    }
  }

  /** Copies left by unfinished moves. The copy of an unavailable replica stays, since it may be the only one. */
  removeAbandonedCopies(isUnavailable: (topic: string, index: number) => boolean): void {
    // The start has yet to promote the copies, or to resume their moves.
    if (!this.#hasStarted) return
    // Metadata that was rolled back may not know the replica of which a copy is all that is left.
    if (this.#options.isRestored()) return
    for (const { staged } of this.directories) staged.removeLeftovers(isUnavailable)
  }

  stop(): void {
    this.#assignments.stop()
    this.moves.stop()
  }

  /**
   * Where the log is; for a new one, the assigned directory or the one with the fewest logs, as in Kafka. undefined:
   * the log may lie in a directory that is offline, and must not begin anew elsewhere. Or there are two logs, either
   * of which may be the newer one.
   */
  #directoryFor(topic: TopicImage, index: number): LogDirectory | undefined {
    const online = this.directories.filter(({ isOffline }) => !isOffline)
    const assigned = this.#assignedDirectory(topic, index)
    const wanted = online.find(({ directoryId }) => directoryId === assigned)
    const having = online.filter((directory) => directory.hasLog(topic.name, index))
    const withStray = online.find(({ setAside }) => setAside.returnable(topic.id, index) !== undefined)
    const isOfOtherTopic = (directory: LogDirectory) => directory.holdsOtherTopic(topic.name, topic.id, index)
    if (!this.#hasStarted && withStray !== undefined && having.every(isOfOtherTopic)) return withStray
    const own = having.length > 1 ? having.filter((directory) => !isOfOtherTopic(directory)) : having
    if (own.length > 1 && this.#options.metadataVersion() < DIRECTORIES_METADATA_VERSION) {
      const fields = { topic: topic.name, partition: index, in: own.map(({ path }) => path).join() }
      this.#options.host.logger.error('a partition lies in two log directories, and the metadata names none', fields)
      return undefined
    }
    const candidates = own.length > 0 ? own : having
    const found = candidates.find((directory) => directory === wanted) ?? candidates[0]
    if (found !== undefined) return found
    const isAssigned = assigned !== DIRECTORY.unassigned && assigned !== DIRECTORY.migrating
    if (isAssigned && wanted !== undefined) return wanted
    const former = online.find((directory) => directory.hasLostRecords(topic.name, index))
    if (former !== undefined && assigned === DIRECTORY.lost) return former
    if (this.offlinePaths.length > 0 && (isAssigned || !this.#hasStarted)) return undefined
    const withEntries = online.find(({ journal }) => journal.has(topic.id, index))
    return withEntries ?? former ?? this.moves.preferred(topic.name, index) ?? this.#leastLoaded(online)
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
   * The controller assigns the directory itself when a broker has only one. A replica whose former directory is gone
   * can lead again only once the controller knows its new one. Older metadata versions do not record directories.
   */
  #assign(topic: TopicImage, index: number, { directoryId }: LogDirectory): void {
    if (this.#options.metadataVersion() < DIRECTORIES_METADATA_VERSION) return
    const assigned = this.#assignedDirectory(topic, index)
    const isOnly = this.directories.length + this.#options.offlineReasons.size === 1
    if (assigned === directoryId || (isOnly && assigned === DIRECTORY.unassigned)) return
    this.#assignments.add(topic.id, index, directoryId)
  }
}

function keyOf(topicId: string, index: number): string {
  return `${topicId}-${index}`
}
