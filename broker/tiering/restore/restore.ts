// Restores a cluster from a restore point, on one node with empty directories. Tiered records stay in the bucket.
//
//   first start of the node's parts     read the point ─▶ see that the old cluster is silent ─▶ write the metadata
//   (nothing that reads the catalog)    ─▶ take the bucket over ─▶ write the catalog ─▶ download the other records
//   second start                        write the groups' positions ─▶ open the listeners
//
// The cluster config RESTORING says how far it has come. Each step can be repeated, so a restart or another node
// resumes it (assembly/restore-owner.ts). A rehearsal neither waits for silence nor takes the bucket over. With
// milena.remote.restore.nodes, the users' topics are only marked here, and download-coordinator.ts has all nodes
// download them.

import { ClientError } from '../../../client/errors.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import type { Host } from '../../../host/host.ts'
import { type ObjectStore, StoreError } from '../../../host/object-store.ts'
import { every } from '../../../host/scheduling/every.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { CATALOG_TOPIC, isInternalTopic } from '../../../protocol/internal-topics.ts'
import { sum } from '../../../protocol/sum.ts'
import { isMirrored } from '../../../storage/log/mirrored-log.ts'
import { partitionKey } from '../../../storage/remote/manifest.ts'
import { asLoss } from '../../../storage/remote/packs.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { Controller } from '../../controller/controller.ts'
import { recordMaker } from '../../controller/decision.ts'
import type { Catalog } from '../../coordinator/catalog/catalog.ts'
import { topicAnnotations } from '../../metadata/controller-annotations.ts'
import { RESOURCE, type TopicImage } from '../../metadata/image.ts'
import type { MetadataLoader } from '../../metadata/loader.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import {
  REHEARSAL,
  RESTORING,
  RestoreError,
  restoreProgress,
  topicsToDownload,
  UNCONFIRMED,
} from '../../metadata/restore-progress.ts'
import { openStore } from '../open-store.ts'
import { CLAIM_KEY, CLAIMS, OWNER_PREFIX, Ownership, RENEWAL_MS } from '../ownership.ts'
import { figuresOf, type Snapshot } from '../points/snapshot.ts'
import { idOf, type KeyWrapper, markerOf, type RestorePoint, SnapshotStore } from '../points/snapshot-store.ts'
import { retryingStore } from '../retrying-store.ts'
import { Download, type DownloadOptions, freeSizeOf, type Job } from './download.ts'
import { PROGRESS_MS, progressFields } from './download-coordinator.ts'
import { shortageOfNodes } from './replica-progress.ts'
import { writeCatalog } from './restored-catalog.ts'
import { inheritedSettings, keptTiers, restoredRecords } from './restored-metadata.ts'
import { type PositionsOptions, writePositions } from './restored-positions.ts'
import { withSafeRemovals } from './safe-removals.ts'
import { type Source, sizeToRead } from './saved-records.ts'
import { skipIssuedIds, writeSchemas } from './saved-schemas.ts'
import { chosenPoint, chosenTime, downloadAnnotations, selected } from './selection.ts'

const RECORDS_PER_APPEND = 500
/** A marker this old is not from a running cluster, even if the clocks differ by minutes. */
const STALE_MARKER_MS = 15 * 60_000
/** Beyond two renewals, for the requests and the snapshot of a round. */
const SILENCE_MARGIN_MS = 3000
const CATCH_UP_MS = 30_000
const MAX_NAMES_IN_LOG = 20

export interface RestoreOptions {
  readonly host: Host
  readonly config: BrokerConfig
  readonly metadata: Pick<MetadataLoader, 'image' | 'catchUp' | 'subscribe'>
  readonly controller: Controller
  readonly catalog: Catalog
  readonly master: KeyWrapper
  readonly clusterId: string
  /** Aborts when the node stops. */
  readonly signal: AbortSignal
}

export interface Restored {
  readonly point: RestorePoint
  readonly snapshot: Snapshot
}

