// Reads the JSON of a result piece by piece, to rewrite it for the query protocol. Results hold parts that are encoded
// already, and a message of 16 MiB must stay outside the JavaScript heap.

import { bufferOf } from '../../../../client/records/text-writer.ts'

const PIECE_SIZE = 48 * 1024
const [QUOTE, COMMA, BACKSLASH, LETTER_U] = [0x22, 0x2c, 0x5c, 0x75]
const [OPEN_ARRAY, CLOSE_ARRAY, OPEN_OBJECT, CLOSE_OBJECT] = [0x5b, 0x5d, 0x7b, 0x7d]

/** Each method consumes one value. */
export class ResultReader {
  readonly #json: Buffer
  #position = 0

  /** `json` is a valid object without white space. */
  constructor(json: Uint8Array) {
    this.#json = bufferOf(json)
  }

  /** Of the next value. In SQS's results, a member that is an object is always a map. */
  get kind(): 'object' | 'array' | 'string' | 'literal' {
    if (this.#next === OPEN_OBJECT) return 'object'
    if (this.#next === OPEN_ARRAY) return 'array'
    return this.#next === QUOTE ? 'string' : 'literal'
  }

  each(consumeItem: (index: number) => void): void {
    this.#position++
    for (let index = 0; !this.#isAtClose; index++) {
      consumeItem(index)
      if (this.#next === COMMA) this.#position++
    }
    this.#position++
  }

  /** Consumes the colon too. */
  name(): string {
    const name = [...this.pieces()].join('')
    this.#position++
    return name
  }

  /** A piece of a string ends between two characters. */
  *pieces(): Generator<string> {
    const json = this.#json
    for (this.#position++; this.#next !== QUOTE;) {
      const start = this.#position
      let end = start
      while (json[end] !== QUOTE && (end - start < PIECE_SIZE || (json[end]! & 0xc0) === 0x80)) {
        if (json[end] !== BACKSLASH) end++
        else end += json[end + 1] === LETTER_U ? 6 : 2
      }
      this.#position = end
      yield JSON.parse(`"${json.toString('utf8', start, end)}"`)
    }
    this.#position++
  }

  literal(): string {
    const start = this.#position
    while (this.#next !== COMMA && !this.#isAtClose) this.#position++
    return this.#json.toString('latin1', start, this.#position)
  }

  /** Throws beyond the end, so that no loop runs for ever. */
  get #next(): number {
    return this.#json.readUInt8(this.#position)
  }

  get #isAtClose(): boolean {
    return this.#next === CLOSE_ARRAY || this.#next === CLOSE_OBJECT
  }
}
