// Writes messages of magic 0 and 1 without the code under test.

import { crc32 } from 'node:zlib'
import { compress } from '../../../protocol/records/compression.ts'
import { CODECS, type Codec } from '../../../protocol/records/layout.ts'

export const OLD_CODECS = ['none', 'gzip', 'snappy', 'lz4'] as const

type Bytes = Uint8Array | string | null
type Fields = { offset?: number; timestamp?: number; attributes?: number; key?: Bytes }

function sized(bytes: Bytes): Buffer {
  const result = Buffer.concat([Buffer.alloc(4), Buffer.from(bytes ?? '')])
  result.writeInt32BE(bytes === null ? -1 : result.length - 4)
  return result
}

export function message(magic: number, value: Bytes, fields: Fields = {}): Buffer {
  const { offset = 0, timestamp = -1, attributes = 0, key = null } = fields
  const bytes = Buffer.concat([Buffer.alloc(magic === 0 ? 18 : 26), sized(key), sized(value)])
  bytes.writeBigInt64BE(BigInt(offset))
  bytes.writeInt32BE(bytes.length - 12, 8)
  bytes.set([magic, attributes], 16)
  if (magic === 1) bytes.writeBigInt64BE(BigInt(timestamp), 18)
  bytes.writeUInt32BE(crc32(bytes.subarray(16)), 12)
  return bytes
}

/** The messages in a wrapper, or in a row for the codec `none`. */
export function messageSet(magic: number, codec: Codec, messages: readonly Buffer[], offset = 0): Buffer {
  const plain = Buffer.concat(messages)
  return codec === 'none'
    ? plain
    : message(magic, compress(codec, plain), { offset, attributes: CODECS.indexOf(codec) })
}
