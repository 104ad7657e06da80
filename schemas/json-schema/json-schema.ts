// A JSON Schema behind the interface that all formats share. Its records are JSON text in UTF-8.

import { checkJsonSize, parseJson, printJson, sortedJson } from '../json.ts'
import { Place } from '../place.ts'
import { textToJson } from '../scalars.ts'
import { differentTypes, type Schema } from '../schema.ts'
import { jsonSchemaProblems } from './compatibility.ts'
import { parseRules } from './parser.ts'
import type { Rules } from './rules.ts'
import { Validator } from './validator.ts'

export class JsonSchema implements Schema {
  readonly type = 'JSON'
  readonly text: string
  readonly messages = []
  readonly #rules: Rules

  constructor(text: string, references: ReadonlyMap<string, string>, stored: boolean) {
    const root = Place.start('invalid-schema')
    const json = parseJson(text, root)
    this.#rules = parseRules(json, references, stored, root)
    this.text = printJson(json)
  }

  normalized(): string {
    return printJson(sortedJson(parseJson(this.text, Place.start('invalid-schema'))))
  }

  serialized(): string {
    return this.text
  }

  problemsReading(writer: Schema): string[] {
    return writer instanceof JsonSchema ? jsonSchemaProblems(this.#rules, writer.#rules) : differentTypes(this, writer)
  }

  /** It does not validate, because people need to see a record that breaks its schema. */
  decode(body: Uint8Array): string {
    checkJsonSize(body.length)
    const root = Place.start('invalid-data')
    return printJson(parseJson(textToJson(body, root), root))
  }

  encode(text: string): Uint8Array {
    const root = Place.start('invalid-data')
    const json = parseJson(text, root)
    const violation = new Validator().check(this.#rules, json, root)
    if (violation !== undefined) throw violation.place.error(violation.what)
    return Buffer.from(printJson(json))
  }
}
