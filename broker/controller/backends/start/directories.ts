// Reads what a node's directories hold. Nothing here writes, so Kafka can still open directories that are refused.

import { type Disk, DiskError } from '../../../../host/disk.ts'
import {
  META_PROPERTIES,
  METADATA_COPY,
  METADATA_LOG,
  parsePartitionDirectory,
} from '../../../../storage/file-names.ts'
import { RESERVE_FILE } from '../../../../storage/limits/disk-reserve.ts'
import { StorageFault } from '../../../../storage/storage-fault.ts'
import type { BrokerConfig } from '../../../config/broker-config.ts'
import { SERVERS } from '../../../config/controllers.ts'
import { logDirPaths } from '../../../config/log-dir-path.ts'
import { isKafka } from '../../../metadata/features.ts'
import { hasMetadataLog } from '../../log/log-check.ts'
import type { StoredMetadata } from '../../log/stored-log.ts'
import { exists, findMarker, MARKER_KINDS } from '../marker.ts'
import { MoveMarker } from '../move/move-marker.ts'
import { isBeingReplaced } from '../recovery/local-log.ts'
import { findUnmigrated } from '../zookeeper.ts'
import type { Directories, Format } from './facts.ts'
import { readFormat } from './format.ts'

/** @throws {StorageFault} if a metadata log that has to be read is damaged. */
export async function readDirectories(disk: Disk, config: BrokerConfig): Promise<Directories> {
  const unmigrated = await findUnmigrated(disk, config)
  const use = readUse(disk, config)
  const path = config.metadataDirPath
  return {
    ...use,
    logPath: `${path}/${METADATA_LOG}`,
    isRecovering: exists(disk, `${path}/${METADATA_COPY}`) || isBeingReplaced(disk, path),
    format: use.wasUsed ? null : unlessFailed(() => formatOf(disk, path), null),
    isFormatted: isFormatted(disk, config),
    unmigrated,
    hasSharedLog: unmigrated === null && (await (config.role.isVoter ? hasSharedLog : hasOtherVoters)(disk, config)),
  }
}

/** The part that the command for a move can change while the node waits for other nodes. */
export function readUse(disk: Disk, config: BrokerConfig): Pick<Directories, 'wasUsed' | 'markers'> {
  const found = MARKER_KINDS.flatMap((kind) => findMarker(disk, config, [kind]) ?? [])
  return {
    wasUsed: unlessFailed(() => hasMetadata(disk, config), true),
    markers: Object.fromEntries(found.map(({ kind, path }) => [kind, path])),
  }
}

export function isFormatted(disk: Disk, config: BrokerConfig): boolean {
  const paths = [...logDirPaths(config.get('log.dirs')), config.metadataDirPath]
  return paths.some((path) => exists(disk, `${path}/${META_PROPERTIES}`))
}

/** Whether the directories have been those of a cluster. Those that Kafka's tool has only formatted have not. */
export function hasMetadata(disk: Disk, config: BrokerConfig): boolean {
  const moveMarker = new MoveMarker(disk, config)
  if (moveMarker.exists || findMarker(disk, config) !== null || hasMetadataLog(disk, moveMarker.logPath)) return true
  // The metadata log may be on a disk that is not mounted, or that the settings no longer name.
  return logDirPaths(config.get('log.dirs')).some((path) => unlessFailed(() => hasLogs(disk, path), false))
}

/** Whether the directories are opened as a single node's: they were never a member's, or an import is unfinished. */
export function hasOwnMetadata(disk: Disk, config: BrokerConfig): boolean {
  const moveMarker = new MoveMarker(disk, config)
  // A broker's directory may still have the copy of the log that Kafka kept there.
  if (moveMarker.exists || findMarker(disk, config, ['brokerOnly']) !== null) return false
  return findMarker(disk, config) === null || hasMetadataLog(disk, moveMarker.logPath)
}

function formatOf(disk: Disk, path: string): Format | null {
  const found = readFormat(disk, path)
  return found && { voterIds: found.voters.map(({ voterId }) => voterId), isDynamic: found.kraftVersion > 0 }
}

function hasLogs(disk: Disk, path: string): boolean {
  const isLog = (name: string) =>
    name === METADATA_LOG ? hasMetadataLog(disk, `${path}/${name}`) : Boolean(parsePartitionDirectory(name))
  if (!disk.exists(`${path}/${META_PROPERTIES}`)) return false
  return disk.list(path).some(({ name, isDirectory }) => isDirectory && isLog(name))
}

async function readOwnLog(disk: Disk, config: BrokerConfig): Promise<StoredMetadata | null> {
  const moveMarker = new MoveMarker(disk, config)
  if (moveMarker.exists || findMarker(disk, config) !== null) return null
  return (await import('../../log/stored-log.ts')).readStoredLog(disk, moveMarker.logPath)
}

async function hasSharedLog(disk: Disk, config: BrokerConfig): Promise<boolean> {
  const stored = await readOwnLog(disk, config)
  if (stored === null) return false
  const brokerIds = [...stored.image.brokers.values()].filter(isKafka).map(({ id }) => id)
  return [...stored.voters.map(({ nodeId }) => nodeId), ...brokerIds].some((id) => id !== config.nodeId)
}

/**
 * A voter of Kafka's dynamic quorum may have one bootstrap server, as a single node has. Opening its log refuses it
 * too, but only after the directories have changed. So this reads the log only if Milena has never opened them.
 */
async function hasOtherVoters(disk: Disk, config: BrokerConfig): Promise<boolean> {
  if (config.role.home !== 'own log' || (config.get(SERVERS) ?? []).length === 0) return false
  if (logDirPaths(config.get('log.dirs')).some((path) => exists(disk, `${path}/${RESERVE_FILE}`))) return false
  try {
    const voters = (await readOwnLog(disk, config))?.recordedVoters?.voters ?? []
    return voters.some(({ voterId }) => voterId !== config.nodeId)
  } catch (error) {
    // Opening the log repairs the damage, or reports it.
    if (error instanceof DiskError || error instanceof StorageFault) return false
    throw error
  }
}

/** Opening a directory that cannot be read fails as well, and reports it. */
function unlessFailed<Result>(read: () => Result, otherwise: Result): Result {
  try {
    return read()
  } catch (error) {
    if (error instanceof DiskError) return otherwise
    throw error
  }
}