export class Restore {
  /** For /readyz; null unless records are being downloaded. */
  progress: string | null = null
  readonly #options: RestoreOptions
  readonly #store: ObjectStore
  readonly #snapshots: SnapshotStore

  constructor(options: RestoreOptions) {
    this.#options = options
    this.#store = retryingStore(options.host, openStore(options.host, options.config, options.signal), options.signal)
    this.#snapshots = new SnapshotStore(options.host, this.#store, options.master)
  }

  /** The first start. Nothing is written until the point has been read and the old cluster is silent. */
  async writeState(replicas: DownloadOptions['replicas']): Promise<Restored> {
    const { config, metadata, catalog } = this.#options
    const isRehearsal = config.get('milena.remote.read.only')
    if (metadata.image.topics.byName(CATALOG_TOPIC)?.partitions.length === 1) await catalog.sync()
    const claim = catalog.get(CLAIMS, CLAIM_KEY)?.value
    // Also after an interruption, because a marker of the old cluster may have arrived late.
    const last = isRehearsal ? null : await this.#ownership(null).newest()
    let restored = await this.#read()
    if (last !== null && last.name !== claim?.confirmed && last.name !== claim?.next) {
      await this.#awaitSilence(last)
      // The old cluster may have written a last point meanwhile, and deleted objects that the first one refers to.
      restored = await this.#read()
    }
    const { point } = restored
    const snapshot = selected(restored.snapshot, config)
    // Clients' changes of the metadata are not lost with a node, and must not be undone.
    const hasServed = restoreProgress(metadata.image)?.key === point.id
    if (!hasServed) await this.#writeMetadata({ point, snapshot }, replicas)
    const markerCount = isRehearsal ? 0 : await this.#takeOver(last?.name ?? null, restored)
    const asOf = chosenTime(point, config)
    await writeCatalog(catalog, snapshot, { metadataOffset: metadata.image.offset, markerCount, asOf })
    const { topics, configs } = metadata.image
    const isDue = (topic?: TopicImage) =>
      topic !== undefined && topicAnnotations(configs, topic.name).fill === undefined
    const sources = sourcesOf(snapshot, (id) => isDue(topics.byId(id)))
    await this.#download(replicas, sources)
    await this.#setClusterConfig(RESTORING, `groups:${hasServed ? point.id : point.key}`)
    return restored
  }

