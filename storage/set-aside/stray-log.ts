// A whole log in a -stray folder, which this release, an earlier one or Kafka has renamed. It is read as it lies there,
// without a recovery. Everything here throws DiskError.
//
//   <topic>-<partition>.<32 hex digits>-stray/
//     00000000000000000000.log …     the log's own files
//     milena-stray                   what the checkpoints knew of the log; may be missing
//     milena-journaled-batches       its batches from the journal, after a crash

import { basename } from 'node:path'
import { type Disk, DiskError } from '../../host/disk.ts'
import type { Host } from '../../host/host.ts'
import type { Coroutine } from '../../host/scheduling/coroutines.ts'
import { batchBaseOffset } from '../../protocol/records/batch.ts'
import { cursorOver } from '../../protocol/records/cursor.ts'
import { ZERO_UUID } from '../../protocol/wire.ts'
import { readFile, replaceFile, writeFile } from '../checkpoint.ts'
import type { StorageEnvironment } from '../environment.ts'
import {
  CLEANER_OFFSET_CHECKPOINT,
  join,
  LOG_START_OFFSET_CHECKPOINT,
  LOG_SUFFIX,
  leadingOffset,
  parsePartitionDirectory,
  REPLICATION_OFFSET_CHECKPOINT,
  segmentFileName,
} from '../file-names.ts'
import type { Segment } from '../segment/segment.ts'
import { StorageFault } from '../storage-fault.ts'
import { type Description, encodeChecked, type KeptFile, readChecked } from './description.ts'
import { eachSound, type KeptBatches, readKept, withSegment } from './kept-batches.ts'
import { partOf } from './pieces.ts'

/** Record batches as in a segment. Kafka would take a name that ends in .log for a segment of the stray log. */
export const JOURNALED_BATCHES = 'milena-journaled-batches'
export const STRAY_NOTE = 'milena-stray'
/** The search for a segment's last batch begins this far from its end. */
const TAIL_SIZE = 64 * 1024

export interface StrayNote {
  /** The folder's name may have only the start of it. */
  readonly topic: string
  readonly createdAtMs: number
  /** The log's offset in each checkpoint file that had one, by the file's name. */
  readonly checkpoints: Readonly<Record<string, number>>
  /** The log is used again if later metadata gives this broker its replica. */
  readonly mayReturn: boolean
}

/** The note is not fsynced, because a start may find thousands of stray logs. The log can be exported without it. */
export function writeStrayNote({ disk, logger }: Host, folder: string, note: StrayNote): void {
  try {
    disk.remove(join(folder, STRAY_NOTE))
    writeFile(disk, join(folder, STRAY_NOTE), encodeChecked(note))
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    logger.warn('the note of a stray log cannot be written', { error: error.message })
  }
}

/** Lowers the note's cleaned offset to at most `offset`, and returns the note. A change is durable on return. */
export function lowerNotedCleanedOffset(disk: Disk, folder: string, note: StrayNote, offset: number): StrayNote {
  if ((note.checkpoints[CLEANER_OFFSET_CHECKPOINT] ?? 0) <= offset) return note
  const lowered = { ...note, checkpoints: { ...note.checkpoints, [CLEANER_OFFSET_CHECKPOINT]: offset } }
  replaceFile(disk, folder, STRAY_NOTE, encodeChecked(lowered))
  return lowered
}

function readStrayNote({ disk, logger }: Host, folder: string): StrayNote | null {
  try {
    return readChecked(disk, join(folder, STRAY_NOTE))
  } catch (error) {
    if (!(error instanceof StorageFault)) throw error
    logger.warn('the note of a stray log is not used', { error: error.message })
    return null
  }
}

interface StoredBatch {
  readonly position: number
  readonly size: number
  readonly baseOffset: number
  readonly lastOffset: number
}

export class StrayLog {
  readonly note: StrayNote | null
  /** It has no files, and only the checkpoints' offsets, until `measuring` has run. */
  description: Description
  readonly #environment: StorageEnvironment
  readonly #path: string
  #segments: readonly KeptFile[] | null = null
  /** The journaled batches that the segments lack. */
  #journaled: readonly StoredBatch[] = []

  /** null for a folder without segments or journaled batches, whose files may be anybody's. */
  static in(environment: StorageEnvironment, path: string, topicId: string | null): StrayLog | null {
    const hasBatches = environment.host.disk
      .list(path)
      .some(({ name }) => isSegment(name) || name === JOURNALED_BATCHES)
    return hasBatches ? new StrayLog(environment, path, topicId ?? ZERO_UUID) : null
  }

  private constructor(environment: StorageEnvironment, path: string, topicId: string) {
    const { host } = environment
    this.#environment = environment
    this.#path = path
    const note = readStrayNote(host, path)
    const { topic, partition } = parsePartitionDirectory(basename(path))!
    const fromOffset = note?.checkpoints[LOG_START_OFFSET_CHECKPOINT] ?? 0
    this.note = note
    this.description = {
      topic: note?.topic ?? topic,
      topicId,
      partition,
      fromOffset,
      endOffset: fromOffset,
      highWatermark: note?.checkpoints[REPLICATION_OFFSET_CHECKPOINT] ?? 0,
      reason: 'stray',
      createdAtMs: note?.createdAtMs ?? -1,
      files: [],
      isOrphan: true,
    }
  }

  get isMeasured(): boolean {
    return this.#segments !== null
  }

  /** Known once the log is measured. */
  get needsJournal(): boolean {
    return this.#journaled.length > 0
  }

