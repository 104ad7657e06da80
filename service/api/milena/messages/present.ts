// A record as a response shows it: text where the bytes are UTF-8, and base64 otherwise.

import type { ConsumedRecord } from '../../../../client/records/record.ts'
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

/** As the schema Message, for lists. */
export const previewOf = (record: ConsumedRecord) => messageOf(record, PREVIEW)

/** As the schema Message. A record that is too large to show is previewed. */
export const wholeMessageOf = (record: ConsumedRecord) =>
  messageOf(record, contentSizeOf(record) > MAX_SHOWN_SIZE ? PREVIEW : WHOLE)

function messageOf(record: ConsumedRecord, { valueSize, fieldSize, headerCount }: Limits) {
  const shownHeaders = record.headers.slice(0, headerCount)
  const key = payloadOf(record.key, fieldSize)
  const value = payloadOf(record.value, valueSize)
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
  return { partition, offset: String(offset), timestamp: Number(timestamp), key, value, headers, labels, truncated }
}

function payloadOf(bytes: Uint8Array | null, maxSize: number) {
  if (bytes === null) return null
  const shown = beginningOf(bytes, maxSize)
  const encoding = encodingOf(shown)
  return { encoding, data: jsonString(shown, encoding), size: bytes.length, truncated: shown.length < bytes.length }
}
