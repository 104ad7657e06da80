// Any Kafka record as the message of a response.

import { isUtf8 } from 'node:buffer'
import { messageIdOf } from '../../../../broker/api/service-port.ts'
import { isJson } from '../../../../client/records/json-scan.ts'
import type { ConsumedRecord } from '../../../../client/records/record.ts'
import { beginningOf, bufferOf } from '../../../../client/records/text-writer.ts'
import { contentSizeOf, headerCountOf } from '../../../../protocol/records/headers.ts'
import type { Header, LogRecord } from '../../../../protocol/records/log-record.ts'
import { LABEL_HEADER } from '../../../../protocol/records/queue-headers.ts'
import { RawJson } from '../../../http/json-response.ts'
import { encodingOf, jsonString, MAX_SHOWN_SIZE, MAX_STRING_SIZE } from '../../../http/record-text.ts'
import {
  ATTRIBUTES_HEADER,
  DEDUPLICATION_ID_HEADER,
  headerText,
  keyOf,
  lastValue,
  type MessageRecord,
  originOf,
} from '../../../queues/message-format.ts'
import { priorityOf } from '../../../queues/priorities.ts'
import { sentAtMsOf, sourceOf } from '../../../queues/transfer/source.ts'

/** JSON from a Kafka producer that is nested deeper is returned as a string, since clients' parsers recurse. */
const MAX_DEPTH = 200
/** The bytes shown of the value and of each header of a record that is too large to show. */
const TRUNCATED_SIZE = 4096
const OPEN_OBJECT = 0x7b

/** The `message` member of a response. `truncated` is there if the response lacks some of the record. */
export function toMessage(record: MessageRecord) {
  const isTooLarge = record.isTruncated === true || contentSizeOf(record) > MAX_SHOWN_SIZE
  const cut = (bytes: Uint8Array | null) => bytes && beginningOf(bytes, TRUNCATED_SIZE)
  const value = isTooLarge ? cut(record.value) : record.value
  const headers = isTooLarge ? record.headers.map(({ key, value }) => ({ key, value: cut(value) })) : record.headers
  // The beginning of a long number is JSON too, but another value.
  const json = value === null || value !== record.value ? null : jsonOf(value)
  const encoding = value === null || json !== null ? 'utf8' : encodingOf(value)
  const priority = priorityOf({ headers })
  return {
    body: json ?? (value && jsonString(value, encoding)),
    body_encoding: encoding === 'base64' ? encoding : undefined,
    attributes: attributesOf(headers),
    tags: headers
      .filter(({ key, value }) => key === LABEL_HEADER && value)
      .map(({ value }) => jsonString(value!, 'utf8')),
    key: keyOf({ headers }),
    priority: priority === 'normal' ? undefined : priority,
    deduplication_id: headerText(headers, DEDUPLICATION_ID_HEADER),
    truncated: isTooLarge || headerCountOf(record) > headers.length || undefined,
  }
}

/** A message with its place in the log. */
export const toStoredMessage = (record: (LogRecord & { readonly partition: number }) | ConsumedRecord, id: string) => ({
  message: toMessage(record),
  message_id: id,
  partition: record.partition,
  message_offset: record.offset,
  timestamp: record.timestamp,
  source: showSource(record),
})

export const showRecord = (record: ConsumedRecord) => toStoredMessage(record, messageIdOf(record.topic, record))

/** Only a message that has become a dead letter has a source. */
function showSource(record: MessageRecord & { readonly timestamp: number | bigint }) {
  const source = sourceOf(record)
  if (source === null) return undefined
  const sent = sentAtMsOf({ ...record, timestamp: Number(record.timestamp) })
  return { queue_id: source.queueId, group_id: source.groupId ?? undefined, sent, ...originOf(record) }
}

/** A record without dms.attributes has its other headers as attributes: text as it is, and other bytes in base64. */
function attributesOf(headers: readonly Header[]): unknown {
  if (headers.length === 0) return {}
  const bytes = lastValue(headers, ATTRIBUTES_HEADER)
  const sent = bytes?.[0] === OPEN_OBJECT ? jsonOf(bytes) : null
  if (sent !== null) return sent
  const others = headers.filter(({ key }) => !key.startsWith('dms.') && !key.startsWith('__dlq.'))
  return Object.fromEntries(others.map(({ key, value }) => [key, value && jsonString(value, encodingOf(value))]))
}

/** null if the bytes are not JSON. */
function jsonOf(bytes: Uint8Array): RawJson | null {
  if (!isUtf8(bytes)) return null
  const isShort = bytes.length <= MAX_STRING_SIZE
  // JSON's grammar treats all characters beyond ASCII alike, so a long text need not be decoded.
  const text = bufferOf(bytes).toString(isShort ? 'utf8' : 'latin1')
  return isJson(text, MAX_DEPTH) ? new RawJson(isShort ? text : bytes) : null
}
