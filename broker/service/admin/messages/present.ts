// A record as a response shows it: text where the bytes are UTF-8, and base64 otherwise.

import type { ConsumedRecord } from '../../../../client/records/record.ts'
import type { Header } from '../../../../protocol/records/log-record.ts'
import { LABEL_HEADER } from '../../../../protocol/records/queue-headers.ts'
import type { Message, Payload } from './schemas.ts'

interface Limits {
  readonly valueSize: number
  /** For the key, and for each header's name and value. */
  readonly fieldSize: number
  readonly headerCount: number
}

const PREVIEW: Limits = { valueSize: 4096, fieldSize: 512, headerCount: 20 }
const WHOLE: Limits = { valueSize: Infinity, fieldSize: Infinity, headerCount: Infinity }

/** For lists. */
export const previewOf = (record: ConsumedRecord): Message => messageOf(record, PREVIEW)

export const wholeMessageOf = (record: ConsumedRecord): Message => messageOf(record, WHOLE)

export const lenientText = (bytes: Uint8Array): string => bufferOf(bytes).toString()

export const labelsOf = (headers: readonly Header[]): string[] =>
  headers.flatMap(({ key, value }) => (key === LABEL_HEADER && value !== null ? lenientText(value) : []))

function messageOf(record: ConsumedRecord, { valueSize, fieldSize, headerCount }: Limits): Message {
  const shownHeaders = record.headers.slice(0, headerCount)
  const key = payloadOf(record.key, fieldSize)
  const value = payloadOf(record.value, valueSize)
  const headers = shownHeaders.map((header) => ({
    name: header.key.slice(0, fieldSize),
    value: payloadOf(header.value, fieldSize),
  }))
  const truncated =
    record.headers.length > headerCount ||
    shownHeaders.some((header) => header.key.length > fieldSize) ||
    [key, value, ...headers.map((header) => header.value)].some((payload) => payload?.truncated)
  const labels = labelsOf(shownHeaders).map((label) => label.slice(0, fieldSize))
  const { partition, offset, timestamp } = record
  return { partition, offset: String(offset), timestamp: Number(timestamp), key, value, headers, labels, truncated }
}

function payloadOf(bytes: Uint8Array | null, maxSize: number): Payload | null {
  if (bytes === null) return null
  const size = bytes.length
  const truncated = size > maxSize
  const shown = truncated ? bytes.subarray(0, maxSize) : bytes
  try {
    // As a stream, the decoder drops a character that the truncation has cut, and does not refuse it.
    const data = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(shown, { stream: truncated })
    return { encoding: 'utf8', data, size, truncated }
  } catch (error) {
    if (!(error instanceof TypeError)) throw error
    return { encoding: 'base64', data: bufferOf(shown).toString('base64'), size, truncated }
  }
}

const bufferOf = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
