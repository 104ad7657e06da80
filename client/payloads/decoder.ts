// Decodes the keys and values of one read. What cannot be decoded gets a reason, and never ends the read.

import type { Clock } from '../../host/host.ts'
import { unframe } from '../../schemas/framing.ts'
import { type Schema, SchemaError, type SchemaType } from '../../schemas/schema.ts'
import type { ConsumedRecord } from '../records/record.ts'
import { BoundedCache } from '../registry/bounded-cache.ts'
import { RegistryError } from '../registry/registry-client.ts'
import { MAX_PARSED_SIZE, type SchemaFinder, sizeOfSource } from '../registry/schema-finder.ts'
import { type Part, type ReadFormat, schemaHeaderOf, type WriteFormat } from './formats.ts'
import { decodePlain, onOneLine, uuidOf } from './plain.ts'

export interface Readable {
  readonly format: WriteFormat
  /** JSON on one line, for the formats `json` and `schema`. */
  readonly text: string
  readonly schema?: { readonly id: number | null; readonly type: SchemaType }
}

/** An error is a clause such as "the value has 3 bytes, and a UUID has 16". */
export type Decoded = Readable | { readonly error: string }

/** A part has no member in `decoded` if it is null, or if `auto` leaves it as it is. */
export interface DecodedRecord extends ConsumedRecord {
  readonly decoded?: { readonly [Name in Part]?: Decoded | undefined }
}

export interface DecoderOptions {
  /** A part without a format is left as it is. */
  readonly formats: Readonly<Record<Part, ReadFormat | undefined>>
  /** Instead of a registry, a clause that says why there is none. */
  readonly schemas: SchemaFinder | string
  readonly clock: Clock
  /** A larger key or value is not decoded. */
  readonly maxSize?: number
}

type Reference = { readonly id: number } | { readonly guid: string }
type Loaded = { readonly id: number | null; readonly schema: Schema } | { readonly error: string }

/** A read that follows a topic tries the registry again after this time. */
const FAILURE_LIFETIME_MS = 10_000
const [GUID_MAGIC, GUID_END] = [1, 17]

export const readableOf = (decoded: Decoded | undefined): Readable | null =>
  decoded === undefined || 'error' in decoded ? null : decoded

export class Decoder {
  readonly #options: DecoderOptions
  readonly #loaded: BoundedCache<Loaded>

  constructor(options: DecoderOptions) {
    this.#options = options
    this.#loaded = new BoundedCache(options.clock, MAX_PARSED_SIZE)
  }

  async decode(record: ConsumedRecord): Promise<DecodedRecord> {
    return { ...record, decoded: { key: await this.#part(record, 'key'), value: await this.#part(record, 'value') } }
  }

  #part(record: ConsumedRecord, part: Part): Decoded | undefined | Promise<Decoded> {
    const { formats, maxSize = Number.POSITIVE_INFINITY } = this.#options
    const [format, bytes] = [formats[part], record[part]]
    if (bytes === null || format === undefined) return undefined
    const framed = format === 'auto' || format === 'schema' ? framingOf(record, part, bytes) : undefined
    if (format === 'auto' && framed === undefined) return undefined
    if (bytes.length > maxSize) return { error: `the ${part} has more than ${maxSize} bytes` }
    if (framed !== undefined) return this.#bySchema(part, framed.reference, framed.body)
    if (format === 'auto' || format === 'schema') return { error: `the ${part} names no schema` }
    const text = decodePlain(format, bytes)
    return typeof text === 'string' ? { format, text } : { error: `the ${part} ${text.error}` }
  }

  async #bySchema(part: Part, reference: Reference, body: Uint8Array): Promise<Decoded> {
    const name = `schema ${'id' in reference ? reference.id : reference.guid}`
    const loaded = this.#loaded.get(name) ?? (await this.#load(name, reference))
    if ('error' in loaded) return { error: `the ${part} names ${name}, but ${loaded.error}` }
    const { id, schema } = loaded
    try {
      return { format: 'schema', text: onOneLine(schema.decode(body)), schema: { id, type: schema.type } }
    } catch (error) {
      if (!(error instanceof SchemaError)) throw error
      return { error: `the ${part} cannot be read with ${name}: ${clauseOf(error)}` }
    }
  }

  async #load(name: string, reference: Reference): Promise<Loaded> {
    const { schemas } = this.#options
    if (typeof schemas === 'string') return { error: schemas }
    try {
      const { id, source } = await schemas.find(reference)
      const loaded = { id, schema: await schemas.parse(source) }
      this.#loaded.set(name, loaded, sizeOfSource(source))
      return loaded
    } catch (error) {
      const failure = { error: reasonOf(error) }
      this.#loaded.set(name, failure, failure.error.length, FAILURE_LIFETIME_MS)
      return failure
    }
  }
}

/** A header has the prefix that the data would have, or the byte 1 and a GUID. Protobuf's message indexes follow. */
function framingOf({ headers }: ConsumedRecord, part: Part, bytes: Uint8Array) {
  const name = schemaHeaderOf(part)
  const header = headers.findLast(({ key }) => key === name)?.value
  const whole = header?.length ? Buffer.concat([header, bytes]) : bytes
  if (header?.[0] === GUID_MAGIC && header.length >= GUID_END) {
    return { reference: { guid: uuidOf(header.subarray(1, GUID_END)) }, body: whole.subarray(GUID_END) }
  }
  const framed = unframe(whole)
  // Registries count from 1, and every small 64-bit integer would name the schema 0.
  return framed === undefined || framed.id === 0 ? undefined : { reference: { id: framed.id }, body: framed.body }
}

export const clauseOf = ({ message }: Error): string => message.replace(/\.$/, '')

/** Throws any other error on. */
function reasonOf(error: unknown): string {
  if (error instanceof SchemaError) return `that schema cannot be used: ${clauseOf(error)}`
  if (!(error instanceof RegistryError)) throw error
  if (error.reason === 'not-found') return 'the registry has no such schema, or none that you may read'
  return error.reason === 'refused' ? `the schema registry responds: ${clauseOf(error)}` : clauseOf(error)
}
