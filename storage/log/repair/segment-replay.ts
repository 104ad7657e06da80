// After batches have been put back into a segment: derives again what may have been derived without them. A recovery
// that passed over a damaged marker has left its transaction open in the producer state. The later snapshots are then
// missing, or wrong if the log had no other replica or a release up to 0.5 wrote them.
//
//   [ repaired ] snapshot [ next ] snapshot [ active ] producer state
//   ── replay ──▶ missing or wrong: written ──▶ same open transactions: everything later is right

import { DiskError } from '../../../host/disk.ts'
import { CANCELLED, type Coroutine } from '../../../host/scheduling/coroutines.ts'
import type { ProducerState } from '../../producers/producer-state.ts'
import type { Segment } from '../../segment/segment.ts'
import { segmentAfter } from '../../segment/segment-search.ts'
import type { LogState } from '../log-state.ts'
import { rescan } from './segment-repair.ts'

/** Returns false if the segment has left the log. Throws DiskError. */
export function* replayFrom(log: LogState, first: Segment): Coroutine<boolean> {
  const { local } = log
  const { snapshots } = local
  for (let segment = first; ;) {
    const last = segment
    const producers = yield* rescan(local, segment, null, () => writeAppends(log, last))
    if (producers === CANCELLED) return segment !== first
    // The repair of the remaining damage goes on from here.
    if (segment.damage.some(({ nextOffset }) => nextOffset > log.range.logStartOffset)) return true
    // Damage or compaction may have taken markers. Such a replay replaces only a state that is incomplete itself.
    const mayLackMarkers = producers.skippedEndOffset > 0 || segment.baseOffset < (log.cleanedOffset ?? 0)
    if (mayLackMarkers && !log.producers.lacksSequences) return true
    const next = segmentAfter(local.segments, segment)
    if (next === undefined) {
      if (!log.isOffline) log.producers.replace(producers)
      return true
    }
    const stored = snapshots.at(next.baseOffset)
    if (stored !== null && (mayLackMarkers || openTransactions(stored) === openTransactions(producers))) return true
    snapshots.removeAt([next.baseOffset])
    snapshots.write(producers, next.baseOffset)
    yield* snapshots.sync(next.baseOffset)
    segment = next
  }
}

/** A replay reads files, and the state that it gives must include every append. */
function writeAppends(log: LogState, segment: Segment): void {
  if (segment.baseOffset < log.local.writing.baseOffset || !log.isWritable) return
  try {
    log.writeNow()
  } catch (error) {
    if (error instanceof DiskError) log.writeFailed(error)
    throw error
  }
}

function openTransactions(producers: ProducerState): string {
  const open = [...producers.entries()].filter((entry) => entry.currentTransactionFirstOffset >= 0)
  return String(open.map((entry) => `${entry.key}@${entry.currentTransactionFirstOffset}`).sort())
}
