// The content of a message as a Kafka record, and any record as content. A string is stored as its text, which is what
// a Kafka consumer expects, with a header that keeps "12" apart from 12. Other values are stored as they were written.

import type { JsonSource } from '../../../../client/records/json-source.ts'
import type { OutgoingRecord } from '../../../../client/records/record.ts'
import { encodingOf, jsonString, MAX_SHOWN_SIZE } from '../../../http/record-text.ts'
import { type MessageRecord, shortText, textHeader } from '../../../queues/message-format.ts'
import { toMessage } from '../queues/present.ts'

const TYPE_HEADER = 'dms.content.type'
const STRING = 'string'

export function toRecord(content: unknown, source: JsonSource): OutgoingRecord {
  return typeof content === 'string' && content.isWellFormed()
    ? { value: Buffer.from(content), headers: [textHeader(TYPE_HEADER, STRING)] }
    : { value: Buffer.from(source.text) }
}

/** Without the header, a value is JSON if it parses, else a string, and base64 if it is not UTF-8. */
export function toContent(record: MessageRecord) {
  const isString = record.headers.some(({ key, value }) => key === TYPE_HEADER && value && shortText(value) === STRING)
  const { value, isTruncated = false } = record
  if (isString && !isTruncated && value !== null && value.length <= MAX_SHOWN_SIZE && encodingOf(value) === 'utf8') {
    return { content: jsonString(value, 'utf8') }
  }
  // Headers are not shown, so they do not count towards the size.
  const { body, body_encoding, truncated } = toMessage({ key: null, value, headers: [], isTruncated })
  return { content: body, content_encoding: body_encoding, truncated }
}
