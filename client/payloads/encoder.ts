// Encodes the keys or values that a user has written as text.

import { frame } from '../../schemas/framing.ts'
import { SchemaError } from '../../schemas/schema.ts'
import { invalidArgument } from '../errors.ts'
import { RegistryError } from '../registry/registry-client.ts'
import type { SchemaFinder } from '../registry/schema-finder.ts'
import { clauseOf } from './decoder.ts'
import type { Part } from './formats.ts'

/** Throws ClientError of the kind `invalid`, which says what does not fit. */
export type Encode = (text: string) => Uint8Array

export interface SchemaChoice {
  readonly subject: string
  /** The default is the latest. */
  readonly version?: number | undefined
  /** The full name of a Protobuf message. The default is the schema's first. */
  readonly message?: string | undefined
}

/** Rejects with RegistryError, or with ClientError of the kind `invalid`. */
export async function loadVersion(schemas: SchemaFinder, { subject, version: wanted }: SchemaChoice) {
  try {
    const { id, version, source } = await schemas.find({ subject, version: wanted ?? 'latest' })
    if (id === null || version === null) throw new RegistryError('refused', `the registry gives no id for ${subject}`)
    return { id, version, schema: await schemas.parse(source) }
  } catch (error) {
    if (!(error instanceof SchemaError)) throw error
    throw invalidArgument(`the schema of ${subject} cannot be used: ${clauseOf(error)}`)
  }
}

/** Rejects as `loadVersion` does. */
export async function schemaEncoder(schemas: SchemaFinder, part: Part, choice: SchemaChoice): Promise<Encode> {
  const { id, version, schema } = await loadVersion(schemas, choice)
  const { subject, message } = choice
  const name = `version ${version} of ${subject}`
  if (message !== undefined && !schema.messages.includes(message)) {
    const known = schema.messages.length === 0 ? 'it is not a Protobuf schema' : `it has ${schema.messages.join(', ')}`
    throw invalidArgument(`${name} has no message ${message}; ${known}`)
  }
  const attempt = (json: string): Uint8Array | SchemaError => {
    try {
      return schema.encode(json, message)
    } catch (error) {
      if (error instanceof SchemaError) return error
      throw error
    }
  }
  return (text) => {
    const body = attempt(text)
    if (!(body instanceof SchemaError)) return frame(id, body)
    // Under the schema of a string, which many keys have, people write the text without quotes.
    const asString = /^\s*["[{]/.test(text) ? body : attempt(JSON.stringify(text))
    if (!(asString instanceof SchemaError)) return frame(id, asString)
    throw invalidArgument(`the ${part} does not fit ${name}: ${clauseOf(body)}`)
  }
}
