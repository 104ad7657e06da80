// A message as a Kafka record, and any Kafka record as a message.
//
//   value     the body's JSON text, as it was sent
//   headers   dms.attributes   the attributes' JSON text
//             dms.tag          one for each label
//             dms.id           the message's id, if the sender asked for one

import type { ConsumedRecord } from '../../../client/records/record.ts'
import type { Header, LogRecord } from '../../../protocol/records/log-record.ts'
import { CAUSE_HEADER, LABEL_HEADER } from '../../../protocol/records/queue-headers.ts'
import { RawJson } from '../http/json-response.ts'
import { isNestedDeeperThan } from '../http/json-source.ts'

const ATTRIBUTES_HEADER = 'dms.attributes'
const ID_HEADER = 'dms.id'
/** JSON from a Kafka producer that is nested deeper is returned as a string, since clients' parsers recurse. */
const MAX_DEPTH = 200

const strictDecoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

export interface SentMessage {
  /** Both are JSON text. */
  readonly body: string
  readonly attributes: string | null
  readonly labels: readonly string[]
  readonly id: string | null
}

export interface MessageRecord {
  readonly key: Uint8Array | null
  readonly value: Uint8Array | null
  readonly headers: readonly Header[]
}

export const textHeader = (key: string, text: string): Header => ({ key, value: Buffer.from(text) })

export function toRecord({ body, attributes, labels, id }: SentMessage): MessageRecord {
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

/** The `message` member of a response. */
export function toMessage({ value, headers }: MessageRecord) {
  const text = value === null ? 'null' : textOf(value)
  return {
    body: text === null ? base64(value!) : (jsonOf(text) ?? text),
    body_encoding: text === null ? 'base64' : undefined,
    attributes: attributesOf(headers),
    tags: headers.flatMap(({ key, value }) => (key === LABEL_HEADER && value !== null ? lenientText(value) : [])),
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
  const text = headerText(headers, ATTRIBUTES_HEADER)
  const sent = text?.startsWith('{') ? jsonOf(text) : null
  if (sent !== null) return sent
  const others = headers.filter(({ key }) => !key.startsWith('dms.') && !key.startsWith('__dlq.'))
  return Object.fromEntries(others.map(({ key, value }) => [key, value && (textOf(value) ?? base64(value))]))
}

export function headerText(headers: readonly Header[], name: string): string | undefined {
  const value = headers.findLast(({ key }) => key === name)?.value
  return value == null ? undefined : lenientText(value)
}

/** null if the text is not JSON. */
function jsonOf(text: string): RawJson | null {
  if (text.length > MAX_DEPTH && isNestedDeeperThan(text, MAX_DEPTH)) return null
  try {
    JSON.parse(text)
    return new RawJson(text)
  } catch (error) {
    if (error instanceof SyntaxError) return null
    throw error
  }
}

/** null if the bytes are not UTF-8. */
function textOf(bytes: Uint8Array): string | null {
  try {
    return strictDecoder.decode(bytes)
  } catch (error) {
    if (error instanceof TypeError) return null
    throw error
  }
}

const bufferOf = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
const lenientText = (bytes: Uint8Array): string => bufferOf(bytes).toString()
const base64 = (bytes: Uint8Array): string => bufferOf(bytes).toString('base64')
