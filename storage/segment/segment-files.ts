// Creating and removing the files of segments. An open file is never renamed or removed, because of Windows: a segment
// with a read or fsync in flight is deleted when that completes.

import { type Disk, DiskError } from '../../host/disk.ts'
import type { Coroutine } from '../../host/scheduling/coroutines.ts'
import { syncOfDirectory } from '../durability/sync-files.ts'
import type { StorageEnvironment } from '../environment.ts'
import {
  DELETED_SUFFIX,
  LOG_SUFFIX,
  OFFSET_INDEX_SUFFIX,
  SEGMENT_SUFFIXES,
  SNAPSHOT_SUFFIX,
  TIME_INDEX_SUFFIX,
  TRANSACTION_INDEX_SUFFIX,
} from '../file-names.ts'
import { Segment } from './segment.ts'

export function newSegment(
  environment: StorageEnvironment,
  directory: string,
  baseOffset: number,
  nameSuffix = '',
): Segment {
  const segment = new Segment(environment, directory, baseOffset, nameSuffix)
  try {
    segment.create()
  } catch (error) {
    // The file may be open, and nobody else could close it.
    segment.abandon()
    throw error
  }
  return segment
}

/** The files to fsync with a rolled segment. The snapshot at its end is named after the next segment. */
export function sideFiles(disk: Disk, segment: Segment, segments: readonly Segment[]): string[] {
  const paths = [OFFSET_INDEX_SUFFIX, TIME_INDEX_SUFFIX, TRANSACTION_INDEX_SUFFIX].map((suffix) => segment.path(suffix))
  const next = segments[segments.indexOf(segment) + 1]
  if (next !== undefined) paths.push(next.path(SNAPSHOT_SUFFIX))
  return paths.filter((path) => disk.exists(path))
}

/**
 * Removes segments at once and durably: after a truncation their names may be reused, and the old files must not
 * reappear. A read or fsync in flight completes on the unlinked file.
 */
export function* removeSegments(environment: StorageEnvironment, segments: readonly Segment[]): Coroutine {
  removeSegmentFiles(environment, segments)
  if (segments.length > 0) yield syncOfDirectory(environment.host.disk, segments[0]!.directory)
}

/** The caller must fsync the directory. */
export function removeSegmentFiles(environment: StorageEnvironment, segments: readonly Segment[]): void {
  const { disk } = environment.host
  for (const segment of segments) {
    segment.notifyTruncation(0)
    segment.abandon()
    for (const suffix of SEGMENT_SUFFIXES) disk.remove(segment.path(suffix))
  }
}

/**
 * As in Kafka, the files are renamed now, so that a restart knows, and removed after file.delete.delay.ms. `hasMoved`
 * says whether the directory was renamed before the last read ended; the segment's paths then belong to another log.
 */
export function deleteSegment(
  environment: StorageEnvironment,
  segment: Segment,
  delayMs: number,
  hasMoved: () => boolean,
): void {
  segment.release(() => {
    if (hasMoved()) return
    try {
      markSegmentDeleted(environment, segment, delayMs)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      // The next start sees it below the log start offset, and retention meets it again.
      const fields = { path: segment.path(LOG_SUFFIX), error: error.message }
      environment.host.logger.warn('an expired segment could not be deleted', fields)
    }
  })
}

/** Renames the files of a released segment to .deleted. Throws DiskError. */
function markSegmentDeleted(environment: StorageEnvironment, segment: Segment, delayMs: number): void {
  // A reader that has just read the records may still ask for their aborted transactions.
  void segment.indexes.transactions.readableEntries
  for (const suffix of SEGMENT_SUFFIXES) markDeleted(environment, segment.path(suffix), delayMs)
}

/** Renames only the closed .log file, by which recovery finds the segment. Throws DiskError. */
export function markLogFileDeleted(environment: StorageEnvironment, segment: Segment, delayMs: number): void {
  markDeleted(environment, segment.path(LOG_SUFFIX), delayMs)
}

/** Does nothing if the file does not exist. Throws DiskError. */
export function markDeleted({ host, removals }: StorageEnvironment, original: string, delayMs: number): void {
  if (!host.disk.exists(original)) return
  const path = original + DELETED_SUFFIX
  host.disk.rename(original, path)
  // If the removal fails, the next start removes the file.
  host.timers.after(delayMs, () => removals.add({ path, isDirectory: false, what: 'a deleted segment' }))
}
