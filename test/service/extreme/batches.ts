// Valid batches whose records expand to far more than their compressed size.

import type { KafkaClient } from '../../../client/kafka-client.ts'
import { computeCrc, viewOf } from '../../../protocol/records/batch.ts'
import { buildBatch, type RecordInput } from '../../../protocol/records/builder.ts'
import { compress } from '../../../protocol/records/compression.ts'
import { encodeHeaders } from '../../../protocol/records/headers.ts'
import * as at from '../../../protocol/records/layout.ts'
import type { Header } from '../../../protocol/records/log-record.ts'
import { putVarint, varintSize } from '../../../protocol/records/varint.ts'

export const MIB = 1024 * 1024
const SMALL = Buffer.from('1')

export const header = (key: string, value: string): Header => ({ key, value: Buffer.from(value) })

/** `count` headers with an empty name and no value, and then `last`. */
export function emptyHeaders(count: number, last: readonly Header[] = []): Uint8Array {
  const total = new Uint8Array(varintSize(count + last.length))
  putVarint(total, 0, count + last.length)
  const tail = encodeHeaders(last).subarray(varintSize(last.length))
  return Buffer.concat([total, Buffer.alloc(2 * count, Uint8Array.of(0, 1)), tail])
}

/** `unit` as often as it fits into `size` bytes, between `start` and `end`. */
function filled(size: number, unit: string, start = '', end = ''): Uint8Array {
  const unitSize = Buffer.byteLength(unit)
  return Buffer.concat([Buffer.from(start), Buffer.alloc(size - (size % unitSize), unit), Buffer.from(end)])
}

const one = (record: Partial<RecordInput>): RecordInput[] => [{ key: null, value: SMALL, ...record }]

/** Each gives records of about `size` bytes in all. `last` are headers that each record has to have. */
export const EXTREMES: Readonly<Record<string, (size: number, last: Header[]) => RecordInput[]>> = {
  'many headers': (size, last) => one({ encodedHeaders: emptyHeaders(size / 2, last) }),
  'many records with many headers': (size, last) => {
    const encodedHeaders = emptyHeaders(1000, last)
    return Array.from({ length: Math.floor(size / 2100) }, () => ({ key: null, value: SMALL, encodedHeaders }))
  },
  'a value of control characters': (size, headers) => one({ value: filled(size, '\0'), headers }),
  'a value of quotes': (size, headers) => one({ value: filled(size, '"', '€'), headers }),
  'a binary value': (size, headers) => one({ value: Buffer.alloc(size, 0xff), headers }),
  'a value of many objects': (size, headers) => one({ value: filled(size, '{},', '[', '1]'), headers }),
  'a deep value': (size, headers) =>
    one({ value: Buffer.concat([filled(size / 2, '['), filled(size / 2, ']')]), headers }),
  'a huge key': (size, headers) => one({ key: filled(size, '€'), headers }),
  'a huge header name': (size, last) => one({ headers: [{ key: 'n'.repeat(size), value: null }, ...last] }),
  'a huge label': (size, last) => one({ headers: [{ key: 'dms.tag', value: Buffer.alloc(size, 0xff) }, ...last] }),
  'huge attributes': (size, last) =>
    one({ headers: [{ key: 'dms.attributes', value: filled(size, '"":{},', '{', '"":1}') }, ...last] }),
}

export const batchOf = (records: readonly RecordInput[], compression: at.Codec, timestamp = Date.now()) =>
  buildBatch({ records, compression, timestamp })

/** Records without key, value or headers, written without an object for each. */
export function tinyRecords(count: number, codec: at.Codec, timestamp = Date.now()): Uint8Array {
  const plain = new Uint8Array(count * 11)
  let size = 0
  for (let index = 0; index < count; index++) {
    plain[size] = 2 * (5 + varintSize(index))
    size = putVarint(plain, size + 3, index)
    plain[size++] = 1
    plain[size++] = 1
    size++
  }
  const head = batchOf(one({}), codec, timestamp).subarray(0, at.RECORDS)
  const bytes = Buffer.concat([head, compress(codec, plain.subarray(0, size))])
  const view = viewOf(bytes)
  view.setInt32(at.BATCH_LENGTH, bytes.length - at.LOG_OVERHEAD)
  view.setInt32(at.LAST_OFFSET_DELTA, count - 1)
  view.setInt32(at.RECORD_COUNT, count)
  view.setUint32(at.CRC, computeCrc(bytes, view, 0))
  return bytes
}

/** Sends a batch to partition 0, at its leader. */
export async function produceBatch(client: KafkaClient, topic: string, records: Uint8Array) {
  const [found] = (await client.send('Metadata', { topics: [{ name: topic }], allowAutoTopicCreation: false })).topics
  const topicData = [{ name: topic, topicId: found!.topicId, partitionData: [{ index: 0, records }] }]
  const { leaderId } = found!.partitions.find(({ partitionIndex }) => partitionIndex === 0)!
  const request = { transactionalId: null, acks: -1, timeoutMs: 60_000, topicData }
  return (await client.toBroker(leaderId, 'Produce', request)).responses[0]!.partitionResponses[0]!
}
