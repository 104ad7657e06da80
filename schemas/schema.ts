// What the registry, the console and the command line know of a schema, whatever its format.

export const SCHEMA_TYPES = ['AVRO', 'PROTOBUF', 'JSON'] as const
export type SchemaType = (typeof SCHEMA_TYPES)[number]

export interface SchemaSource {
  readonly type: SchemaType
  /** For Protobuf, either .proto text or a FileDescriptorProto in base64. */
  readonly text: string
  /** The texts of all references by name, including the references of references, in any order. */
  readonly references?: ReadonlyMap<string, string>
}

/** Every method does a bounded amount of work (see limits.ts), and throws a SchemaError for bad input. */
export interface Schema {
  readonly type: SchemaType
  /** The canonical text, which a registry stores. */
  readonly text: string
  /** For Protobuf, the full names of the messages that `encode` can write, the default first. Otherwise empty. */
  readonly messages: readonly string[]
  /** The canonical text, with everything sorted whose order has no meaning. `isRequested`: by the schema's sender. */
  normalized(isRequested?: boolean): string
  /** Equal for all forms of one schema, with its references resolved. */
  fingerprint(): string
  /** For Protobuf, the FileDescriptorProto in base64. Otherwise the canonical text. */
  serialized(): string
  /** Why this schema cannot read what `writer` wrote. Each sentence starts with the path of the field at fault. */
  problemsReading(writer: Schema): string[]
  /** Turns what follows a record's schema id into compact JSON text. */
  decode(body: Uint8Array): string
  /** Throws unless what follows a record's schema id is a value of this schema. */
  validate(body: Uint8Array): void
  /**
   * The names from which serializers make a subject: of the Avro type, the JSON Schema's title, or each Protobuf
   * message. A message's key is its indexes, joined by commas. The other key is empty.
   */
  recordNames(): Map<string, string>
  /** The reverse of `decode`. It takes text because JSON.parse would round 64-bit integers. */
  encode(json: string, message?: string): Uint8Array
}

export type SchemaErrorReason = 'invalid-schema' | 'invalid-data' | 'limit'

export class SchemaError extends Error {
  override readonly name = 'SchemaError'
  readonly reason: SchemaErrorReason

  constructor(reason: SchemaErrorReason, message: string) {
    super(message)
    this.reason = reason
  }
}

export function differentTypes(reader: Schema, writer: Schema): string[] {
  return [`The reader's schema type is ${reader.type}, and the writer's is ${writer.type}.`]
}
