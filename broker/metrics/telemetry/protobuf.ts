// The wire format of Protocol Buffers, as far as otlp.ts reads it. A field is a tag (number and wire type) and a value.
// Fields may come in any order, and a reader skips those that it does not know.
// Every broker loads this file at its start, which @bufbuild/protobuf would slow down for the sake of 30 lines.

export class MalformedMetrics extends Error {
  override readonly name: string = 'MalformedMetrics'
}

export const VARINT = 0
export const FIXED64 = 1
export const BYTES = 2
const FIXED32 = 5
const MAX_VARINT_SIZE = 10

export interface Field {
  readonly number: number
  readonly wireType: number
  /** The encoded value, without tag and length. */
  readonly bytes: Uint8Array
}

/** @throws {MalformedMetrics} */
export function* fieldsOf(message: Uint8Array): Generator<Field> {
  let position = 0
  const varint = (): number => {
    let value = 0
    for (let index = 0; index < MAX_VARINT_SIZE; index++) {
      const byte = message[position++]
      if (byte === undefined) throw new MalformedMetrics('a varint is truncated')
      value += (byte & 0x7f) * 128 ** index
      if (byte < 0x80) return value
    }
    throw new MalformedMetrics(`a varint has more than ${MAX_VARINT_SIZE} bytes`)
  }
  const take = (size: number): Uint8Array => {
    const left = message.length - position
    if (size > left) throw new MalformedMetrics(`a field has ${size} bytes, but ${left} are left`)
    position += size
    return message.subarray(position - size, position)
  }
  const takeValue = (wireType: number): Uint8Array => {
    if (wireType === FIXED64) return take(8)
    if (wireType === BYTES) return take(varint())
    if (wireType === FIXED32) return take(4)
    if (wireType !== VARINT) throw new MalformedMetrics(`unknown wire type ${wireType}`)
    const start = position
    varint()
    return message.subarray(start, position)
  }
  while (position < message.length) {
    const tag = varint()
    const number = Math.floor(tag / 8)
    if (number === 0) throw new MalformedMetrics('a field has the number 0')
    yield { number, wireType: tag % 8, bytes: takeValue(tag % 8) }
  }
}

/** The values of a repeated field of messages. */
export function* messagesOf(message: Uint8Array, number: number): Generator<Uint8Array> {
  for (const field of fieldsOf(message)) if (field.number === number && field.wireType === BYTES) yield field.bytes
}

/** The value of a singular field: the last one counts. */
export function lastOf(message: Uint8Array, number: number, wireType: number): Uint8Array | undefined {
  let last: Uint8Array | undefined
  for (const field of fieldsOf(message)) if (field.number === number && field.wireType === wireType) last = field.bytes
  return last
}

/** The values of a repeated fixed64 or double field, packed or not. */
export function* fixed64sOf(message: Uint8Array, number: number): Generator<Uint8Array> {
  for (const { number: found, wireType, bytes } of fieldsOf(message)) {
    if (found !== number || (wireType !== BYTES && wireType !== FIXED64)) continue
    if (bytes.length % 8 !== 0) throw new MalformedMetrics(`a packed field of 8-byte values has ${bytes.length} bytes`)
    for (let position = 0; position < bytes.length; position += 8) yield bytes.subarray(position, position + 8)
  }
}

/** A varint as int64, which is two's complement. An absent field is 0. */
export function asInt64(varint: Uint8Array | undefined): bigint {
  return BigInt.asIntN(64, varint?.reduceRight((value, byte) => (value << 7n) | BigInt(byte & 0x7f), 0n) ?? 0n)
}

const bufferOf = (bytes: Uint8Array) => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)

export const asDouble = (bytes: Uint8Array): number => bufferOf(bytes).readDoubleLE()
export const asFixed64 = (bytes: Uint8Array): number => Number(bufferOf(bytes).readBigUInt64LE())
export const asSfixed64 = (bytes: Uint8Array): number => Number(bufferOf(bytes).readBigInt64LE())
export const asString = (bytes: Uint8Array | undefined): string =>
  bytes === undefined ? '' : bufferOf(bytes).toString()
