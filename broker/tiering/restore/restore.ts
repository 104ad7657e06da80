// Restores a cluster from its bucket, on one node with empty directories. No record is downloaded: each tiered
// partition finds its manifest, and goes on after the records that it refers to.
//
//   first start of the node's parts     read the snapshot ─▶ see that the old cluster is silent ─▶ write the metadata
//   (nothing that reads the catalog)    ─▶ take the bucket over ─▶ write the catalog
//   second start                        write the groups' offsets and the schemas ─▶ open the listeners
//
// The cluster config RESTORING says how far it has come. Each step can be repeated, so a restart resumes it.

import { type GroupRef, setGroupOffsets } from '../../../client/admin/group-offsets.ts'
import type { PartitionOffset } from '../../../client/admin/offsets.ts'
import { ClientError } from '../../../client/errors.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import type { Host } from '../../../host/host.ts'
import { type ObjectStore, type StoredObject, StoreError } from '../../../host/object-store.ts'
import { mapInWindows, OUTER_WINDOW_SIZE } from '../../../host/scheduling/in-windows.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { CATALOG_TOPIC, isInternalTopic, isReservedTopic } from '../../../protocol/internal-topics.ts'
import { type Manifest, partitionKey } from '../../../storage/remote/manifest.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { Controller } from '../../controller/controller.ts'
import { recordMaker } from '../../controller/decision.ts'
import type { Catalog } from '../../coordinator/catalog/catalog.ts'
import { ANY_REVISION, type Change, put } from '../../coordinator/catalog/entries.ts'
import { MAX_WRITE_SIZE } from '../../coordinator/catalog/format.ts'
import { RESOURCE } from '../../metadata/image.ts'
import type { MetadataLoader } from '../../metadata/loader.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { RESTORING, RestoreError, type RestoreStep, restoreProgress } from '../../metadata/restore-progress.ts'
import { MANIFESTS } from '../context.ts'
import { openStore } from '../open-store.ts'
import { CLAIM_KEY, CLAIMS, Ownership, RENEWAL_MS } from '../ownership.ts'
import { restoredRecords } from './restored-metadata.ts'
import { writeSchemas } from './saved-schemas.ts'
import type { SavedGroup, Snapshot } from './snapshot.ts'
import { type KeyWrapper, SnapshotStore } from './snapshot-store.ts'

const RECORDS_PER_APPEND = 500
/** A marker this old is not from a running cluster, even if the clocks differ by minutes. */
const STALE_MARKER_MS = 15 * 60_000
/** Beyond two renewals, for the requests and the snapshot of a round. */
const SILENCE_MARGIN_MS = 3000
/** Keeps the restored cluster's objects newer than any manifest of the old one, whose collector then spares them. */
const GENERATION_GAP = 1_000_000_000
const CATCH_UP_MS = 30_000
/** The offsets of one request become one batch, of at most 1 MiB by default. Each record repeats the group's id. */
const MAX_COMMIT_SIZE = 256 * 1024
/** The longest topic name, and the other fields of an offset's record. */
const OFFSET_OVERHEAD = 320
const GROUP_ATTEMPTS = 30
const GROUP_RETRY_MS = 1000
const MAX_NAMES_IN_LOG = 20

export interface RestoreOptions {
  readonly host: Host
  readonly config: BrokerConfig
  readonly metadata: Pick<MetadataLoader, 'image' | 'catchUp'>
  readonly controller: Controller
  readonly catalog: Catalog
  readonly master: KeyWrapper
  readonly clusterId: string
  /** Aborts when the node stops. */
  readonly signal: AbortSignal
}

export class Restore {
  readonly #options: RestoreOptions
  readonly #store: ObjectStore
  readonly #snapshots: SnapshotStore

  constructor(options: RestoreOptions) {
    this.#options = options
    this.#store = openStore(options.host, options.config, options.signal)
    this.#snapshots = new SnapshotStore(options.host, this.#store, options.master)
  }

