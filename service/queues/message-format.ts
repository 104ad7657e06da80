// How a message is stored as a Kafka record.
//
//   key       the message's key, if it has one
//   value     the body's JSON text, as it was sent
//   headers   dms.attributes   the attributes' JSON text
//             dms.key          the key again; a record's key is the message's only with this header
//             dms.tag          one for each label
//             dms.priority     high or low
//             dms.id           the message's id (broker/delivery/jobs/message-id.ts)
//             dms.deduplication.id      the sender's de-duplication id, only to be shown
//             dms.deduplication.stamp   what the broker recognizes a duplicate by

import { beginningOf, bufferOf } from '../../client/records/text-writer.ts'
import type { Priority } from '../../protocol/priorities.ts'
import type { Headers } from '../../protocol/records/headers.ts'
import type { Header } from '../../protocol/records/log-record.ts'
import {
  CAUSE_HEADER,
  ID_HEADER,
  KEY_HEADER,
  LABEL_HEADER,
  PRIORITY_HEADER,
} from '../../protocol/records/queue-headers.ts'

export { ID_HEADER }
export const ATTRIBUTES_HEADER = 'dms.attributes'
export const DEDUPLICATION_ID_HEADER = 'dms.deduplication.id'
export const MAX_KEY_LENGTH = 128
export const MAX_DEDUPLICATION_ID_LENGTH = 128
/** Longer than any label, group id or number that Milena compares a header with. */
const MAX_HEADER_TEXT_SIZE = 1024

export interface SentMessage {
  /** Both are JSON text. */
  readonly body: string
  readonly attributes: string | null
  readonly labels: readonly string[]
  readonly id: string | null
  readonly key?: string | null | undefined
  readonly priority?: Priority | undefined
}

export interface MessageRecord extends Headers {
  /** `value` is only the beginning of the record's. */
  readonly isTruncated?: boolean
  readonly key: Uint8Array | null
  readonly value: Uint8Array | null
}

export const textHeader = (key: string, text: string): Header => ({ key, value: Buffer.from(text) })

export function toRecord({ body, attributes, labels, id, key = null, priority = 'normal' }: SentMessage) {
  const headers = labels.map((label) => textHeader(LABEL_HEADER, label))
  if (attributes !== null) headers.push(textHeader(ATTRIBUTES_HEADER, attributes))
  if (id !== null) headers.push(textHeader(ID_HEADER, id))
  if (key !== null) headers.push(textHeader(KEY_HEADER, key))
  if (priority !== 'normal') headers.push(textHeader(PRIORITY_HEADER, priority))
  return { key: key === null ? null : Buffer.from(key), value: Buffer.from(body), headers }
}

export const keyOf = ({ headers }: Pick<MessageRecord, 'headers'>): string | undefined =>
  headerText(headers, KEY_HEADER)

/** The bytes that count towards the size limit: body, attributes, labels and key. */
export function payloadSize({ value, headers }: MessageRecord): number {
  let size = value?.length ?? 0
  for (const { key, value } of headers) if (key !== ID_HEADER && key !== PRIORITY_HEADER) size += value?.length ?? 0
  return size
}

/** Where a dead letter comes from, and why. */
export function originOf({ headers }: MessageRecord) {
  const number = (name: string) => Number(headerText(headers, `__dlq.errors.${name}`) ?? -1)
  const reason = headerText(headers, '__dlq.errors.reason')
  return {
    cause: headerText(headers, CAUSE_HEADER) ?? 'unknown',
    ...(reason !== undefined && { reason }),
    delivery_count: number('delivery.count'),
    partition: number('partition'),
    message_offset: number('offset'),
  }
}

export function lastValue(headers: readonly Header[], name: string): Uint8Array | null | undefined {
  for (let at = headers.length - 1; at >= 0; at--) if (headers[at]!.key === name) return headers[at]!.value
  return undefined
}

/** The first KiB of a header's value. */
export const shortText = (value: Uint8Array): string => bufferOf(beginningOf(value, MAX_HEADER_TEXT_SIZE)).toString()

export function headerText(headers: readonly Header[], name: string): string | undefined {
  const value = lastValue(headers, name)
  return value == null ? undefined : shortText(value)
}
