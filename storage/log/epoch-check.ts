// Checks the leader epochs of a replicated log when it is opened. Replicas find their common part by these epochs, so a
// wrong one can make a follower keep diverged records, or keep it from copying any. They are stored twice: in
// leader-epoch-checkpoint, and in a field of each batch that the batch's checksum does not cover.
//
// If the two disagree, the checkpoint is rebuilt from the batches. Epochs never fall, so a damaged field stands out:
//
//   3 3 67 3 3     the neighbours agree: the field is rewritten
//   3 3 67 5 5     it was 3, 4 or 5: the checkpoint decides if it covers the batch; otherwise the log is cut there
//
// Where compaction or damage has left a gap, no batch tells at which offset an epoch began, and the checkpoint decides.

import type { Coroutine } from '../../host/scheduling/coroutines.ts'
import { batchLeaderEpoch, statedBaseOffset, viewOf } from '../../protocol/records/batch.ts'
import { LEADER_EPOCH } from '../../protocol/records/layout.ts'
import type { StorageEnvironment } from '../environment.ts'
import { LOG_SUFFIX } from '../file-names.ts'
import type { Segment } from '../segment/segment.ts'
import { SegmentScanner } from '../segment/segment-scanner.ts'
import type { EpochEntry, LeaderEpochCache } from './leader-epoch-cache.ts'

const NO_EPOCH = -1

/** The log has no batch from `gapOffset` up to `startOffset`, where `epoch` has begun at the latest. */
interface Boundary {
  readonly epoch: number
  readonly gapOffset: number
  readonly startOffset: number
}

/** Consecutive batches of one epoch. */
export interface EpochRun extends Boundary {
  readonly segment: Segment
  readonly position: number
  batchCount: number
}

interface Scan {
  readonly runs: EpochRun[]
  /** The offset after the last batch that was read. */
  nextOffset: number
}