  /** The first start. Nothing is written until the snapshot has been read and the old cluster is silent. */
  async writeState(): Promise<void> {
    const { metadata, catalog } = this.#options
    const begun = restoreProgress(metadata.image)
    if (metadata.image.topics.byName(CATALOG_TOPIC)?.partitions.length === 1) await catalog.sync()
    const claim = catalog.get(CLAIMS, CLAIM_KEY)?.value
    // Also after an interruption, because a marker of the old cluster may have arrived late.
    const marker = await this.#ownership(null).newest()
    const first = await this.#read(begun?.key)
    if (marker !== null && marker.name !== claim?.confirmed && marker.name !== claim?.next)
      await this.#awaitSilence(marker)
    // The old cluster may have written a last snapshot meanwhile, and deleted objects that the first one refers to.
    const { key, snapshot } = begun === null ? await this.#read(undefined) : first
    if (metadata.image.brokers.size > 1) throw new RestoreError('another node has joined; begin anew with one node')
    await this.#note('state', key)
    await this.#writeMetadata(snapshot)
    await this.#ownership(marker?.name ?? null).renew()
    await this.#writeCatalog(snapshot)
    await this.#note('groups', key)
  }

  /** The second start. `client` acts as the broker. */
  async writeGroups(client: KafkaClient): Promise<void> {
    const { host, catalog, metadata } = this.#options
    const { snapshot, timeMs } = await this.#read(restoreProgress(metadata.image)!.key)
    await catalog.sync()
    await mapInWindows(snapshot.groups, (group) => this.#writeGroup(client, group), OUTER_WINDOW_SIZE)
    try {
      if (snapshot.schemas) await writeSchemas(client, snapshot.schemas, host.logger)
    } catch (error) {
      throw error instanceof ClientError ? new RestoreError(`the schemas cannot be written: ${error.message}`) : error
    }
    await this.#note(null, '')
    this.#report(snapshot, timeMs)
  }

  #ownership(adopted: string | null): Ownership {
    const { host, config, catalog, clusterId } = this.#options
    return new Ownership({ host, config, catalog, clusterId, store: this.#store, adopted })
  }

  /** The snapshot with this key, or else the newest one that is undamaged. */
  async #read(wantedKey: string | undefined) {
    const isWanted = ({ key }: StoredObject) => wantedKey === undefined || key === wantedKey
    for (const object of (await this.#snapshots.list()).filter(isWanted).reverse()) {
      try {
        return { key: object.key, ...(await this.#snapshots.read(object)) }
      } catch (error) {
        if (!(error instanceof StoreError && error.reason === 'damaged')) throw error
        this.#options.host.logger.warn('restore: a snapshot is skipped', { error: error.message })
      }
    }
    throw new RestoreError(`${this.#options.config.get('milena.remote.url')} has no usable snapshot of a cluster`)
  }

  async #awaitSilence(marker: NonNullable<Awaited<ReturnType<Ownership['newest']>>>): Promise<void> {
    const { host, signal } = this.#options
    if (host.clock.now() - marker.timeMs < STALE_MARKER_MS) {
      const waitMs = 2 * Math.min(marker.renewalMs, RENEWAL_MS) + SILENCE_MARGIN_MS
      host.logger.info('restore: making sure that no cluster still uses the bucket', { waitMs })
      await sleep(host.timers, waitMs, signal)
    }
    if ((await this.#ownership(null).newest())?.name === marker.name) return
    throw new RestoreError(`the cluster ${marker.clusterId} still uses the bucket; stop all its nodes first`)
  }

  async #note(step: RestoreStep | null, key: string): Promise<void> {
    const value = step && `${step}:${key}`
    const make = recordMaker(this.#options.controller.image)
    await this.#append([
      make('ConfigRecord', { resourceType: RESOURCE.broker, resourceName: '', name: RESTORING, value }),
    ])
  }

  async #append(records: readonly MetadataRecord[]): Promise<void> {
    const { controller, metadata } = this.#options
    await controller.appendRestored(records)
    if (!(await metadata.catchUp(CATCH_UP_MS))) throw new RestoreError('the metadata cannot be read back')
  }

  async #writeMetadata(snapshot: Snapshot): Promise<void> {
    const { controller, config } = this.#options
    const records = [...restoredRecords(snapshot, controller.image, config.nodeId)]
    for (let from = 0; from < records.length; from += RECORDS_PER_APPEND) {
      await this.#append(records.slice(from, from + RECORDS_PER_APPEND))
    }
  }

  async #writeCatalog({ entries }: Snapshot): Promise<void> {
    const { catalog, metadata } = this.#options
    let changes: Change[] = []
    let size = 0
    for (const [name, key, value] of entries) {
      const change = put({ name }, key, restoredValue(name, value, metadata.image.offset), ANY_REVISION)
      const ownSize = Buffer.byteLength(`${name}${key}${change.json}`) + ENTRY_OVERHEAD
      if (changes.length > 0 && size + ownSize > MAX_WRITE_SIZE) {
        await catalog.write(changes)
        changes = []
        size = 0
      }
      changes.push(change)
      size += ownSize
    }
    if (changes.length > 0) await catalog.write(changes)
  }

