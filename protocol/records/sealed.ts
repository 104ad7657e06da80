/**
 * The layout of a sealed (encrypted) batch, which only Milena writes and no client ever receives. The header stays in
 * the clear, with SEALED_FLAG set and with the length and checksum of the sealed bytes, so that replication, indexes
 * and recovery need no key.
 *
 *    0        61      64       65        69         73      85           size − 16
 *   +--------+-------+--------+---------+----------+-------+------------+--------+
 *   | header | "MSB" | format | key     | checksum | nonce | records,   | GCM    |
 *   |        |       | u8 = 1 | version | in clear |       | encrypted  | tag    |
 *   +--------+-------+--------+---------+----------+-------+------------+--------+
 *
 * Kafka ignores unknown attribute bits, so a client may have set the flag. The magic bytes tell the two apart: as the
 * start of records they are a negative length, and no codec's output begins with them.
 */

import { ATTRIBUTES, BATCH_LENGTH, LOG_OVERHEAD, MAGIC, RECORDS } from './layout.ts'

export const SEALED_FLAG = 0x4000
export const SEALED_MAGIC = 0x4d5342
export const SEALED_FORMAT = 1

export const FORMAT = RECORDS + 3
export const KEY_VERSION = RECORDS + 4
export const CLEAR_CRC = RECORDS + 8
export const NONCE = RECORDS + 12
export const CIPHERTEXT = RECORDS + 24
export const TAG_SIZE = 16
/** Bytes by which a sealed batch is larger than the clear one. */
export const SEALED_OVERHEAD = CIPHERTEXT - RECORDS + TAG_SIZE

/** The whole batch, of any magic, must be in the view. True for every format, including later ones. */
export function isSealed(view: DataView, position: number): boolean {
  return (
    (view.getInt16(position + ATTRIBUTES) & SEALED_FLAG) !== 0 &&
    view.getInt8(position + MAGIC) === 2 &&
    sizeAt(view, position) > FORMAT &&
    view.getUint32(position + RECORDS) >>> 8 === SEALED_MAGIC
  )
}

/** Whether any of the whole batches that fill the view is sealed. */
export function hasSealed(view: DataView): boolean {
  for (let position = 0; position < view.byteLength; position += sizeAt(view, position)) {
    if (isSealed(view, position)) return true
  }
  return false
}

const sizeAt = (view: DataView, position: number): number => view.getInt32(position + BATCH_LENGTH) + LOG_OVERHEAD
