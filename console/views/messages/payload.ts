// Keys, values and header values as the API gives them, and the ways to display them.

import { beginsAsEnvelope, connectPayloadOf } from '../../../client/payloads/conventions.ts'
import { looksBinary } from '../../../client/payloads/formats.ts'
import type { Decoded, Payload } from '../../../service/api/milena/messages/schemas.ts'

const BYTES_PER_LINE = 16
/** Deeper JSON is displayed as text, because its indentation would grow with the square of its size. */
const MAX_JSON_DEPTH = 64
const JSON_TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[^\s"[\]{},:]+|\S/g

export function bytesOf({ encoding, data }: Pick<Payload, 'encoding' | 'data'>): Uint8Array<ArrayBuffer> {
  if (encoding === 'utf8') return new TextEncoder().encode(data)
  const binary = atob(data)
  const bytes = new Uint8Array(binary.length)
  for (let index = 0; index < binary.length; index++) bytes[index] = binary.charCodeAt(index)
  return bytes
}

export function base64Of(bytes: Uint8Array): string {
  let binary = ''
  for (const byte of bytes) binary += String.fromCharCode(byte)
  return btoa(binary)
}

/** null for binary data, which may be valid UTF-8 too. */
export const plainTextOf = ({ encoding, data }: Payload): string | null =>
  encoding === 'utf8' && !looksBinary(data) ? data : null

export const readableOf = (decoded: Decoded | undefined) =>
  decoded !== undefined && 'text' in decoded ? decoded : null

/** As a sentence. */
export const errorOf = (decoded: Decoded | undefined): string | null =>
  decoded !== undefined && 'error' in decoded ? `${decoded.error.replace(/^the/, 'The')}.` : null

/** At most `length` characters, and an ellipsis if there is more. Of Connect's envelope it has the payload. */
export function lineOf(payload: Payload, decoded: Decoded | undefined, length: number) {
  const readable = readableOf(decoded)
  const shown = readable?.text ?? plainTextOf(payload)
  const { truncated } = readable ?? payload
  const inner =
    shown !== null && beginsAsEnvelope(shown) ? (truncated ? payload.connect_payload : connectPayloadOf(shown)) : null
  const whole = inner ?? shown ?? hexOf(bytesOf(payload).subarray(0, length))
  const isCut = whole.length > length || (truncated && inner == null)
  return { text: whole.slice(0, length).toWellFormed() + (isCut ? '…' : ''), isHex: shown === null }
}

export const hexOf = (bytes: Uint8Array): string =>
  Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join(' ')

/** Lines of a position, 16 bytes, and those bytes as ASCII. */
export function hexDump(bytes: Uint8Array): string {
  const lines: string[] = []
  for (let position = 0; position < bytes.length; position += BYTES_PER_LINE) {
    const line = bytes.subarray(position, position + BYTES_PER_LINE)
    const ascii = String.fromCharCode(...line.map((byte) => (byte >= 0x20 && byte < 0x7f ? byte : 0x2e)))
    lines.push(`${position.toString(16).padStart(8, '0')}  ${hexOf(line).padEnd(BYTES_PER_LINE * 3)} ${ascii}`)
  }
  return lines.join('\n')
}

export function isJson(text: string): boolean {
  try {
    JSON.parse(text)
    return true
  } catch (error) {
    if (error instanceof SyntaxError) return false
    throw error
  }
}

/** Changes only white space, so numbers keep every digit and members their order. null if the text is not JSON. */
export function indentJson(text: string): string | null {
  if (!isJson(text)) return null
  let result = ''
  let depth = 0
  const newLine = () => `\n${'  '.repeat(depth)}`
  for (const [token] of text.matchAll(JSON_TOKEN)) {
    if (token === '{' || token === '[') {
      if (++depth > MAX_JSON_DEPTH) return null
      result += token + newLine()
    } else if (token === '}' || token === ']') {
      depth--
      result += newLine() + token
    } else if (token === ',') result += token + newLine()
    else result += token === ':' ? ': ' : token
  }
  return result
}

/** The members of a valid JSON object in their order, each with the text of its value as it is written. */
export function membersOf(json: string): { readonly name: string; readonly source: string }[] {
  const members = []
  let [depth, nameStart, valueStart] = [0, json.indexOf('{') + 1, 0]
  for (const { 0: token, index } of json.matchAll(JSON_TOKEN)) {
    if (depth === 1 && token === ':') valueStart = index + 1
    if (depth === 1 && (token === ',' || token === '}')) {
      members.push({
        name: JSON.parse(json.slice(nameStart, valueStart - 1)),
        source: json.slice(valueStart, index).trim(),
      })
      nameStart = index + 1
    }
    if (token === '{' || token === '[') depth++
    if (token === '}' || token === ']') depth--
  }
  return members
}
