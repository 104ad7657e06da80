// A JSON Schema behind the interface that all formats share. Its records are JSON text in UTF-8.

import { fingerprintOf } from '../fingerprint.ts'
import { decodeRecord, encodeRecord, type Json, parseJson, printJson, sortedJson, validateRecord } from '../json.ts'
import { Place } from '../place.ts'
import { textToJson } from '../scalars.ts'
import { differentTypes, type Schema } from '../schema.ts'
import { jsonSchemaProblems } from './compatibility.ts'
import { parseDocument, parseRules } from './parser.ts'
import { withDeadline } from './patterns.ts'
import type { Rules } from './rules.ts'
import { Validator } from './validator.ts'

export class JsonSchema implements Schema {
  readonly type = 'JSON'
  readonly text: string
  readonly messages = []
  readonly #rules: Rules
  readonly #references: ReadonlyMap<string, string>
  readonly #hasPatterns: boolean

  constructor(text: string, references: ReadonlyMap<string, string>, stored: boolean) {
    const root = Place.start('invalid-schema')
    const json = parseDocument(text, root)
    const { rules, hasPatterns } = parseRules(json, references, stored, root)
    this.#rules = rules
    this.#hasPatterns = hasPatterns
    this.#references = references
    this.text = printJson(json)
  }

  normalized(): string {
    return printJson(sortedJson(parseDocument(this.text, Place.start('invalid-schema'))))
  }

  fingerprint(): string {
    const root = Place.start('invalid-schema')
    const referenced = new Map([...this.#references].map(([name, text]) => [name, parseDocument(text, root)]))
    return fingerprintOf(this.type, [parseDocument(this.text, root), referenced])
  }

  serialized(): string {
    return this.text
  }

  problemsReading(writer: Schema): string[] {
    if (!(writer instanceof JsonSchema)) return differentTypes(this, writer)
    const compare = () => jsonSchemaProblems(this.#rules, writer.#rules)
    return this.#hasPatterns || writer.#hasPatterns ? withDeadline(this.text.length, compare) : compare()
  }

  /** It does not validate, because people need to see a record that breaks its schema. */
  decode(body: Uint8Array): string {
    return decodeRecord(body, (root) => parseJson(textToJson(body, root), root))
  }

  /** Readers differ in which of two members with the same name they take, so such a value is refused. */
  validate(body: Uint8Array): void {
    validateRecord(body, (root) => {
      this.#check(parseJson(textToJson(body, root), root, { refusesDuplicates: true }), body.length, root)
    })
  }

  recordNames(): Map<string, string> {
    const json = parseDocument(this.text, Place.start('invalid-schema'))
    const title = json instanceof Map ? json.get('title') : undefined
    return new Map(typeof title === 'string' ? [['', title]] : [])
  }

  encode(text: string): Uint8Array {
    return encodeRecord(text, (json, root) => {
      this.#check(json, text.length, root)
      return Buffer.from(printJson(json))
    })
  }

  #check(json: Json, size: number, root: Place): void {
    const check = () => new Validator().check(this.#rules, json, root)
    const violation = this.#hasPatterns ? withDeadline(size, check) : check()
    if (violation !== undefined) throw violation.place.error(violation.what)
  }
}
