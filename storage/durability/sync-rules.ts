// Assertions for the simulation (Host.verify): what a log or the journal calls durable is on the medium, under a name
// that is there too. docs/internals/safety-rules.md lists all such rules.

import type { Disk } from '../../host/disk.ts'
import type { Inspection } from '../../host/inspection.ts'
import { JOURNAL_MARKER, join, LOG_SUFFIX, PARTITION_METADATA, parentOf } from '../file-names.ts'

const SECTOR_SIZE = 512

interface Segment {
  readonly baseOffset: number
  readonly writtenSize: number
  readonly isReleased: boolean
  readonly damage: readonly { readonly position: number; readonly endPosition: number }[]
  path(suffix: string): string
}

interface SegmentedLog {
  readonly directory: string
  readonly topicId: string | null
  readonly segments: readonly Segment[]
}

export type SyncCheck = (inspection: Inspection) => void

/**
 * To be called when an fsync of the log's own files begins. The result is for its success, unless it was capped.
 * `unsyncedSize` includes the bytes of the earlier fsyncs in flight, whose failure a later one must not hide.
 * `end`: the fsync has one segment, and covers it up to this position.
 */
export function expectSynced(
  log: SegmentedLog,
  fromOffset: number,
  unsyncedSize: number,
  end?: number,
): SyncCheck | null {
  // A start removes an unfinished copy, so its names become durable only when it is complete.
  if (log.directory.endsWith('-delete')) return null
  const first = log.segments.findLastIndex(({ baseOffset }) => baseOffset <= fromOffset)
  const sizes = log.segments.slice(Math.max(0, first)).map((segment) => ({ segment, size: segment.writtenSize }))
  if (end !== undefined) sizes.findLast(({ size }) => size > 0)!.size = end
  return (inspection) => {
    for (const { segment, size } of sizes) {
      if (size === 0 || segment.isReleased) continue
      requireRecordsDurable(inspection, segment, Math.max(0, size - Math.max(SECTOR_SIZE, unsyncedSize)), size)
      if (log.topicId !== null) requireDurable(inspection, join(log.directory, PARTITION_METADATA))
    }
  }
}

/** Damaged bytes are no records. A repair may be overwriting them, and fsyncs them itself before they count again. */
function requireRecordsDurable(inspection: Inspection, segment: Segment, start: number, end: number): void {
  const path = segment.path(LOG_SUFFIX)
  let from = start
  for (const { position, endPosition } of segment.damage.toSorted((a, b) => a.position - b.position)) {
    if (position >= end || endPosition <= from) continue
    if (position > from) requireDurable(inspection, path, from, position)
    from = Math.min(endPosition, end)
  }
  requireDurable(inspection, path, from, end)
}

/** For a record between these positions of one of the journal's files. */
export function expectJournaled(path: string, position: number, end: number): SyncCheck {
  return (inspection) => {
    requireDurable(inspection, path, position, end)
    requireDurable(inspection, path, 0, SECTOR_SIZE)
    requireDurable(inspection, join(parentOf(path), JOURNAL_MARKER))
  }
}

/** Before a step of a swap: the new segment's bytes, and the names that the earlier steps have given. */
export function expectSwapped(disk: Disk, replacement: Segment, discarded: readonly string[]): SyncCheck {
  return (inspection) => {
    requireDurable(inspection, replacement.path(LOG_SUFFIX), 0, replacement.writtenSize)
    for (const path of discarded) if (disk.exists(path)) requireDurable(inspection, path)
  }
}

export function requireDurable(inspection: Inspection, path: string, position = 0, end = 0): void {
  if (inspection.isDurable(path, position, end)) return
  const what = end === 0 ? path : `${path} from ${position} to ${end}`
  throw new Error(`assertion: records count as durable, although a power failure could lose ${what}`)
}
