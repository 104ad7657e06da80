// Reads messages of formats 0 and 1 for the comparison, without the broker's code for them. A broker may choose how
// many messages a compressed wrapper holds, so each message is listed with its wrapper's attributes.

import { crc32 } from 'node:zlib'
import { decompress } from '../../../protocol/records/compression.ts'
import { CODECS } from '../../../protocol/records/layout.ts'
import { repairLz4Header } from '../../../protocol/records/lz4.ts'

const [SIZE, CRC, MAGIC, ATTRIBUTES, TIMESTAMP] = [8, 12, 16, 17, 18]
const LOG_APPEND_TIME = 8
const MAX_SIZE = 1 << 24

interface Message {
  readonly offset: bigint
  readonly magic: number
  readonly attributes: number
  readonly crcMatches: boolean
  readonly timestamp: bigint
  readonly keyAndValue: string
}

/** Leaves out a partial message at the end, as clients do. Kafka pads converted records with one. */
export function messagesOf(bytes: Uint8Array): Message[] {
  const messages: Message[] = []
  for (let rest = Buffer.from(bytes); rest.length >= CRC && rest.length >= CRC + rest.readInt32BE(SIZE);) {
    const end = CRC + rest.readInt32BE(SIZE)
    messages.push(...unwrapped(rest.subarray(0, end)))
    rest = rest.subarray(end)
  }
  return messages
}

function unwrapped(bytes: Buffer): Message[] {
  const [offset, magic, attributes] = [bytes.readBigInt64BE(), bytes[MAGIC]!, bytes[ATTRIBUTES]!]
  const crcMatches = crc32(bytes.subarray(MAGIC)) === bytes.readUInt32BE(CRC)
  const timestamp = magic === 0 ? -1n : bytes.readBigInt64BE(TIMESTAMP)
  const body = bytes.subarray(magic === 0 ? TIMESTAMP : TIMESTAMP + 8)
  const codec = CODECS[attributes & 7]!
  if (codec === 'none') return [{ offset, magic, attributes, crcMatches, timestamp, keyAndValue: body.toString('hex') }]
  // A wrapper's value follows its null key and its own length.
  const value = body.subarray(8)
  const inner = messagesOf(decompress(codec, codec === 'lz4' && magic === 0 ? repairLz4Header(value) : value, MAX_SIZE))
  const baseOffset = magic === 0 ? 0n : offset - inner.at(-1)!.offset
  return inner.map((one) => ({
    ...one,
    attributes,
    offset: baseOffset + one.offset,
    crcMatches: crcMatches && one.crcMatches,
    timestamp: attributes & LOG_APPEND_TIME ? timestamp : one.timestamp,
  }))
}
