// The source text of the values in a JSON document. JSON.parse rounds large integers and forgets how a value was
// written, but a message has to come back exactly as it was sent.

import type { ScannedJson } from './json-scan.ts'

const [QUOTE, COMMA, BACKSLASH] = [0x22, 0x2c, 0x5c]
const [OPEN_ARRAY, CLOSE_ARRAY, OPEN_OBJECT, CLOSE_OBJECT] = [0x5b, 0x5d, 0x7b, 0x7d]
/** Outside strings, valid JSON has nothing but white space up to this code. */
const SPACE = 0x20

/** One value of a valid document. Each call scans the value's text once, but skips the parts that `closings` has. */
export class JsonSource {
  /** Without the white space around the value. */
  readonly text: string
  readonly #closings: ScannedJson['closings'] | undefined
  /** The index of `text` in the document. */
  readonly #offset: number

  constructor(text: string, closings?: ScannedJson['closings'], offset = 0) {
    this.text = text.trim()
    this.#closings = closings
    this.#offset = offset + skipSpace(text, 0)
  }

  get isObject(): boolean {
    return this.text.charCodeAt(0) === OPEN_OBJECT
  }

  get isArray(): boolean {
    return this.text.charCodeAt(0) === OPEN_ARRAY
  }

  /** Nothing unless the value is an object. Names may repeat. */
  *eachMember(): Generator<[string, JsonSource]> {
    const { text } = this
    if (!this.isObject) return
    for (let at = skipSpace(text, 1); at < text.length - 1;) {
      const nameEnd = stringEnd(text, at)
      const start = text.indexOf(':', nameEnd) + 1
      const end = this.#valueEnd(start)
      const name = text.slice(at + 1, nameEnd - 1)
      yield [name.includes('\\') ? JSON.parse(`"${name}"`) : name, this.#part(start, end)]
      at = skipSpace(text, end + 1)
    }
  }

  /** For an object whose size has been checked. */
  members(): Map<string, JsonSource> {
    return new Map(this.eachMember())
  }

  /** If several members have one name, the last counts, as in JSON.parse. */
  member(name: string): JsonSource | undefined {
    let found: JsonSource | undefined
    for (const [one, member] of this.eachMember()) if (one === name) found = member
    return found
  }

  /** Nothing unless the value is an array. */
  *eachItem(): Generator<JsonSource> {
    const { text } = this
    if (!this.isArray) return
    for (let at = skipSpace(text, 1); at < text.length - 1;) {
      const end = this.#valueEnd(at)
      yield this.#part(at, end)
      at = end + 1
    }
  }

  /** For an array whose length has been checked. */
  items(): JsonSource[] {
    return [...this.eachItem()]
  }

  #part(start: number, end: number): JsonSource {
    return new JsonSource(this.text.slice(start, end), this.#closings, this.#offset + start)
  }

  /** The index of the comma or the closing bracket that follows the value at `start`. */
  #valueEnd(start: number): number {
    const { text } = this
    const closing = this.#closings?.get(this.#offset + skipSpace(text, start))
    let depth = 0
    for (let at = closing === undefined ? start : closing - this.#offset + 1; at < text.length; at++) {
      const code = text.charCodeAt(at)
      if (code === QUOTE) at = stringEnd(text, at) - 1
      else if (code === OPEN_ARRAY || code === OPEN_OBJECT) depth++
      else if (code === COMMA && depth === 0) return at
      else if ((code === CLOSE_ARRAY || code === CLOSE_OBJECT) && depth-- === 0) return at
    }
    return text.length
  }
}

/** At least the number of values in the text, which need not be valid JSON. Stops counting beyond `maxCount`. */
export function countValues(text: string, maxCount: number): number {
  let count = 1
  for (let at = 0; at < text.length && count <= maxCount; at++) {
    const code = text.charCodeAt(at)
    if (code === QUOTE) at = stringEnd(text, at) - 1
    else if (code === COMMA || code === OPEN_ARRAY || code === OPEN_OBJECT) count++
  }
  return count
}

function skipSpace(text: string, start: number): number {
  let at = start
  while (text.charCodeAt(at) <= SPACE) at++
  return at
}

/** The index after the closing quote of the string that opens at `start`. */
function stringEnd(text: string, start: number): number {
  for (let quote = text.indexOf('"', start + 1); quote !== -1; quote = text.indexOf('"', quote + 1)) {
    let backslashCount = 0
    while (text.charCodeAt(quote - 1 - backslashCount) === BACKSLASH) backslashCount++
    if (backslashCount % 2 === 0) return quote + 1
  }
  return text.length
}
