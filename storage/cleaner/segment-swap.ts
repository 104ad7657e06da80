// Replaces segments by the cleaned segment made from them. Until readers see the new segment, the attempt can be given
// up, and leaves only .cleaned files. From then on there is no way back, and log/swap/swap-renames.ts completes the
// swap.
// Source: LocalLog.replaceSegments.

import { awaitIo, type Disk, DiskError } from '../../host/disk.ts'
import { TimeBudget } from '../../host/scheduling/coroutines.ts'
import { syncFiles } from '../durability/sync-files.ts'
import type { StorageEnvironment } from '../environment.ts'
import { LOG_SUFFIX, SEGMENT_SUFFIXES } from '../file-names.ts'
import type { Log } from '../log/log.ts'
import type { Segment } from '../segment/segment.ts'
import { CleaningAborted } from './pace.ts'

/**
 * `purgedOffset` is the end of the last batch from which a tombstone or a marker was removed, or 0. `horizonMs` is
 * the new SegmentList.horizonMs. Throws DiskError or CleaningAborted only if the log is unchanged or is ending.
 */
export async function swapIn(
  environment: StorageEnvironment,
  log: Log,
  cleaned: Segment,
  old: readonly Segment[],
  purgedOffset: number,
  horizonMs = 0,
): Promise<void> {
  const { disk } = environment.host
  const { directory } = cleaned
  const { truncationCount } = log
  const requireCurrent = (): void => {
    if (!isCurrent(log, old) || log.truncationCount !== truncationCount) throw new CleaningAborted()
  }
  await sync(disk, cleaned)
  requireCurrent()
  const purgedEndOffset = Math.max(log.purgedOffset, purgedOffset)
  await new TimeBudget(environment.host, 'background', 'segment swap').run(
    log.integrity.segmentList.add(cleaned, old, purgedEndOffset, horizonMs),
  )
  await awaitIo((done) => disk.syncDirectoryLater(directory, done))
  requireCurrent()
  // A replica may have begun to copy the log while the segment was written.
  if ((purgedOffset > 0 && !log.mayPurge) || !log.replaceSegments(cleaned, old)) throw new CleaningAborted()
  log.purgedOffset = purgedEndOffset
  if (!(await log.integrity.completeSwap(cleaned, old))) throw new CleaningAborted()
}

/** Removes the files of a failed attempt. */
export function removeCleaned({ host }: StorageEnvironment, cleaned: Segment): void {
  cleaned.release(() => {
    try {
      for (const suffix of SEGMENT_SUFFIXES) host.disk.remove(cleaned.path(suffix))
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      host.logger.warn('an unused cleaned segment could not be removed', {
        path: cleaned.path(LOG_SUFFIX),
        error: error.message,
      })
    }
  })
}

function isCurrent({ segments, isCleanable }: Log, old: readonly Segment[]): boolean {
  const first = segments.indexOf(old[0]!)
  return isCleanable && first >= 0 && old.every((segment, index) => segments[first + index] === segment)
}

async function sync(disk: Disk, cleaned: Segment): Promise<void> {
  cleaned.flushIndexes()
  const paths = SEGMENT_SUFFIXES.map((suffix) => cleaned.path(suffix)).filter((path) => disk.exists(path))
  let failure: DiskError | null = null
  await syncFiles(disk, paths, (_path, error) => {
    failure ??= error
  })
  if (failure !== null) throw failure
}
