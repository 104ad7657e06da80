// A file that marks the log directories of a broker-only node. Started as its own controller, such a node would make
// a second cluster with the same id, in which none of its partitions exists. Kafka ignores the file.

import { type Disk, DiskError } from '../../host/disk.ts'
import { replaceFile } from '../../storage/checkpoint.ts'
import { StorageFault } from '../../storage/storage-fault.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import { logDirPaths } from '../config/log-dir-path.ts'

const MARKER = 'milena-broker-only'
const TEXT = "The metadata of this directory's partitions is kept by the cluster's controllers.\n"

export function markBrokerOnly(disk: Disk, directory: string): void {
  if (!disk.exists(`${directory}/${MARKER}`)) replaceFile(disk, directory, MARKER, TEXT)
}

/** @throws {StorageFault} */
export function refuseBrokerOnlyDirectories(disk: Disk, config: BrokerConfig): void {
  const marked = logDirPaths(config.get('log.dirs')).find((path) => isMarked(disk, path))
  if (marked === undefined) return
  const advice = 'start it with process.roles=broker and controller.quorum.bootstrap.servers=HOST:PORT'
  throw new StorageFault(marked, `belongs to a broker whose metadata is kept by other nodes: ${advice}`)
}

function isMarked(disk: Disk, directory: string): boolean {
  try {
    return disk.exists(`${directory}/${MARKER}`)
  } catch (error) {
    // Opening the directory fails as well, and reports it.
    if (error instanceof DiskError) return false
    throw error
  }
}
