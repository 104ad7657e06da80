// Records and topics for the tests of schema validation.

import { buildBatch } from '../../../protocol/records/builder.ts'
import { frame } from '../../../schemas/framing.ts'
import { parseSchema } from '../../../schemas/parse.ts'
import './client.ts'

await parseSchema({ type: 'PROTOBUF', text: 'syntax = "proto3";' })

export const IDS = { 'confluent.value.schema.validation': 'true' }
export const CONTENT = { 'milena.value.content.validation': 'true' }

/** The default body is the Avro int 1. */
export const framed = (id: number, body: Iterable<number> = [2]) => frame(id, Uint8Array.from(body))
export const text = (value: string) => Buffer.from(value)

/** A record is its value, or an object. */
export function batch(records, options = {}): Uint8Array {
  const whole = (one) => (one === null || one instanceof Uint8Array ? { key: null, value: one } : { key: null, ...one })
  return buildBatch({ timestamp: 1_767_225_600_000, records: records.map(whole), ...options })
}

export const indexesOf = ({ recordErrors }) => recordErrors.map(({ batchIndex }) => batchIndex)
