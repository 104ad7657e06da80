// What the directories of a node hold before it joins voters. Nothing here writes, so Kafka can still open directories
// that are refused.

import { type Disk, DiskError } from '../../../../host/disk.ts'
import { META_PROPERTIES, METADATA_LOG, parsePartitionDirectory } from '../../../../storage/file-names.ts'
import { StorageFault } from '../../../../storage/storage-fault.ts'
import type { BrokerConfig } from '../../../config/broker-config.ts'
import { logDirPaths } from '../../../config/log-dir-path.ts'
import { isKafka } from '../../../metadata/features.ts'
import { hasMetadataLog } from '../../log-check.ts'
import { readStoredLog } from '../../stored-log.ts'
import { findMarker } from '../marker.ts'
import { Seal } from '../move/seal.ts'

export const MOVE_TO_VOTERS =
  'stop all nodes, and run milena cluster move-to-etcd with these same settings on each, ' +
  'as docs/guides/from-kafkas-files.md says'

/** Whether the directories have been those of a cluster. Those that Kafka's tool has only formatted have not. */
export function hasMetadata(disk: Disk, config: BrokerConfig): boolean {
  const seal = new Seal(disk, config)
  if (seal.exists || findMarker(disk, config) !== null || hasMetadataLog(disk, seal.logPath)) return true
  // The metadata log may be on a disk that is not mounted, or that the settings no longer name.
  return logDirPaths(config.get('log.dirs')).some((path) => hasLogs(disk, path))
}

function hasLogs(disk: Disk, path: string): boolean {
  const isLog = (name: string) =>
    name === METADATA_LOG ? hasMetadataLog(disk, `${path}/${name}`) : Boolean(parsePartitionDirectory(name))
  try {
    const isFormatted = disk.exists(`${path}/${META_PROPERTIES}`)
    return isFormatted && disk.list(path).some(({ name, isDirectory }) => isDirectory && isLog(name))
  } catch (error) {
    // Opening the directory fails as well, and reports it.
    if (error instanceof DiskError) return false
    throw error
  }
}

/**
 * A start imports the log of a node that was its own controller. A log that Kafka keeps on other nodes too needs the
 * move, which finds the newest one, and keeps Kafka from going on with any of them.
 * @throws {StorageFault}
 */
export function refuseSharedLog(disk: Disk, config: BrokerConfig): void {
  const seal = new Seal(disk, config)
  const stored = seal.exists || findMarker(disk, config) !== null ? null : readStoredLog(disk, seal.logPath)
  if (stored === null) return
  const brokerIds = [...stored.image.brokers.values()].filter(isKafka).map(({ id }) => id)
  if ([...stored.voters.map(({ nodeId }) => nodeId), ...brokerIds].every((id) => id === config.nodeId)) return
  throw new StorageFault(seal.logPath, `has the metadata of a Kafka cluster, which must move first: ${MOVE_TO_VOTERS}`)
}
