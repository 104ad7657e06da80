// A Protobuf schema behind the interface that all formats share.

import { decodeRecord, encodeRecord } from '../json.ts'
import { Place } from '../place.ts'
import { bytesToJson } from '../scalars.ts'
import { differentTypes, type Schema } from '../schema.ts'
import { protobufProblems } from './compatibility.ts'
import { decodeProtobuf } from './decoder.ts'
import { encodeProtobuf, recordTypes } from './encoder.ts'
import { loadProto } from './loader.ts'
import type { ProtoFile } from './model.ts'
import { printProto } from './printer.ts'
import { toDescriptor } from './to-descriptor.ts'

export class ProtobufSchema implements Schema {
  readonly type = 'PROTOBUF'
  readonly text: string
  readonly messages: readonly string[]
  readonly #file: ProtoFile

  constructor(text: string, references: ReadonlyMap<string, string>, stored: boolean) {
    this.#file = loadProto(text, references, stored)
    this.text = printProto(this.#file, false)
    this.messages = recordTypes(this.#file).map(({ fullName }) => fullName)
  }

  normalized(): string {
    return printProto(this.#file, true)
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

  encode(text: string, message?: string): Uint8Array {
    return encodeRecord(text, (json, root) => encodeProtobuf(this.#file, json, message, root))
  }
}
