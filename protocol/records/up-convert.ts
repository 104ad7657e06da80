/**
 * Converts messages of magic 0 and 1 to batches of magic 2. Messages of magic 0 get NO_TIMESTAMP, as in Kafka.
 * Source: LogValidator of Kafka 3.9.
 *
 * Both functions verify the checksum of every message, and ignore a last one that is cut short. They throw CorruptBatch
 * for damage, OversizeBatch beyond the limit on decompression, and CodecUnavailable.
 */

import { BatchBuilder } from './builder.ts'
import { Conversion, messageSize, type Offload } from './conversion.ts'
import { type BatchCursor, cursorOver } from './cursor.ts'
import { CorruptBatch } from './errors.ts'
import { type Codec, MAX_DECOMPRESSED_SIZE, RECORDS } from './layout.ts'
import type { VisitedRecord } from './log-record.ts'
import { OutputLimit } from './output-limit.ts'
import { withRecords } from './recompress.ts'

/** Uncompressed messages are joined into batches of up to this size, which is Kafka's `batch.size`. */
const JOINED_SIZE = 16 * 1024
const MAX_OFFSET_DELTA = 2 ** 31 - 1
/** A larger difference may be rounded. */
const MAX_TIMESTAMP_DELTA = 2 ** 52 - 1

/** One batch with offsets from 0. It has the codec of the last wrapper, if there is one. */
export async function upConvertProduced(
  messages: Uint8Array,
  conversion: Conversion,
  maxDecompressedSize: number,
): Promise<Uint8Array> {
  const limit = new OutputLimit(maxDecompressedSize)
  let builder: BatchBuilder | undefined
  let firstTimestamp: number | undefined
  let codec: Codec = 'none'
  for (const cursor of verified(messages)) {
    if (cursor.magic === 2) throw new CorruptBatch('a record batch among messages of an older format')
    const opened = await conversion.open(cursor, limit.left)
    limit.addOutput(opened.decompressedSize)
    if (opened.codec !== 'none') {
      limit.addFrame()
      codec = opened.codec
    }
    builder ??= new BatchBuilder({}, RECORDS + opened.decompressedSize)
    for (const record of opened.records) {
      const { key, value, timestamp } = record
      firstTimestamp ??= timestamp
      if (!areClose(firstTimestamp, timestamp)) throw new CorruptBatch('timestamps too far apart for one batch')
      builder.append({ key, value, timestamp })
      if (conversion.spend(messageSize(record))) await conversion.pause()
    }
  }
  if (builder === undefined) throw new CorruptBatch('a message set without a whole message')
  return await build(builder, codec, conversion)
}

interface Unfinished {
  readonly builder: BatchBuilder
  readonly codec: Codec
  readonly appendTime: number | null
  readonly first: VisitedRecord
}

/**
 * Converts what was fetched from a log, and keeps offsets, timestamps, timestamp types and codecs. The new batches have
 * no leader epoch. Batches of magic 2 among the messages are verified, and returned as views of `messages`.
 * Messages below `fromOffset` are left out. A fetch returns them if it begins inside a wrapper.
 */
export async function upConvertStored(messages: Uint8Array, offload: Offload, fromOffset = 0): Promise<Uint8Array[]> {
  const conversion = new Conversion(offload)
  const batches: Uint8Array[] = []
  let open: Unfinished | undefined
  let lastOffset = -1
  const finish = async (): Promise<void> => {
    if (open !== undefined) batches.push(await build(open.builder, open.codec, conversion))
    open = undefined
  }
  for (const cursor of verified(messages)) {
    if (cursor.magic === 2) {
      await finish()
      batches.push(messages.subarray(cursor.position, cursor.position + cursor.size))
      lastOffset = cursor.lastOffset
      continue
    }
    const { codec, appendTime, records } = await conversion.open(cursor, MAX_DECOMPRESSED_SIZE)
    const mayJoin = codec === 'none' && open?.codec === codec && open.appendTime === appendTime
    if (!mayJoin || (open?.builder.size ?? 0) + cursor.size > JOINED_SIZE) await finish()
    for (const record of records) {
      const { offset } = record
      if (offset <= lastOffset || !Number.isSafeInteger(offset)) {
        throw new CorruptBatch(`a message of offset ${offset} after offset ${lastOffset}`)
      }
      lastOffset = offset
      if (conversion.spend(messageSize(record))) await conversion.pause()
      if (offset < fromOffset) continue
      if (open !== undefined && !canShareBatch(open.first, record)) await finish()
      open ??= begin(record, codec, appendTime)
      open.builder.append(record)
    }
  }
  await finish()
  return batches
}

function begin(first: VisitedRecord, codec: Codec, appendTime: number | null): Unfinished {
  const builder = new BatchBuilder({
    baseOffset: first.offset,
    ...(appendTime !== null && { logAppendTime: appendTime }),
  })
  return { builder, codec, appendTime, first }
}

const areClose = (timestamp: number, other: number): boolean => Math.abs(timestamp - other) <= MAX_TIMESTAMP_DELTA

const canShareBatch = (first: VisitedRecord, record: VisitedRecord): boolean =>
  record.offset - first.offset <= MAX_OFFSET_DELTA && areClose(first.timestamp, record.timestamp)

/** Yields one cursor again and again, at each whole message. */
function* verified(messages: Uint8Array): Generator<BatchCursor> {
  const cursor = cursorOver(messages)
  while (cursor.next()) {
    if (!cursor.verifyCrc()) throw new CorruptBatch('a message whose checksum does not match')
    yield cursor
  }
  const { fault } = cursor
  if (fault !== null && fault !== 'truncated') throw new CorruptBatch(`a message with an invalid ${fault}`)
}

async function build(builder: BatchBuilder, codec: Codec, conversion: Conversion): Promise<Uint8Array> {
  const plain = builder.build()
  if (codec === 'none') return plain
  return withRecords(plain, 0, codec, await conversion.compress(codec, plain.subarray(RECORDS)))
}
