// Notices that a segment's file is gone or too short, or that whole segments are missing behind it. Each check returns
// what is wrong, or null, and throws DiskError.

import type { Coroutine } from '../../../host/scheduling/coroutines.ts'
import type { StorageEnvironment } from '../../environment.ts'
import { LOG_SUFFIX } from '../../file-names.ts'
import { checkTail } from '../../segment/index-checks.ts'
import type { Segment } from '../../segment/segment.ts'
import { RECORDS_MISSING } from '../../segment/segment-damage.ts'
import { segmentAfter } from '../../segment/segment-search.ts'
import type { SegmentList } from './segment-list.ts'

export interface SegmentedLog {
  readonly environment: StorageEnvironment
  readonly segments: readonly Segment[]
  readonly segmentList: SegmentList
}

/** The size of the file that has the segment's name now. An open file stays readable after its removal. */
export function storedSize({ environment }: SegmentedLog, segment: Segment): number {
  const { disk } = environment.host
  const path = segment.path(LOG_SUFFIX)
  if (!disk.exists(path)) return 0
  // Somebody has replaced the file, perhaps from a backup.
  if (segment.file().currentSize() === null) segment.closeFile()
  return segment.file().currentSize() ?? 0
}

export function fileFault(log: SegmentedLog, segment: Segment): string | null {
  const isShort = segment.writtenSize > 0 && storedSize(log, segment) < segment.writtenSize
  return isShort ? 'the file was removed or truncated while in use' : null
}

/** `endOffset` is the offset after the last batch of a segment that is completely written. */
export function endFault(log: SegmentedLog, segment: Segment, endOffset: number): string | null {
  const next = segmentAfter(log.segments, segment)
  if (next === undefined || endOffset >= next.baseOffset) return null
  return log.segmentList.allowsGapAfter(segment) ? null : RECORDS_MISSING
}

/** Reads only the last batches of a closed segment. */
export function* checkEnd(log: SegmentedLog, segment: Segment): Coroutine<string | null> {
  if (segment.damage.length > 0 || segment.unwrittenSize > 0) return null
  if (segment.size === 0) return endFault(log, segment, segment.baseOffset)
  const shortage = fileFault(log, segment)
  if (shortage !== null) return shortage
  const tail = yield* checkTail(segment, Number.POSITIVE_INFINITY)
  return tail.reason ?? endFault(log, segment, tail.offset)
}
