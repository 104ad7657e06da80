// The schema by which a message would be sent, and the responses for a registry's failures.

import { type Static, Type } from 'typebox'
import { ClientError } from '../../../../client/errors.ts'
import { clauseOf } from '../../../../client/payloads/decoder.ts'
import { loadVersion } from '../../../../client/payloads/encoder.ts'
import { RegistryError } from '../../../../client/registry/registry-client.ts'
import type { SchemaFinder } from '../../../../client/registry/schema-finder.ts'
import { WorkerUnavailable } from '../../../../client/registry/schema-worker.ts'
import { CommonError, invalid, unavailable } from '../../../errors.ts'
import { nullable } from '../values.ts'
import { SubjectName, SubjectSchema } from './schemas.ts'

export const SubjectQuery = Type.Object({ subject: SubjectName })
export const SubjectResponse = Type.Object({ schema: nullable(SubjectSchema) })

/** Most topics have no subject, so that is no error. */
export async function latestSchema(schemas: SchemaFinder, subject: string): Promise<Static<typeof SubjectResponse>> {
  try {
    const { id, version, schema } = await loadVersion(schemas, { subject })
    return { schema: { id, version, type: schema.type, text: schema.text, messages: [...schema.messages] } }
  } catch (error) {
    if (error instanceof RegistryError && error.reason === 'not-found') return { schema: null }
    throw refusalOf(error, 'The schema cannot be loaded')
  }
}

/** Returns any other error as it is. */
export function refusalOf(error: unknown, outcome: string): unknown {
  if (error instanceof ClientError && error.kind === 'invalid') return invalid(`${outcome}: ${clauseOf(error)}.`)
  if (error instanceof WorkerUnavailable) return unavailable(error.message)
  if (!(error instanceof RegistryError)) return error
  const message = `${outcome}: ${clauseOf(error)}.`
  if (error.reason === 'denied') return new CommonError('denied', message)
  return error.reason === 'unreachable' ? unavailable(message) : invalid(message)
}
