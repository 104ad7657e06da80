// The id of a queue's message. It is in the header dms.id. A record without that header has an id that follows from its
// place in the log, and every copy of the record gets that id as its header. Such an id is a UUID of version 7 too:
//
//   timestamp, 12 hex digits │ 7 │ hash of the topic's name, 3 │ 8 │ partition, 3 │ offset, 12

import { listHeaders, readLastHeader } from '../../../protocol/records/headers.ts'
import type { Header } from '../../../protocol/records/log-record.ts'
import { ID_HEADER, TIMESTAMP_HEADER } from '../../../protocol/records/queue-headers.ts'
import type { RecordReader } from '../../../protocol/records/varint.ts'
import { isQueueGroup } from '../../metadata/derived-topics.ts'
import { hashOfKey } from '../share/order/key-index.ts'

/** In bytes. A header that is longer, empty or no UTF-8 text is not an id. */
export const MAX_ID_SIZE = 1024
/** Between the clocks of two nodes, such as the one that makes an id and the one that appends its record. */
export const MAX_CLOCK_SKEW_MS = 60_000
const MAX_ASCII = 0x7f
const NAME = Buffer.from(ID_HEADER)
const VERSION_7 = /^[\da-f]{8}-[\da-f]{4}-7[\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{12}$/

export interface Place {
  readonly partition: number
  readonly offset: number | bigint
  readonly timestamp: number | bigint
}

/** When the message was sent, in epoch milliseconds; null unless the id is a UUID of version 7. */
export const timeOfId = (id: string): number | null =>
  VERSION_7.test(id) ? Number.parseInt(id.slice(0, 8) + id.slice(9, 13), 16) : null

export function messageIdOf(topic: string, record: Place & { readonly headers: readonly Header[] }): string {
  return storedId(record.headers) ?? originalId(topic, record.headers) ?? idAt(topic, record)
}

/** Undefined for a record that has no id in its headers. */
export function storedId(headers: readonly Header[]): string | undefined {
  const value = lastValue(headers, ID_HEADER)
  return isId(value) ? textOf(value) : undefined
}

/** As `storedId`, for a reader at the record's header count, where it stays. */
export function readStoredId(headers: RecordReader): Uint8Array | null {
  const id = readLastHeader(headers, NAME)
  return isId(id) ? id : null
}

/** As `messageIdOf`, for a record that has no stored id. The reader stays at its header count. */
export function readDerivedId(topic: string, place: Place, reader: RecordReader): string {
  const { position } = reader
  const { listed } = listHeaders(reader, (name, value) => ({ key: textOf(name), value }))
  reader.position = position
  return originalId(topic, listed) ?? idAt(topic, place)
}

/** A dead letter has the id of the record that its headers name. */
function originalId(topic: string, headers: readonly Header[]): string | undefined {
  const timestamp = lastValue(headers, TIMESTAMP_HEADER)
  if (timestamp === null || !isQueueGroup(topic)) return undefined
  const text = (name: string) => textOf(lastValue(headers, `__dlq.errors.${name}`) ?? new Uint8Array(0))
  const place = { partition: Number(text('partition')), offset: Number(text('offset')) }
  return idAt(text('topic'), { ...place, timestamp: Number(textOf(timestamp)) })
}

/** Most calls are for the topic of the call before. */
let lastTopic = { name: '', digits: '' }

export function idAt(topic: string, { partition, offset, timestamp }: Place): string {
  if (topic !== lastTopic.name) lastTopic = { name: topic, digits: hex(hashOfKey(Buffer.from(topic)), 3) }
  const time = hex(timestamp, 12)
  return `${time.slice(0, 8)}-${time.slice(8)}-7${lastTopic.digits}-8${hex(partition, 3)}-${hex(offset, 12)}`
}

/** The lowest digits. */
const hex = (value: number | bigint, length: number): string =>
  (value > 0 ? value : 0).toString(16).padStart(length, '0').slice(-length)

const isId = (value: Uint8Array | null): value is Uint8Array =>
  value !== null && value.length > 0 && value.length <= MAX_ID_SIZE && isText(value)

function isText(bytes: Uint8Array): boolean {
  let bits = 0
  for (let at = 0; at < bytes.length; at++) bits |= bytes[at]!
  return bits <= MAX_ASCII || !textOf(bytes).includes('\uFFFD')
}

const lastValue = (headers: readonly Header[], name: string): Uint8Array | null =>
  headers.findLast(({ key }) => key === name)?.value ?? null

export const textOf = (bytes: Uint8Array): string =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString()
