// What one node does for the bucket as a whole, as the catalog's leader:
//
//   note the manifests ─▶ renew the claim ─▶ run a barrier ─▶ write its restore point ─▶ renew the claim
//                                         ─▶ let its records leave the disks ─▶ delete what nothing refers to
//
// A backup coordinator reads the points after its first renewal. So the second renewal proves that every successor, and
// every restore, will find this point. A cluster without backups that has never had a tiered topic leaves the bucket
// alone.

import type { KafkaClient } from '../../client/kafka-client.ts'
import { sleep } from '../../host/scheduling/sleep.ts'
import { Task } from '../../host/scheduling/task.ts'
import { BackupError } from '../../protocol/backups.ts'
import { LeaderTask } from '../coordinator/catalog/leader-task.ts'
import { isQueueTopic } from '../metadata/derived-topics.ts'
import { backupCoordinatorEpochOf, stateOnOneNode } from '../metadata/restore-progress.ts'
import { Collector, censusOf } from './collector.ts'
import { MANIFESTS, messageOf, type TieringContext } from './context.ts'
import { Deletions } from './deletions.ts'
import { holdForAdoption, limitInherited } from './holds.ts'
import { EndedInstances } from './instance-prefixes.ts'
import {
  CLAIM_KEY,
  CLAIMS,
  isOutdatedMarker,
  MarkerLost,
  NotOwner,
  OWNER_PREFIX,
  RENEWAL_MS,
  renewalMs,
} from './ownership.ts'
import { KeptPacks } from './packs/kept-packs.ts'
import { announce, runBarrier } from './points/cluster-barrier.ts'
import { type Composed, compose } from './points/compose.ts'
import { PointHolds } from './points/point-holds.ts'
import { PointWriter } from './points/point-writer.ts'
import { References } from './points/references.ts'
import { scopeOf } from './points/scope.ts'
import { gatherPacks, type Snapshot } from './points/snapshot.ts'
import { keyOf, type RestorePoint, type SnapshotStore } from './points/snapshot-store.ts'
import { topicDefaultsOf } from './points/topic-defaults.ts'
import type { KnownReport } from './state/reports.ts'
import { pointBudget } from './state/tables.ts'

/** Within these bounds, the uploads of a barrier may take twice as long as the last ones did. */
const UPLOAD_LIMIT = { minMs: 5000, maxMs: 600_000 }
const MAX_NAMED_PROBLEMS = 3
const POLL_MS = 100
/** How long the restore of a topic waits for a new backup coordinator that fails to write. */
const MAX_FAILING_MS = 30_000

/** The time between two barriers. */
export const intervalOf = (config: TieringContext['config'], isBackup: boolean): number =>
  (isBackup && config.get('milena.backup.interval.ms')) || config.get('remote.log.manager.task.interval.ms')

interface Term {
  readonly writer: PointWriter
  readonly references: References
  readonly packs: KeptPacks
  readonly lastReports: Map<number, KnownReport>
}

export class BackupCoordinator {
  /** Why the last round has failed or left partitions out; null if it has not, or on any other node. */
  problem: string | null = null
  /** As `problem`, but null if the round has only left out partitions that are not served, or was cut short. */
  failure: string | null = null
  /** The partitions that the last barrier has missed, each with the reason. `problem` names none. */
  lacking: readonly string[] = []
  isMarkerLost = false
  readonly deletions: Deletions
  readonly #context: TieringContext
  readonly #snapshots: SnapshotStore
  readonly #client: KafkaClient
  readonly #holds: PointHolds
  readonly #collector: Collector
  readonly #endedInstances: EndedInstances
  readonly #task: LeaderTask
  readonly #creation: Task
  /** Since this node's markers have followed each other without a break. */
  #term: Term | null = null
  #marker: string | null = null
  /** The catalog's leader epoch in which this node last wrote the list of points, or had no need to. */
  #settledEpoch: number | null = null
  #requests: PromiseWithResolvers<RestorePoint> | null = null
  /** The requests include one to begin anew in an empty bucket. */
  #isStartingOver = false
  #lastingProblem: string | null = null
  #hasLastingFault = false
  /** On the wall clock: the last time at which only a restore stood in the way of a complete barrier. */
  #restoringAtMs = 0
  #hasDeletionsLeft = false
  /** Uploaded transactions wait for a complete barrier, so the next one makes all tiered partitions upload. */
  #areUploadsLeftOut = false
  /** On the wall clock; null while this node is not the backup coordinator, or the bucket is not used. */
  #activeSinceMs: number | null = null
  /** On the monotonic clock. */
  #renewedAtMs = 0
  #barrierAtMs = Number.NEGATIVE_INFINITY
  #barrierDurationMs = 0
  /** By partition: the first of the barriers in a row that have missed it. */
  #lackingSinceMs = new Map<string, number>()

