// Rewrites the JSON of a result as the XML of the query protocol. It goes from bytes to bytes, because results hold
// parts that are encoded already, and a message of 16 MiB must stay outside the JavaScript heap.
//
//   "QueueUrls":["a","b"]      <QueueUrl>a</QueueUrl><QueueUrl>b</QueueUrl>
//   "Tags":{"team":"shop"}     <Tag><Key>team</Key><Value>shop</Value></Tag>

import { bufferOf, TextWriter } from '../../../../client/records/text-writer.ts'
import { itemNameOf, keyNameOf } from './names.ts'

const PIECE_SIZE = 48 * 1024
const [QUOTE, COMMA, BACKSLASH, LETTER_U] = [0x22, 0x2c, 0x5c, 0x75]
const [OPEN_ARRAY, CLOSE_ARRAY, OPEN_OBJECT, CLOSE_OBJECT] = [0x5b, 0x5d, 0x7b, 0x7d]

/**
 * A parser would turn a plain carriage return into a line feed. Bodies and attributes have no character that XML lacks,
 * but an error can quote one.
 */
export const escapeXml = (text: string): string =>
  text
    .replaceAll('&', '&amp;')
    .replaceAll('<', '&lt;')
    .replaceAll('>', '&gt;')
    .replaceAll('\r', '&#xD;')
    .replace(/[^\t\n -\ufffd]/g, '\ufffd')

/** `json` is a valid object without white space. */
export function resultXml(operation: string, json: Uint8Array): Uint8Array {
  const rewriter = new Rewriter(operation, bufferOf(json))
  rewriter.element(`${operation}Result`)
  return rewriter.xml.finish()
}

/** Each method consumes one value. */
class Rewriter {
  readonly xml = new TextWriter()
  readonly #operation: string
  readonly #json: Buffer
  #position = 0

  constructor(operation: string, json: Buffer) {
    this.#operation = operation
    this.#json = json
  }

  element(name: string): void {
    this.xml.write(`<${name}>`)
    if (this.#next === OPEN_OBJECT) this.#each(() => this.#member(this.#name()))
    else if (this.#next === QUOTE) for (const piece of this.#pieces()) this.xml.write(escapeXml(piece))
    else this.xml.write(this.#literal())
    this.xml.write(`</${name}>`)
  }

  /** In SQS's results, a member that is an object is always a map. */
  #member(name: string): void {
    const itemName = itemNameOf(this.#operation, name)
    if (this.#next === OPEN_ARRAY) this.#each(() => this.element(itemName))
    else if (this.#next === OPEN_OBJECT) this.#each(() => this.#entry(itemName))
    else this.element(name)
  }

  #entry(itemName: string): void {
    const keyName = keyNameOf(itemName)
    this.xml.write(`<${itemName}><${keyName}>${escapeXml(this.#name())}</${keyName}>`)
    this.element('Value')
    this.xml.write(`</${itemName}>`)
  }

  #each(consumeItem: () => void): void {
    for (this.#position++; !this.#isAtClose; ) {
      consumeItem()
      if (this.#next === COMMA) this.#position++
    }
    this.#position++
  }

  /** Consumes the colon too. */
  #name(): string {
    const name = [...this.#pieces()].join('')
    this.#position++
    return name
  }

  /** A piece of a string ends between two characters. */
  *#pieces(): Generator<string> {
    const json = this.#json
    for (this.#position++; this.#next !== QUOTE; ) {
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

  #literal(): string {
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
