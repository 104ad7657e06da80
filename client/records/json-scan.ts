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

const FRACTION_AND_EXPONENT = /(?:\.\d+)?(?:[eE][+-]?\d+)?/y
/** Characters that stand for themselves in a string: all from the space on, except the quote and the backslash. */
const PLAIN = /[ !#-[\]-\uffff]*/y
/** A call of PLAIN costs as much as a loop over this many characters, and is faster from there on. */
const MAX_LOOPED_LENGTH = 32
const ESCAPE = /\\(?:["\\/bfnrt]|u[\da-fA-F]{4})/y
// Separate constants, unlike destructured ones, are inlined by the bundler.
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

const invalidAt = (position: number): JsonFault => `not valid JSON at position ${position}`

/** Returns a fault unless the text is one value by the grammar of RFC 8259, and nested at most `maxDepth` deep. */
export function scanJson(text: string, maxDepth: number): ScannedJson | JsonFault {
  const closings = new Map<number, number>()
  /** The indexes of the brackets that are open, the innermost last. */
  const open: number[] = []
  let innermost = 0
  for (let at = skipSpace(text, 0), valueCount = 1; ; at = skipSpace(text, at + 1), valueCount++) {
    if (innermost === OPEN_OBJECT) {
      const nameEnd = stringEnd(text, at)
      if (nameEnd === at) return invalidAt(at)
      at = skipSpace(text, nameEnd)
      if (codeAt(text, at) !== COLON) return invalidAt(at)
      at = skipSpace(text, at + 1)
    }
    const first = codeAt(text, at)
    let end: number
    if (first === OPEN_ARRAY || first === OPEN_OBJECT) {
      if (open.length >= maxDepth) return `nested more than ${maxDepth} levels deep`
      end = skipSpace(text, at + 1) + 1
      if (codeAt(text, end - 1) !== first + TO_CLOSING) {
        open.push(at)
        innermost = first
        continue
      }
    } else end = first === QUOTE ? stringEnd(text, at) : first <= NINE ? numberEnd(text, at) : wordEnd(text, at, first)
    if (end === at) return invalidAt(at)
    at = skipSpace(text, end)
    while (innermost !== 0 && codeAt(text, at) === innermost + TO_CLOSING) {
      const start = open.pop()!
      if (open.length < MAX_NOTED_DEPTH && at - start >= MIN_NOTED_LENGTH) closings.set(start, at)
      innermost = open.length === 0 ? 0 : codeAt(text, open[open.length - 1]!)
      at = skipSpace(text, at + 1)
    }
    if (innermost === 0) return at === text.length ? { valueCount, closings } : invalidAt(at)
    if (codeAt(text, at) !== COMMA) return invalidAt(at)
  }
}

/** Whether JSON.parse would accept the text, and it is nested at most `maxDepth` deep. */
export const isJson = (text: string, maxDepth: number): boolean => typeof scanJson(text, maxDepth) !== 'string'

/** 0 beyond the end. After one read beyond the end, V8 would compile every read to a slower one. */
const codeAt = (text: string, at: number): number => (at < text.length ? text.charCodeAt(at) : 0)

function skipSpace(text: string, start: number): number {
  for (let at = start; ; at++) {
    const code = codeAt(text, at)
    if (code > SPACE || (code !== SPACE && code !== LINE_FEED && code !== RETURN && code !== TAB)) return at
  }
}

// The next functions return the index after the value that begins at `start`, or `start` if no valid one does.

function stringEnd(text: string, start: number): number {
  if (codeAt(text, start) !== QUOTE) return start
  for (let at = start + 1, loopEnd = at + MAX_LOOPED_LENGTH; ;) {
    const code = codeAt(text, at)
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

function numberEnd(text: string, start: number): number {
  const digitsAt = codeAt(text, start) === MINUS ? start + 1 : start
  let at = digitsAt
  if (codeAt(text, at) === ZERO) at++
  else while (codeAt(text, at) >= ZERO && codeAt(text, at) <= NINE) at++
  if (at === digitsAt) return start
  const next = codeAt(text, at)
  return next === DOT || next === SMALL_E || next === CAPITAL_E ? matchEnd(FRACTION_AND_EXPONENT, text, at) : at
}

function wordEnd(text: string, start: number, first: number): number {
  const word = first === SMALL_T ? 'true' : first === SMALL_F ? 'false' : 'null'
  return text.startsWith(word, start) ? start + word.length : start
}

function matchEnd(pattern: RegExp, text: string, start: number): number {
  pattern.lastIndex = start
  return pattern.test(text) ? pattern.lastIndex : start
}
