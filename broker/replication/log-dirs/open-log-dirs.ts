// Opens log.dirs. A directory that cannot be opened is logged and marked offline, and the broker serves the rest. The
// start fails if that directory holds the metadata log, or if another process or cluster owns a directory, which is an
// operator's mistake. It fails for a lack of file descriptors too, which says nothing about the directory.
//
// The start also fails if there are partitions but no metadata log: a new one would mark them all as stray, and clients
// would find an empty broker. (Kafka does that with a static quorum, and waits for ever with a dynamic one.) Source:
// LogManager.createAndValidateLogDirs, KafkaRaftServer.initializeLogDirs.

import { type Disk, DiskError } from '../../../host/disk.ts'
import { claimDirectory } from '../../../storage/directory/claimed-directory.ts'
import { LogDirectory } from '../../../storage/directory/log-directory.ts'
import { readMetaProperties, type StoredProperties } from '../../../storage/directory/meta-properties.ts'
import type { StorageEnvironment } from '../../../storage/environment.ts'
import { META_PROPERTIES, METADATA_LOG } from '../../../storage/file-names.ts'
import { StorageFault } from '../../../storage/storage-fault.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { logDirPaths } from '../../config/log-dir-path.ts'
import type { MetadataDirectory } from '../../controller/backends/backend.ts'
import { hasMetadataLog } from '../../controller/log/log-check.ts'

/** The longest delay before an expired flush.ms is noticed. */
const MAX_FLUSH_CHECK_MS = 1_000

export interface LogDirs {
  readonly online: readonly LogDirectory[]
  readonly offlineReasons: ReadonlyMap<string, string>
  /** The directory with the metadata log, or the first one if the metadata log has its own directory. */
  readonly first: LogDirectory
  /** null on a node that keeps no metadata log. */
  readonly metadata: MetadataDirectory | null
}

/** `onOpen` is called for each directory before the next is opened. Throws DiskError, StorageFault. */
export function openLogDirs(
  environment: StorageEnvironment,
  config: BrokerConfig,
  backend: { readonly isLocal: boolean; readonly newClusterId: string | null },
  onOpen: (directory: LogDirectory) => void,
): LogDirs {
  const paths = logDirPaths(config.get('log.dirs'))
  const metadataPath = backend.isLocal ? config.metadataDirPath : null
  const { disk } = environment.host
  const clusterId = checkLogDirs(disk, config, metadataPath)
  const online: LogDirectory[] = []
  const offlineReasons = new Map<string, string>()
  for (const path of paths) {
    try {
      const directory = open(environment, path, config, online[0]?.clusterId ?? clusterId ?? backend.newClusterId)
      online.push(directory)
      onOpen(directory)
    } catch (error) {
      const isFatal =
        !(error instanceof DiskError) || ['locked', 'exhausted'].includes(error.reason) || path === metadataPath
      if (isFatal || paths.length === 1) throw error
      environment.host.logger.error('a log directory is offline', { path, error: error.message })
      offlineReasons.set(path, error.message)
    }
  }
  const first = online.find(({ path }) => path === metadataPath) ?? online[0]
  if (first === undefined) throw new DiskError('failed', paths.join(','), 'no log directory can be opened')
  if (metadataPath !== null) refuseWithoutMetadata(disk, online, metadataPath)
  const metadata = metadataPath === null ? null : metadataDirectory(environment, config, first, metadataPath)
  environment.space.hasCatalogPart = config.get('remote.log.storage.system.enable')
  for (const { path } of metadata === null ? online : [...online, metadata]) environment.space.protect(path)
  return { online, offlineReasons, first, metadata }
}

/**
 * Refuses directories that do not fit the settings, and only reads. Returns the cluster id that the directories or the
 * settings have, if any. Throws StorageFault.
 */
export function checkLogDirs(disk: Disk, config: BrokerConfig, metadataPath: string | null): string | null {
  const paths = logDirPaths(config.get('log.dirs'))
  if (!config.get('milena.auto.format.enable')) for (const path of paths) refuseUnformatted(disk, path)
  const clusterId = (metadataPath === null ? paths : [...paths, metadataPath]).reduce(
    (found: string | null, path) => found ?? clusterIdOf(disk, path),
    null,
  )
  const wantedId = config.get('milena.cluster.id')
  if (wantedId !== null && clusterId !== null && wantedId !== clusterId) {
    const reason = `belongs to cluster ${clusterId}, but CLUSTER_ID or milena.cluster.id is ${wantedId}`
    throw new StorageFault(paths.join(','), `${reason}: correct or unset it`)
  }
  if (clusterId !== null && metadataPath === paths[0]) refuseWithoutFirst(disk, paths)
  return clusterId ?? wantedId
}

