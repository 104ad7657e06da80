// bootstrap.checkpoint, in which the storage tool of older Kafkas leaves the feature levels of a cluster that it has
// formatted. It lies beside meta.properties, not in the directory of the metadata log. Source: BootstrapDirectory.

import type { Disk } from '../../../host/disk.ts'
import { cursorOver } from '../../../protocol/records/cursor.ts'
import { readFile } from '../../../storage/checkpoint.ts'
import { METADATA_LOG } from '../../../storage/file-names.ts'
import { StorageFault } from '../../../storage/storage-fault.ts'
import { statesMetadataVersion } from './bootstrap.ts'
import { readSnapshotFile } from './snapshot-file.ts'

export const BOOTSTRAP_FILE = 'bootstrap.checkpoint'

/**
 * null if the log directory has no such file. A damaged file throws StorageFault while the metadata log is empty, and
 * is ignored later, when the log holds the feature levels.
 */
export function readBootstrapFile(disk: Disk, logDirectory: string, isLogEmpty: boolean): Uint8Array | null {
  const path = `${logDirectory}/${BOOTSTRAP_FILE}`
  const bytes = readFile(disk, path)
  if (bytes === null || (hasValidBatches(bytes) && statesMetadataVersion(bytes))) return bytes
  if (!isLogEmpty) return null
  throw new StorageFault(
    path,
    'is damaged: format the directory again, or move the file away to use the latest features',
  )
}

/** What the storage tool has left in a directory for a new cluster, in either of its forms. */
export function readBootstrap(disk: Disk, logDirectory: string): Uint8Array | null {
  const snapshot = readSnapshotFile(disk, `${logDirectory}/${METADATA_LOG}`, { endOffset: 0, epoch: 0 })
  return statesMetadataVersion(snapshot) ? snapshot : readBootstrapFile(disk, logDirectory, true)
}

function hasValidBatches(bytes: Uint8Array): boolean {
  const cursor = cursorOver(bytes)
  while (cursor.next()) {
    if (!cursor.verifyCrc()) return false
  }
  return cursor.fault === null
}
