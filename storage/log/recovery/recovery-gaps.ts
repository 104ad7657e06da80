// What a gap between two segments means to a recovery. Compaction leaves such gaps, and so does a power failure that
// keeps the name of a new segment and takes the end of the one before. The batches cannot tell the two apart, because
// a mirror appends batches that lack records, and a truncation can make a compacted segment the active one.
//
// The recovery point tells them apart. It is checkpointed beyond a segment before compaction replaces that segment, and
// it never returns below a gap. So a gap past it is a loss, and ends the log.
//
// Kafka keeps no such order, so a log that it may have had open keeps its gaps if it is compacted. The checkpoint says
// whether that is possible (directory/log-checkpoints.ts).

import type { Disk } from '../../../host/disk.ts'
import type { Coroutine } from '../../../host/scheduling/coroutines.ts'
import type { JournalEntry } from '../../durability/journal/journal-contents.ts'
import { holdsOffset } from '../../durability/journal/journal-replay.ts'
import { syncOfAll } from '../../durability/sync-files.ts'
import { LOG_SUFFIX } from '../../file-names.ts'
import type { Segment } from '../../segment/segment.ts'
import { sideFiles } from '../../segment/segment-files.ts'
import type { LogOptions } from '../log-options.ts'

export interface GapEvidence extends Pick<LogOptions, 'config' | 'mayBeCompactedFurther'> {
  /** The checkpoints cover the gaps below this offset. */
  readonly gapsAllowedBelow: number
  /** The log's entries in the journal. */
  readonly journaled: readonly JournalEntry[]
}

/** `isSparse`: the segment before the gap lacks records, as it may in a topic that is no longer compacted. */
export function isGapOfCompaction(fromOffset: number, toOffset: number, isSparse: boolean, log: GapEvidence): boolean {
  if (toOffset <= log.gapsAllowedBelow) return true
  if (!log.mayBeCompactedFurther || holdsOffset(log.journaled, fromOffset)) return false
  return isSparse || log.config.cleanupPolicy.includes('compact')
}

/**
 * Fsyncs the scanned segments up to the last gap, and returns their number. The recovery point stays below a scanned
 * segment until that is fsynced, and may be checkpointed as soon as the log is open. Throws DiskError.
 */
export function* syncUpToLastGap(disk: Disk, scanned: readonly Segment[]): Coroutine<number> {
  const before = scanned.slice(0, scanned.findLastIndex(({ precedesGap }) => precedesGap) + 1)
  const paths = before.flatMap((segment) => [segment.path(LOG_SUFFIX), ...sideFiles(disk, segment, scanned)])
  if (before.length > 0) yield syncOfAll(disk, paths, [before[0]!.directory])
  return before.length
}
