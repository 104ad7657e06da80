// Sets aside what recovery cannot use: the end that it truncates from a log, and the journaled batches that do not fit.
// A torn write cannot be told from a damaged batch that was acknowledged, so it is kept too. If there is no space for
// the copy, the log stays as it is, and opening it fails. Everything here throws DiskError.

import type { Coroutine } from '../../../host/scheduling/coroutines.ts'
import { ZERO_UUID } from '../../../protocol/wire.ts'
import { bytesOf, type ReplayedBatch } from '../../durability/journal/journal-replay.ts'
import { isNoSpace } from '../../limits/disk-space.ts'
import type { Boundary } from '../../segment/batch-checks.ts'
import type { Segment } from '../../segment/segment.ts'
import type { Truncation } from '../../set-aside/description.ts'
import { eachSound } from '../../set-aside/kept-batches.ts'
import { CopyTooLarge, everyChunk, inMemory, type Piece, partOf, wholeOf } from '../../set-aside/pieces.ts'
import type { LogOptions } from '../log-options.ts'

export interface RecoveredLog
  extends Pick<
    LogOptions,
    'environment' | 'directory' | 'topic' | 'topicId' | 'partition' | 'highWatermark' | 'setAside' | 'spendsReserve'
  > {
  /** The checkpoints prove that the log once reached this offset. */
  readonly knownEndOffset: number
}

/** Runs before `last` is truncated at `from` and `later` are removed. `replayed` will be appended in their place. */
export function* keepEnd(
  log: RecoveredLog,
  last: Segment,
  from: Boundary,
  later: readonly Segment[],
  replayed: readonly ReplayedBatch[] = [],
): Coroutine {
  const { setAside, environment, knownEndOffset } = log
  if (setAside === undefined) return
  if (from.position < last.size) yield* setAside.unlinking(log.topicId ?? null, log.partition, last)
  // Garbage after a segment's last batch would get the file name of the next segment.
  const offset = later.some(({ baseOffset }) => baseOffset <= from.offset) ? last.baseOffset : from.offset
  const pieces = [partOf(last, { ...from, offset }), ...later.map(wholeOf)].filter(({ size }) => size > 0)
  if (yield* holdNothingBut(pieces, bytesOf(replayed))) return
  let soundEnd = -1
  for (const segment of [last, ...later]) {
    yield* eachSound(segment, segment === last ? from.position : 0, segment.size, ({ lastOffset }) => {
      soundEnd = Math.max(soundEnd, segment.canHold(lastOffset) ? lastOffset + 1 : 0, 0)
      return true
    })
  }
  const endOffset = Math.max(soundEnd, knownEndOffset, from.offset + 1)
  try {
    yield* setAside.keeping({ ...placeOf(log), fromOffset: from.offset, endOffset, reason: 'damaged' }, pieces)
  } catch (error) {
    // A full disk leaves half a batch, and only an open log frees space. The metadata log was checked before.
    const isTorn = (soundEnd < 0 && from.offset >= knownEndOffset) || log.spendsReserve === 'metadata'
    if (!isTorn || !(isNoSpace(error) || error instanceof CopyTooLarge)) throw error
    const fields = { log: log.directory, offset: from.offset }
    environment.host.logger.warn('a torn write is cut without a copy, because the disk is full', fields)
  }
}

export function* keepUnreplayed(log: RecoveredLog, batches: readonly ReplayedBatch[]): Coroutine {
  if (log.setAside === undefined || batches.length === 0) return
  const offsets = { fromOffset: batches[0]!.baseOffset, endOffset: batches.at(-1)!.lastOffset + 1 }
  const piece = { ...inMemory(bytesOf(batches)), baseOffset: offsets.fromOffset }
  yield* log.setAside.keeping({ ...placeOf(log), ...offsets, reason: 'unreplayed' }, [piece])
}

function placeOf(log: RecoveredLog): Pick<Truncation, 'topic' | 'topicId' | 'partition' | 'highWatermark'> {
  const { topic, topicId = ZERO_UUID, partition, highWatermark = 0 } = log
  return { topic, topicId, partition, highWatermark }
}

/** Whether each byte is either zero or the one that `restored` has at its place. */
function* holdNothingBut(pieces: readonly Piece[], restored: Uint8Array): Coroutine<boolean> {
  let position = 0
  const isKnown = (byte: number): boolean => restored[position++] === byte || byte === 0
  for (const piece of pieces) if (!(yield* everyChunk(piece, (chunk) => chunk.every(isKnown)))) return false
  return true
}
