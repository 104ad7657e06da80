// Creating and removing the files of segments. An open file is never renamed or removed (Windows): a segment with a
// read or sync under way goes when that is over.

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
    // Its file may be open, and nobody knows of it.
    segment.abandon()
    throw error
  }
  return segment
}

/** What must be synced with a segment that is not active any more. The snapshot at its end is the next one's. */
export function sideFiles(disk: Disk, segment: Segment, segments: readonly Segment[]): string[] {
  const paths = [OFFSET_INDEX_SUFFIX, TIME_INDEX_SUFFIX, TRANSACTION_INDEX_SUFFIX].map((suffix) => segment.path(suffix))
  const next = segments[segments.indexOf(segment) + 1]
  if (next !== undefined) paths.push(next.path(SNAPSHOT_SUFFIX))
  return paths.filter((path) => disk.exists(path))
}

/**
 * At once and durably: truncation takes back what was appended, the names may be needed again, and must not come
 * back. A read or sync under way ends on a file without a name.
 */
export function* removeSegments(environment: StorageEnvironment, segments: readonly Segment[]): Coroutine {
  const { disk } = environment.host
  for (const segment of segments) {
    segment.notifyCut(0)
    segment.abandon()
    for (const suffix of SEGMENT_SUFFIXES) disk.remove(segment.path(suffix))
  }
  if (segments.length > 0) yield syncOfDirectory(disk, segments[0]!.directory)
}

/**
 * As Kafka: renamed now, so that a restart knows, and removed after file.delete.delay.ms. `hasMoved`:
 * with its directory, before the last read of it has ended; what has its name then is of another log.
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
      setSegmentAside(environment, segment, delayMs)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      // The next start sees it below the log start offset, and retention meets it again.
      const fields = { path: segment.path(LOG_SUFFIX), error: error.message }
      environment.host.logger.warn('a segment that has expired stays on disk', fields)
    }
  })
}

/** It has been released. Throws DiskError. */
export function setSegmentAside(environment: StorageEnvironment, segment: Segment, delayMs: number): void {
  // Whoever has just read its records has yet to ask which of them are of aborted transactions.
  segment.indexes.transactions.load()
  removeLater(environment, renameFiles(environment.host.disk, segment, SEGMENT_SUFFIXES), delayMs)
}

/** The one of its files by which a start knows of it; it is closed. Throws DiskError. */
export function setLogFileAside(environment: StorageEnvironment, segment: Segment, delayMs: number): void {
  removeLater(environment, renameFiles(environment.host.disk, segment, [LOG_SUFFIX]), delayMs)
}

function renameFiles(disk: Disk, segment: Segment, suffixes: readonly string[]): string[] {
  const paths = suffixes.map((suffix) => segment.path(suffix)).filter((path) => disk.exists(path))
  for (const path of paths) disk.rename(path, path + DELETED_SUFFIX)
  return paths.map((path) => path + DELETED_SUFFIX)
}

function removeLater({ host, removals }: StorageEnvironment, paths: readonly string[], delayMs: number): void {
  host.timers.after(delayMs, () => {
    // Should one stay, the next start removes what ends in .deleted.
    for (const path of paths) removals.add({ path, isDirectory: false, what: 'a deleted segment' })
  })
}