  /** One entry for each sound batch, so that a replay stops at any gap. */
  journalEntries() {
    const bytes = this.#journalBytes()
    return batchesIn(bytes).flatMap(({ position, size, baseOffset, lastOffset }) => {
      const batches = bytes.subarray(position, position + size)
      return isSound(batches) ? { baseOffset, batches, endOffset: lastOffset + 1 } : []
    })
  }

  /** Finds the log's sizes and offsets. It reads only the end of the log, back to the first journaled batch. */
  *measuring(): Coroutine {
    if (this.isMeasured) return
    const names = this.#environment.host.disk.list(this.#path).map(({ name }) => name)
    const journaled = batchesIn(this.#journalBytes())
    const lacking = new Map(journaled.map((batch) => [batch.lastOffset, batch]))
    const wantedOffset = journaled[0]?.lastOffset ?? Number.MAX_SAFE_INTEGER
    let [lowest, endOffset] = [Number.POSITIVE_INFINITY, (journaled.at(-1)?.lastOffset ?? -1) + 1]
    function* sizeOf(segment: Segment): Coroutine<number> {
      if (lowest <= wantedOffset) return segment.size
      let size = yield* sizeWithoutZeros(segment)
      for (let tailSize = TAIL_SIZE, from = size; from > 0 && lowest > wantedOffset; tailSize *= 8) {
        from = Math.max(0, size - tailSize)
        yield* eachSound(segment, from, segment.size, (batch) => {
          lacking.delete(batch.lastOffset)
          lowest = Math.min(lowest, batch.lastOffset)
          endOffset = Math.max(endOffset, batch.lastOffset + 1)
          size = Math.max(size, batch.position + batch.size)
          return true
        })
      }
      return size
    }
    const segments: KeptFile[] = []
    for (const baseOffset of names.filter(isSegment).sort().reverse().map(leadingOffset)) {
      segments.unshift({ baseOffset, size: yield* withSegment(this.#environment, this.#path, baseOffset, sizeOf) })
    }
    const fromOffset = Math.max(this.description.fromOffset, (segments[0] ?? journaled[0])?.baseOffset ?? 0)
    // Compaction has removed the batches that are missing below this offset.
    const keptOffset = Math.max(fromOffset, this.note?.checkpoints[CLEANER_OFFSET_CHECKPOINT] ?? 0)
    this.#journaled = [...lacking.values()].filter(({ lastOffset }) => lastOffset >= keptOffset)
    this.#segments = segments
    const files = [...segments, ...this.#journaled]
    this.description = { ...this.description, fromOffset, endOffset: Math.max(fromOffset, endOffset), files }
  }

  /** As `readKept`. The journaled batches follow the segments. Batches below the log start offset are left out. */
  *reading(position: number, maxSize: number): Coroutine<KeptBatches> {
    yield* this.measuring()
    const segments = this.#segments!
    const segmentsSize = segments.reduce((sum, { size }) => sum + size, 0)
    if (position >= segmentsSize) return this.#readJournaled(segmentsSize, position, maxSize)
    const kept = yield* readKept(this.#environment, this.#path, segments, position, maxSize)
    const first = batchesIn(kept.batches).find(({ lastOffset }) => lastOffset >= this.description.fromOffset)
    const nextPosition = kept.nextPosition < 0 && this.needsJournal ? segmentsSize : kept.nextPosition
    // A result's batches begin at its position, so the deleted ones get a result of their own.
    if (first === undefined) return { ...kept, batches: new Uint8Array(0), nextPosition }
    if (first.position === 0) return { ...kept, nextPosition }
    return { batches: new Uint8Array(0), nextPosition: position + first.position, skippedSize: 0 }
  }

  #readJournaled(start: number, from: number, maxSize: number): KeptBatches {
    const bytes = this.#journalBytes()
    const found: Uint8Array[] = []
    let next = start
    for (const { position, size } of this.#journaled) {
      if (found.length > 0 && next + size - from > maxSize) {
        return { batches: Buffer.concat(found), nextPosition: next, skippedSize: 0 }
      }
      const batch = bytes.subarray(position, position + size)
      if (next >= from && !isSound(batch)) {
        return { batches: Buffer.concat(found), nextPosition: next + size, skippedSize: size }
      }
      if (next >= from) found.push(batch)
      next += size
    }
    return { batches: Buffer.concat(found), nextPosition: -1, skippedSize: 0 }
  }

  /** The size of the journal limits that of the file. */
  #journalBytes(): Uint8Array {
    return readFile(this.#environment.host.disk, join(this.#path, JOURNALED_BATCHES)) ?? new Uint8Array(0)
  }
}

const isSegment = (name: string): boolean =>
  leadingOffset(name) >= 0 && name === segmentFileName(leadingOffset(name), LOG_SUFFIX)

function isSound(batch: Uint8Array): boolean {
  const cursor = cursorOver(batch)
  return cursor.next() && cursor.verifyCrc()
}

function batchesIn(bytes: Uint8Array): StoredBatch[] {
  const batches: StoredBatch[] = []
  for (const cursor = cursorOver(bytes); cursor.next();) {
    const { position, size, view, lastOffset } = cursor
    batches.push({ position, size, baseOffset: batchBaseOffset(view, position), lastOffset })
  }
  return batches
}

/** After a crash, a segment may end with the zeros of preallocation or padding. They are no damage. */
function* sizeWithoutZeros(segment: Segment): Coroutine<number> {
  for (let end = segment.size; end > 0; end -= TAIL_SIZE) {
    const position = Math.max(0, end - TAIL_SIZE)
    const chunk = yield* partOf(segment, { position, offset: segment.baseOffset }, end).chunkAt(0)
    const last = chunk.findLastIndex((byte) => byte !== 0)
    if (last >= 0) return position + last + 1
  }
  return 0
}
