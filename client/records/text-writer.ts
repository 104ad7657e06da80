// Builds a long text as UTF-8 bytes, outside the JavaScript heap. Escaped as JSON, a value of 16 MiB can be a string of
// several times that size, and each concatenation would copy it.

import { isUtf8 } from 'node:buffer'

/** A multiple of 3, so that only the last piece of base64 has padding. */
const PIECE_SIZE = 48 * 1024
const MAX_CONTINUATION_BYTES = 3

export type TextEncoding = 'utf8' | 'base64'

export const bufferOf = (bytes: Uint8Array): Buffer =>
  Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)

export class TextWriter {
  readonly #parts: Uint8Array[] = []
  #text = ''

  /** Bytes are UTF-8, and must not change before `finish`. */
  write(text: string | Uint8Array): void {
    if (typeof text === 'string') {
      this.#text += text
      if (this.#text.length >= PIECE_SIZE) this.#flush()
    } else {
      this.#flush()
      this.#parts.push(text)
    }
  }

  finish(): Uint8Array {
    if (this.#parts.length === 0) return Buffer.from(this.#text)
    this.#flush()
    return Buffer.concat(this.#parts)
  }

  #flush(): void {
    if (this.#text !== '') this.#parts.push(Buffer.from(this.#text))
    this.#text = ''
  }
}

export interface TextSink {
  write(text: string): void
}

/** Writes the bytes as one JSON string, a piece at a time. What is not valid UTF-8 becomes U+FFFD. */
export function writeJsonString(sink: TextSink, bytes: Uint8Array, encoding: TextEncoding): void {
  const buffer = bufferOf(bytes)
  sink.write('"')
  for (let start = 0; start < buffer.length;) {
    let end = Math.min(buffer.length, start + PIECE_SIZE)
    // A piece of text ends between two characters.
    const earliest = encoding === 'utf8' ? end - MAX_CONTINUATION_BYTES : end
    while (end > earliest && end < buffer.length && (buffer[end]! & 0xc0) === 0x80) end--
    sink.write(JSON.stringify(buffer.toString(encoding, start, end)).slice(1, -1))
    start = end
  }
  sink.write('"')
}

/** Other than tabs and line breaks. Valid UTF-8 with these is binary data, such as a big-endian integer. */
export function hasControlCharacters(bytes: Uint8Array): boolean {
  for (let index = 0; index < bytes.length; index++) {
    const byte = bytes[index]!
    if (byte < 0x20 && byte !== 0x09 && byte !== 0x0a && byte !== 0x0d) return true
  }
  return false
}

/** At most `maxSize` bytes, without the start of a UTF-8 character whose end is cut off. */
export function beginningOf(bytes: Uint8Array, maxSize: number): Uint8Array {
  if (bytes.length <= maxSize) return bytes
  for (let end = maxSize; end >= maxSize - MAX_CONTINUATION_BYTES; end--) {
    const isContinuation = (bytes[end]! & 0xc0) === 0x80
    if (!isContinuation && isUtf8(bytes.subarray(0, end))) return bytes.subarray(0, end)
    if (!isContinuation) break
  }
  return bytes.subarray(0, maxSize)
}
