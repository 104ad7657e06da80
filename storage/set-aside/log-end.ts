// Finds what a truncation would remove from an open log.

import type { Coroutine } from '../../host/scheduling/coroutines.ts'
import type { Boundary } from '../segment/batch-checks.ts'
import type { Segment } from '../segment/segment.ts'
import { isUnreadable } from '../segment/segment-damage.ts'
import { findTruncationPoint } from '../segment/truncation-point.ts'
import { type Piece, partOf, whileInLog, wholeOf } from './pieces.ts'

export interface TruncatedLog {
  readonly topic: string
  readonly topicId: string | null
  readonly partition: number
  readonly segments: readonly Segment[]
  readonly logStartOffset: number
  readonly highWatermark: number
  readonly writtenEndOffset: number
  readonly logEndOffset: number
  readonly truncationCount: number
  readonly isEnding: boolean
}

/** Leaves out the deleted records below the log start offset. The log must be written. Throws DiskError. */
export function* piecesFrom(log: TruncatedLog, wantedOffset: number, endOffset = log.logEndOffset): Coroutine<Piece[]> {
  const { segments, logEndOffset } = log
  const offset = Math.max(wantedOffset, log.logStartOffset, segments[0]!.baseOffset)
  if (offset >= endOffset) return []
  const pieces: Piece[] = []
  for (const [index, segment] of segments.entries()) {
    const nextOffset = segments[index + 1]?.baseOffset ?? logEndOffset
    if (nextOffset <= offset || segment.baseOffset >= endOffset) continue
    pieces.push(yield* whileInLog(segment, pieceOf(segment, nextOffset, offset, endOffset)))
  }
  return pieces.filter(({ size }) => size > 0)
}

function* pieceOf(segment: Segment, nextOffset: number, offset: number, endOffset: number): Coroutine<Piece> {
  if (segment.baseOffset > offset && nextOffset <= endOffset) return wholeOf(segment)
  const from = yield* boundaryOf(segment, Math.max(offset, segment.baseOffset), nextOffset)
  const to = endOffset < nextOffset ? yield* boundaryOf(segment, endOffset, nextOffset) : undefined
  // If `endOffset` lies inside a batch or in damage, the rest of the segment is kept too.
  return partOf(segment, from, to?.offset === endOffset ? to.position : segment.writtenSize)
}

function* boundaryOf(segment: Segment, offset: number, endOffset: number): Coroutine<Boundary> {
  try {
    return yield* findTruncationPoint(segment, offset, endOffset)
  } catch (error) {
    if (!isUnreadable(error)) throw error
    return { position: 0, offset: segment.baseOffset }
  }
}
