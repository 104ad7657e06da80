// Tiered storage on one broker (KIP-405). Only a broker with remote.log.storage.system.enable loads this folder.
// docs/internals/tiered-storage.md has the design.
//
//   tiered-leader.ts       for each partition that this broker leads: uploads and retention
//   partition-tier.ts      reads for that partition's log
//   backup-coordinator.ts  on one node: the claim to the bucket, restore points, and all deletions
//   copy-trimmer.ts        erases deleted records from the backup
//   points/                runs the snapshot barrier for a restore point, and copies the records that are not tiered
//   packs/                 puts the last records of many partitions into one object, and merges them
//   state/                 sends and stores only the changes of the cluster's state
//   check/                 finds what the bucket has lost, and has it uploaded again
//   operations/            what `milena backups` asks for
//   restore/               brings a cluster, a topic or a queue back from a restore point

import type { KafkaClient } from '../../client/kafka-client.ts'
import type { LogFields, Timer } from '../../host/host.ts'
import { RateLimitedLog } from '../../host/logging/rate-limited-log.ts'
import { TokenBucket } from '../../host/metrics/token-bucket.ts'
import type { ObjectStore } from '../../host/object-store.ts'
import { every } from '../../host/scheduling/every.ts'
import { queueMicrotask } from '../../host/scheduling/microtask.ts'
import { Semaphore } from '../../host/scheduling/semaphore.ts'
import { sharedRuns } from '../../host/scheduling/shared-runs.ts'
import type { Task } from '../../host/scheduling/task.ts'
import { plainDamage, type QueueDownload, type RestoreProgress } from '../../protocol/backups.ts'
import { BucketReader } from '../../storage/remote/bucket-reader.ts'
import { partitionKey } from '../../storage/remote/manifest.ts'
import type { PartitionImage } from '../metadata/image.ts'
import type { Partition } from '../replication/partition.ts'
import type { ReplicaManager } from '../replication/replica-manager.ts'
import type { TierGate } from '../replication/tier-gate.ts'
import { BackupCoordinator } from './backup-coordinator.ts'
import { BackupCheck, checkStatus } from './check/backup-check.ts'
import { serveSegmentRepairs } from './check/segment-repair.ts'
import { MANIFESTS, messageOf, type TieringContext } from './context.ts'
import { startCopyTrimmer } from './copy-trimmer.ts'
import { holdUntilAdopted } from './holds.ts'
import { unsavedInstances } from './instance-prefixes.ts'
import { INSTANCES_PREFIX, openStore } from './open-store.ts'
import { Backups } from './operations/backups.ts'
import { Ownership } from './ownership.ts'
import { BackupUploader } from './points/backup-uploader.ts'
import type { Coordinators } from './points/positions.ts'
import { serveBarriers } from './points/serve-barriers.ts'
import { type KeyWrapper, SnapshotStore } from './points/snapshot-store.ts'
import { Reachability } from './reachability.ts'
import { DownloadCoordinator } from './restore/download-coordinator.ts'
import { DownloadSources } from './restore/download-sources.ts'
import { LocalDownloads } from './restore/local-downloads.ts'
import { createQueueTopics, type DefineQueue, type QueueRestoreParts, savedEntriesOf } from './restore/queue-restore.ts'
import { RestoreRequests } from './restore/restore-requests.ts'
import type { GroupOptions } from './restore/restored-positions.ts'
import type { PartitionStatus, TieringStatus, WorkKind } from './status.ts'
import { type Election, TieredLeader } from './tiered-leader.ts'

const PARALLEL_UPLOADS = 4
const PARALLEL_CLAIMS = 16
/** Heads and pages are kept in memory, so remote.log.index.file.cache.total.size.bytes counts only up to this. */
const MAX_HEAD_CACHE_SIZE = 32 * 1024 * 1024
const MIN_BLOCK_CACHE_SIZE = 8 * 1024 * 1024
const TRIM_MS = 30_000
/** The leaderRecoveryState after an unclean election. */
const RECOVERING = 1

export interface TieringOptions
  extends Pick<TieringContext, 'host' | 'config' | 'metadata' | 'catalog' | 'calls' | 'confirmBackupCoordinator'> {
  readonly clusterId: string
  readonly replicas: Pick<
    ReplicaManager,
    | 'placement'
    | 'partition'
    | 'partitions'
    | 'partitionById'
    | 'retakeRole'
    | 'repairs'
    | 'directories'
    | 'copies'
    | 'find'
  >
}

type ShareState = Pick<GroupOptions, 'shareState'>

export interface Restores {
  begin: RestoreRequests['begin']
  /** These two are for the reconciler of a queue that is being restored. */
  savedEntriesOf(download: QueueDownload, kind: string): Promise<unknown[]>
  createQueueTopics(download: QueueDownload): Promise<void>
  progress(topic: string | null): Promise<RestoreProgress>
  /** As `progress`, without any request. Only the catalog's leader lists topics. */
  unfinished(): RestoreProgress['topics']
}

