// The on-disk format of the journal's two files.
//
//   .milena-journal-0   │ gen 7 │ record │ record │ record │        full, replayed after a crash
//   .milena-journal-1   │ gen 8 │ record │ record │ ·· gen 6 ··     being written, over the remains of generation 6
//                       0       512      each record begins at a sector boundary
//
//   head      magic 4 │ CRC-32C 4 │ generation 4 │ salt 4 │ state 4
//   record    magic 4 │ CRC-32C 4 │ size 4 │ generation 4 │ salt 4 │ entries
//   entry     topic id 22 │ kind 2 │ partition 4 │ base offset 8 │ size 4 │ contents
//             kind 0: the contents are batches
//             kind 0, size -1: the log was truncated to `base offset`, which cancels its earlier entries from there on
//             kind 1 (batch-ends.ts): segment's base offset 8 │ batch's position 4 │ position 4 │ its last bytes
//
// Each magic ends with the version of the format, "MJL2" and "MJR2". Version 1 is the same without entries of kind 1.
//
// Sectors between records are skipped. A write in the thread pool uses that to take whole pages of its own.
//
// A record counts only if it has the generation and the random salt of the file's head. So the remains of earlier
// generations are ignored, and no client can send a batch that passes for a record. Each checksum covers the bytes from
// the end of its own field to the end of the head or record.

import { crc32c } from '../../../protocol/records/crc32c.ts'

/** A forbidden topic name: the directories of its partitions 0 and 1 would collide with the journal's files. */
export const JOURNAL_NAME = '.milena-journal'
export const JOURNAL_FILES = [`${JOURNAL_NAME}-0`, `${JOURNAL_NAME}-1`] as const

export const SECTOR_SIZE = 512
const HEAD_SIZE = 20
export const RECORD_HEADER_SIZE = 20
export const TOPIC_ID_SIZE = 22
export const ENTRY_HEADER_SIZE = 40
export const TRUNCATION = -1
export const BATCHES = 0
export const BATCH_END = 1
export const BATCH_END_HEADER_SIZE = 16

export const at = {
  MAGIC: 0,
  CRC: 4,
  /** Fields of a head. */
  GENERATION: 8,
  SALT: 12,
  STATE: 16,
  /** Fields of a record. */
  SIZE: 8,
  RECORD_GENERATION: 12,
  RECORD_SALT: 16,
  /** Fields of an entry. */
  KIND: 22,
  PARTITION: 24,
  BASE_OFFSET: 28,
  ENTRY_SIZE: 36,
  /** Fields of the contents of a batch end. */
  SEGMENT_OFFSET: 0,
  BATCH_POSITION: 8,
  POSITION: 12,
} as const

const HEAD_MAGIC = 0x4d4a4c32
export const RECORD_MAGIC = 0x4d4a5232
const IN_USE = 1
const INVALIDATED = 0

export interface JournalHead {
  readonly generation: number
  readonly salt: number
  /** False if the file has been invalidated: the logs' own files hold all its records. */
  readonly isInUse: boolean
}

/** Returns one whole sector. */
export function encodeHead({ generation, salt, isInUse }: JournalHead): Uint8Array {
  const bytes = new Uint8Array(SECTOR_SIZE)
  const view = new DataView(bytes.buffer)
  view.setUint32(at.MAGIC, HEAD_MAGIC)
  view.setUint32(at.GENERATION, generation)
  view.setUint32(at.SALT, salt)
  view.setUint32(at.STATE, isInUse ? IN_USE : INVALIDATED)
  view.setUint32(at.CRC, crc32c(bytes, at.GENERATION, HEAD_SIZE))
  return bytes
}

/** Returns null if the file was never used, or its head is damaged. */
export function decodeHead(bytes: Uint8Array): JournalHead | null {
  if (bytes.length < HEAD_SIZE) return null
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  if (!hasMagic(view, 0, HEAD_MAGIC) || view.getUint32(at.CRC) !== crc32c(bytes, at.GENERATION, HEAD_SIZE)) return null
  return {
    generation: view.getUint32(at.GENERATION),
    salt: view.getUint32(at.SALT),
    isInUse: view.getUint32(at.STATE) === IN_USE,
  }
}

/** Accepts the magic of version 1 too. */
export function hasMagic(view: DataView, position: number, expected: number): boolean {
  const found = view.getUint32(position + at.MAGIC)
  return found === expected || found === expected - 1
}

export function toSectors(size: number): number {
  return Math.ceil(size / SECTOR_SIZE) * SECTOR_SIZE
}
