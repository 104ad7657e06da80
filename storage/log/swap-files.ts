// Completes or discards a compaction or deletion that was in progress when the broker stopped, before the segments are
// loaded. Source: LogLoader.removeTempFilesAndCollectSwapFiles.
//
//   ….deleted    removed; a .log only after recovery, which may be interrupted and start again (recovery.ts)
//   ….cleaned    the cleaner had not finished writing: removed, and with it .swap files from the lowest such offset on
//   ….swap       finished: replaces the segments whose offsets it covers, then loses its suffix. An index without its
//                log either follows that log (the old index is gone, so its name is free), or is left over from a
//                failed attempt, and is removed
//
// Replaced segments are removed durably before their replacement is renamed: a segment beside one that covers its
// offsets cannot be distinguished from damage. A .cleaned file is what marks .swap files as unfinished, so it is
// removed only after they are gone durably. Otherwise the old segment could take their indexes.

import type { Coroutine } from '../../host/scheduling/coroutines.ts'
import { syncOfDirectory } from '../durability/sync-files.ts'
import type { StorageEnvironment } from '../environment.ts'
import {
  CLEANED_SUFFIX,
  DELETED_SUFFIX,
  join,
  LOG_SUFFIX,
  leadingOffset,
  SNAPSHOT_SUFFIX,
  SWAP_SUFFIX,
  segmentFileName,
} from '../file-names.ts'
import { SegmentScanner } from '../segment/segment-scanner.ts'

export interface CompletedSwaps {
  /** The names of the remaining files. */
  readonly names: readonly string[]
  /** Base offsets of segments that were being replaced, or had been in the last minute. */
  readonly replaced: readonly number[]
}

/** `removeLater`: LogOptions.removeOnceRecovered. */
export function* completeSwaps(
  environment: StorageEnvironment,
  directory: string,
  removeLater?: (path: string) => void,
): Coroutine<CompletedSwaps> {
  const { disk, logger } = environment.host
  const remove = (name: string): void => {
    const path = join(directory, name)
    const isTelling = name.endsWith(LOG_SUFFIX) || name.endsWith(LOG_SUFFIX + DELETED_SUFFIX)
    if (removeLater === undefined || !isTelling) {
      disk.remove(path)
      return
    }
    const last = name.endsWith(DELETED_SUFFIX) ? path : path + DELETED_SUFFIX
    if (last !== path) disk.rename(path, last)
    removeLater(last)
  }
  const names = disk.list(directory).flatMap((entry) => (entry.isDirectory ? [] : [entry.name]))
  // The quorum manages the snapshots of the metadata log, which have their own names.
  const isOurs = (name: string): boolean => !name.includes('.checkpoint')
  const temporary = names.filter((name) => isOurs(name) && /\.(deleted|cleaned|swap)$/.test(name))
  if (temporary.length === 0) return { names, replaced: [] }
  const cleaned = temporary.filter((name) => name.endsWith(CLEANED_SUFFIX)).map(leadingOffset)
  const lowestCleaned = Math.min(...cleaned, Number.POSITIVE_INFINITY)
  const { swaps = [], unfinished = [] } = Object.groupBy(
    temporary.filter((name) => name.endsWith(SWAP_SUFFIX)),
    (name) => (leadingOffset(name) < lowestCleaned ? 'swaps' : 'unfinished'),
  )
  for (const name of unfinished) remove(name)
  if (unfinished.length > 0) yield syncOfDirectory(disk, directory)
  for (const name of temporary) if (!name.endsWith(SWAP_SUFFIX)) remove(name)
  const lasting = names.filter((name) => !temporary.includes(name))
  const logs = swaps.filter((swap) => swap.endsWith(LOG_SUFFIX + SWAP_SUFFIX))
  // After a kill the names .swap may not be durable yet.
  if (logs.length > 0) yield syncOfDirectory(disk, directory)
  for (const name of logs) {
    const low = leadingOffset(name)
    // A swap replaces at least the segment whose name it takes, even if it is empty.
    const high = Math.max(low + 1, yield* nextOffset(environment, join(directory, name)))
    for (const other of lasting) {
      const offset = leadingOffset(other)
      // The snapshot at the swap's start is all that is left of the producers before it.
      const isKept = offset === low && other.endsWith(SNAPSHOT_SUFFIX)
      if (offset >= low && offset < high && !isKept) remove(other)
    }
  }
  if (logs.length > 0) yield syncOfDirectory(disk, directory)
  const hasLog = (swap: string): boolean => logs.some((name) => leadingOffset(name) === leadingOffset(swap))
  // The logs come first: after an interruption, a .log.swap would replace the indexes that were renamed before it.
  for (const swap of new Set([...logs, ...swaps])) {
    const name = swap.slice(0, -SWAP_SUFFIX.length)
    const followsLog = !lasting.includes(name) && lasting.includes(segmentFileName(leadingOffset(name), LOG_SUFFIX))
    if (hasLog(swap) || followsLog) disk.rename(join(directory, swap), join(directory, name))
    else disk.remove(join(directory, swap))
    if (swap === logs.at(-1)) yield syncOfDirectory(disk, directory)
  }
  logger.info('an interrupted compaction or deletion was completed', { log: directory, files: temporary.join(',') })
  yield syncOfDirectory(disk, directory)
  const left = disk
    .list(directory)
    .flatMap((entry) => (entry.isDirectory || entry.name.endsWith(DELETED_SUFFIX) ? [] : [entry.name]))
  const isReplaced = (name: string): boolean =>
    name.endsWith(LOG_SUFFIX + DELETED_SUFFIX) || name.endsWith(LOG_SUFFIX + SWAP_SUFFIX)
  return { names: left, replaced: temporary.filter(isReplaced).map(leadingOffset) }
}

function* nextOffset(environment: StorageEnvironment, path: string): Coroutine<number> {
  const file = environment.host.disk.open(path, 'read')
  const scanner = new SegmentScanner(file, 0, file.size())
  let next = leadingOffset(path.slice(path.lastIndexOf('/') + 1))
  try {
    while (scanner.nextInMemory() || (yield* scanner.nextFromFile())) next = scanner.lastOffset + 1
  } finally {
    scanner.close()
    file.close()
  }
  return next
}
