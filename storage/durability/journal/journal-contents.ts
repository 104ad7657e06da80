// Parses the journal's files after a crash into entries per log, in append order.
//
// A torn record was never acknowledged, but a later one may be valid, because records do not wait for one in flight. So
// the scan continues after it, sector by sector.

import { viewOf } from '../../../protocol/records/batch.ts'
import { crc32c } from '../../../protocol/records/crc32c.ts'
import { getInt64 } from '../../../protocol/records/int64.ts'
import type { BatchEnd } from './batch-ends.ts'
import {
  at,
  BATCH_END,
  BATCH_END_HEADER_SIZE,
  ENTRY_HEADER_SIZE,
  hasMagic,
  type JournalHead,
  RECORD_HEADER_SIZE,
  RECORD_MAGIC,
  SECTOR_SIZE,
  TOPIC_ID_SIZE,
  TRUNCATION,
  toSectors,
} from './journal-layout.ts'

export interface JournalEntry {
  readonly baseOffset: number
  readonly batches: Uint8Array
  /** Batches at or beyond this offset were cancelled by a later truncation record. */
  endOffset: number
}

export interface FormerLog {
  readonly topicId: string
  readonly partition: number
}

const decoder = new TextDecoder('latin1')

export class JournalContents {
  readonly #entries = new Map<string, JournalEntry[]>()
  /** The last two of each log. A third follows only after the second one's fsync, which covers the first one. */
  readonly #batchEnds = new Map<string, BatchEnd[]>()

  /** Add the older file first. Returns the end of the last record, and the positions of damaged records. */
  addFile(bytes: Uint8Array, head: JournalHead): { end: number; damaged: number[] } {
    const damaged: number[] = []
    const view = viewOf(bytes)
    let position = SECTOR_SIZE
    let end = position
    while (position + RECORD_HEADER_SIZE <= bytes.length) {
      const size = recordSize(bytes, view, position, head)
      if (size > 0) {
        this.#addRecord(bytes.subarray(position + RECORD_HEADER_SIZE, position + size))
        end = position + toSectors(size)
        position = end
      } else {
        if (resemblesRecord(view, position, head)) damaged.push(position)
        position += SECTOR_SIZE
      }
    }
    return { end, damaged }
  }

  get logs(): FormerLog[] {
    return Array.from(this.#entries.keys(), (key) => {
      return { topicId: key.slice(0, TOPIC_ID_SIZE), partition: Number(key.slice(TOPIC_ID_SIZE + 1)) }
    })
  }

  entriesOf(topicId: string, partition: number): readonly JournalEntry[] {
    return this.#entries.get(keyOf(topicId, partition)) ?? []
  }

  batchEndsOf(topicId: string, partition: number): readonly BatchEnd[] {
    return this.#batchEnds.get(keyOf(topicId, partition)) ?? []
  }

  clear(): void {
    this.#entries.clear()
    this.#batchEnds.clear()
  }

  #addRecord(bytes: Uint8Array): void {
    const view = viewOf(bytes)
    let position = 0
    while (position < bytes.length) {
      const topicId = decoder.decode(bytes.subarray(position, position + TOPIC_ID_SIZE))
      const key = keyOf(topicId, view.getUint32(position + at.PARTITION))
      const baseOffset = getInt64(view, position + at.BASE_OFFSET)
      const size = view.getInt32(position + at.ENTRY_SIZE)
      const kind = view.getUint16(position + at.KIND)
      position += ENTRY_HEADER_SIZE
      if (size === TRUNCATION) {
        for (const entry of this.#entries.get(key) ?? []) entry.endOffset = Math.min(entry.endOffset, baseOffset)
        // A log fsyncs its own files before it is truncated.
        this.#batchEnds.delete(key)
        continue
      }
      const contents = bytes.subarray(position, position + size)
      position += size
      if (kind === BATCH_END) {
        this.#batchEnds.set(key, [...(this.#batchEnds.get(key) ?? []).slice(-1), batchEndOf(baseOffset, contents)])
      } else {
        this.#entries.getOrInsert(key, []).push({ baseOffset, batches: contents, endOffset: Number.POSITIVE_INFINITY })
      }
    }
  }
}

function batchEndOf(offset: number, contents: Uint8Array): BatchEnd {
  const view = viewOf(contents)
  return {
    offset,
    segmentOffset: getInt64(view, at.SEGMENT_OFFSET),
    batchPosition: view.getUint32(at.BATCH_POSITION),
    position: view.getUint32(at.POSITION),
    bytes: contents.subarray(BATCH_END_HEADER_SIZE),
  }
}

function keyOf(topicId: string, partition: number): string {
  return `${topicId}-${partition}`
}

/**
 * The head that the file's first record implies, or null if that record is damaged. A generation starts at the front,
 * so the first record belongs to the latest one. Later sectors are not searched: they may hold a client's bytes.
 */
export function headOfRecords(bytes: Uint8Array): JournalHead | null {
  if (bytes.length < SECTOR_SIZE + RECORD_HEADER_SIZE) return null
  const view = viewOf(bytes)
  const generation = view.getUint32(SECTOR_SIZE + at.RECORD_GENERATION)
  const head = { generation, salt: view.getUint32(SECTOR_SIZE + at.RECORD_SALT), isInUse: true }
  return recordSize(bytes, view, SECTOR_SIZE, head) > 0 ? head : null
}

/** Whether two of the three fields that mark a record of this generation are present. */
function resemblesRecord(view: DataView, position: number, { generation, salt }: JournalHead): boolean {
  const isMarked = hasMagic(view, position, RECORD_MAGIC)
  const hasGeneration = view.getUint32(position + at.RECORD_GENERATION) === generation
  const hasSalt = view.getUint32(position + at.RECORD_SALT) === salt
  return hasSalt ? isMarked || hasGeneration : isMarked && hasGeneration
}

/** Returns 0 if no intact record of this generation starts at `position`. */
function recordSize(bytes: Uint8Array, view: DataView, position: number, head: JournalHead): number {
  if (!hasMagic(view, position, RECORD_MAGIC)) return 0
  if (view.getUint32(position + at.RECORD_GENERATION) !== head.generation) return 0
  if (view.getUint32(position + at.RECORD_SALT) !== head.salt) return 0
  const size = view.getUint32(position + at.SIZE)
  if (size < RECORD_HEADER_SIZE || position + size > bytes.length) return 0
  return view.getUint32(position + at.CRC) === crc32c(bytes, position + at.SIZE, position + size) ? size : 0
}