  /** The second start. `known` is the result of the first, because a live cluster may have dropped the point since. */
  async writeGroups(
    parts: Pick<PositionsOptions, 'client' | 'groups' | 'shareState' | 'moves'>,
    known: Restored | null,
  ): Promise<void> {
    const { host, config, catalog, metadata, signal } = this.#options
    const { point, snapshot: whole } = known ?? (await this.#read())
    const snapshot = withSafeRemovals(selected(whole, config), point)
    await catalog.sync()
    await writePositions({ ...parts, host, config, image: metadata.image, snapshot, signal })
    await this.#writeSchemas(parts.client, snapshot).catch((error: unknown) => {
      throw error instanceof ClientError ? new RestoreError(`the schemas cannot be written: ${error.message}`) : error
    })
    await this.#setClusterConfig(RESTORING, null)
    this.#report(point, snapshot)
  }

  async #writeMetadata({ point, snapshot }: Restored, replicas: DownloadOptions['replicas']): Promise<void> {
    const { host, config, metadata, controller } = this.#options
    const downloads = downloadAnnotations(point, snapshot, config)
    if (restoreProgress(metadata.image) === null) {
      if (metadata.image.brokers.size > 1) throw new RestoreError('another node has joined; begin anew with one node')
      const sources = sourcesOf(snapshot, (id) => downloads.get(id)?.fill === undefined)
      checkSpace(freeSizeOf({ host, replicas }), sources)
    }
    if (config.get('milena.remote.read.only')) await this.#setClusterConfig(UNCONFIRMED, REHEARSAL)
    await this.#setClusterConfig(RESTORING, `state:${point.key}`)
    await this.#append([...restoredRecords(snapshot, controller.image, config.nodeId, downloads)])
    await this.#append([
      ...inheritedSettings(snapshot, controller.image, config),
      ...keptTiers(snapshot, controller.image, config),
    ])
  }

  async #download(replicas: DownloadOptions['replicas'], sources: readonly Source[]): Promise<void> {
    const { host, config } = this.#options
    const jobs = sources.map((source): Job => {
      const [topicId = '', index] = source.key.split('/')
      // Many new replicas are created over several turns, unless they are asked for in this way.
      const partition = replicas.find('', topicId, Number(index))
      if (typeof partition === 'number') throw new RestoreError(`the log of partition ${source.key} cannot be opened`)
      return { ...source, partition, acceptsGaps: config.get('milena.remote.restore.accept.gaps') }
    })
    const download = new Download({ ...this.#options, store: this.#store, replicas })
    const size = sum(jobs.map(sizeToRead))
    const logging = every(host.timers, PROGRESS_MS, () => {
      const doneSize = sum(jobs.map((job) => download.doneSizeOf(job)))
      const fields = progressFields(doneSize, size, (size - doneSize) / download.bytesPerMs)
      this.progress = `${doneSize} of ${size} bytes; seconds left: ${fields.secondsLeft}`
      host.logger.info('restore: downloading records', fields)
    })
    const stop = (_job: Job, problem: string): never => {
      throw new RestoreError(`${problem}; milena.remote.restore.skip leaves a whole topic out`)
    }
    await download.run(jobs, stop).finally(() => logging.cancel())
  }

  #ownership(adopted: string | null): Ownership {
    const { host, config, catalog, clusterId } = this.#options
    return new Ownership({ host, config, catalog, clusterId, store: this.#store, adopted })
  }

  async #read(): Promise<Restored> {
    const { host, config, metadata } = this.#options
    const points = await this.#snapshots.points()
    const begun = restoreProgress(metadata.image)
    const point =
      begun === null ? chosenPoint(points, config) : points.find(({ id, key }) => [id, key].includes(begun.key))
    if (point === undefined)
      throw new RestoreError(`${begun?.key} is gone; keep these directories, and begin anew with others`)
    const mayGoBack = begun === null && config.get('milena.remote.restore.accept.gaps')
    for (let at = points.indexOf(point); ; at--) {
      const snapshot = await this.#snapshots.read(points[at]!).catch(asLoss)
      if (!(snapshot instanceof StoreError)) return { point: points[at]!, snapshot }
      const problem = `restore point ${points[at]!.id} cannot be read: ${snapshot.message}`
      if (at === 0 || begun !== null) throw new RestoreError(problem)
      if (!mayGoBack) throw new RestoreError(`${problem}; milena.remote.restore.accept.gaps=true takes an older one`)
      host.logger.warn('restore: an older point is tried', { problem })
    }
  }

  /** Makes the restored state the newest point, on which the next ones build. Resolves to the number of markers. */
  async #takeOver(lastMarker: string | null, { point, snapshot }: Restored): Promise<number> {
    const { marker } = await this.#ownership((await this.#replaceLostMarker()) ?? lastMarker).renew()
    const timeMs = this.#options.host.clock.now()
    const others = (await this.#snapshots.points()).filter(({ key }) => key !== point.key)
    const inherited = [...others, point].toSorted((a, b) => (a.key < b.key ? -1 : 1))
    const points = [
      ...inherited.map((one) => ({ ...one, replacedMs: one.replacedMs ?? timeMs })),
      { ...point, ...figuresOf(snapshot), id: idOf(marker), timeMs, replacedMs: null, pin: null },
    ]
    await this.#snapshots.write(marker, points, snapshot)
    await this.#setClusterConfig(UNCONFIRMED, marker)
    return Number(idOf(marker))
  }

  /**
   * A copy of a bucket may lack its last markers. Without the one of the newest point, new points would sort before
   * that point, and not count. Resolves to null if none is lost.
   */
  async #replaceLostMarker(): Promise<string | null> {
    const marker = markerOf((await this.#snapshots.list()).at(-1)?.key ?? '')
    if (marker <= ((await this.#ownership(null).newest())?.name ?? '')) return null
    await this.#store.put(OWNER_PREFIX + marker, [Buffer.from('{}')])
    return marker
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

  #setClusterConfig(name: string, value: string | null): Promise<void> {
    const make = recordMaker(this.#options.controller.image)
    return this.#append([make('ConfigRecord', { resourceType: RESOURCE.broker, resourceName: '', name, value })])
  }

  async #append(records: readonly MetadataRecord[]): Promise<void> {
    const { controller, metadata } = this.#options
    for (let from = 0; from < records.length; from += RECORDS_PER_APPEND) {
      await controller.appendRestored(records.slice(from, from + RECORDS_PER_APPEND))
      if (!(await metadata.catchUp(CATCH_UP_MS))) throw new RestoreError('the metadata cannot be read back')
    }
  }

  async #writeSchemas(client: KafkaClient, { schemas, schemaTopic }: Snapshot): Promise<void> {
    const { host, config, metadata } = this.#options
    if (schemas) return await writeSchemas(client, schemas, host.logger)
    if (schemaTopic === undefined || metadata.image.topics.byName(schemaTopic) === undefined) return
    if (!isMirrored(config.logConfigFor(schemaTopic))) await skipIssuedIds(client, schemaTopic, host.logger)
  }

  #report({ id, timeMs, completeMs }: RestorePoint, { topics, groups, partitions, schemas, omitted }: Snapshot): void {
    const { host, config, metadata } = this.#options
    const { logger } = host
    const empty = topics
      .filter(({ name }) => name !== schemas?.topic && !isInternalTopic(name))
      .filter((topic) =>
        Array.from({ length: topic.partitionCount }).some((_, at) => !partitions[partitionKey(topic.id, at)]),
      )
      .map(({ name }) => name)
    const counts = { point: id, topics: topics.length, groups: groups.length }
    logger.info('restore: the cluster is restored', { ...counts, asOf: new Date(timeMs).toISOString() })
    if (topicsToDownload(metadata.image).length > 0) {
      logger.info('restore: start the other nodes now, which download the records; see milena backups progress')
    }
    if (shortageOfNodes({ image: metadata.image, config }, null)?.belowMinIsrCount) {
      logger.warn('restore: until another node joins, one disk acknowledges acks=all in spite of min.insync.replicas')
    }
    if (completeMs !== timeMs) {
      const completeAsOf = completeMs === null ? 'unknown' : new Date(completeMs).toISOString()
      logger.warn('restore: some records and positions are of an earlier time', { completeAsOf })
    }
    for (let from = 0; from < empty.length; from += MAX_NAMES_IN_LOG) {
      const names = empty.slice(from, from + MAX_NAMES_IN_LOG).join(',')
      logger.warn('restore: topics that were not saved are restored without their records', { topics: names })
    }
    if (schemas?.isCut) logger.warn('restore: the newest schemas did not fit into the snapshot')
    if (Object.keys(omitted).length > 0) logger.warn('restore: the snapshot has left these out', omitted)
  }
}

const sourcesOf = ({ partitions }: Snapshot, isChosen: (topicId: string) => boolean): Source[] =>
  Object.entries(partitions)
    .filter(([key]) => isChosen(key.split('/')[0]!))
    .map(([key, saved]) => ({ key, saved, hasNewId: false }))

function checkSpace(freeSize: number, sources: readonly Source[]): void {
  const size = sum(sources.map(sizeToRead))
  if (size <= freeSize) return
  const lack = `the records that are not tiered take ${size} bytes, but only ${freeSize} are free`
  throw new RestoreError(`${lack}; milena.remote.restore.nodes spreads a restore over several nodes`)
}
