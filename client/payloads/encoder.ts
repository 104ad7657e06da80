// Encodes the keys or values that a user has written as text.

import { frame } from '../../schemas/framing.ts'
import { parseSchema } from '../../schemas/parse.ts'
import { SchemaError } from '../../schemas/schema.ts'
import { invalidArgument } from '../errors.ts'
import { RegistryError } from '../registry/registry-client.ts'
import type { SchemaFinder } from '../registry/schema-finder.ts'
import { encodeInput } from '../registry/schema-tasks.ts'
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

/** Rejects with RegistryError, WorkerUnavailable, or ClientError of the kind `invalid`. */
export async function loadVersion(schemas: SchemaFinder, { subject, version: wanted }: SchemaChoice) {
  try {
    const { id, version, source } = await schemas.find({ subject, version: wanted ?? 'latest' })
    if (id === null || version === null) throw new RegistryError('refused', `the registry gives no id for ${subject}`)
    return { id, version, source, schema: await schemas.worker.run({ kind: 'parse', schema: source }) }
  } catch (error) {
    if (!(error instanceof SchemaError)) throw error
    throw invalidArgument(`the schema of ${subject} cannot be used: ${clauseOf(error)}`)
  }
}

/** Encodes one text in the worker. Rejects as `loadVersion` does. */
export async function encodeBySchema(schemas: SchemaFinder, part: Part, choice: SchemaChoice, text: string) {
  const { id, source, refuse } = await loadChoice(schemas, part, choice)
  return frame(
    id,
    await schemas.worker.run({ kind: 'encode', schema: source, text, message: choice.message }).catch(refuse),
  )
}

/** For a command, which encodes many texts on its own thread. Rejects as `loadVersion` does. */
export async function schemaEncoder(schemas: SchemaFinder, part: Part, choice: SchemaChoice): Promise<Encode> {
  const { id, source, refuse } = await loadChoice(schemas, part, choice)
  const schema = await parseSchema(source, { stored: true })
  return (text) => {
    try {
      return frame(id, encodeInput(schema, text, choice.message))
    } catch (error) {
      return refuse(error)
    }
  }
}

async function loadChoice(schemas: SchemaFinder, part: Part, choice: SchemaChoice) {
  const { id, version, source, schema } = await loadVersion(schemas, choice)
  const { subject, message } = choice
  const name = `version ${version} of ${subject}`
  if (message !== undefined && !schema.messages.includes(message)) {
    const known = schema.messages.length === 0 ? 'it is not a Protobuf schema' : `it has ${schema.messages.join(', ')}`
    throw invalidArgument(`${name} has no message ${message}; ${known}`)
  }
  const refuse = (error: unknown): never => {
    throw error instanceof SchemaError ? invalidArgument(`the ${part} does not fit ${name}: ${clauseOf(error)}`) : error
  }
  return { id, source, refuse }
}
