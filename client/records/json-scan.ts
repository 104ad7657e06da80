// Checks JSON from users in one pass, without building its values.

/** The message completes "The text is …", as in "not valid JSON at position 7". It never quotes the text. */
export type JsonFault = string

export interface ScannedJson {
  readonly valueCount: number
  /** For the long arrays and objects near the top: from the index of the opening bracket to that of the closing one. */
  readonly closings: ReadonlyMap<number, number>
}

/** A message's body is at this depth in a request. Together with the next limit, this bounds the size of `closings`. */
const MAX_NOTED_DEPTH = 4
const MIN_NOTED_LENGTH = 256

const EXPONENT = /[eE][+-]?\d+/y
/** Characters that stand for themselves in a string: all from the space on, except the quote and the backslash. */
const PLAIN = /[ !#-[\]-\uffff]*/y
/** A call of PLAIN costs as much as a loop over this many characters, and is faster from there on. */
const MAX_LOOPED_LENGTH = 32
const ESCAPE = /\\(?:["\\/bfnrt]|u[\da-fA-F]{4})/y
const TAB = 0x09
const LINE_FEED = 0x0a
const RETURN = 0x0d
const SPACE = 0x20
const QUOTE = 0x22
const COMMA = 0x2c
const MINUS = 0x2d
const DOT = 0x2e
const ZERO = 0x30
const NINE = 0x39
const COLON = 0x3a
const CAPITAL_E = 0x45
const OPEN_ARRAY = 0x5b
const BACKSLASH = 0x5c
const SMALL_E = 0x65
const SMALL_F = 0x66
const SMALL_T = 0x74
const OPEN_OBJECT = 0x7b
/** In ASCII, each closing bracket follows its opening one at this distance. */
const TO_CLOSING = 2

/** Enough for a request with the largest message. Its pages take memory only once they are used. */
const reusedCodes = new Uint16Array(1100 * 1024)

const invalidAt = (position: number): JsonFault => `not valid JSON at position ${position}`

/** Returns a fault unless the text is one value by the grammar of RFC 8259, and nested at most `maxDepth` deep. */
export function scanJson(text: string, maxDepth: number): ScannedJson | JsonFault {
  const codes = codesOf(text)
  const closings = new Map<number, number>()
  /** The indexes of the brackets that are open, the innermost last. */
  const open: number[] = []
  let innermost = 0
  for (let at = skipSpace(codes, 0), valueCount = 1; ; at = skipSpace(codes, at + 1), valueCount++) {
    if (innermost === OPEN_OBJECT) {
      const nameEnd = stringEnd(text, codes, at)
      if (nameEnd === at) return invalidAt(at)
      at = skipSpace(codes, nameEnd)
      if (codes[at] !== COLON) return invalidAt(at)
      at = skipSpace(codes, at + 1)
    }
    const first = codes[at]!
    let end: number
    if (first === OPEN_ARRAY || first === OPEN_OBJECT) {
      if (open.length >= maxDepth) return `nested more than ${maxDepth} levels deep`
      end = skipSpace(codes, at + 1) + 1
      if (codes[end - 1] !== first + TO_CLOSING) {
        open.push(at)
        innermost = first
        continue
      }
    } else if (first === QUOTE) end = stringEnd(text, codes, at)
    else end = first <= NINE ? numberEnd(text, codes, at) : wordEnd(text, at, first)
    if (end === at) return invalidAt(at)
    at = skipSpace(codes, end)
    while (innermost !== 0 && codes[at] === innermost + TO_CLOSING) {
      const start = open.pop()!
      if (open.length < MAX_NOTED_DEPTH && at - start >= MIN_NOTED_LENGTH) closings.set(start, at)
      innermost = open.length === 0 ? 0 : codes[open[open.length - 1]!]!
      at = skipSpace(codes, at + 1)
    }
    if (innermost === 0) return at === text.length ? { valueCount, closings } : invalidAt(at)
    if (codes[at] !== COMMA) return invalidAt(at)
  }
}

/** Whether JSON.parse would accept the text, and it is nested at most `maxDepth` deep. */
export const isJson = (text: string, maxDepth: number): boolean => typeof scanJson(text, maxDepth) !== 'string'

/** The text's code units, and a 0 after them. V8 reads an array much faster than its various kinds of string. */
function codesOf(text: string): Uint16Array {
  const codes = text.length < reusedCodes.length ? reusedCodes : new Uint16Array(text.length + 1)
  Buffer.from(codes.buffer).write(text, 'utf16le')
  codes[text.length] = 0
  return codes
}

function skipSpace(codes: Uint16Array, start: number): number {
  for (let at = start; ; at++) {
    const code = codes[at]!
    if (code > SPACE || (code !== SPACE && code !== LINE_FEED && code !== RETURN && code !== TAB)) return at
  }
}

// The next functions return the index after the value that begins at `start`, or `start` if no valid one does.

function stringEnd(text: string, codes: Uint16Array, start: number): number {
  if (codes[start] !== QUOTE) return start
  for (let at = start + 1, loopEnd = at + MAX_LOOPED_LENGTH; ;) {
    const code = codes[at]!
    if (code === QUOTE) return at + 1
    if (code < SPACE) return start
    if (code !== BACKSLASH) at = at < loopEnd ? at + 1 : matchEnd(PLAIN, text, at)
    else {
      const end = matchEnd(ESCAPE, text, at)
      if (end === at) return start
      at = end
      loopEnd = at + MAX_LOOPED_LENGTH
    }
  }
}

function numberEnd(text: string, codes: Uint16Array, start: number): number {
  const digitsAt = codes[start] === MINUS ? start + 1 : start
  if (!isDigit(codes[digitsAt]!)) return start
  let at = digitsAt + 1
  if (codes[digitsAt] !== ZERO) while (isDigit(codes[at]!)) at++
  if (codes[at] === DOT && isDigit(codes[at + 1]!)) for (at += 2; isDigit(codes[at]!);) at++
  const next = codes[at]!
  return next === SMALL_E || next === CAPITAL_E ? matchEnd(EXPONENT, text, at) : at
}

const isDigit = (code: number): boolean => code >= ZERO && code <= NINE

function wordEnd(text: string, start: number, first: number): number {
  const word = first === SMALL_T ? 'true' : first === SMALL_F ? 'false' : 'null'
  return text.startsWith(word, start) ? start + word.length : start
}

function matchEnd(pattern: RegExp, text: string, start: number): number {
  pattern.lastIndex = start
  return pattern.test(text) ? pattern.lastIndex : start
}
