// Writes OpenTelemetry's protobuf, field by field.

const varint = (value: number): number[] => (value < 0x80 ? [value] : [(value & 0x7f) | 0x80, ...varint(value >>> 7)])
export const bytes = (number: number, ...parts: (Uint8Array | number[])[]): Uint8Array => {
  const content = Buffer.concat(parts.map((part) => Buffer.from(part)))
  return Buffer.concat([Buffer.from([...varint(number * 8 + 2), ...varint(content.length)]), content])
}
export const text = (number: number, value: string) => bytes(number, Buffer.from(value))
export const flag = (number: number, value: number) => Buffer.from([...varint(number * 8), ...varint(value)])
export const double = (number: number, value: number) => {
  const buffer = Buffer.alloc(9)
  buffer[0] = number * 8 + 1
  buffer.writeDoubleLE(value, 1)
  return buffer
}
export const int = (number: number, value: bigint) => {
  const buffer = Buffer.alloc(9)
  buffer[0] = number * 8 + 1
  buffer.writeBigInt64LE(value, 1)
  return buffer
}
export const attribute = (number: number, key: string, value: string) =>
  bytes(number, text(1, key), bytes(2, text(1, value)))
export const gauge = (name: string, value: number) =>
  bytes(2, text(1, name), text(2, 'a description'), bytes(5, bytes(1, double(4, value), attribute(7, 'topic', 'a'))))
export const sum = (name: string, value: bigint, temporality: number) =>
  bytes(2, text(1, name), bytes(7, bytes(1, int(6, value)), flag(2, temporality), flag(3, 1)))
export const pushed = (...metrics: Uint8Array[]) =>
  bytes(1, bytes(1, attribute(1, 'client_rack', 'r1')), bytes(2, bytes(1, text(1, 'scope')), ...metrics))
