// Tells the remains of a write that a power failure has interrupted from damage to a batch that was complete. A torn
// write was never fsynced, so it is no sign that the log has lost an acknowledged record.
//
// Such a write ends the file early, or leaves some of its sectors as they were: zero behind the earlier batches. Damage
// that looks the same passes for a torn write.

import type { Coroutine } from '../../../host/scheduling/coroutines.ts'
import { batchSize, viewOf } from '../../../protocol/records/batch.ts'
import { LEGACY_MIN_SIZE_V0 as MIN_SIZE } from '../../../protocol/records/layout.ts'
import { reading } from '../../segment/file-reads.ts'
import type { Segment } from '../../segment/segment.ts'

const SECTOR_SIZE = 512
const READ_SIZE = 128 * SECTOR_SIZE

/** `position` is that of the segment's first batch that is not sound. Throws DiskError. */
export function* mayBeTorn(segment: Segment, position: number): Coroutine<boolean> {
  if (position + MIN_SIZE > segment.size) return true
  const header = yield* read(segment, position, position + MIN_SIZE)
  const end = position + Math.max(MIN_SIZE, batchSize(viewOf(header), 0))
  if (end > segment.size) return true
  return yield* hasBlankSector(segment, position, Math.min(segment.size, roundUp(end, SECTOR_SIZE)))
}

/** Whether the range has only zeros in one of the sectors that it touches. */
function* hasBlankSector(segment: Segment, from: number, to: number): Coroutine<boolean> {
  for (let start = from; start < to; start = roundUp(start + 1, READ_SIZE)) {
    const end = Math.min(to, roundUp(start + 1, READ_SIZE))
    const bytes = yield* read(segment, start, end)
    for (let at = start; at < end; at = roundUp(at + 1, SECTOR_SIZE)) {
      if (bytes.subarray(at - start, roundUp(at + 1, SECTOR_SIZE) - start).every((byte) => byte === 0)) return true
    }
  }
  return false
}

function* read(segment: Segment, from: number, to: number): Coroutine<Uint8Array> {
  const bytes = new Uint8Array(to - from)
  segment.pin()
  try {
    yield* reading(segment.file(), bytes, from)
    return bytes
  } finally {
    segment.unpin()
  }
}

const roundUp = (position: number, unit: number): number => Math.ceil(position / unit) * unit
