// Replaces segments by the cleaned segment made from them, so that a crash at any moment leaves either the old ones or
// the new one, complete. The file names are Kafka's, so either broker can finish the other's swap (swap-files.ts).
//
//   1  written and synced        00.log.cleaned                00.log          40.log          a crash: .cleaned goes
//   2  renamed, directory fsync  00.log.swap                   00.log          40.log          a crash: .swap replaces
//   3  readers see the new one, in memory
//   4  the old ones renamed      00.log.swap     00.log.deleted  40.log.deleted
//   5  renamed, directory fsync  00.log
//   6  after file.delete.delay.ms                (the old ones removed)
//
// Step 5 must wait until step 4 is complete for all old segments: a segment beside one that covers its offsets cannot
// be distinguished from damage. A read in flight keeps an old segment's file open. Source: LocalLog.replaceSegments.

import { awaitIo, type Disk, DiskError } from '../../host/disk.ts'
import { TimeBudget } from '../../host/scheduling/coroutines.ts'
import { sleep } from '../../host/scheduling/sleep.ts'
import { syncFiles } from '../durability/sync-files.ts'
import type { StorageEnvironment } from '../environment.ts'
import { CLEANED_SUFFIX, LOG_SUFFIX, SEGMENT_SUFFIXES, SWAP_SUFFIX } from '../file-names.ts'
import type { Log } from '../log/log.ts'
import { withdrawSwap } from '../log/swap-files.ts'
import type { Segment } from '../segment/segment.ts'
import { markSegmentDeleted } from '../segment/segment-files.ts'
import { CleaningAborted } from './pace.ts'

/** The retry interval while a reader keeps the new segment's file open. */
const RENAME_AGAIN_MS = 5

/**
 * `purgedOffset` is the end of the last batch from which a tombstone or a marker was removed, or 0. `horizonMs` is
 * the new SegmentList.horizonMs. Throws DiskError or CleaningAborted only while the log is still unchanged.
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
  rename(disk, cleaned, CLEANED_SUFFIX, SWAP_SUFFIX)
  await awaitIo((done) => disk.syncDirectoryLater(directory, done))
  requireCurrent()
  // A replica may have begun to copy the log while the segment was written.
  if ((purgedOffset > 0 && !log.mayPurge) || !log.replaceSegments(cleaned, old)) throw new CleaningAborted()
  log.purgedOffset = purgedEndOffset
  await Promise.all(old.map((segment) => markStray(environment, log, segment)))
  if (log.isEnding || cleaned.isReleased) return
  await awaitIo((done) => disk.syncDirectoryLater(directory, done))
  await whenClosed(environment, cleaned)
  if (cleaned.isReleased) return
  rename(disk, cleaned, SWAP_SUFFIX, '')
  await awaitIo((done) => disk.syncDirectoryLater(directory, done))
}

/** Removes the files of a failed attempt. */
export function removeCleaned({ host }: StorageEnvironment, cleaned: Segment): void {
  cleaned.release(() => {
    try {
      withdrawSwap(host.disk, cleaned)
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

/** The segment's file must not be open. */
function rename(disk: Disk, segment: Segment, from: string, to: string): void {
  segment.closeFile()
  const paths = SEGMENT_SUFFIXES.map((suffix) => segment.path(suffix)).filter((path) => disk.exists(path))
  if (to === SWAP_SUFFIX) {
    // If a rename fails, the log is still .cleaned, and `withdrawSwap` finds the indexes under either name.
    paths.reverse()
    segment.renamed(to)
  }
  for (const path of paths) disk.rename(path, path.slice(0, path.length - from.length) + to)
  segment.renamed(to)
}

function markStray(environment: StorageEnvironment, log: Log, segment: Segment): Promise<void> {
  return new Promise((resolve, reject) => {
    segment.release(() => {
      try {
        // Otherwise the directory may have been renamed, and the segment's path may belong to another log.
        if (!log.isEnding) markSegmentDeleted(environment, segment, log.config.fileDeleteDelayMs)
        resolve()
      } catch (error) {
        reject(error)
      }
    })
  })
}

async function whenClosed({ host }: StorageEnvironment, segment: Segment): Promise<void> {
  while (!segment.isReleased && !segment.closeFile()) {
    await sleep(host.timers, RENAME_AGAIN_MS)
  }
}
