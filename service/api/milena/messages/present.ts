// A record as a response shows it: text where the bytes are UTF-8, and base64 otherwise.

import { beginsAsEnvelope, connectPayloadOf } from '../../../../client/payloads/conventions.ts'
import type { Decoded, DecodedRecord } from '../../../../client/payloads/decoder.ts'
import { beginningOf } from '../../../../client/records/text-writer.ts'
import { contentSizeOf, headerCountOf } from '../../../../protocol/records/headers.ts'
import { LABEL_HEADER } from '../../../../protocol/records/queue-headers.ts'
import { encodingOf, jsonString, MAX_SHOWN_SIZE } from '../../../http/record-text.ts'

interface Limits {
  readonly valueSize: number
  /** For the key, and for each header's name and value. */
  readonly fieldSize: number
  readonly headerCount: number
}

const PREVIEW: Limits = { valueSize: 4096, fieldSize: 512, headerCount: 20 }
const WHOLE: Limits = { valueSize: Infinity, fieldSize: Infinity, headerCount: Infinity }
/** Debezium's schema for a table of a thousand columns ends within this many bytes. */
const MAX_ENVELOPE_SIZE = 256 * 1024
const ENVELOPE_HEAD_SIZE = 64

/** As the schema DecodedMessage, for lists. */
export const previewOf = (record: DecodedRecord) => messageOf(record, PREVIEW)

/** As the schema DecodedMessage. A record that is too large to show is previewed. */
export const wholeMessageOf = (record: DecodedRecord) =>
  messageOf(record, contentSizeOf(record) > MAX_SHOWN_SIZE ? PREVIEW : WHOLE)

function messageOf(record: DecodedRecord, { valueSize, fieldSize, headerCount }: Limits) {
  const shownHeaders = record.headers.slice(0, headerCount)
  const key = partOf(record.key, fieldSize)
  const value = partOf(record.value, valueSize)
  const headers = shownHeaders.map((header) => ({
    name: header.key.slice(0, fieldSize),
    value: payloadOf(header.value, fieldSize),
  }))
  const truncated =
    headerCountOf(record) > headers.length ||
    shownHeaders.some((header) => header.key.length > fieldSize) ||
    [key, value, ...headers.map((header) => header.value)].some((payload) => payload?.truncated)
  const labels = shownHeaders.flatMap(({ key, value }) =>
    key === LABEL_HEADER && value !== null ? jsonString(beginningOf(value, fieldSize), 'utf8') : [],
  )
  const { partition, offset, timestamp } = record
  const place = { partition, offset: String(offset), timestamp: Number(timestamp) }
  const decoded = record.decoded && {
    key_decoded: decodedOf(record.decoded.key, fieldSize),
    value_decoded: decodedOf(record.decoded.value, valueSize),
  }
  return { ...place, key, value, headers, labels, truncated, ...decoded }
}

function decodedOf(decoded: Decoded | undefined, maxSize: number) {
  if (decoded === undefined || 'error' in decoded) return decoded
  const { format, text, schema } = decoded
  // A character more than fits, so that the cut is noticed and falls between two characters.
  const bytes = Buffer.from(text.slice(0, maxSize + 2))
  const shown = beginningOf(bytes, maxSize)
  return { format, text: jsonString(shown, 'utf8'), truncated: shown.length < bytes.length, schema }
}

/** A key or a value. The schema in Connect's envelope often fills the whole preview, so its payload is added. */
function partOf(bytes: Uint8Array | null, maxSize: number) {
  const shown = payloadOf(bytes, maxSize)
  if (bytes === null || !shown?.truncated) return shown
  const textOf = (size: number) => Buffer.from(beginningOf(bytes, size)).toString()
  if (!beginsAsEnvelope(textOf(ENVELOPE_HEAD_SIZE))) return shown
  const payload = connectPayloadOf(textOf(MAX_ENVELOPE_SIZE), bytes.length > MAX_ENVELOPE_SIZE)
  return payload === null ? shown : { ...shown, connect_payload: payload.slice(0, maxSize).toWellFormed() }
}

function payloadOf(bytes: Uint8Array | null, maxSize: number) {
  if (bytes === null) return null
  const shown = beginningOf(bytes, maxSize)
  const encoding = encodingOf(shown)
  return { encoding, data: jsonString(shown, encoding), size: bytes.length, truncated: shown.length < bytes.length }
}
