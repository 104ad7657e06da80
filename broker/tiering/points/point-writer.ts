// The restore points as one backup coordinator knows and extends them. It is valid while that node's markers follow
// each other without a break, because only then can nobody else have written a point.

import { earliestTime } from '../../../host/earliest-time.ts'
import { StoreError } from '../../../host/object-store.ts'
import { awaitsUpgrade } from '../../metadata/features.ts'
import { inheritedMarker, pointsInUse, ROLLBACK } from '../../metadata/restore-progress.ts'
import { messageOf, type TieringContext } from '../context.ts'
import { QUEUE_ENTRIES } from '../restore/saved-queues.ts'
import { type LayerSizes, LayerWriter } from '../state/layers.ts'
import { type SnapshotTables, tablesOf } from '../state/snapshot-tables.ts'
import { pointBudget } from '../state/tables.ts'
import { assertRestorable } from './invariants.ts'
import { type Keeping, keptPoints } from './kept-points.ts'
import { withPurges } from './purges.ts'
import { figuresOf, type Snapshot } from './snapshot.ts'
import { idOf, keyOf, type RestorePoint, type SnapshotStore } from './snapshot-store.ts'

/** A cluster that only tiers keeps a replaced point for so many intervals. */
const GRACE_INTERVALS = 6

export interface NewPoint extends Pick<RestorePoint, 'timeMs' | 'isBackup'> {
  readonly snapshot: Snapshot
  readonly isComplete: boolean
  readonly isManual: boolean
}

export class PointWriter {
  /** Oldest first. */
  points: readonly RestorePoint[] = []
  /** null if there is no point, or none that this node can read. */
  newest: Snapshot | null = null
  /**
   * The time of the last complete barrier. An idle cluster writes no points, so it may be later than the newest says.
   */
  completeMs: number | null = null
  readonly #context: TieringContext
  readonly #snapshots: SnapshotStore
  /** The keys of the kept and of the recent snapshots, oldest first. */
  #keys: string[] = []
  /** null unless the newest object is known to be this backup coordinator's. */
  #written: SnapshotTables | null = null
  /** That of the master key at the last write; null if the next write has to begin new layers. */
  #keyVersion: string | null = null
  #layers: LayerWriter | null = null

  private constructor(context: TieringContext, snapshots: SnapshotStore) {
    this.#context = context
    this.#snapshots = snapshots
  }

  /** Rejects with StoreError or KeyUnavailable. */
  static async open(context: TieringContext, snapshots: SnapshotStore): Promise<PointWriter> {
    const writer = new PointWriter(context, snapshots)
    const recent = await snapshots.list()
    writer.points = await snapshots.points()
    writer.#keys = [...new Set([...writer.points, ...recent].map(({ key }) => key))].sort()
    writer.completeMs = writer.points.at(-1)?.completeMs ?? null
    return writer
  }

  /** Objects may be deleted only then: a write whose outcome is unknown may yet become the newest point. */
  get isSettled(): boolean {
    return this.#written !== null
  }

  /** Those of the newest point, once it is settled. */
  get layers(): LayerSizes {
    return this.#layers?.layers ?? new Map()
  }

  /** The next barrier writes a point even if nothing has changed, and that point uses none of the present layers. */
  writeAgain(): void {
    this.#keyVersion = null
  }

  /** The newest point is from before milena.remote.adopt, so it may have another cluster's records and positions. */
  get isAdopted(): boolean {
    const adopted = this.#context.config.get('milena.remote.adopt')
    return adopted !== null && this.newest === null && this.points.every(({ key }) => key <= keyOf(adopted))
  }

  /** For a barrier that is not complete, whose snapshot takes the missing parts from there. Rejects as `open`. */
  async loadNewest(): Promise<void> {
    if (this.isAdopted) throw new StoreError('failed', 'the bucket was adopted')
    for (const point of this.points.toReversed()) {
      try {
        this.newest ??= await this.#snapshots.read(point)
      } catch (error) {
        if (!(error instanceof StoreError) || error.reason === 'failed') throw error
        this.#context.host.logger.warn('a restore point is skipped', { error: messageOf(error) })
      }
    }
  }

