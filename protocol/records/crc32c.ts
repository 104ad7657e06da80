/**
 * CRC-32C (Castagnoli), the checksum of record batches (magic 2), and CRC-32, that of messages (magic 0 and 1).
 *
 * Below 256 bytes the call into native code costs more than it saves, so the portable table-driven one is used there,
 * and everywhere when the native package has no build for this platform (docs/internals/decisions/native-packages.md
 * has the figures).
 */

import { createRequire } from 'node:module'
import { crc32 as zlibCrc32 } from 'node:zlib'
import { loadNativeCrc, type NativeCrc } from './crc32c-package.ts'

type PortableCrc = { buf(bytes: Uint8Array): number }

/** The size in bytes from which native code is the faster. */
const NATIVE_FROM_SIZE = 256
/**
 * The native package is loaded once this much has been checksummed without it (0.05 ms of work), which saves an idle
 * broker 3 MB.
 */
const NATIVE_AFTER_SIZE = 64 * 1024
/** A load can fail for lack of file descriptors, so it is tried again after this much (50 ms of work). */
const RETRY_AFTER_SIZE = 64 * 1024 * 1024

const require = createRequire(import.meta.url)
const portable: PortableCrc = require('crc-32/crc32c.js')
let native: NativeCrc | null = null
let sizeUntilLoad = NATIVE_AFTER_SIZE

/** Without a native package the portable checksum is used, which is slower and as correct. */
function loadNative(): NativeCrc | null {
  sizeUntilLoad = RETRY_AFTER_SIZE
  return loadNativeCrc()
}

/** True where checksums run at hardware speed. */
export function hasNativeCrc32c(): boolean {
  native ??= loadNative()
  return native !== null
}

export function crc32c(bytes: Uint8Array, start = 0, end = bytes.length): number {
  const slice = start === 0 && end === bytes.length ? bytes : bytes.subarray(start, end)
  if (slice.length >= NATIVE_FROM_SIZE) {
    if (native === null) {
      sizeUntilLoad -= slice.length
      if (sizeUntilLoad <= 0) native = loadNative()
    }
    if (native !== null) return native(slice) >>> 0
  }
  return portable.buf(slice) >>> 0
}

export function portableCrc32c(bytes: Uint8Array): number {
  return portable.buf(bytes) >>> 0
}

export function crc32(bytes: Uint8Array, start = 0, end = bytes.length): number {
  return zlibCrc32(bytes.subarray(start, end))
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