  /** An offset beyond the restored records would make its group skip the new ones. */
  async #writeGroup(client: KafkaClient, { id, type, offsets }: SavedGroup): Promise<void> {
    const { metadata, catalog } = this.#options
    const restored = offsets.flatMap(([topic, partition, offset]) => {
      const found = metadata.image.topics.byName(topic)
      if (found?.partitions[partition] === undefined) return []
      const endOffset = catalog.get(MANIFESTS, partitionKey(found.id, partition))?.value.endOffset ?? 0
      return { topic, partition, offset: BigInt(Math.min(offset, endOffset)) }
    })
    const count = Math.floor(MAX_COMMIT_SIZE / (Buffer.byteLength(id) + OFFSET_OVERHEAD))
    for (let from = 0; from < restored.length; from += count) {
      await this.#commit(client, { id, type }, restored.slice(from, from + count))
    }
  }

  async #commit(client: KafkaClient, group: GroupRef, offsets: readonly PartitionOffset[]): Promise<void> {
    const { host, signal } = this.#options
    for (let attempt = 1; ; attempt++) {
      try {
        return await setGroupOffsets(client, group, offsets)
      } catch (error) {
        if (!(error instanceof ClientError)) throw error
        if (attempt === GROUP_ATTEMPTS) throw new RestoreError(`an offset cannot be written: ${error.message}`)
        await sleep(host.timers, GROUP_RETRY_MS, signal)
      }
    }
  }

  #report({ topics, groups, schemas, omitted }: Snapshot, timeMs: number): void {
    const { host, config } = this.#options
    const empty = topics
      .map(({ name }) => name)
      .filter((name) => name !== schemas?.topic)
      .filter((name) => !isInternalTopic(name) && !isReservedTopic(name) && !config.logConfigFor(name).isTiered)
    const counts = { topics: topics.length, groups: groups.length }
    host.logger.info('restore: the cluster is restored', { ...counts, asOf: new Date(timeMs).toISOString() })
    host.logger.warn('restore: records that were not uploaded, open transactions and the audit log are not restored')
    for (let from = 0; from < empty.length; from += MAX_NAMES_IN_LOG) {
      const names = empty.slice(from, from + MAX_NAMES_IN_LOG).join(',')
      host.logger.warn('restore: topics that were not tiered are restored without their records', { topics: names })
    }
    if (schemas?.isCut) host.logger.warn('restore: the newest schemas did not fit into the snapshot')
    if (Object.keys(omitted).length > 0) host.logger.warn('restore: the snapshot has left these out', omitted)
  }
}

/** The headers of a catalog record, and of its batch. */
const ENTRY_OVERHEAD = 256

/** Offsets of the old metadata log mean nothing in the new one, which has all restored topics at `metadataOffset`. */
function restoredValue(kind: string, value: unknown, metadataOffset: number): unknown {
  if (typeof value !== 'object' || value === null || !('metadataOffset' in value)) return value
  if (kind !== MANIFESTS.name || !('generation' in value)) return { ...value, metadataOffset }
  const fresh: Partial<Manifest> = { metadataOffset, generation: Number(value.generation) + GENERATION_GAP }
  return { ...value, ...fresh }
}
