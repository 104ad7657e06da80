// What one node does for the bucket as a whole, as the catalog's leader:
//
//   note the cluster's state ──▶ renew the claim ──▶ write that state as a snapshot ──▶ delete what is dead by it
//
// In this order, the newest snapshot never refers to a deleted object, and only the bucket's owner deletes. A cluster
// that has never had a tiered topic leaves the bucket alone.

import type { KafkaClient } from '../../client/kafka-client.ts'
import { LeaderTask } from '../coordinator/catalog/leader-task.ts'
import type { MetadataImage } from '../metadata/image.ts'
import { Collector } from './collector.ts'
import { MANIFESTS, messageOf, type TieringContext } from './context.ts'
import { CLAIM_KEY, CLAIMS, type Ownership, renewalMs } from './ownership.ts'
import { type SavedSchemas, SchemaSaver } from './restore/saved-schemas.ts'
import { type Snapshot, savedGroups, snapshotOf } from './restore/snapshot.ts'
import { type KeyWrapper, SnapshotStore } from './restore/snapshot-store.ts'

export class BucketKeeper {
  /** Why the last round has failed; null if it has not, or if another node is the keeper. */
  problem: string | null = null
  /** When this node last knew the snapshot in the bucket to be current, on the monotonic clock; null if never. */
  savedAtMs: number | null = null
  readonly #context: TieringContext
  readonly #client: KafkaClient
  readonly #master: KeyWrapper
  readonly #snapshots: SnapshotStore
  readonly #schemas: SchemaSaver
  readonly #collector: Collector
  readonly #task: LeaderTask
  /** The last snapshot that this node has written, and the marker that it has confirmed last. */
  #saved: { readonly json: string; readonly keyVersion: string } | null = null
  #marker: string | null = null
  /** Why the last snapshot may lack schemas. */
  #schemaProblem: string | null = null
  #isDue = true
  #isIdle = true

  /** `client` acts as the broker. */
  constructor(context: TieringContext, client: KafkaClient, master: KeyWrapper, onFailed: (error: unknown) => void) {
    const { host, config, catalog, store } = context
    this.#context = context
    this.#client = client
    this.#master = master
    this.#snapshots = new SnapshotStore(host, store, master)
    this.#schemas = new SchemaSaver(client, config.get('milena.registry.topic'))
    this.#collector = new Collector(context)
    this.#task = new LeaderTask(context, {
      // A restore takes a cluster whose marker is not renewed for dead.
      retry: { firstMs: config.get('remote.log.manager.task.retry.backoff.ms'), maxMs: renewalMs(config) },
      step: () =>
        this.#round().catch((error: unknown) => {
          this.problem = messageOf(error)
          throw error
        }),
      onDeposed: () => {
        this.problem = null
        this.savedAtMs = null
      },
      log: onFailed,
    })
    catalog.subscribe(MANIFESTS, () => {
      if (this.#isIdle) this.#task.wake()
    })
  }

  stop(): void {
    this.#task.stop()
  }

  async #round(): Promise<number | null> {
    const { host, config, catalog, metadata } = this.#context
    await catalog.sync()
    this.#isIdle = catalog.get(CLAIMS, CLAIM_KEY) === undefined && catalog.list(MANIFESTS).length === 0
    if (this.#isIdle) return null
    const startMs = host.clock.monotonic()
    const intervalMs = config.get('remote.log.manager.task.interval.ms')
    if (!this.#isDue && this.savedAtMs !== null && startMs - this.savedAtMs < intervalMs) {
      await this.#renew()
      this.problem = this.#schemaProblem
      return renewalMs(config)
    }
    const { image } = metadata
    const manifests = new Map(catalog.list(MANIFESTS).map((entry) => [entry.key, entry]))
    const state = snapshotOf(image, catalog, this.#master.isConfigured)
    const noted = catalog.get(CLAIMS, CLAIM_KEY)?.value.confirmed ?? null
    const { previous, marker } = await this.#renew()
    // Another keeper has had a round since the state was noted, and may have deleted objects that it refers to.
    if (previous !== noted) return 0
    const groups = await savedGroups(this.#client, image)
    // The schemas are read after the manifests, so they include that of every record which the snapshot refers to.
    const schemas = await this.#savedSchemas(image)
    const json = JSON.stringify({ ...state, groups, schemas } satisfies Snapshot)
    // After a rotation the old master key is given up, so an unchanged state is written again too.
    const keyVersion = this.#master.isConfigured ? await this.#master.currentVersion() : ''
    if (json !== this.#saved?.json || keyVersion !== this.#saved.keyVersion) {
      // A write that fails may still take effect.
      this.#saved = null
      await this.#snapshots.write(marker, json)
      this.#saved = { json, keyVersion }
    }
    this.savedAtMs = startMs
    this.#isDue = await this.#collector.collect({ image, manifests })
    this.problem = this.#schemaProblem
    return this.#isDue ? 0 : renewalMs(config)
  }

  /** While the registry's topic cannot be read, the rest of the state is saved with the last snapshot's schemas. */
  async #savedSchemas(image: MetadataImage): Promise<SavedSchemas | null> {
    let schemas: SavedSchemas | null
    let problem: string | null
    try {
      schemas = await this.#schemas.save(image)
      problem = schemas?.isCut ? 'the schemas are too large for the snapshot' : null
    } catch (error) {
      schemas = (await this.#lastSnapshot())?.schemas ?? null
      problem = `the schemas cannot be read for the snapshot: ${messageOf(error)}`
    }
    if (problem !== null && problem !== this.#schemaProblem) this.#context.host.logger.error(problem)
    this.#schemaProblem = problem
    return schemas
  }

  async #lastSnapshot(): Promise<Snapshot | null> {
    if (this.#saved !== null) return JSON.parse(this.#saved.json)
    const newest = (await this.#snapshots.list()).at(-1)
    return newest === undefined ? null : (await this.#snapshots.read(newest)).snapshot
  }

  async #renew(): ReturnType<Ownership['renew']> {
    const { previous, marker } = await this.#context.ownership.renew()
    // Another node has been the keeper meanwhile, and may have written another snapshot.
    if (previous !== this.#marker) this.#saved = null
    this.#marker = marker
    return { previous, marker }
  }
}
