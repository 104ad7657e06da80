// Reads and replaces the metadata log in a controller's directory. The caller holds that directory's lock.
//
//   write milena-restoring ──▶ move the log's files to replaced-OFFSET/ ──▶ write the snapshot ──▶ remove that file
//
// The first step commits the replacement: after a crash, the next start or recovery takes the others. The old files
// stay below the log's folder, because Kafka refuses a log directory with any folder that is not a partition.

import { type Disk, DiskError } from '../../../../host/disk.ts'
import type { Host } from '../../../../host/host.ts'
import { replaceFile } from '../../../../storage/checkpoint.ts'
import { leadingOffset, METADATA_LOG } from '../../../../storage/file-names.ts'
import { StorageFault } from '../../../../storage/storage-fault.ts'
import type { MetadataImage } from '../../../metadata/image.ts'
import { snapshotFileName } from '../../log/snapshot-file.ts'
import { readStoredLog } from '../../log/stored-log.ts'
import { exists } from '../marker.ts'
import { copyOf, encodeCopy, imageOf, readCopyFile, replacedName, type StoredCopy } from '../metadata-copy.ts'
import { isSuperseded } from '../startup-check.ts'
import type { FoundLog } from './plan.ts'

const RESTORING = 'milena-restoring'

/** `path` is the directory that has the log's folder. */
export function findLocalLog(host: Host, path: string, clusterId: string): FoundLog {
  const { disk } = host
  const place = `${path}/${METADATA_LOG}`
  const pending = readPending(host, place)
  const found = pending === null ? readLog(disk, place) : { image: imageOf(pending), fault: null }
  const offsets = disk.exists(place) ? disk.list(place).map(({ name }) => leadingOffset(name)) : []
  return {
    ...found,
    place,
    endOffset: Math.max(0, ...offsets),
    isInUse: false,
    async replace(image) {
      finishReplacement(host, path)
      // In this form the old metadata can be given to another recovery.
      const old = found.image && (await copyOf(host, found.image, { clusterId }))
      if (old !== null) replaceFile(disk, path, replacedName(old.mark), encodeCopy(old))
      disk.makeDirectory(place)
      disk.syncDirectory(path)
      replaceFile(disk, place, RESTORING, encodeCopy(await copyOf(host, image, { clusterId })))
      return finishReplacement(host, path)
    },
  }
}

export const isBeingReplaced = (disk: Disk, path: string): boolean =>
  exists(disk, `${path}/${METADATA_LOG}/${RESTORING}`)

/** Returns the folder with the old files; null if there were none, or if no replacement had begun. */
export function finishReplacement(host: Host, path: string): string | null {
  const { disk } = host
  const place = `${path}/${METADATA_LOG}`
  const pending = readPending(host, place)
  if (pending === null) return null
  const snapshotName = snapshotFileName(pending.mark)
  const aside = `${place}/replaced-${pending.mark.endOffset}`
  const old = disk.list(place).filter((one) => !one.isDirectory && one.name !== RESTORING && one.name !== snapshotName)
  if (old.length > 0) {
    disk.makeDirectory(aside)
    disk.syncDirectory(place)
    for (const { name } of old) disk.rename(`${place}/${name}`, `${aside}/${name}`)
    disk.syncDirectory(aside)
  }
  replaceFile(disk, place, snapshotName, pending.snapshot)
  disk.remove(`${place}/${RESTORING}`)
  disk.syncDirectory(place)
  return disk.exists(aside) ? aside : null
}

function readPending(host: Host, place: string): StoredCopy | null {
  const path = `${place}/${RESTORING}`
  const pending = readCopyFile(host, path)
  if (pending !== null || !host.disk.exists(path)) return pending
  throw new StorageFault(path, 'is damaged: move it away, and run milena metadata recover again')
}

function readLog(disk: Disk, place: string): { image: MetadataImage | null; fault: string | null } {
  try {
    const image = readStoredLog(disk, place)?.image ?? null
    if (image === null) return { image, fault: 'holds no metadata' }
    return { image, fault: isSuperseded(disk, place) ? 'was refused by a broker' : null }
  } catch (error) {
    if (!(error instanceof StorageFault || error instanceof DiskError)) throw error
    return { image: null, fault: error instanceof DiskError ? `cannot be read (${error.message})` : 'is damaged' }
  }
}
