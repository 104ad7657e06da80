// Finds damage in the files of an open metadata log, and lets the log begin again after a snapshot from memory.
//
//   write the snapshot ──▶ create an empty segment at its end ──▶ retire all earlier files, oldest first
//
// The files are no worse after any step than before the first. From the second on, a start can finish the work.

import { type Disk, DiskError } from '../../../host/disk.ts'
import type { Coroutine } from '../../../host/scheduling/coroutines.ts'
import { batchLeaderEpoch, statedBaseOffset } from '../../../protocol/records/batch.ts'
import { writeFile } from '../../../storage/checkpoint.ts'
import { LEADER_EPOCH_CHECKPOINT, LOG_SUFFIX, SEGMENT_SUFFIXES, SNAPSHOT_SUFFIX } from '../../../storage/file-names.ts'
import type { Log } from '../../../storage/log/log.ts'
import { SegmentScanner } from '../../../storage/segment/segment-scanner.ts'
import { StorageFault } from '../../../storage/storage-fault.ts'
import { segmentFiles } from './log-check.ts'
import type { SnapshotId } from './quorum.ts'
import { listSnapshots, readSnapshotFile, snapshotFileName } from './snapshot-file.ts'

/** Neither Kafka nor any release takes such a name for a part of the log. */
const RETIRED = { prefix: 'milena-', suffix: '.damaged' }
/** Opening the log builds these files again. */
const DERIVED_SUFFIXES = [
  ...SEGMENT_SUFFIXES.filter((suffix) => suffix !== LOG_SUFFIX),
  SNAPSHOT_SUFFIX,
  LEADER_EPOCH_CHECKPOINT,
]

/** Other errors, such as too many open files, say nothing about the file. */
export const isDamage = (error: unknown): error is Error =>
  error instanceof StorageFault ||
  (error instanceof DiskError && (error.reason === 'missing' || error.reason === 'failed'))

export function isSnapshotSound(disk: Disk, directory: string, id: SnapshotId): boolean {
  try {
    return readSnapshotFile(disk, directory, id) !== null
  } catch (error) {
    if (isDamage(error)) return false
    throw error
  }
}

/** Reads the committed records by the files' names, as a start would. Throws StorageFault or DiskError. */
export function* verifySegments(disk: Disk, log: Log): Coroutine {
  const { highWatermark } = log
  const segments = [...log.segments]
  for (const [index, segment] of segments.entries()) {
    const endOffset = Math.min(segments[index + 1]?.baseOffset ?? highWatermark, highWatermark)
    if (endOffset <= Math.max(segment.baseOffset, log.logStartOffset)) continue
    const file = disk.open(segment.path(LOG_SUFFIX), 'read')
    const scanner = new SegmentScanner(file, 0, file.size(), true)
    try {
      for (let offset = segment.baseOffset; offset < endOffset; offset = scanner.lastOffset + 1) {
        yield
        const isRead = scanner.nextInMemory() || (yield* scanner.nextFromFile())
        if (!isRead || !isBatchSound(scanner, offset, log.epochForOffset(offset))) {
          throw new StorageFault(file.path, `is damaged at offset ${offset}`)
        }
      }
    } finally {
      scanner.close()
      file.close()
    }
  }
}

/** The checksum covers neither the offset nor the epoch. A negative `epoch` is unknown. */
function isBatchSound(scanner: SegmentScanner, offset: number, epoch: number): boolean {
  if (statedBaseOffset(scanner.view, scanner.at) !== offset || !scanner.verifyCrc()) return false
  return epoch < 0 || batchLeaderEpoch(scanner.view, scanner.at) === epoch
}

/** After a failure, the part that was written must not take the last space of the disk. */
export function writeDraft(disk: Disk, path: string, bytes: Uint8Array): void {
  try {
    writeFile(disk, path, bytes, true)
  } catch (error) {
    disk.remove(path)
    throw error
  }
}

/** Only the files of the last repair are kept, which limits their size. */
export function removeRetired(disk: Disk, directory: string): void {
  for (const { name } of disk.list(directory)) {
    if (name.startsWith(RETIRED.prefix) && name.endsWith(RETIRED.suffix)) disk.remove(`${directory}/${name}`)
  }
}

/** Durable on return, because a crash must not leave a gap between the remaining segments. */
export function retire(disk: Disk, directory: string, name: string): void {
  disk.rename(`${directory}/${name}`, `${directory}/${RETIRED.prefix}${name}${RETIRED.suffix}`)
  disk.syncDirectory(directory)
}

/** The log must be closed. A sound snapshot must end at `offset`, and a segment must begin there. */
export function retireBelow(disk: Disk, directory: string, offset: number): void {
  for (const { name } of disk.list(directory)) {
    if (DERIVED_SUFFIXES.some((suffix) => name.endsWith(suffix))) disk.remove(`${directory}/${name}`)
  }
  for (const { path, baseOffset } of segmentFiles(disk, directory, 0)) {
    if (baseOffset < offset) retire(disk, directory, path.slice(directory.length + 1))
  }
  for (const id of listSnapshots(disk, directory)) {
    const isKept = id.endOffset >= offset || (id.endOffset === 0 && isSnapshotSound(disk, directory, id))
    if (!isKept) retire(disk, directory, snapshotFileName(id))
  }
}
