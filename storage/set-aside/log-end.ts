// Finds what a truncation would remove from an open log.

import type { Coroutine } from '../../host/scheduling/coroutines.ts'
import type { Boundary } from '../segment/batch-checks.ts'
import type { Segment } from '../segment/segment.ts'
import { findCut } from '../segment/segment-cut.ts'
import { isUnreadable } from '../segment/segment-damage.ts'
import { endOf, type Piece, whileInLog, wholeOf } from './pieces.ts'

export interface CutLog {
  readonly topic: string
  readonly topicId: string | null
  readonly partition: number
  readonly segments: readonly Segment[]
  readonly logStartOffset: number
  readonly highWatermark: number
  readonly writtenEndOffset: number
  readonly logEndOffset: number
  readonly cutCount: number
  readonly isEnding: boolean
}

/** Leaves out the deleted records below the log start offset. The log must be written. Throws DiskError. */
export function* piecesFrom(log: CutLog, wantedOffset: number): Coroutine<Piece[]> {
  const { segments, logEndOffset } = log
  const offset = Math.max(wantedOffset, log.logStartOffset, segments[0]!.baseOffset)
  if (offset >= logEndOffset) return []
  const first = segments.findLast(({ baseOffset }) => baseOffset <= offset)!
  const later = segments.filter(({ baseOffset }) => baseOffset > offset).map(wholeOf)
  const from = yield* whileInLog(first, boundaryOf(first, offset, later[0]?.baseOffset ?? logEndOffset))
  return [endOf(first, from), ...later].filter(({ size }) => size > 0)
}

function* boundaryOf(segment: Segment, offset: number, endOffset: number): Coroutine<Boundary> {
  try {
    return yield* findCut(segment, offset, endOffset)
  } catch (error) {
    if (!isUnreadable(error)) throw error
    return { position: 0, offset: segment.baseOffset }
  }
}
