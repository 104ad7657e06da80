// The tokens of .proto text, and its literals in both directions.

import { type Place, quote } from '../place.ts'
import { SchemaError } from '../schema.ts'

const SPACE_OR_COMMENT = /\s+|\/\/[^\r\n]*|\/\*[\s\S]*?\*\//y
/** Unlike protoc, Confluent's registry takes dashes in names, which tools derive from the names of topics. */
const WORD = /[A-Za-z_][\w-]*|(?:\d+\.?\d*|\.\d+)(?:[eE][+-]\d)?\w*/y
const IDENTIFIER = /^[A-Za-z_][\w-]*$/
const STEPS_PER_TOKEN = 3

export function isIdentifier(text: string): boolean {
  return IDENTIFIER.test(text)
}

export class Tokens {
  /** The token that is taken next, or an empty string at the end. */
  next = ''
  readonly #text: string
  readonly #place: Place
  #start = 0

  constructor(text: string, place: Place) {
    this.#text = text
    this.#place = place
    this.take()
  }

  take(): string {
    this.#place.spend(STEPS_PER_TOKEN)
    const taken = this.next
    this.#start += taken.length
    for (SPACE_OR_COMMENT.lastIndex = this.#start; SPACE_OR_COMMENT.test(this.#text);) {
      this.#start = SPACE_OR_COMMENT.lastIndex
    }
    WORD.lastIndex = this.#start
    this.next = this.#text.slice(this.#start, WORD.test(this.#text) ? WORD.lastIndex : this.#endOfOther())
    return taken
  }

  #endOfOther(): number {
    const first = this.#text[this.#start]
    let end = this.#start + 1
    if (first !== '"' && first !== "'") return end
    for (; this.#text[end] !== first; end += this.#text[end] === '\\' ? 2 : 1) {
      if (end >= this.#text.length) throw this.error('the string does not end')
    }
    return end + 1
  }

  get position(): number {
    return this.#start
  }

  get isAtString(): boolean {
    return this.next[0] === '"' || this.next[0] === "'"
  }

  accept(token: string): boolean {
    const found = this.next === token
    if (found) this.take()
    return found
  }

  /** The tokens after `next`, which are not taken. */
  peek(count: number): string[] {
    const [start, next] = [this.#start, this.next]
    this.take()
    const tokens = Array.from({ length: count }, () => this.take())
    this.#start = start
    this.next = next
    return tokens
  }

  expect(token: string): void {
    if (!this.accept(token)) throw this.expected(quote(token))
  }

  identifier(): string {
    if (!isIdentifier(this.next)) throw this.expected('a name')
    return this.take()
  }

  /** Identifiers joined by dots, perhaps with a dot in front. */
  dottedName(): string {
    let name = (this.accept('.') ? '.' : '') + this.identifier()
    // A part that begins with a digit is one token with its dot.
    while (this.next.startsWith('.')) name += this.accept('.') ? `.${this.identifier()}` : this.take()
    return name
  }

  int32(): number {
    const value = integerLiteral((this.accept('-') ? '-' : '') + this.next)
    if (value === undefined || value !== BigInt.asIntN(32, value)) throw this.expected('a 32-bit integer')
    this.take()
    return Number(value)
  }

  /** Strings that follow each other are one string. */
  string(): Buffer {
    if (!this.isAtString) throw this.expected('a string')
    const parts: Buffer[] = []
    while (this.isAtString) parts.push(unescaped(this.take().slice(1, -1), this.#place))
    return Buffer.concat(parts)
  }

  expected(what: string): SchemaError {
    return this.error(`expected ${what}, found ${this.next === '' ? 'the end' : quote(this.next)}`)
  }

  error(what: string): SchemaError {
    const lines = this.#text.slice(0, this.#start).split(/\r\n?|\n/)
    const position = `line ${lines.length}, column ${lines.at(-1)!.length + 1}`
    return new SchemaError('invalid-schema', this.#place.say(`${position}: ${what}`))
  }
}

/** Decimal, hexadecimal or octal. */
export function integerLiteral(text: string): bigint | undefined {
  const [, sign, digits] = /^(-?)(0[xX][\da-fA-F]{1,16}|0[0-7]{0,22}|[1-9]\d{0,19})$/.exec(text) ?? []
  if (digits === undefined) return undefined
  const value = BigInt(digits.replace(/^0(?=\d)/, '0o'))
  return sign === '-' ? -value : value
}

const ESCAPE = /\\(?:([0-7]{1,3})|[xX]([\da-fA-F]{1,2})|u([\da-fA-F]{4})|U(000[\da-fA-F]{5}|0010[\da-fA-F]{4})|(.))/gs
const LETTERS: Readonly<Record<string, string>> = { a: '\x07', b: '\b', f: '\f', n: '\n', r: '\r', t: '\t', v: '\v' }

/** The bytes of a string literal without its quotes. An escape can stand for one byte, hence Latin-1. */
export function unescaped(literal: string, place: Place): Buffer {
  const latin1 = (text: string) => Buffer.from(text).toString('latin1')
  place.spend(5)
  const bytes = latin1(literal).replace(ESCAPE, (_, octal, hex, short, long, letter: string | undefined) => {
    place.spend(3)
    if (letter !== undefined) return LETTERS[letter] ?? letter
    if (octal === undefined && hex === undefined)
      return latin1(String.fromCodePoint(Number.parseInt(short ?? long, 16)))
    return String.fromCharCode(octal === undefined ? Number.parseInt(hex, 16) : Number.parseInt(octal, 8))
  })
  return Buffer.from(bytes, 'latin1')
}

const ESCAPED: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t', '"': '\\"', '\\': '\\\\' }

/** The reverse of `unescaped`. Text in UTF-8 stays readable, unless `asAscii` is set. */
export function escaped(bytes: Buffer, asAscii = false): string {
  const text = bytes.toString()
  const octal = (character: string) => ESCAPED[character] ?? `\\${character.charCodeAt(0).toString(8).padStart(3, '0')}`
  return asAscii || text.includes('\ufffd')
    ? bytes.toString('latin1').replace(/[^ -~]|["\\]/g, octal)
    : text.replace(/[^ -~\u0080-\uffff]|["\\]/g, octal)
}
