// Repairs damage that cannot be overwritten in place, by writing a new segment and swapping it in as compaction does.
// The old files stay until the new one is complete and durable, so a failure or a crash loses nothing.
// Only the damaged range comes from the other replica, so the log must not be compacted.

import { awaitIo } from '../../host/disk.ts'
import type { Coroutine } from '../../host/scheduling/coroutines.ts'
import { batchBaseOffset, viewOf } from '../../protocol/records/batch.ts'
import { CleaningAborted, type Pace } from '../cleaner/pace.ts'
import { removeCleaned, swapIn } from '../cleaner/segment-swap.ts'
import type { Log } from '../log/log.ts'
import { endOfBatches, type SegmentDamage } from '../log/repair/segment-patch.ts'
import { reading } from '../segment/file-reads.ts'
import type { Segment } from '../segment/segment.ts'

const COPY_SIZE = 1024 * 1024
/** Positions in a segment are int32. */
const MAX_SEGMENT_SIZE = 0x7fffffff

/** Another replica's batches that overlap the offsets, in chunks, with verified checksums. Throws if it lacks any. */
export type BatchSource = (fromOffset: number, toOffset: number) => AsyncIterable<Uint8Array>

/**
 * Needs a closed segment below the recovery point. Of many missing segments, one call restores the first. Resolves to
 * false if the batches do not fit, and rejects with DiskError, CleaningAborted, or the error of the source.
 */
export function fillDamage(log: Log, found: SegmentDamage, source: BatchSource, pace: Pace): Promise<boolean> {
  const { segment, damage } = log.integrity.separateHole(found)
  const isAtEnd = damage.endPosition === segment.size
  const epochs = segment.areEpochsUnknown ? [] : log.integrity.epochs
  const fromOffset = Math.max(damage.offset, log.logStartOffset)
  return rewrite(log, segment, pace, async (copy) => {
    let offset: number | null = null
    for await (const batches of source(fromOffset, damage.nextOffset)) {
      if (offset === null) {
        // The log start offset may lie inside the first batch.
        offset = Math.min(fromOffset, batchBaseOffset(viewOf(batches), 0))
        if (offset < damage.offset && (damage.position > 0 || segment !== log.segments[0])) return false
        copy.begin(Math.min(offset, segment.baseOffset))
        await copy.appendFrom(segment, 0, damage.position)
      }
      offset = endOfBatches(batches, offset, epochs, false)
      if (offset === null || offset > damage.nextOffset || !(await copy.append(batches, offset))) return false
      if (isAtEnd && copy.size >= log.config.segmentBytes) return true
    }
    return offset === damage.nextOffset && (await copy.appendFrom(segment, damage.endPosition, segment.size))
  })
}

async function rewrite(log: Log, old: Segment, pace: Pace, fill: (copy: Copy) => Promise<boolean>) {
  const { integrity } = log
  const copy = new Copy(log, pace)
  try {
    if (!(await fill(copy))) return false
    const { segment } = copy
    if (old.isReleased) throw new CleaningAborted()
    // The scan after the swap rebuilds all indexes. If a crash prevents it, the other two are valid when empty.
    // It needs the old transaction index only for damage that remains.
    const { transactions } = old.indexes
    const entries = old.damage.length > 1 ? transactions.entries : transactions.readableEntries
    for (const entry of entries ?? []) segment.indexes.transactions.append(entry)
    return await integrity.restore(segment, () => swapIn(integrity.environment, log, segment, [old], 0))
  } finally {
    copy.discardIfUnused()
  }
}

/** The new segment while it is written. */
class Copy {
  readonly #log: Log
  readonly #pace: Pace
  #segment: Segment | null = null

  constructor(log: Log, pace: Pace) {
    this.#log = log
    this.#pace = pace
  }

  get segment(): Segment {
    if (this.#segment === null) throw new Error(`assertion: no segment of ${this.#log.directory} is being written`)
    return this.#segment
  }

  get size(): number {
    return this.segment.size
  }

  begin(baseOffset: number): void {
    const { isCleanable, integrity } = this.#log
    if (!isCleanable) throw new CleaningAborted()
    this.#segment = integrity.newReplacement(baseOffset)
  }

  /** Returns false if one segment cannot hold the bytes, whose batches end at `endOffset`. */
  async append(bytes: Uint8Array, endOffset: number): Promise<boolean> {
    const { segment } = this
    if (!this.#log.isCleanable) throw new CleaningAborted()
    if (segment.size + bytes.length > MAX_SEGMENT_SIZE || !segment.canHold(endOffset - 1)) return false
    segment.append(bytes)
    await awaitIo((done) => segment.startWriting(done))
    segment.keepWritten()
    return true
  }

  /** Copies the bytes as they are, other damage included, up to where the file ends. */
  async appendFrom(source: Segment, from: number, to: number): Promise<boolean> {
    for (let position = from; position < to; position += COPY_SIZE) {
      const bytes = new Uint8Array(Math.min(COPY_SIZE, to - position))
      const size = await this.#pace.run(readPinned(source, bytes, position))
      if (size > 0 && !(await this.append(bytes.subarray(0, size), 0))) return false
      await this.#pace.throttle(size)
    }
    return true
  }

  /** Once the segment has been a part of the log, its files are the log's to remove. */
  discardIfUnused(): void {
    const segment = this.#segment
    if (segment === null || segment.isReleased || this.#log.segments.includes(segment)) return
    if (this.#log.isEnding) segment.abandon()
    else removeCleaned(this.#log.integrity.environment, segment)
  }
}

function* readPinned(segment: Segment, target: Uint8Array, position: number): Coroutine<number> {
  if (segment.isReleased) throw new CleaningAborted()
  segment.pin()
  try {
    return yield* reading(segment.file(), target, position)
  } finally {
    segment.unpin()
  }
}
