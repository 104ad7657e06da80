// Locks a directory for one process, and reads or writes its identity. This applies to each of log.dirs, and to
// metadata.log.dir if it is not one of them.

import type { Disk, DiskLock } from '../../host/disk.ts'
import type { Host } from '../../host/host.ts'
import { makeDurably } from '../durability/sync-files.ts'
import {
  join,
  LEADER_EPOCH_CHECKPOINT,
  LOCK,
  leadingOffset,
  META_PROPERTIES,
  PARTITION_METADATA,
  parsePartitionDirectory,
} from '../file-names.ts'
import { StorageFault } from '../storage-fault.ts'
import { type MetaProperties, readOrFormat, type WantedProperties } from './meta-properties.ts'
import { makePrivate } from './private-directory.ts'

export interface ClaimedDirectory {
  readonly lock: DiskLock
  readonly properties: MetaProperties
}

/** Whether a directory that is named like a partition holds other files, and none of a partition's. */
export function isForeign(disk: Disk, directory: string): boolean {
  const names = disk.list(directory).map(({ name }) => name)
  const isOurs = (name: string): boolean =>
    leadingOffset(name) >= 0 || name.startsWith(PARTITION_METADATA) || name.startsWith(LEADER_EPOCH_CHECKPOINT)
  return names.length > 0 && !names.some(isOurs)
}

/**
 * Formatting a directory that holds partitions would give it a new cluster id and directory id, which the metadata
 * does not know. Runs before anything is written.
 */
function refuseUnformattedData(disk: Disk, path: string): void {
  if (disk.exists(join(path, META_PROPERTIES))) return
  const names = disk
    .list(path)
    .flatMap(({ name, isDirectory }) => (isDirectory && parsePartitionDirectory(name) ? [name] : []))
  if (names.length === 0) return
  const isPartition = (name: string): boolean =>
    disk.list(join(path, name)).length > 0 && !isForeign(disk, join(path, name))
  const partition = names.find(isPartition)
  if (partition === undefined) {
    const reason = `is not a data directory, and its folder ${names[0]} would be mistaken for a partition`
    throw new StorageFault(path, `${reason}: choose an empty directory, or move that folder away`)
  }
  const advice =
    'restore it from a copy, or recreate it with the lines version=1, node.id=<id> and cluster.id=<id of the cluster>'
  throw new StorageFault(join(path, META_PROPERTIES), `is missing, though the directory holds ${partition}: ${advice}`)
}

/** Throws DiskError 'locked', or StorageFault when the directory belongs to another cluster or node. */
export function claimDirectory(host: Host, path: string, wanted: WantedProperties): ClaimedDirectory {
  const { disk } = host
  // Creating an existing path gives a clear error if it is a file.
  if (disk.exists(path)) disk.makeDirectory(path)
  else makeDurably(host, path)
  refuseUnformattedData(disk, path)
  const lock = disk.lock(join(path, LOCK))
  try {
    const properties = readOrFormat(host, path, wanted)
    makePrivate(host, path)
    return { lock, properties }
  } catch (error) {
    lock.release()
    throw error
  }
}
