// Reads the objects of the backup coordinator's newest restore point at a limited rate. The point may change between
// two calls.

import { TokenBucket } from '../../../host/metrics/token-bucket.ts'
import type { ObjectStore } from '../../../host/object-store.ts'
import { payFor } from '../../../storage/remote/bucket-reader.ts'
import type { TieringContext } from '../context.ts'
import { NotOwner } from '../ownership.ts'
import type { Snapshot } from '../points/snapshot.ts'
import type { RestorePoint, SnapshotStore } from '../points/snapshot-store.ts'
import { pointBudget } from '../state/tables.ts'
import {
  archivedAsMissing,
  type Checked,
  checkPart,
  type Depth,
  hasPlace,
  lossIn,
  type Parts,
  type Place,
  partsOf,
} from './point-parts.ts'
import { Unreadable } from './unreadable.ts'

/** The part that is the point's own object with its layers. */
export const STATE = 'state'
const REQUESTS_PER_SECOND = 10

export interface CheckedBackupCoordinator {
  /** null unless this node is the backup coordinator, and has written a point. */
  readonly newest: { readonly point: RestorePoint; readonly snapshot: Snapshot } | null
  readonly failure: string | null
  uploadAgain(packKeys: readonly string[]): void
  writeStateAgain(): void
}

/** Its methods reject with StoreError, KeyUnavailable or CatalogUnavailable. */
export class NewestPoint {
  readonly backupCoordinator: CheckedBackupCoordinator
  readonly #context: TieringContext
  readonly #snapshots: SnapshotStore
  readonly #unreadable: Unreadable
  readonly #requests = new TokenBucket(1)
  readonly #bytes = new TokenBucket(1)
  readonly #parts = new WeakMap<Snapshot, Promise<Parts>>()

  constructor(context: TieringContext, snapshots: SnapshotStore, backupCoordinator: CheckedBackupCoordinator) {
    this.backupCoordinator = backupCoordinator
    this.#context = context
    this.#snapshots = snapshots
    this.#unreadable = new Unreadable(context)
  }

  /** Sorted. */
  async partNames(): Promise<string[]> {
    return [STATE, ...(await this.#newestParts()).keys()].sort()
  }

  async has(place: Place): Promise<boolean> {
    return place.part === STATE || hasPlace(await this.#newestParts(), place)
  }

  async check(place: Place, depth: Depth): Promise<Checked> {
    const checking = place.part === STATE ? this.#checkState() : this.#checkRecords(place, depth)
    const checked = await checking.catch(async (error: unknown) => {
      if (this.backupCoordinator.newest)
        await this.#unreadable.onFailed({ place, depth }, error, this.backupCoordinator.failure !== null)
      throw error
    })
    await this.#unreadable.onRead({ place, depth })
    return checked
  }

  /** An object that only a replaced point needs may be deleted during the step, which is no fault. */
  async #checkRecords(place: Place, depth: Depth): Promise<Checked> {
    const checked = await checkPart(this.#paced(depth), await this.#newestParts(), place, depth)
    const parts = await this.#newestParts()
    return { ...checked, faults: checked.faults.filter((fault) => !fault.isGap && hasPlace(parts, fault)) }
  }

  async #checkState(): Promise<Checked> {
    const { point } = this.#newest
    const message = await lossIn(() => this.#snapshots.read(point).catch(archivedAsMissing))
    if (message !== null && this.#newest.point.key !== point.key) return await this.#checkState()
    const faults = message === null ? [] : [{ part: STATE, offset: 0, partitionKey: '', message }]
    return { faults, size: point.size, nextOffset: null }
  }

  get #newest() {
    const { newest } = this.backupCoordinator
    if (newest === null) throw new NotOwner('this node no longer keeps the bucket')
    return newest
  }

  #newestParts(): Promise<Parts> {
    const { snapshot } = this.#newest
    if (!this.#parts.has(snapshot)) this.#parts.set(snapshot, pointBudget(this.#context.host).run(partsOf(snapshot)))
    return this.#parts.get(snapshot)!
  }

  #paced({ readsAll }: Depth): Pick<ObjectStore, 'get'> {
    const { host, config, store } = this.#context
    const get: ObjectStore['get'] = async (key, position, size) => {
      await payFor(1, this.#requests, REQUESTS_PER_SECOND, host)
      const bytes = await store.get(key, position, size)
      // Afterwards, so that a missing object costs nothing.
      if (readsAll) await payFor(size, this.#bytes, config.get('milena.backup.check.bytes.per.second'), host)
      return bytes
    }
    return { get }
  }
}
