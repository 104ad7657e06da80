// Files that mark the log directories of a node whose metadata is kept elsewhere. Started as its own controller, such a
// node would make a second cluster with the same id, with stale metadata or none. Kafka ignores the files.

import { type Disk, DiskError } from '../../../host/disk.ts'
import { replaceFile } from '../../../storage/checkpoint.ts'
import { QUORUM_DIRECTORY } from '../../../storage/file-names.ts'
import { StorageFault } from '../../../storage/storage-fault.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { MOVE_FROM_ETCD } from '../../config/etcd.ts'
import { logDirPaths } from '../../config/log-dir-path.ts'

const MARKERS = {
  voters: {
    file: 'milena-voters',
    text: "The metadata of this directory's partitions is kept by the cluster's voters.\n",
    refusal: 'belongs to a cluster with several voters: start it with its process.roles and its list of controllers',
  },
  etcd: {
    file: 'milena-etcd',
    text: "The metadata of this directory's partitions is kept in etcd.\n",
    refusal: `belongs to a cluster whose metadata is kept in etcd: move that to voters with ${MOVE_FROM_ETCD}`,
  },
  brokerOnly: {
    file: 'milena-broker-only',
    text: "The metadata of this directory's partitions is kept by the cluster's controllers.\n",
    refusal:
      'belongs to a broker whose metadata is kept by other nodes: ' +
      'start it with process.roles=broker and controller.quorum.bootstrap.servers=HOST:PORT',
  },
} as const

export type MarkerKind = keyof typeof MARKERS

/** A directory with one of these files may have the later ones too. */
export const MARKER_KINDS: readonly MarkerKind[] = ['voters', 'etcd', 'brokerOnly']

/** Why a directory with this marker cannot start with other settings. */
export const markerRefusal = (kind: MarkerKind): string => MARKERS[kind].refusal

export function mark(disk: Disk, directory: string, kind: MarkerKind): void {
  const { file, text } = MARKERS[kind]
  if (!disk.exists(`${directory}/${file}`)) replaceFile(disk, directory, file, text)
}

export function unmark(disk: Disk, directory: string, kind: MarkerKind): void {
  disk.remove(`${directory}/${MARKERS[kind].file}`)
  disk.syncDirectory(directory)
}

export const isMarked = (disk: Disk, directory: string, kind: MarkerKind): boolean =>
  exists(disk, `${directory}/${MARKERS[kind].file}`)

export function findMarker(
  disk: Disk,
  config: BrokerConfig,
  kinds = MARKER_KINDS,
): { path: string; kind: MarkerKind } | null {
  for (const kind of kinds) {
    const path = logDirPaths(config.get('log.dirs')).find((one) => isMarked(disk, one, kind))
    if (path !== undefined) return { path, kind }
  }
  return null
}

/** For a command that takes the node for the only controller. @throws {StorageFault} */
export function refuseMarkedDirectories(disk: Disk, config: BrokerConfig): void {
  const found = findMarker(disk, config)
  if (found !== null) throw new StorageFault(found.path, markerRefusal(found.kind))
}

/** Looks in all directories, because a new order of log.dirs changes which one is meant for the metadata. */
export function findQuorumDirectory(disk: Disk, config: BrokerConfig): string | null {
  const paths = [config.metadataDirPath, ...logDirPaths(config.get('log.dirs'))]
  const candidates = paths.map((path) => `${path}/${QUORUM_DIRECTORY}`)
  return candidates.find((path) => exists(disk, path) && isReadable(disk, path)) ?? null
}

/** `exists` is also true on a disk that has failed. Throws DiskError if the process lacks file descriptors. */
function isReadable(disk: Disk, path: string): boolean {
  try {
    return disk.list(path).length > 0
  } catch (error) {
    if (error instanceof DiskError && error.reason !== 'exhausted') return false
    throw error
  }
}

export function exists(disk: Disk, path: string): boolean {
  try {
    return disk.exists(path)
  } catch (error) {
    // Opening the directory fails as well, and reports it.
    if (error instanceof DiskError) return false
    throw error
  }
}
