// The way into this folder: checks a schema's size, and loads the code of its format on first use.

import { MAX_REFERENCES, MAX_SCHEMA_SIZE, MAX_TOTAL_SCHEMA_SIZE } from './limits.ts'
import { type Schema, SchemaError, type SchemaSource } from './schema.ts'

const FORMATS = {
  AVRO: async () => (await import('./avro/avro-schema.ts')).AvroSchema,
  PROTOBUF: async () => (await import('./protobuf/protobuf-schema.ts')).ProtobufSchema,
  JSON: async () => (await import('./json-schema/json-schema.ts')).JsonSchema,
}

/**
 * `stored` is for a schema that a registry has already accepted. It skips the checks that are not needed to read and
 * compare the schema, since another registry may have been more lenient.
 */
export async function parseSchema(source: SchemaSource, { stored = false } = {}): Promise<Schema> {
  const { type, text, references = new Map<string, string>() } = source
  checkSizes(text, references)
  const schema = new (await FORMATS[type]())(text, references, stored)
  // The canonical text is what gets stored, and it must be possible to parse it again.
  if (!stored) checkSizes(schema.text, references)
  return schema
}

function checkSizes(text: string, references: ReadonlyMap<string, string>): void {
  if (text.length > MAX_SCHEMA_SIZE) {
    throw new SchemaError('limit', `The schema has more than ${MAX_SCHEMA_SIZE} characters.`)
  }
  if (references.size > MAX_REFERENCES) {
    throw new SchemaError('limit', `The schema has more than ${MAX_REFERENCES} references.`)
  }
  let size = text.length
  for (const [name, referenced] of references) size += name.length + referenced.length
  if (size > MAX_TOTAL_SCHEMA_SIZE) {
    throw new SchemaError('limit', `The schema and its references have more than ${MAX_TOTAL_SCHEMA_SIZE} characters.`)
  }
}
