// Reads the header that delays a record (queue-headers.ts), and removes it from a record that is released.

import { DELAY_HEADER, DELIVER_AT_HEADER, MAX_DELAY_MS } from './queue-headers.ts'
import { putVarint, RecordReader, varintSize } from './varint.ts'

const DELAY = Buffer.from(DELAY_HEADER)
const DELIVER_AT = Buffer.from(DELIVER_AT_HEADER)
const MAX_DIGITS = 15
const ZERO = 0x30

export type DelayFault = 'absent' | 'repeated' | 'malformed' | 'too long'

export const DELAY_FAULT_TEXTS: Readonly<Record<DelayFault, string>> = {
  absent: `a record in an inlet needs the header ${DELAY_HEADER} or ${DELIVER_AT_HEADER}`,
  repeated: `a record may have only one ${DELAY_HEADER} or ${DELIVER_AT_HEADER} header`,
  malformed: `${DELAY_HEADER} and ${DELIVER_AT_HEADER} take milliseconds as 1 to ${MAX_DIGITS} decimal digits`,
  'too long': `a record can be delayed by at most ${MAX_DELAY_MS} ms (7 days)`,
}

/**
 * When the record is due, which is never before `appendTime`. Reads all headers, starting at their count. `maxDelayMs`
 * is for produced records: a stored one has been accepted, whatever the clock has done since.
 */
export function readDueTime(headers: RecordReader, appendTime: number, maxDelayMs = Infinity): number | DelayFault {
  let due: number | DelayFault = 'absent'
  for (let left = headers.varint(); left > 0; left--) {
    const name = headers.nullableBytes()
    const value = headers.nullableBytes()
    const isRelative = isNamed(name, DELAY)
    if (!isRelative && !isNamed(name, DELIVER_AT)) continue
    const ms = parseDecimal(value)
    if (due !== 'absent') due = 'repeated'
    else if (ms === null) due = 'malformed'
    else due = isRelative ? appendTime + ms : Math.max(appendTime, ms)
  }
  return typeof due === 'number' && due - appendTime > maxDelayMs ? 'too long' : due
}

/** Takes and returns a record's encoded headers, including their count. */
export function withoutDelayHeaders(encoded: Uint8Array): Uint8Array {
  const reader = new RecordReader(encoded, 0, encoded.length)
  const kept: Uint8Array[] = []
  for (let left = reader.varint(); left > 0; left--) {
    const start = reader.position
    const name = reader.nullableBytes()
    reader.skipBytes()
    if (!isNamed(name, DELAY) && !isNamed(name, DELIVER_AT)) kept.push(encoded.subarray(start, reader.position))
  }
  const count = new Uint8Array(varintSize(kept.length))
  putVarint(count, 0, kept.length)
  return Buffer.concat([count, ...kept])
}

function isNamed(name: Uint8Array | null, wanted: Buffer): boolean {
  return name?.length === wanted.length && wanted.equals(name)
}

function parseDecimal(text: Uint8Array | null): number | null {
  if (text === null || text.length === 0 || text.length > MAX_DIGITS) return null
  let value = 0
  for (const byte of text) {
    if (byte < ZERO || byte > ZERO + 9) return null
    value = value * 10 + byte - ZERO
  }
  return value
}