  /** `client` acts as the broker. */
  constructor(
    context: TieringContext,
    snapshots: SnapshotStore,
    client: KafkaClient,
    onFailed: (error: unknown) => void,
  ) {
    const { host, config, catalog } = context
    this.#context = context
    this.#snapshots = snapshots
    this.#client = client
    this.deletions = new Deletions(context, (error) => this.#task.report(error))
    this.#holds = new PointHolds(context)
    this.#collector = new Collector(context, this.deletions)
    this.#endedInstances = new EndedInstances(context, this.deletions)
    // A restore takes a cluster whose marker is not renewed for dead.
    const retry = { firstMs: config.get('remote.log.manager.task.retry.backoff.ms'), maxMs: renewalMs(config) }
    const step = () => this.#step()
    this.#task = new LeaderTask(context, { job: null, retry, step, onDeposed: () => this.#resign(), log: onFailed })
    this.#creation = new Task(host, () => this.#createCatalog(), { job: 'creating the catalog', retry, log: onFailed })
    this.#creation.wake()
    catalog.subscribe(MANIFESTS, () => {
      if (this.#activeSinceMs === null) this.#task.wake()
    })
  }

  /** Oldest first; null unless this node is the backup coordinator, and has read the bucket. */
  get points(): readonly RestorePoint[] | null {
    return this.#term?.writer.points ?? null
  }

  get newest(): { point: RestorePoint; snapshot: Snapshot } | null {
    const { points, newest: snapshot } = this.#term?.writer ?? {}
    const point = points?.at(-1)
    return point && snapshot && this.#task.isActive && !this.isMarkerLost ? { point, snapshot } : null
  }

  /** The time of the last complete barrier, on the wall clock; null if this node knows none. */
  get completeMs(): number | null {
    return this.#term?.writer.completeMs ?? null
  }

  /** The age of the last complete barrier. Without one, it counts from when this node became the backup coordinator. */
  get ageMs(): number | null {
    if (this.#activeSinceMs === null) return null
    return Math.max(0, this.#context.host.clock.now() - (this.completeMs ?? this.#activeSinceMs))
  }

  /** As `ageMs`, without the time up to the end of a restore's download, in which no barrier can be complete. */
  get waitedMs(): number {
    return Math.min(this.ageMs ?? 0, this.#context.host.clock.now() - this.#restoringAtMs)
  }

  /** Resolves to a point whose barrier has begun after this call, and which is not thinned out. */
  takePoint(startsOver = false): Promise<RestorePoint> {
    if (!this.#task.isActive) return Promise.reject(deposed())
    this.#isStartingOver ||= startsOver
    this.#requests ??= Promise.withResolvers()
    const { promise } = this.#requests
    this.#task.wake()
    return promise
  }

  /**
   * Drops no point while `work` runs. Rejects with BackupError, or with NotOwner if this node is not the backup
   * coordinator.
   */
  async holdingPoints<Result>(work: () => Promise<Result>): Promise<Result> {
    // Until this node has written a point, a late write of its predecessor can shorten the list of points.
    for (let waitedMs = 0; this.#settledEpoch !== this.#epoch; waitedMs += POLL_MS) {
      if (!this.#task.isActive) throw deposed()
      if (this.problem !== null && waitedMs >= MAX_FAILING_MS) {
        throw new BackupError(`a restore must wait until the cluster has written a restore point: ${this.problem}`)
      }
      await sleep(this.#context.host.timers, POLL_MS)
    }
    return await this.#holds.holding(work)
  }

  /** For the keys of packs and layers that the bucket has lost. The next complete point does without them. */
  uploadAgain(keys: readonly string[]): void {
    if (this.#term === null) return
    const { writer, packs } = this.#term
    const { layers } = writer
    packs.onLost(keys)
    if (keys.some((key) => layers.has(key))) writer.writeAgain()
  }

  writeStateAgain(): void {
    this.#term?.writer.writeAgain()
  }

  stop(): void {
    this.#task.stop()
    this.#creation.stop()
    this.#resign()
  }

  get #epoch(): number | null {
    return backupCoordinatorEpochOf(this.#context.metadata.image, this.#context.config.nodeId)
  }

  #resign(): void {
    this.#requests?.reject(deposed())
    this.#requests = null
    this.#isStartingOver = false
    this.isMarkerLost = false
    this.problem = null
    this.failure = null
    this.#activeSinceMs = null
    this.#term = null
  }

  /**
   * Without a catalog there is no backup coordinator. A cluster without topics stays so, because only that can be
   * restored.
   */
  async #createCatalog(): Promise<number | null> {
    const { catalog, config, metadata } = this.#context
    if (catalog.exists) return null
    const hasContents = metadata.image.topics.size > 0 || config.get('milena.remote.instance') !== null
    if (hasContents && scopeOf(this.#context).isBackup) await catalog.write([])
    return renewalMs(config)
  }

  async #step(): Promise<number> {
    const [requests, startsOver, epoch] = [this.#requests, this.#isStartingOver, this.#epoch]
    this.#requests = null
    this.#isStartingOver = false
    try {
      if (startsOver) await this.#startOver()
      const delayMs = await this.#round(requests, epoch)
      this.#settledEpoch = epoch
      this.problem = this.#lastingProblem
      this.failure = this.#hasLastingFault ? this.problem : null
      return delayMs
    } catch (error) {
      requests?.reject(error)
      this.problem = messageOf(error)
      // A change of the backup coordinator, as in a rolling restart, is no failure. The next one reports a fault of the
      // bucket.
      const isHandedOver = error instanceof Deposed || (error instanceof NotOwner && !this.#task.isActive)
      this.failure = isHandedOver ? null : this.problem
      this.isMarkerLost ||= error instanceof MarkerLost
      if (!isHandedOver) throw error
      return this.#context.config.get('remote.log.manager.task.retry.backoff.ms')
    }
  }

  async #startOver(): Promise<void> {
    const { catalog, metadata, ownership } = this.#context
    await catalog.sync()
    await ownership.moveToEmptyBucket(async () => {
      for (const { key, value } of catalog.list(MANIFESTS)) {
        const topic = metadata.image.topics.byId(key.split('/')[0]!)
        if (topic === undefined || value.extents.length === 0) continue
        const remedy = 'copy all its objects, or give those records up by turning the tiering of the topic off'
        throw new BackupError(`the old bucket has tiered records of ${topic.name}; ${remedy}`)
      }
      this.#term = null
      await this.#collector.abandonCopies()
    })
  }

  async #round(requests: PromiseWithResolvers<RestorePoint> | null, epoch: number | null): Promise<number> {
    const { host, config, catalog } = this.#context
    await catalog.sync()
    if (!this.#task.isActive) throw deposed()
    const { isBackup } = scopeOf(this.#context)
    const isUsed = isBackup || catalog.get(CLAIMS, CLAIM_KEY) !== undefined || catalog.list(MANIFESTS).length > 0
    if (!isUsed && requests === null) return renewalMs(config)
    this.#activeSinceMs ??= host.clock.now()
    const census = censusOf(this.#context)
    await this.#renew()
    const term = this.#term ?? (await this.#beginTerm())
    const { writer, references, packs } = term
    const intervalMs = intervalOf(config, isBackup)
    const dueInMs = () => Math.ceil(this.#barrierAtMs + intervalMs - host.clock.monotonic())
    if (requests !== null || !writer.isSettled || dueInMs() <= 0) {
      // A failure only keeps more points.
      await limitInherited(this.#context, this.#client, writer.points).catch((error) => this.#task.report(error))
      await this.#save(term, isBackup, requests !== null)
      // The deletions below may fail for good, which must not prevent a restore.
      this.#settledEpoch = epoch
      requests?.resolve(writer.points.at(-1)!)
      this.#hasDeletionsLeft = true
      await this.deletions.sweep(OWNER_PREFIX, (key) => isOutdatedMarker(key, this.#marker!))
      await this.deletions.sweep(keyOf(''), (key) => writer.isDropped(key))
    }
    if (config.confirmation.mayDelete('bucket objects')) await this.#endedInstances.collect()
    else this.#hasDeletionsLeft = false
    if (this.#hasDeletionsLeft) {
      const referred = await references.referred()
      await packs.collect(this.#marker!, referred.packs, this.deletions)
    }
    this.#hasDeletionsLeft &&= await this.#collector.collect(census, references)
    return this.#hasDeletionsLeft ? 0 : Math.max(0, Math.min(renewalMs(config), dueInMs()))
  }

  async #beginTerm() {
    const writer = await PointWriter.open(this.#context, this.#snapshots)
    this.deletions.sweepAgain()
    const { host, config } = this.#context
    if (config.confirmation.holdReason('bucket objects') === 'restore') this.#restoringAtMs = host.clock.now()
    if (writer.isAdopted) await this.#collector.abandonCopies()
    const references = new References(writer, this.#snapshots, pointBudget(host), () => this.#keepAlive())
    this.#term = { writer, references, packs: new KeptPacks(), lastReports: new Map() }
    return this.#term
  }

  async #save({ writer, packs, lastReports }: Term, isBackup: boolean, isManual: boolean): Promise<void> {
    const { host, config, catalog } = this.#context
    // A complete barrier needs no earlier point, so an unreadable one, as after a change of keys, does not stop it.
    const unreadable = await writer.loadNewest().catch((error: unknown) => error)
    const budget = pointBudget(host)
    const marker = this.#marker!
    const offered = packs.offer(writer.newest === null ? [] : (await budget.run(gatherPacks(writer.newest))).keys())
    const isForced = isBackup || isManual || unreadable !== undefined || this.#areUploadsLeftOut
    // Records that are uploaded after the barrier may need a data key or a schema that the barrier lacks.
    const tiers = new Map(catalog.list(MANIFESTS).map(({ key, value }) => [key, value]))
    const limitMs = Math.min(
      UPLOAD_LIMIT.maxMs,
      Math.max(UPLOAD_LIMIT.minMs, 2 * this.#barrierDurationMs, renewalMs(config) * 3),
    )
    this.#barrierAtMs = host.clock.monotonic()
    const plan = {
      waitedMs: isForced ? null : this.ageMs,
      limitMs: isManual ? UPLOAD_LIMIT.maxMs : limitMs,
      isSealed: this.#snapshots.isSealed,
      packing: { marker, offered, isBackup },
      lastReports,
    }
    const barrier = await runBarrier(this.#context, plan, () => this.#keepAlive())
    packs.onBarrier(marker, barrier.reports.values())
    this.#barrierDurationMs = host.clock.monotonic() - this.#barrierAtMs
    const tierOf = (key: string) => [tiers.get(key)].find((one) => !one?.isDisabled)
    const expires = (topic: string): boolean => {
      const { retentionMs, retentionBytes } = config.logConfigFor(topic)
      return retentionMs >= 0 || retentionBytes >= 0 || isQueueTopic(topic)
    }
    const settings = { defaults: topicDefaultsOf(config), schemaTopic: config.get('milena.registry.topic') }
    const composed = await budget.run(compose(barrier, { previous: writer.newest, tierOf, expires, ...settings }))
    const { snapshot, isComplete } = composed
    if (composed.awaitsRestore) this.#restoringAtMs = barrier.timeMs
    if (unreadable !== undefined && !isComplete) {
      this.#noteLacking(composed, isBackup)
      throw new Error(`${messageOf(unreadable)}; the next restore point needs all partitions`)
    }
    const point = { snapshot, isComplete, isBackup, isManual, timeMs: barrier.timeMs }
    const isWritten = await this.#holds.writing((keepsAll) => writer.write(this.#marker!, point, keepsAll))
    if (isWritten) await this.#renewTerm()
    announce(this.#context, snapshot)
    this.#noteLacking(composed, isBackup)
    this.#areUploadsLeftOut = [...tiers].some(
      ([key, { size, endOffset }]) => size > 0 && endOffset > (snapshot.partitions[key]?.endOffset ?? 0),
    )
    if (isWritten) await this.deletions.delete(writer.takeDropped())
  }

  /**
   * A barrier misses a partition that is being created, deleted or handed over, so only a lasting miss is a problem.
   */
  #noteLacking({ problems, faults, awaitsRestore }: Composed, isBackup: boolean): void {
    const nameOf = (problem: string) => problem.split(':', 1)[0]!
    const names = problems.map(nameOf)
    this.#lackingSinceMs = new Map(names.map((name) => [name, this.#lackingSinceMs.get(name) ?? this.#barrierAtMs]))
    const limitMs = intervalOf(this.#context.config, isBackup) / 2
    const isLasting = (problem: string) => this.#barrierAtMs - this.#lackingSinceMs.get(nameOf(problem))! >= limitMs
    const named = problems.slice(0, MAX_NAMED_PROBLEMS).join('; ')
    this.lacking = problems
    this.#lastingProblem = problems.some(isLasting) ? `restore points lack ${problems.length} of the partitions` : null
    this.#hasLastingFault = faults.some(isLasting)
    if (this.#lastingProblem === null || awaitsRestore) return
    const message = `${this.#lastingProblem}: ${named}`
    if (this.#hasLastingFault) this.#task.report(new Error(message))
    else this.#context.host.logger.warn(message)
  }

  async #keepAlive(): Promise<void> {
    const { host, config } = this.#context
    if (!this.#task.isActive) throw deposed()
    if (host.clock.monotonic() - this.#renewedAtMs >= renewalMs(config)) await this.#renewTerm()
  }

  async #renewTerm(): Promise<void> {
    await this.#renew()
    if (this.#term === null) throw deposed()
  }

  async #renew(): Promise<void> {
    const { metadata } = this.#context
    // A catalog on one node commits even if that node is cut off. The others take over only once its markers end.
    const isCutOff = stateOnOneNode(metadata.image) !== null && !(await metadata.catchUp(RENEWAL_MS))
    if (isCutOff) throw new Deposed('this node reaches no controller, so another may take the restore over')
    const hold = (adopted: string) => holdForAdoption(this.#context, this.#client, adopted)
    const { previous, marker, outdatedKeys } = await this.#context.ownership.renew(hold)
    void this.deletions.delete(outdatedKeys)
    if (previous !== this.#marker) this.#term = null
    this.#marker = marker
    this.isMarkerLost = false
    this.#renewedAtMs = this.#context.host.clock.monotonic()
  }
}

/** The bucket is not at fault, and this node may be the backup coordinator again before its next round. */
class Deposed extends NotOwner {}

const deposed = () => new Deposed('another node of the cluster keeps the bucket now')
