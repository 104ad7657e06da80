/** CRC-32C (Castagnoli), the checksum of record batches (magic 2), and CRC-32, that of messages (magic 0 and 1). */

import * as zlib from 'node:zlib'

/** Node's types lack it. A named import would fail on an older Node before the check of its version could say why. */
const { crc32c: zlibCrc32c } = zlib as typeof zlib & { crc32c: typeof zlib.crc32 }

export function crc32c(bytes: Uint8Array, start = 0, end = bytes.length): number {
  return zlibCrc32c(start === 0 && end === bytes.length ? bytes : bytes.subarray(start, end))
}

/** Of the text in UTF-8. */
export const crc32cOfText = (text: string): number => zlibCrc32c(text)

export function crc32(bytes: Uint8Array, start = 0, end = bytes.length): number {
  return zlib.crc32(bytes.subarray(start, end))
}

const CRC32_POLYNOMIAL = 0xedb88320

/**
 * Whether `expected` is the CRC-32 of `bytes` with exactly one byte changed. A CRC is linear, so the difference of two
 * checksums is the checksum of the change, and running it backwards arrives at the changed bits.
 */
export function differsInOneByte(bytes: Uint8Array, expected: number): boolean {
  let difference = crc32(bytes) ^ expected
  for (let bits = 1; bits <= 8 * bytes.length && difference !== 0; bits++) {
    difference = difference < 0 ? ((difference ^ CRC32_POLYNOMIAL) << 1) | 1 : difference << 1
    if (bits % 8 === 0 && difference >>> 8 === 0) return true
  }
  return false
}
