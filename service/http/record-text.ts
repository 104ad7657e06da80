// The bytes of users' records as strings of a JSON response, and how much of a record a response shows.

import { isUtf8 } from 'node:buffer'
import {
  bufferOf,
  hasControlCharacters,
  type TextEncoding,
  TextWriter,
  writeJsonString,
} from '../../client/records/text-writer.ts'
import { RawJson } from './json-response.ts'

/** The limit for a record's key, value and headers together. A batch of 4 KB can expand to a record of 128 MiB. */
export const MAX_SHOWN_SIZE = 16 * 1024 * 1024
/** Longer text is kept outside the JavaScript heap. */
export const MAX_STRING_SIZE = 16 * 1024
/** JSON takes six bytes for a control character, so a larger value with any is shown as base64. */
const MAX_ESCAPED_SIZE = 1024 * 1024

export function encodingOf(bytes: Uint8Array): TextEncoding {
  return isUtf8(bytes) && (bytes.length <= MAX_ESCAPED_SIZE || !hasControlCharacters(bytes)) ? 'utf8' : 'base64'
}

/** In UTF-8, invalid bytes become U+FFFD. */
export function jsonString(bytes: Uint8Array, encoding: TextEncoding): string | RawJson {
  if (bytes.length <= MAX_STRING_SIZE) return bufferOf(bytes).toString(encoding)
  const writer = new TextWriter()
  writeJsonString(writer, bytes, encoding)
  return new RawJson(writer.finish())
}