export class Tiering implements TierGate, TieringStatus {
  readonly counts = { putSize: 0, gotSize: 0 }
  readonly errorCounts = { leading: 0, uploading: 0, retention: 0, reading: 0, maintenance: 0 }
  readonly reachability: Reachability
  /** These are null until the broker serves. */
  backups: Backups | null = null
  restores: Restores | null = null
  #backupCoordinator: BackupCoordinator | null = null
  readonly #context: TieringContext
  readonly #replicas: TieringOptions['replicas']
  readonly #leaders = new Map<Partition, TieredLeader>()
  readonly #downloads: LocalDownloads
  readonly #log: RateLimitedLog
  readonly #trimming: Timer
  readonly #adoption: Task | null
  readonly #requests = new AbortController()
  #isStopped = false

  constructor({
    host,
    config,
    metadata,
    catalog,
    calls,
    confirmBackupCoordinator,
    clusterId,
    replicas,
  }: TieringOptions) {
    this.reachability = new Reachability(host.clock)
    const store = counted(this.reachability.watch(openStore(host, config, this.#requests.signal)), this.counts)
    const reader = new BucketReader({
      host,
      store,
      // The cores of a node share the memory for responses, and so they share this too. It is 64 MiB by default.
      blockCacheSize: () => Math.max(MIN_BLOCK_CACHE_SIZE, config.get('milena.queued.max.response.bytes') / 4),
      headCacheSize: () => Math.min(MAX_HEAD_CACHE_SIZE, config.get('remote.log.index.file.cache.total.size.bytes')),
      maxBytesPerSecond: () => config.get('remote.log.manager.fetch.max.bytes.per.second'),
    })
    this.#context = {
      ...{ host, config, metadata, catalog, calls, store, reader },
      confirmBackupCoordinator,
      syncCatalog: sharedRuns(() => catalog.sync()),
      repairs: replicas.repairs,
      placement: replicas.placement,
      ownership: new Ownership({ host, config, catalog, store, clusterId, adopted: config.get('milena.remote.adopt') }),
      uploads: new Semaphore(PARALLEL_UPLOADS),
      uploadQuota: new TokenBucket(1),
      claims: new Semaphore(PARALLEL_CLAIMS),
    }
    this.#replicas = replicas
    this.#downloads = new LocalDownloads(this.#context, replicas, this.#requests.signal)
    const adopts = config.get('milena.remote.adopt') !== null && !config.get('milena.remote.read.only')
    this.#adoption = adopts ? holdUntilAdopted(this.#context) : null
    this.#log = new RateLimitedLog(host.logger, host.timers)
    this.#trimming = every(host.timers, TRIM_MS, () => reader.trim())
    // A partition whose tiering is off may still have a manifest, of which this node learns late.
    catalog.subscribe(MANIFESTS, (key) => {
      const [topicId = '', index] = key.split('/')
      const partition = replicas.partitionById(topicId, Number(index))
      // The start of the tier may have moved, which idle fetch sessions have to report.
      if (partition?.remote) partition.onChanged()
      if (partition !== undefined && !this.#leaders.has(partition)) this.onReconfigured(partition)
    })
  }

  /** Takes part in barriers from now on, and keeps the bucket whenever this node leads the catalog. */
  keepBucket(
    coordinators: Coordinators & ShareState,
    client: KafkaClient,
    master: KeyWrapper,
    defineQueue: DefineQueue,
  ): void {
    const context = this.#context
    const { host, config, store } = context
    const snapshots = new SnapshotStore(host, store, master)
    this.#startDownloads({ context, snapshots, master, client, defineQueue }, coordinators)
    if (config.get('milena.remote.read.only')) {
      this.backups = new Backups(context, snapshots, null, null)
      host.logger.warn('restore: this is a rehearsal, and nothing that clients write here is saved in the bucket')
      return
    }
    const parts = { context, coordinators, replicas: this.#replicas, tieredLeaders: this.#leaders }
    const endBarrier = serveBarriers({ ...parts, uploader: new BackupUploader(context) })
    serveSegmentRepairs(context, this.#replicas)
    const trimmer = startCopyTrimmer(context, this.#replicas)
    this.#requests.signal.addEventListener('abort', () => trimmer.stop())
    const onFailed = (error: unknown) => this.#onFailed('maintenance', error, {})
    this.#backupCoordinator = new BackupCoordinator(context, snapshots, client, onFailed)
    const check = new BackupCheck(context, snapshots, this.#backupCoordinator, onFailed)
    this.#requests.signal.addEventListener('abort', () => check.stop())
    this.backups = new Backups(context, snapshots, this.#backupCoordinator, check)
    this.#adoption?.wake()
    this.#requests.signal.addEventListener('abort', () => endBarrier())
  }

  /** null until the broker serves, and in a rehearsal. */
  get backupCoordinator(): BackupCoordinator | null {
    return this.#backupCoordinator
  }

  *partitions(): Iterable<PartitionStatus> {
    for (const leader of this.#leaders.values()) yield leader.status
  }

  get bucketProblem(): string | null {
    const backupCoordinator = this.#backupCoordinator
    if (backupCoordinator === null || !this.#context.catalog.isLeader) return null
    // Callers who may not describe a topic or an instance see this too.
    const checked = checkStatus(this.#context)
    if (checked.damage !== undefined) return plainDamage(checked)
    const problem =
      backupCoordinator.failure ?? unsavedInstances(this.#context).problem ?? backupCoordinator.deletions.problem
    return problem?.replace(new RegExp(`(?<=${INSTANCES_PREFIX})[0-9a-f-]+`, 'g'), 'ID') ?? null
  }

  get snapshotAgeMs(): number | null {
    return this.#backupCoordinator?.ageMs ?? null
  }

  admits(partition: Partition, state: PartitionImage): boolean {
    if (this.#downloads.holds(partition)) return false
    const known = this.#leaders.get(partition)
    if (known?.isAdmitted) return true
    if (known === undefined && !this.#isTiered(partition)) return true
    // The partition takes its leader epoch only after this call, so a waiting replica starts over in a new one.
    if (known !== undefined && state.leaderEpoch === partition.leaderEpoch) return false
    this.forget(partition)
    const isUnclean = state.leaderRecoveryState === RECOVERING
    const hadRole = partition.isLeader || partition.follower !== null
    return this.#begin(partition, isUnclean ? 'unclean' : hadRole ? 'complete' : 'restarted')
  }

  onReconfigured(partition: Partition): void {
    const known = this.#leaders.get(partition)
    if (this.#downloads.has(partition)) this.#replicas.retakeRole(partition)
    else if (known !== undefined) known.wake()
    else if (partition.isLeader && this.#isTiered(partition)) this.#begin(partition, 'complete')
  }

  forget(partition: Partition): void {
    this.#downloads.forget(partition)
    this.#leaders.get(partition)?.end()
    this.#leaders.delete(partition)
  }

  stop(): void {
    this.#isStopped = true
    this.#trimming.cancel()
    this.#adoption?.stop()
    this.#backupCoordinator?.stop()
    this.#requests.abort()
    for (const leader of this.#leaders.values()) leader.stop()
    this.#log.flush()
  }

  #startDownloads(parts: QueueRestoreParts, { shareState }: ShareState): void {
    const { context, snapshots, master, client } = parts
    const sources = new DownloadSources(context, snapshots)
    this.#downloads.start(sources, master)
    const coordinator = new DownloadCoordinator(context, sources, { client, shareState, signal: this.#requests.signal })
    const requests = new RestoreRequests(parts, () => this.#backupCoordinator)
    this.restores = {
      begin: (request) => requests.begin(request),
      savedEntriesOf: (download, kind) => savedEntriesOf(parts, download, kind),
      createQueueTopics: (download) => createQueueTopics(parts, download),
      progress: (topic) => coordinator.progress(topic),
      unfinished: () => coordinator.unfinished,
    }
  }

  #onFailed(work: WorkKind, error: unknown, fields: LogFields): void {
    this.errorCounts[work]++
    this.#log.write('error', `tiered storage: ${work} has failed`, '', { ...fields, error: messageOf(error) })
  }

  #isTiered({ log, topicId, index }: Partition): boolean {
    const manifest = this.#context.catalog.get(MANIFESTS, partitionKey(topicId, index))?.value
    return log.config.isTiered || manifest?.isDisabled === false
  }

  /** Returns whether the replica may lead at once. */
  #begin(partition: Partition, election: Election): boolean {
    if (this.#isStopped) return false
    const name = `${partition.topic}-${partition.index}`
    const leader: TieredLeader = new TieredLeader(this.#context, partition, election, {
      onAdmitted: () => this.#replicas.retakeRole(partition),
      onDisabled: () => this.forget(partition),
      onFailed: (work, error) => this.#onFailed(work, error, { partition: name }),
    })
    this.#leaders.set(partition, leader)
    queueMicrotask(() => leader.wake())
    return leader.isAdmitted
  }
}

function counted(store: ObjectStore, counts: { putSize: number; gotSize: number }): ObjectStore {
  return {
    async put(key, parts) {
      await store.put(key, parts)
      for (const { length } of parts) counts.putSize += length
    },
    async get(key, position, size) {
      const bytes = await store.get(key, position, size)
      counts.gotSize += size
      return bytes
    },
    list: (prefix, after) => store.list(prefix, after),
    delete: (key) => store.delete(key),
  }
}