/** Kafka also requires a meta.properties in this directory, and that the id in it is among the voters. */
function metadataDirectory(
  { host }: StorageEnvironment,
  { nodeId }: BrokerConfig,
  { path: firstPath, directoryId, clusterId, wasCleanShutdown }: LogDirectory,
  path: string,
): MetadataDirectory {
  if (path === firstPath) return { path, directoryId, wasCleanShutdown, lock: null }
  const { properties, lock } = claimDirectory(host, path, { clusterId, nodeId })
  return { path, directoryId: properties.directoryId, wasCleanShutdown: false, lock }
}

/** Whether one of log.dirs has been formatted. */
export function hasClusterId(disk: Disk, config: BrokerConfig): boolean {
  return logDirPaths(config.get('log.dirs')).some((path) => clusterIdOf(disk, path) !== null)
}

/** Lets an empty directory listed first adopt the cluster id of the others. */
const clusterIdOf = (disk: Disk, path: string): string | null => identityOf(disk, path)?.clusterId ?? null

/** Null if the directory is not formatted, or its meta.properties cannot be read. */
export function identityOf(disk: Disk, path: string): StoredProperties | null {
  try {
    return disk.exists(path) ? readMetaProperties(disk, path) : null
  } catch (error) {
    if (error instanceof DiskError || error instanceof StorageFault) return null
    throw error
  }
}

/** A disk that cannot be read is left to `open`, which takes its directory offline. */
function refuseUnformatted(disk: Disk, path: string): void {
  try {
    if (disk.exists(path) && readMetaProperties(disk, path) !== null) return
  } catch (error) {
    if (error instanceof DiskError) return
    throw error
  }
  const advice = 'mount its disk, or start once with milena.auto.format.enable=true if the directory is new'
  throw new StorageFault(path, `is not formatted: ${advice}`)
}

/**
 * The first directory is formatted first, so another formatted one proves that it has existed. It may have held all
 * partitions. It is left unformatted, so that the next start finds the same.
 */
function refuseWithoutFirst(disk: Disk, paths: readonly string[]): void {
  const first = paths[0]!
  if (disk.exists(`${first}/${META_PROPERTIES}`) || paths.some((path) => disk.exists(`${path}/${METADATA_LOG}`))) return
  const advice =
    'mount its disk, or restore it from a copy. For a new cluster without this data, name other directories'
  throw new StorageFault(`${first}/${METADATA_LOG}`, `is gone or empty, though other directories are in use: ${advice}`)
}

function refuseWithoutMetadata(disk: Disk, online: readonly LogDirectory[], metadataPath: string): void {
  for (const { path } of online) {
    if (path === metadataPath || !disk.exists(`${path}/${METADATA_LOG}`)) continue
    const advice = `set metadata.log.dir=${path}, or move it away if it is not the one in use`
    throw new StorageFault(
      `${path}/${METADATA_LOG}`,
      `is not in the metadata log directory, ${metadataPath}: ${advice}`,
    )
  }
  if (hasMetadataLog(disk, `${metadataPath}/${METADATA_LOG}`)) return
  const partitionCount = online.reduce((count, { logCount }) => count + logCount, 0)
  // A previous broker epoch proves that a metadata log existed: the broker was registered in it.
  if (partitionCount === 0 && online.every(({ previousBrokerEpoch }) => previousBrokerEpoch < 0)) return
  const places = online.map(({ path }) => path).join(', ')
  const lost = `is gone or empty, though a broker has been served from ${places} (partitions there: ${partitionCount})`
  const advice =
    'restore it from a copy, or set metadata.log.dir to its location. ' +
    'For a new cluster without this data, name another directory'
  throw new StorageFault(`${metadataPath}/${METADATA_LOG}`, `${lost}, and nothing can be served without it: ${advice}`)
}

function open(
  environment: StorageEnvironment,
  path: string,
  config: BrokerConfig,
  clusterId: string | null,
): LogDirectory {
  const flushCheckMs = config.get('log.flush.scheduler.interval.ms')
  return LogDirectory.open({
    environment,
    path,
    nodeId: config.nodeId,
    clusterId,
    checkpointIntervalMs: config.get('log.flush.offset.checkpoint.interval.ms'),
    highWatermarkCheckpointIntervalMs: config.get('replica.high.watermark.checkpoint.interval.ms'),
    retentionCheckIntervalMs: config.get('log.retention.check.interval.ms'),
    firstRetentionCheckMs: config.get('log.initial.task.delay.ms'),
    // Kafka's default is never, which leaves flush.ms without effect.
    flushCheckIntervalMs: flushCheckMs > 0 ? Math.min(flushCheckMs, MAX_FLUSH_CHECK_MS) : MAX_FLUSH_CHECK_MS,
  })
}
