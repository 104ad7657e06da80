// Checks the leader epochs of a replicated log when it is opened. Replicas find their common part by these epochs, so a
// wrong one can make a follower keep diverged records, or keep it from copying any. They are stored twice: in
// leader-epoch-checkpoint, and in a field of each batch that the batch's checksum does not cover.
//
// If the two disagree, damaged fields are corrected (batch-epochs.ts), and the checkpoint is rebuilt (epoch-starts.ts).

import type { Coroutine } from '../../../host/scheduling/coroutines.ts'
import { NO_LEADER_EPOCH } from '../../../protocol/records/layout.ts'
import type { StorageEnvironment } from '../../environment.ts'
import { LOG_SUFFIX } from '../../file-names.ts'
import type { Segment } from '../../segment/segment.ts'
import { SegmentScanner } from '../../segment/segment-scanner.ts'
import { correctRuns, writeEpoch } from './batch-epochs.ts'
import { type EpochRun, EpochRuns, epochStarts } from './epoch-starts.ts'
import type { EpochEntry, LeaderEpochCache } from './leader-epoch-cache.ts'

type StoredRun = EpochRuns<Segment>['runs'][number]

export interface CheckedLog {
  readonly environment: StorageEnvironment
  readonly directory: string
  readonly segments: readonly Segment[]
  readonly epochs: LeaderEpochCache
  readonly logStartOffset: number
  readonly logEndOffset: number
  /** The log was fsynced up to here before this start, so it must not be truncated below. */
  readonly durableEndOffset: number
  /** The partition's epoch in the metadata. */
  readonly leaderEpoch: number
  /** The segments from this offset on have been written since the last checkpoint. */
  readonly recentOffset: number
  /** The start has read a batch whose epoch is not the one in `epochs`. */
  readonly hasMetMismatch: boolean
  /**
   * The checkpoint of a compacted log as it was found; null for other logs. What a recovery has added to `epochs`
   * comes from the batches, and may start too late.
   */
  readonly compactedEpochs: readonly EpochEntry[] | null
}

/** Returns the batch at which the log has to be truncated, or null. Throws DiskError. */
export function* checkEpochs(log: CheckedLog): Coroutine<StoredRun | null> {
  const { environment, directory, epochs, logStartOffset, logEndOffset, leaderEpoch } = log
  if (logEndOffset === logStartOffset) return null
  // No batch would contradict a changed digit within a gap that compaction has left.
  const hints = log.compactedEpochs && epochs.isDamaged ? [] : (log.compactedEpochs ?? epochs.entries)
  if (!log.hasMetMismatch && epochs.isIntact && (yield* coversStart(log, hints))) return null
  const { runs, nextOffset } = yield* readRuns(log)
  const corrected = correctRuns(runs, epochs.entries, leaderEpoch)
  const lostIndex = corrected.findIndex(({ isGuess, startOffset }) => isGuess && startOffset >= log.durableEndOffset)
  const lost = runs[lostIndex] ?? null
  const kept = lost === null ? corrected : corrected.slice(0, lostIndex)
  for (const { segment, position, startOffset: offset, found, epoch } of kept) {
    if (epoch === found) continue
    writeEpoch(segment, position, epoch)
    yield* segment.syncFile()
    const fields = { path: segment.path(LOG_SUFFIX), offset, found, epoch }
    environment.host.logger.warn('the damaged leader epoch of a batch is rewritten', fields)
  }
  const end = { ...(lost ?? { gapOffset: nextOffset, startOffset: logEndOffset }), epoch: leaderEpoch, batchCount: 0 }
  const before = JSON.stringify(epochs.entries)
  epochs.replace(epochStarts(withDamage(log, [...kept, end]), hints), logStartOffset, end.startOffset)
  if (JSON.stringify(epochs.entries) !== before) {
    environment.host.logger.warn('the leader epochs of a log are rebuilt from its batches', { log: directory })
  }
  yield* epochs.flush(logEndOffset)
  epochs.writeChecksum()
  return lost
}

/** In a log that is not compacted, every gap is damage. */
function withDamage({ segments, compactedEpochs }: CheckedLog, runs: readonly EpochRun[]): EpochRun[] {
  const damage = segments.flatMap((segment) => segment.damage)
  return runs.map((run) => {
    const last = damage.findLast(({ offset }) => offset < run.startOffset)
    return { ...run, damageEndOffset: compactedEpochs === null ? run.startOffset : (last?.nextOffset ?? 0) }
  })
}

/**
 * Whether the checkpoint reaches back to the first epoch. Before its first entry, a log may have a gap, or messages of
 * the old formats, which have no epoch. Those precede all batches, so the last segment there tells.
 */
function* coversStart({ segments, logStartOffset }: CheckedLog, hints: readonly EpochEntry[]): Coroutine<boolean> {
  const startOffset = hints[0]?.startOffset ?? Number.POSITIVE_INFINITY
  if (startOffset <= logStartOffset) return true
  for (const segment of segments.toReversed()) {
    if (segment.baseOffset >= startOffset || segment.size === 0) continue
    const first = yield* firstRun(segment)
    if (first === null || first.epoch === NO_LEADER_EPOCH) return true
    if (first.startOffset < startOffset) return false
  }
  return true
}

/** An old segment is read only if the next one begins in another epoch. */
function* readRuns({ segments, recentOffset }: CheckedLog): Coroutine<EpochRuns<Segment>> {
  const scan = new EpochRuns<Segment>(segments[0]!.baseOffset)
  const { runs } = scan
  let first = yield* firstRun(segments[0]!)
  for (const [index, segment] of segments.entries()) {
    const next = segments[index + 1]
    const following = next === undefined ? null : yield* firstRun(next)
    if (first === null || first.epoch !== following?.epoch || segment.baseOffset >= recentOffset) {
      yield* addRuns(scan, segment, Number.POSITIVE_INFINITY)
    } else if (runs.at(-1)?.epoch === first.epoch) runs.at(-1)!.batchCount++
    else runs.push({ ...first, gapOffset: scan.nextOffset })
    first = following
  }
  return scan
}

function* firstRun(segment: Segment): Coroutine<StoredRun | null> {
  const scan = new EpochRuns<Segment>(segment.baseOffset)
  yield* addRuns(scan, segment, 1)
  return scan.runs[0] ?? null
}

/** Damaged batches that recovery has left in place are passed over. */
function* addRuns(scan: EpochRuns<Segment>, segment: Segment, maxBatches: number): Coroutine {
  // A segment that stands for missing ones has no file, and must not get one.
  if (segment.size === 0) return
  const starts = [0, ...segment.damage.map(({ endPosition }) => endPosition)]
  const ends = [...segment.damage.map(({ position }) => position), segment.size]
  let left = maxBatches
  segment.pin()
  try {
    for (const [index, start] of starts.entries()) {
      const scanner = new SegmentScanner(segment.file(), start, ends[index]!)
      for (; left > 0 && (scanner.nextInMemory() || (yield* scanner.nextFromFile())); left--) {
        scan.add(scanner.view, scanner.at, segment, scanner.position)
      }
      scanner.close()
    }
  } finally {
    segment.unpin()
    segment.unload()
  }
}
