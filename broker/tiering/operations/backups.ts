// The operations of protocol/backups.ts, on any broker. What only the backup coordinator knows is asked of it.

import { Retries } from '../../../client/retries.ts'
import { StoreUnavailable } from '../../../host/object-store.ts'
import { retry } from '../../../host/scheduling/retry.ts'
import {
  BackupError,
  type BackupRequest,
  type BackupResults,
  type BackupStatus,
  type PointSummary,
} from '../../../protocol/backups.ts'
import { CATALOG_TOPIC, isInternalTopic } from '../../../protocol/internal-topics.ts'
import { bool, bytes, string, versions } from '../../../protocol/schema.ts'
import { isRehearsal, isUnconfirmed } from '../../metadata/restore-progress.ts'
import { privateCall } from '../../network/peers/private-calls.ts'
import { type BackupCoordinator, intervalOf } from '../backup-coordinator.ts'
import { type BackupCheck, checkStatus } from '../check/backup-check.ts'
import type { Place } from '../check/point-parts.ts'
import { messageOf, type TieringContext } from '../context.ts'
import { unsavedInstances } from '../instance-prefixes.ts'
import { storeOfInstance } from '../open-store.ts'
import { MarkerLost, NotOwner } from '../ownership.ts'
import { type Scope, scopeOf } from '../points/scope.ts'
import type { SnapshotStore } from '../points/snapshot-store.ts'
import { type InheritedObjects, inheritedObjects } from './inherited-objects.ts'
import { PointBrowser, summaryOf } from './point-browser.ts'

const AskBackupCoordinator = privateCall(
  'AskKeeper',
  versions(0, 0, { flexible: 0 }),
  { takesPoint: bool(), startsOver: bool({ tag: 0 }) },
  { error: string({ nullable: true }), isBackupCoordinator: bool(), json: bytes() },
)

/** `places` is JSON. */
const NoteVerified = privateCall('NoteVerified', versions(0, 0, { flexible: 0 }), { places: bytes() }, {})

const STATUS_TIMEOUT_MS = 3000
/** The barrier that is under way comes first, and the uploads of each may take ten minutes. */
const TAKE_TIMEOUT_MS = 1_260_000
/** A new leader of the catalog has to load it before it takes points. */
const NEW_COORDINATOR_MS = 20_000
/** A point that an operator has asked for waits for a store that throttles. */
const TAKE_RETRY = { firstMs: 1000, maxMs: 8000, maxAttempts: 6 }
/** For the uploads of a barrier, and for a barrier that a change of leader leaves partial. */
const AGE_MARGIN = { intervals: 3, ms: 60_000 }
/** No settings promise younger restore points. To compute their promise takes a pass over all topics. */
const YOUNG_POINT_MS = 60_000
const MAX_NAMES = 100

/** Its methods reject with BackupError, StoreError, KeyUnavailable, CatalogUnavailable or ClientError. */
export class Backups {
  readonly browser: PointBrowser
  /** Has each dedicated instance take a point of its own, and notes in the catalog which of them have failed. */
  takeInstancePoints: (() => Promise<unknown>) | null = null
  readonly #context: TieringContext
  readonly #snapshots: SnapshotStore
  readonly #backupCoordinator: BackupCoordinator | null

