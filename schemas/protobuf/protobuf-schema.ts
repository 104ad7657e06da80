// A Protobuf schema behind the interface that all formats share.

import { fingerprintOf } from '../fingerprint.ts'
import { decodeRecord, encodeRecord, validateRecord } from '../json.ts'
import { Place } from '../place.ts'
import { bytesToJson } from '../scalars.ts'
import { differentTypes, type Schema } from '../schema.ts'
import { builtInFile } from './built-in.ts'
import { canonicalOptions } from './canonical-options.ts'
import { protobufProblems } from './compatibility.ts'
import { decodeProtobuf } from './decoder.ts'
import { encodeProtobuf, recordTypes } from './encoder.ts'
import { isBase64, loadProto } from './loader.ts'
import type { Message, ProtoFile } from './model.ts'
import { withoutPlaceholders } from './numbering.ts'
import { printProto } from './printer.ts'
import { toDescriptor } from './to-descriptor.ts'
import { ProtobufValidator } from './validator.ts'

export class ProtobufSchema implements Schema {
  readonly type = 'PROTOBUF'
  readonly text: string
  readonly messages: readonly string[]
  readonly #file: ProtoFile
  readonly #imported = new Map<string, ProtoFile>()
  readonly #isDescriptor: boolean
  #validator: ProtobufValidator | undefined

  constructor(text: string, references: ReadonlyMap<string, string>, stored: boolean) {
    this.#file = loadProto(text, references, stored, this.#imported)
    this.#isDescriptor = isBase64(text)
    this.text = printProto(this.#file)
    this.messages = recordTypes(this.#file).map(({ fullName }) => fullName)
  }

  /** Java's serializer, which sends text, counts no map entries when it asks for normalization. The others still do. */
  normalized(isRequested = false): string {
    return printProto(this.#file, { normalize: true, renumber: isRequested && !this.#isDescriptor })
  }

  /** Serializers differ in whether they send the standard files, and in their versions, so those count by name. */
  fingerprint(): string {
    const root = Place.start('invalid-schema')
    const print = (file: ProtoFile) => printProto(file, { normalize: true, canonical: canonicalOptions(file, root) })
    const imported = [...this.#imported].filter(([path]) => builtInFile(path) === undefined)
    const texts = new Map(imported.map(([path, file]) => [path, withoutPlaceholders(print(file))]))
    return fingerprintOf(this.type, [print(this.#file), texts])
  }

  serialized(): string {
    return bytesToJson(toDescriptor(this.#file, Place.start('invalid-schema')))
  }

  problemsReading(writer: Schema): string[] {
    return writer instanceof ProtobufSchema ? protobufProblems(this.#file, writer.#file) : differentTypes(this, writer)
  }

  decode(body: Uint8Array): string {
    return decodeRecord(body, (root) => decodeProtobuf(this.#file, body, root))
  }

  validate(body: Uint8Array): void {
    this.#validator ??= new ProtobufValidator(this.#file, this.#imported.values())
    const validator = this.#validator
    validateRecord(body, (root) => validator.check(body, root))
  }

  recordNames(): Map<string, string> {
    const entries = (messages: readonly Message[], prefix: string): [string, string][] =>
      messages.flatMap((one, index) => [[prefix + index, one.fullName], ...entries(one.messages, `${prefix}${index},`)])
    return new Map(entries(this.#file.messages, ''))
  }

  encode(text: string, message?: string): Uint8Array {
    return encodeRecord(text, (json, root) => encodeProtobuf(this.#file, json, message, root))
  }
}
