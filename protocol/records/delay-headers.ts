// Reads the header that delays a record (queue-headers.ts), and removes it from a record that is released.

import { editHeaders, isNextHeader, readHeaderValue, skipHeader } from './headers.ts'
import { DELAY_HEADER, DELIVER_AT_HEADER, ORDERED_HEADER } from './queue-headers.ts'
import type { RecordReader } from './varint.ts'

const DELAY = Buffer.from(DELAY_HEADER)
const DELIVER_AT = Buffer.from(DELIVER_AT_HEADER)
const ORDERED = Buffer.from(ORDERED_HEADER)
const MAX_DIGITS = 15
const ZERO = 0x30

export type DelayFault = 'absent' | 'repeated' | 'malformed' | 'too long'

export const DELAY_FAULT_TEXTS: Readonly<Record<Exclude<DelayFault, 'too long'>, string>> = {
  absent: `a record in an inlet needs the header ${DELAY_HEADER} or ${DELIVER_AT_HEADER}`,
  repeated: `a record may have only one ${DELAY_HEADER} or ${DELIVER_AT_HEADER} header`,
  malformed: `${DELAY_HEADER} and ${DELIVER_AT_HEADER} take milliseconds as 1 to ${MAX_DIGITS} decimal digits`,
}

/**
 * When the record is due, which is never before `appendTime`. Reads all headers, starting at their count. `maxDelayMs`
 * is for produced records: a stored one has been accepted, whatever the clock has done since.
 */
export function readDueTime(headers: RecordReader, appendTime: number, maxDelayMs = Infinity): number | DelayFault {
  let due: number | DelayFault = 'absent'
  for (let left = headers.varint(); left > 0; left--) {
    const isRelative = isNextHeader(headers, DELAY)
    if (!isRelative && !isNextHeader(headers, DELIVER_AT)) {
      skipHeader(headers)
      continue
    }
    const ms = parseDecimal(readHeaderValue(headers))
    if (due !== 'absent') due = 'repeated'
    else if (ms === null) due = 'malformed'
    else due = isRelative ? appendTime + ms : Math.max(appendTime, ms)
  }
  return typeof due === 'number' && due - appendTime > maxDelayMs ? 'too long' : due
}

/** For a record in an inlet. Only another broker, such as Kafka, can have accepted one without a valid header. */
export function storedDueTime(headers: RecordReader, appendTime: number): number {
  const stated = readDueTime(headers, appendTime)
  return typeof stated === 'number' ? stated : Math.max(0, appendTime)
}

/** The reader stays at the record's header count. */
export function isOrdered(headers: RecordReader): boolean {
  const { position } = headers
  let left = headers.varint()
  for (; left > 0 && !isNextHeader(headers, ORDERED); left--) skipHeader(headers)
  headers.position = position
  return left > 0
}

/** Takes and returns a record's encoded headers, including their count. */
export const withoutDelayHeaders = (encoded: Uint8Array): Uint8Array =>
  editHeaders(encoded, [DELAY, DELIVER_AT, ORDERED])

function parseDecimal(text: Uint8Array | null): number | null {
  if (text === null || text.length === 0 || text.length > MAX_DIGITS) return null
  let value = 0
  for (const byte of text) {
    if (byte < ZERO || byte > ZERO + 9) return null
    value = value * 10 + byte - ZERO
  }
  return value
}