  /** A rehearsal has no backup coordinator. */
  constructor(
    context: TieringContext,
    snapshots: SnapshotStore,
    backupCoordinator: BackupCoordinator | null,
    check: BackupCheck | null,
  ) {
    const onVerified = (faults: readonly Place[]) => {
      const places = Buffer.from(JSON.stringify(faults))
      return context.calls.toLeader(CATALOG_TOPIC, 0, NoteVerified, { places }, STATUS_TIMEOUT_MS)
    }
    context.calls.serve(NoteVerified, ({ places }) => {
      check?.suspect(JSON.parse(Buffer.from(places).toString()))
      return {}
    })
    this.browser = new PointBrowser(context.host, context.store, snapshots, onVerified)
    this.#context = context
    this.#snapshots = snapshots
    this.#backupCoordinator = backupCoordinator
    context.calls.serve(AskBackupCoordinator, async ({ takesPoint, startsOver }) => {
      try {
        return {
          error: null,
          isBackupCoordinator: true,
          json: Buffer.from(JSON.stringify(takesPoint ? await this.#takeHere(startsOver) : this.#statusHere())),
        }
      } catch (error) {
        return {
          error: messageOf(error),
          isBackupCoordinator: error instanceof MarkerLost || !(error instanceof NotOwner),
          json: new Uint8Array(0),
        }
      }
    })
  }

  /**
   * As in the status; null if this cluster has nothing to save. Any node knows it, also while there is no backup
   * coordinator.
   */
  get expectedAgeMs(): number | null {
    const scope = scopeOf(this.#context)
    const isSaving = scope.tiered.length > 0 || (scope.isBackup && scope.copied.length > 0)
    return isSaving && this.#backupCoordinator !== null ? expectedAgeMs(this.#context, scope) : null
  }

  /**
   * By how much the last complete point is older than `expectedAgeMs`; 0 unless this node is the backup coordinator.
   */
  get overdueMs(): number {
    const waitedMs = this.#backupCoordinator?.waitedMs ?? 0
    return waitedMs <= YOUNG_POINT_MS ? 0 : Math.max(0, waitedMs - (this.expectedAgeMs ?? waitedMs))
  }

  get restore(): BackupStatus['restore'] {
    const { configs } = this.#context.metadata.image
    return isRehearsal(configs) ? 'rehearsal' : isUnconfirmed(configs) ? 'unconfirmed' : null
  }

  async status(): Promise<BackupStatus> {
    if (!this.#context.catalog.exists) return this.#statusHere()
    return await this.#askBackupCoordinator<BackupStatus>(false).catch((error: unknown) => ({
      ...this.#statusHere(),
      problem: messageOf(error),
    }))
  }

  async list(request: BackupRequest): Promise<BackupResults['list']> {
    return await this.#withDamage(await this.browser.list(request))
  }

  async describe(request: BackupRequest): Promise<BackupResults['describe']> {
    return (await this.#withDamage([await this.browser.describe(request)]))[0]!
  }

  /** Of all topics if `only` is null. A deleted topic is left out, because another may have its name. */
  async saved(only: string | null): Promise<BackupResults['saved']> {
    const described = await this.browser.describeNewest()
    if (described === null) return null
    const { description, topicIds } = described
    const exists = (name: string) => this.#context.metadata.image.topics.byName(name)?.id === topicIds.get(name)
    const topics = description.topics.filter(({ name }) => name === (only ?? name) && exists(name))
    const { damage } = checkStatus(this.#context)
    return { ...description, topics, queues: [], ...(damage !== undefined && { damage }) }
  }

  /** As `take`, but first begins the backup anew if the bucket is empty. */
  startOver(): Promise<BackupResults['take']> {
    return this.take(true)
  }

  async take(startsOver = false): Promise<BackupResults['take']> {
    const { catalog } = this.#context
    if (this.#backupCoordinator === null)
      throw new BackupError('this node is a rehearsal, which never changes the bucket')
    if (!catalog.exists) await catalog.write([])
    return (await this.#withDamage([await this.#askBackupCoordinator<BackupResults['take']>(true, startsOver)]))[0]!
  }

  async pointsOfInstance(id: string): Promise<BackupResults['list']> {
    return (await this.#snapshots.pointsIn(storeOfInstance(this.#context.store, id))).map(summaryOf)
  }

  inherited(): Promise<InheritedObjects> {
    return inheritedObjects(this.#context, this.#snapshots)
  }

  /** Marks the newest point, which is the one that the cluster checks. */
  async #withDamage<Point extends PointSummary>(points: readonly Point[]): Promise<readonly Point[]> {
    const { damage } = checkStatus(this.#context)
    if (damage === undefined) return points
    const newestId = (await this.#snapshots.points()).at(-1)?.id
    return points.map((point) => (point.id === newestId ? { ...point, damage } : point))
  }

  async #askBackupCoordinator<Result>(takesPoint: boolean, startsOver = false): Promise<Result> {
    const timeoutMs = takesPoint ? TAKE_TIMEOUT_MS : STATUS_TIMEOUT_MS
    const call = takesPoint ? { ...AskBackupCoordinator, lane: 'TakePoint', mayBeRelayed: false } : AskBackupCoordinator
    const ask = () => this.#context.calls.toLeader(CATALOG_TOPIC, 0, call, { takesPoint, startsOver }, timeoutMs)
    const retries = new Retries(this.#context.host, NEW_COORDINATOR_MS)
    let response = await ask()
    while (takesPoint && !response?.isBackupCoordinator && (await retries.wait())) response = await ask()
    if (response?.error === null) return JSON.parse(Buffer.from(response.json).toString())
    throw new BackupError(response?.error ?? `the leader of ${CATALOG_TOPIC} is down, or takes no restore points`)
  }

  async #takeHere(startsOver: boolean): Promise<BackupResults['take']> {
    // An instance is restored to its last point before the cluster's.
    if (!startsOver) await this.takeInstancePoints?.()
    const isRetried = (error: unknown) => error instanceof StoreUnavailable
    const point = await retry(this.#context.host, { ...TAKE_RETRY, isRetried }, () =>
      this.#backupCoordinator!.takePoint(startsOver),
    )
    return { ...summaryOf(point), lacking: this.#backupCoordinator!.lacking.slice(0, MAX_NAMES) }
  }

  #statusHere(): BackupStatus {
    const { metadata } = this.#context
    const scope = scopeOf(this.#context)
    const saved = new Set([...scope.copied, ...scope.tiered].map(({ name }) => name))
    const unsaved = [...metadata.image.topics.values()]
      .map(({ name }) => name)
      .filter((name) => !saved.has(name) && !isInternalTopic(name))
    return {
      ageMs: this.#backupCoordinator?.completeMs ? this.#backupCoordinator.ageMs : null,
      expectedAgeMs: expectedAgeMs(this.#context, scope),
      problem: this.#backupCoordinator?.problem
        ? [this.#backupCoordinator.problem, ...this.#backupCoordinator.lacking.slice(0, 1)].join('; ')
        : null,
      ...checkStatus(this.#context),
      isMarkerLost: this.#backupCoordinator?.isMarkerLost,
      downloadSize: this.#backupCoordinator?.newest?.point.downloadSize,
      unsavedTopicCount: unsaved.length,
      unsavedTopics: unsaved.sort().slice(0, MAX_NAMES),
      instanceCount: unsavedInstances(this.#context).count,
      hasMasterKey: this.#snapshots.isSealed,
      restore: this.restore,
    }
  }
}

/** Without backups, a barrier is complete only when the uploads of the slowest tiered topic are due. */
function expectedAgeMs({ config }: TieringContext, { isBackup, tiered }: Scope): number {
  const key = 'milena.remote.max.delay.ms'
  // Every scrape asks, and parsing a topic's configs is slow, so one topic stands for all with the same value.
  const alike = Map.groupBy(isBackup ? [] : tiered, ({ name }) => config.topicConfigs(name).get(key)).values()
  const delayMs = Math.max(0, ...Array.from(alike, ([one]) => config.topicValues(config.topicConfigs(one!.name))[key]))
  return delayMs + AGE_MARGIN.intervals * intervalOf(config, isBackup) + AGE_MARGIN.ms
}
