// An Avro schema behind the interface that all formats share.

import { fingerprintOf } from '../fingerprint.ts'
import { decodeRecord, encodeRecord, validateRecord } from '../json.ts'
import { differentTypes, type Schema } from '../schema.ts'
import { avroProblems } from './compatibility.ts'
import { decodeAvro } from './decoder.ts'
import { encodeAvro } from './encoder.ts'
import { parseAvro } from './parser.ts'
import { avroParts, printAvro } from './printer.ts'
import type { AvroType } from './types.ts'
import { validateAvro } from './validator.ts'

export class AvroSchema implements Schema {
  readonly type = 'AVRO'
  readonly text: string
  readonly messages = []
  readonly #root: AvroType

  constructor(text: string, references: ReadonlyMap<string, string>, stored: boolean) {
    this.#root = parseAvro(text, references, stored)
    this.text = printAvro(this.#root, false)
  }

  normalized(): string {
    return printAvro(this.#root, true)
  }

  fingerprint(): string {
    return fingerprintOf(this.type, avroParts(this.#root))
  }

  serialized(): string {
    return this.text
  }

  problemsReading(writer: Schema): string[] {
    return writer instanceof AvroSchema ? avroProblems(this.#root, writer.#root) : differentTypes(this, writer)
  }

  decode(body: Uint8Array): string {
    return decodeRecord(body, (root) => decodeAvro(this.#root, body, root))
  }

  validate(body: Uint8Array): void {
    validateRecord(body, (root) => validateAvro(this.#root, body, root))
  }

  recordNames(): Map<string, string> {
    return new Map('fullName' in this.#root ? [['', this.#root.fullName]] : [])
  }

  encode(text: string): Uint8Array {
    return encodeRecord(text, (json, root) => encodeAvro(this.#root, json, root))
  }
}