export interface CheckedLog {
  readonly environment: StorageEnvironment
  readonly directory: string
  readonly segments: readonly Segment[]
  readonly epochs: LeaderEpochCache
  readonly logStartOffset: number
  readonly logEndOffset: number
  /** The log was fsynced up to here before this start, so it must not be cut below. */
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

/** Returns the batch at which the log has to be cut, or null. Throws DiskError. */
export function* checkEpochs(log: CheckedLog): Coroutine<EpochRun | null> {
  const { environment, directory, epochs, logStartOffset, logEndOffset } = log
  if (logEndOffset === logStartOffset) return null
  if (!log.hasMetMismatch && epochs.isIntact && (yield* coversStart(log))) return null
  const { runs, nextOffset } = yield* readRuns(log)
  const sound: EpochRun[] = []
  let cut: EpochRun | null = null
  for (const [index, run] of runs.entries()) {
    const [before, after] = [sound.at(-1)?.epoch ?? NO_EPOCH, runs[index + 1]?.epoch]
    if (run.batchCount > 1 || !standsOut(run.epoch, before, after, log.leaderEpoch)) sound.push(run)
    else if (before !== after && run.startOffset >= log.durableEndOffset) {
      cut = run
      break
    } else {
      const stated = epochs.epochForOffset(run.startOffset)
      const epoch = stated >= Math.max(before, 0) && stated <= (after ?? log.leaderEpoch) ? stated : Math.max(before, 0)
      yield* rewrite(log, run, epoch)
      sound.push({ ...run, epoch })
    }
  }
  const before = JSON.stringify(epochs.entries)
  const end = { ...(cut ?? { gapOffset: nextOffset, startOffset: logEndOffset }), epoch: log.leaderEpoch }
  const entries = [
    ...sound.flatMap((run, index) => entriesUpTo(log, sound[index - 1], run)),
    ...statedIn(log, sound.at(-1), end).filter(({ startOffset }) => startOffset < end.startOffset),
  ]
  epochs.clear()
  for (const { epoch, startOffset } of entries) epochs.assign(epoch, startOffset)
  epochs.truncateFromStart(logStartOffset)
  if (JSON.stringify(epochs.entries) !== before) {
    environment.host.logger.warn('the leader epochs of a log are rebuilt from its batches', { log: directory })
  }
  yield* epochs.flush(logEndOffset)
  epochs.writeChecksum()
  return cut
}

const statedEpochs = ({ compactedEpochs, epochs }: CheckedLog) => compactedEpochs ?? epochs.entries

/** The checkpoint's entries in a gap, if they fit between the batches around it. */
function statedIn(log: CheckedLog, previous: EpochRun | undefined, next: Boundary): EpochEntry[] {
  return statedEpochs(log).filter(
    ({ epoch, startOffset }) =>
      epoch <= next.epoch &&
      startOffset <= next.startOffset &&
      (previous === undefined || (epoch > previous.epoch && startOffset >= next.gapOffset)),
  )
}

/**
 * The epochs that begin after `previous`, up to that of `run`. If a compacted log's checkpoint lacks that one, it
 * begins as early as it can. A later start would let a follower keep diverged records, while an earlier one only makes
 * it copy the log again. It does not reach into damage, whose repair may bring batches of earlier epochs.
 */
function entriesUpTo(log: CheckedLog, previous: EpochRun | undefined, run: EpochRun): EpochEntry[] {
  const stated = statedIn(log, previous, run)
  const last = stated.at(-1)
  if (last?.epoch === run.epoch) return stated
  if (log.compactedEpochs === null) return [...stated, run]
  let earliest = Math.max(run.gapOffset, (last?.startOffset ?? -1) + 1)
  for (const { damage } of earliest < run.startOffset ? log.segments : []) {
    for (const { offset, nextOffset } of damage) if (offset < run.startOffset) earliest = Math.max(earliest, nextOffset)
  }
  return [...stated, { epoch: run.epoch, startOffset: Math.min(earliest, run.startOffset) }]
}

/** Several batches in a row that are out of order are no damage: the metadata has been restored from a backup. */
function standsOut(epoch: number, before: number, after: number | undefined, leaderEpoch: number): boolean {
  if (after === undefined) return epoch < before || (epoch > leaderEpoch && before <= leaderEpoch)
  return before <= after && (epoch < before || epoch > after)
}

/**
 * Whether the checkpoint reaches back to the first epoch. Before its first entry, a log may have a gap, or messages of
 * the old formats, which have no epoch. Those precede all batches, so the last segment there tells.
 */
function* coversStart(log: CheckedLog): Coroutine<boolean> {
  const { segments, logStartOffset } = log
  const startOffset = statedEpochs(log)[0]?.startOffset ?? Number.POSITIVE_INFINITY
  if (startOffset <= logStartOffset) return true
  for (const segment of segments.toReversed()) {
    if (segment.baseOffset >= startOffset || segment.size === 0) continue
    const first = yield* firstRun(segment)
    if (first === null || first.epoch === NO_EPOCH) return true
    if (first.startOffset < startOffset) return false
  }
  return true
}

/** An old segment is read only if the next one begins in another epoch. */
function* readRuns({ segments, recentOffset }: CheckedLog): Coroutine<Scan> {
  const scan: Scan = { runs: [], nextOffset: segments[0]!.baseOffset }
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

function* firstRun(segment: Segment): Coroutine<EpochRun | null> {
  const scan: Scan = { runs: [], nextOffset: segment.baseOffset }
  yield* addRuns(scan, segment, 1)
  return scan.runs[0] ?? null
}

/** Damaged batches that recovery has left in place are passed over. */
function* addRuns(scan: Scan, segment: Segment, maxBatches: number): Coroutine {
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
        const gapOffset = scan.nextOffset
        scan.nextOffset = scanner.lastOffset + 1
        if (statedBaseOffset(scanner.view, scanner.at) === null) continue
        const { baseOffset: startOffset, position } = scanner
        const epoch = batchLeaderEpoch(scanner.view, scanner.at)
        const last = scan.runs.at(-1)
        if (last?.epoch === epoch) last.batchCount++
        else scan.runs.push({ epoch, gapOffset, startOffset, segment, position, batchCount: 1 })
      }
      scanner.close()
    }
  } finally {
    segment.unpin()
    segment.unload()
  }
}

function* rewrite({ environment }: CheckedLog, run: EpochRun, epoch: number): Coroutine {
  const { segment, position, startOffset: offset } = run
  const field = new Uint8Array(4)
  viewOf(field).setInt32(0, epoch)
  segment.file(true).writeSync([field], position + LEADER_EPOCH)
  yield* segment.syncFile()
  const fields = { path: segment.path(LOG_SUFFIX), offset, found: run.epoch, epoch }
  environment.host.logger.warn('the damaged leader epoch of a batch is rewritten', fields)
}
