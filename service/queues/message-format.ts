// A message as a Kafka record, and any Kafka record as a message.
//
//   value     the body's JSON text, as it was sent
//   headers   dms.attributes   the attributes' JSON text
//             dms.tag          one for each label
//             dms.id           the message's id, if the sender asked for one

import { isUtf8 } from 'node:buffer'
import { isJson } from '../../client/records/json-parse.ts'
import type { ConsumedRecord } from '../../client/records/record.ts'
import { bufferOf } from '../../client/records/text-writer.ts'
import { contentSizeOf, type Headers, headerCountOf } from '../../protocol/records/headers.ts'
import type { Header, LogRecord } from '../../protocol/records/log-record.ts'
import { CAUSE_HEADER, LABEL_HEADER } from '../../protocol/records/queue-headers.ts'
import { RawJson } from '../http/json-response.ts'
import { beginningOf, encodingOf, jsonString, MAX_SHOWN_SIZE } from '../http/record-text.ts'

const ATTRIBUTES_HEADER = 'dms.attributes'
const ID_HEADER = 'dms.id'
/** JSON from a Kafka producer that is nested deeper is returned as a string, since clients' parsers recurse. */
const MAX_DEPTH = 200
/** Of the value and of each header, in a record that is too large to show. */
const TRUNCATED_SIZE = 4096
/** Longer than any label, group id or number that Milena compares a header with. */
const MAX_HEADER_TEXT_SIZE = 1024
const OPEN_OBJECT = 0x7b

export interface SentMessage {
  /** Both are JSON text. */
  readonly body: string
  readonly attributes: string | null
  readonly labels: readonly string[]
  readonly id: string | null
}

export interface MessageRecord extends Headers {
  /** `value` is only the beginning of the record's. */
  readonly isTruncated?: boolean
  readonly key: Uint8Array | null
  readonly value: Uint8Array | null
}

export const textHeader = (key: string, text: string): Header => ({ key, value: Buffer.from(text) })

export function toRecord({ body, attributes, labels, id }: SentMessage) {
  const headers = labels.map((label) => textHeader(LABEL_HEADER, label))
  if (attributes !== null) headers.push(textHeader(ATTRIBUTES_HEADER, attributes))
  if (id !== null) headers.push(textHeader(ID_HEADER, id))
  return { key: null, value: Buffer.from(body), headers }
}

/** The bytes that count towards the size limit: body, attributes and labels. */
export function payloadSize({ value, headers }: MessageRecord): number {
  let size = value?.length ?? 0
  for (const header of headers) if (header.key !== ID_HEADER) size += header.value?.length ?? 0
  return size
}

/** The `message` member of a response. `truncated` is there if the response lacks some of the record. */
export function toMessage(record: MessageRecord) {
  const isTooLarge = record.isTruncated === true || contentSizeOf(record) > MAX_SHOWN_SIZE
  const cut = (bytes: Uint8Array | null) => bytes && beginningOf(bytes, TRUNCATED_SIZE)
  const value = isTooLarge ? cut(record.value) : record.value
  const headers = isTooLarge ? record.headers.map(({ key, value }) => ({ key, value: cut(value) })) : record.headers
  // The beginning of a long number is JSON too, but another value.
  const json = value === null || value !== record.value ? null : jsonOf(value)
  const encoding = value === null || json !== null ? 'utf8' : encodingOf(value)
  return {
    body: json ?? (value && jsonString(value, encoding)),
    body_encoding: encoding === 'base64' ? encoding : undefined,
    attributes: attributesOf(headers),
    tags: headers.flatMap(({ key, value }) => (key === LABEL_HEADER && value ? jsonString(value, 'utf8') : [])),
    truncated: isTooLarge || headerCountOf(record) > headers.length || undefined,
  }
}

/** A message with its place in the log. */
export const toStoredMessage = (record: (LogRecord & { readonly partition: number }) | ConsumedRecord) => ({
  message: toMessage(record),
  message_id: headerText(record.headers, ID_HEADER),
  partition: record.partition,
  message_offset: record.offset,
  timestamp: record.timestamp,
})

/** Where a dead letter comes from, and why. */
export function originOf({ headers }: MessageRecord) {
  const number = (name: string) => Number(headerText(headers, `__dlq.errors.${name}`) ?? -1)
  return {
    cause: headerText(headers, CAUSE_HEADER) ?? 'unknown',
    delivery_count: number('delivery.count'),
    partition: number('partition'),
    message_offset: number('offset'),
  }
}

/** A record without dms.attributes has its other headers as attributes: text as it is, and other bytes in base64. */
function attributesOf(headers: readonly Header[]): unknown {
  const bytes = lastValue(headers, ATTRIBUTES_HEADER)
  const sent = bytes?.[0] === OPEN_OBJECT ? jsonOf(bytes) : null
  if (sent !== null) return sent
  const others = headers.filter(({ key }) => !key.startsWith('dms.') && !key.startsWith('__dlq.'))
  return Object.fromEntries(others.map(({ key, value }) => [key, value && jsonString(value, encodingOf(value))]))
}

const lastValue = (headers: readonly Header[], name: string) => headers.findLast(({ key }) => key === name)?.value

/** The first KiB of a header's value. */
export const shortText = (value: Uint8Array): string => bufferOf(beginningOf(value, MAX_HEADER_TEXT_SIZE)).toString()

export function headerText(headers: readonly Header[], name: string): string | undefined {
  const value = lastValue(headers, name)
  return value == null ? undefined : shortText(value)
}

/** null if the bytes are not JSON. */
function jsonOf(bytes: Uint8Array): RawJson | null {
  // JSON's grammar treats all characters beyond ASCII alike, so they need not be decoded.
  return isUtf8(bytes) && isJson(bufferOf(bytes).toString('latin1'), MAX_DEPTH) ? new RawJson(bytes) : null
}