  /** Resolves to false if the bucket has that state already. Rejects as `open`. */
  async write(marker: string, point: NewPoint, keepsAll: boolean): Promise<boolean> {
    const { snapshot, timeMs, isComplete } = point
    const { host, metadata, store } = this.#context
    const budget = pointBudget(host)
    const tables = await budget.run(tablesOf(snapshot))
    const isEqual = this.#written !== null && (await budget.run(tables.equals(this.#written)))
    // After a rotation the old master key is given up, so an unchanged state is written again too.
    const keyVersion = await this.#snapshots.keyVersion()
    const last = this.points.at(-1)
    const isSame = isEqual && !point.isManual && point.isBackup === last?.isBackup
    const isWhole = !isComplete || last?.completeMs === last?.timeMs
    const all = isSame && isWhole ? this.points : this.#followedBy(marker, point)
    const points = keepsAll ? all : keptPoints(all, keepingOf(this.#context))
    const isNeeded = points.at(-1) !== last || points.length < this.points.length || keyVersion !== this.#keyVersion
    if (isNeeded) {
      await budget.run(assertRestorable(snapshot))
      const earlier = keyVersion === this.#keyVersion ? this.#layers : null
      const isMixed = () => awaitsUpgrade(metadata.image.brokers, 'upgradedDirectories')
      this.#layers = earlier ?? new LayerWriter(host, store, isMixed)
      this.#keyVersion = keyVersion
      this.#written = null
      this.#keys.push(keyOf(marker))
      this.points = await this.#snapshots.write(marker, points, snapshot, this.#layers)
    }
    this.#written = tables
    this.newest = snapshot
    if (isComplete) this.completeMs = timeMs
    return isNeeded
  }

  /** Whether a snapshot may be deleted. The last but one stays in case the newest is damaged. */
  isDropped(key: string): boolean {
    const isOld = key < (this.#keys.at(-2) ?? '') && key > keepingOf(this.#context).inheritedKey
    return isOld && !this.points.some((point) => point.key === key)
  }

  /** Returns the keys of the snapshots that have been dropped since the last call. */
  takeDropped(): string[] {
    const dropped = new Set(this.#keys.filter((key) => this.isDropped(key)))
    this.#keys = this.#keys.filter((key) => !dropped.has(key))
    return [...dropped]
  }

  #followedBy(marker: string, { snapshot, timeMs, isBackup, isComplete, isManual }: NewPoint): RestorePoint[] {
    const ids = new Set(snapshot.topics.map(({ id }) => id))
    const pin = this.newest?.topics.some(({ id }) => !ids.has(id)) ? ('deletion' as const) : null
    const replaced = this.points.map((one) =>
      one.replacedMs === null ? { ...one, replacedMs: timeMs, pin: one.pin ?? pin } : one,
    )
    const times = { timeMs, completeMs: isComplete ? timeMs : this.completeMs, replacedMs: null }
    const place = { id: idOf(marker), key: keyOf(marker), size: 0 }
    const earlier = withPurges(replaced, this.newest, snapshot)
    return [...earlier, { ...place, ...times, isBackup, pin: isManual ? 'manual' : null, ...figuresOf(snapshot) }]
  }
}

export function keepingOf({ host, config, metadata, catalog }: TieringContext): Keeping {
  const marker = config.confirmation.mayDelete('new restore points')
    ? inheritedMarker(metadata.image.configs)
    : ROLLBACK
  return {
    nowMs: earliestTime(host.clock),
    backupRetentionMs: config.get('milena.backup.retention.ms'),
    graceMs: GRACE_INTERVALS * config.get('remote.log.manager.task.interval.ms'),
    inheritedKey: marker === null ? '' : keyOf(marker),
    usedIds: new Set([
      ...pointsInUse(metadata.image.configs),
      ...catalog.list(QUEUE_ENTRIES).flatMap(({ value }) => value.download?.point ?? []),
    ]),
  }
}
