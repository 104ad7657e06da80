/**
 * What up-convert.ts and down-convert.ts share: reading the records of a batch of any magic, and pacing the work so
 * that the event loop serves other clients meanwhile.
 */

import * as batch from './batch.ts'
import { compress, compressInPool, decompress, decompressInPool, isForPool, type NextTurn } from './compression.ts'
import type { BatchCursor } from './cursor.ts'
import { CorruptBatch, OversizeBatch } from './errors.ts'
import { type Codec, LEGACY_MIN_SIZE_V1, RECORDS } from './layout.ts'
import { innerMessages, legacyAppendTime, legacyCodec, readMessage, wrappedBytes } from './legacy.ts'
import type { VisitedRecord } from './log-record.ts'
import { eachRecord } from './record.ts'

/** The type of `Host.offload`. */
export type Offload = <T>(inPool: (nextTurn: NextTurn) => Promise<T>, inline: () => T) => Promise<T>

/** The cost that is allowed in one turn of the event loop: a few milliseconds. */
const TURN_COST = 256 * 1024
/** Setting up a codec takes about as long as converting this many bytes. */
const CODEC_COST = 2 * 1024
/** Records that are smaller than this, both compressed and not, are decompressed on the event loop. */
const INLINE_SIZE = 256 * 1024

export interface OpenedBatch {
  readonly codec: Codec
  /** The timestamp of all records if its type is LogAppendTime, otherwise null. */
  readonly appendTime: number | null
  readonly decompressedSize: number
  /** Can be iterated once, which may throw CorruptBatch. */
  readonly records: Iterable<VisitedRecord>
}

/** The size of a record as an uncompressed message of magic 1. */
export const messageSize = ({ key, value }: VisitedRecord): number =>
  LEGACY_MIN_SIZE_V1 + (key?.length ?? 0) + (value?.length ?? 0)

export class Conversion {
  readonly #offload: Offload
  #cost = 0
  #costAtPause = 0

  constructor(offload: Offload) {
    this.#offload = offload
  }

  /** The work so far, in bytes that were decompressed or converted. */
  get cost(): number {
    return this.#cost
  }

  /** Counts work. If this returns true, the caller awaits `pause`. */
  spend(cost: number): boolean {
    this.#cost += cost
    return this.#cost - this.#costAtPause >= TURN_COST
  }

  pause(): Promise<void> {
    this.#costAtPause = this.#cost
    return this.#offload(
      (nextTurn) => nextTurn(),
      () => undefined,
    )
  }

  /** Opens the cursor's batch, which must have records. Verifies the checksums inside a wrapper, but not its own. */
  async open({ bytes, view, position, size, magic }: BatchCursor, maxSize: number): Promise<OpenedBatch> {
    if (magic === 2) {
      const codec = batch.batchCodec(view, position)
      if (codec === undefined) throw new CorruptBatch('a batch of an unknown compression type')
      const appendTime = batch.isLogAppendTime(view, position) ? batch.batchMaxTimestamp(view, position) : null
      const plain = await this.#decompress(codec, bytes.subarray(position + RECORDS, position + size), maxSize)
      return { codec, appendTime, decompressedSize: plain.length, records: eachRecord(view, position, plain) }
    }
    const codec = legacyCodec(view, position)
    const appendTime = legacyAppendTime(view, position)
    if (codec === 'none') {
      return { codec, appendTime, decompressedSize: size, records: [readMessage(bytes, view, position)] }
    }
    const inner = await this.#decompress(codec, wrappedBytes(bytes, view, position), maxSize)
    return { codec, appendTime, decompressedSize: inner.length, records: innerMessages(view, position, inner, true) }
  }

  async compress(codec: Codec, bytes: Uint8Array): Promise<Uint8Array> {
    this.#cost += CODEC_COST
    const inline = () => compress(codec, bytes)
    if (!isForPool(codec, bytes.length)) return inline()
    return await this.#offload((nextTurn) => compressInPool(codec, bytes, nextTurn), inline)
  }

  async #decompress(codec: Codec, bytes: Uint8Array, maxSize: number): Promise<Uint8Array> {
    if (codec === 'none') return bytes
    // A decompression that fails may have done all the work that its limit allows.
    this.#cost += CODEC_COST + maxSize
    const plain =
      decompressIfSmall(codec, bytes, maxSize) ??
      (await this.#offload(
        (nextTurn) => decompressInPool(codec, bytes, maxSize, nextTurn),
        () => decompress(codec, bytes, maxSize),
      ))
    this.#cost -= maxSize - plain.length
    return plain
  }
}

function decompressIfSmall(codec: Codec, bytes: Uint8Array, maxSize: number): Uint8Array | null {
  try {
    return bytes.length < INLINE_SIZE ? decompress(codec, bytes, Math.min(maxSize, INLINE_SIZE)) : null
  } catch (error) {
    if (error instanceof OversizeBatch) return null
    throw error
  }
}
