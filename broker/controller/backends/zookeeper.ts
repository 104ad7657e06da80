// Finds directories whose metadata is still in ZooKeeper, before anything is written to them. Kafka's migration to
// KRaft (KIP-866) leaves meta.properties at version 0, so only the broker's metadata log shows that it has ended.

import { type Disk, DiskError } from '../../../host/disk.ts'
import { isFromZooKeeper, NOT_MIGRATED } from '../../../storage/directory/meta-properties.ts'
import { METADATA_LOG } from '../../../storage/file-names.ts'
import { StorageFault } from '../../../storage/storage-fault.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { logDirPaths } from '../../config/log-dir-path.ts'
import { unfinishedMigration } from '../../metadata/unsupported-features.ts'
import { findMarker } from './marker.ts'

/** For a command that works on the directories without a start. @throws {StorageFault} */
export async function refuseUnmigrated(disk: Disk, config: BrokerConfig): Promise<void> {
  const found = await findUnmigrated(disk, config)
  if (found !== null) throw new StorageFault(found.path, found.reason)
}

export async function findUnmigrated(
  disk: Disk,
  config: BrokerConfig,
): Promise<{ path: string; reason: string } | null> {
  const path = logDirPaths(config.get('log.dirs')).find((one) => isReadableFromZooKeeper(disk, one))
  // A marked directory has passed this check, and its metadata log is no longer kept.
  if (path === undefined || findMarker(disk, config) !== null) return null
  const { readStoredLog } = await import('../log/stored-log.ts')
  const stored = readStoredLog(disk, `${config.metadataDirPath}/${METADATA_LOG}`)
  const reason = stored === null ? NOT_MIGRATED : unfinishedMigration(stored.image)
  return reason === null ? null : { path, reason }
}

function isReadableFromZooKeeper(disk: Disk, path: string): boolean {
  try {
    return disk.exists(path) && isFromZooKeeper(disk, path)
  } catch (error) {
    // Opening the directory fails as well, and reports it.
    if (error instanceof DiskError) return false
    throw error
  }
}
