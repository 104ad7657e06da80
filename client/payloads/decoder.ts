// Decodes the keys and values of one read. What cannot be decoded gets a reason, and never ends the read.

import type { Clock } from '../../host/host.ts'
import type { TimeBudget } from '../../host/scheduling/coroutines.ts'
import { unframe } from '../../schemas/framing.ts'
import { SchemaError, type SchemaSource, type SchemaType } from '../../schemas/schema.ts'
import type { ConsumedRecord } from '../records/record.ts'
import { BoundedCache } from '../registry/bounded-cache.ts'
import { RegistryError } from '../registry/registry-client.ts'
import { type SchemaFinder, sizeOfSource } from '../registry/schema-finder.ts'
import { type TaskRunner, WorkerUnavailable } from '../registry/schema-worker.ts'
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
  /** Ends a piece early, in a process that has other work. */
  readonly budget?: TimeBudget
  /** A larger key or value is not decoded. */
  readonly maxSize?: number
  /** A longer JSON text does not leave the worker. */
  readonly maxLength?: number
}

type Reference = { readonly id: number } | { readonly guid: string }
interface Usable {
  readonly id: number | null
  readonly source: SchemaSource
  readonly worker: TaskRunner
}
type Loaded = Usable | { readonly error: string }
type Parts = Record<Part, Decoded | undefined>

/** A key or value that awaits the worker. The result goes into `parts`, which belong to the record at `index`. */
interface Pending extends Usable {
  readonly index: number
  readonly parts: Parts
  readonly part: Part
  readonly name: string
  readonly body: Uint8Array
}

/** A read that follows a topic tries the registry again after this time. */
const FAILURE_LIFETIME_MS = 10_000
/** Characters of the schemas that one read remembers. */
const MAX_LOADED_SIZE = 4 * 1024 * 1024
/** One call takes no further record after any of these. */
const MAX_PIECE_RECORDS = 100
const MAX_PIECE_SIZE = 256 * 1024
const [GUID_MAGIC, GUID_END] = [1, 17]

export const readableOf = (decoded: Decoded | undefined): Readable | null =>
  decoded === undefined || 'error' in decoded ? null : decoded

export class Decoder {
  readonly #options: DecoderOptions
  readonly #loaded: BoundedCache<Loaded>

  constructor(options: DecoderOptions) {
    this.#options = options
    this.#loaded = new BoundedCache(options.clock, MAX_LOADED_SIZE)
  }

  /** Decodes a piece of the records that begins at `start` and has at least one, usually in one job of the worker. */
  async decodeSome(records: readonly ConsumedRecord[], start: number): Promise<DecodedRecord[]> {
    const piece: DecodedRecord[] = []
    let pending: Pending[] = []
    let size = 0
    for (const record of records.slice(start, start + MAX_PIECE_RECORDS)) {
      const parts: Parts = { key: undefined, value: undefined }
      for (const part of ['key', 'value'] as const) {
        size += record[part]?.length ?? 0
        const found = this.#withoutSchema(record, part)
        if (found === undefined || !('reference' in found)) {
          parts[part] = found
          continue
        }
        const { reference, body } = found
        const name = `schema ${'id' in reference ? reference.id : reference.guid}`
        const usedIn = `${record.topic}-${part}`
        const key = `${name} ${usedIn}`
        const loaded = this.#loaded.get(key) ?? (await this.#load(key, { ...reference, usedIn }))
        if ('error' in loaded) parts[part] = { error: `the ${part} names ${name}, but ${loaded.error}` }
        else pending.push({ ...loaded, index: piece.length, parts, part, name, body })
      }
      piece.push({ ...record, decoded: parts })
      if (size >= MAX_PIECE_SIZE || this.#options.budget?.isOver) break
    }
    if (pending.length > 0) pending = await decodeFirst(pending, this.#options.maxLength)
    // The job may have ended between a record's key and its value.
    const [next] = pending
    if (next?.part === 'value' && next.parts.key !== undefined) {
      await decodeFirst([next], this.#options.maxLength)
      return piece.slice(0, next.index + 1)
    }
    return piece.slice(0, next?.index)
  }

  /** Returns the framing if a schema is needed. */
  #withoutSchema(record: ConsumedRecord, part: Part): Decoded | { reference: Reference; body: Uint8Array } | undefined {
    const { formats, maxSize = Number.POSITIVE_INFINITY } = this.#options
    const [format, bytes] = [formats[part], record[part]]
    if (bytes === null || format === undefined) return undefined
    const framed = format === 'auto' || format === 'schema' ? framingOf(record, part, bytes) : undefined
    if (format === 'auto' && framed === undefined) return undefined
    if (bytes.length > maxSize) return { error: `the ${part} has more than ${maxSize} bytes` }
    if (framed !== undefined) return framed
    if (format === 'auto' || format === 'schema') return { error: `the ${part} names no schema` }
    const text = decodePlain(format, bytes)
    return typeof text === 'string' ? { format, text } : { error: `the ${part} ${text.error}` }
  }

  async #load(key: string, reference: Reference & { usedIn: string }): Promise<Loaded> {
    const { schemas } = this.#options
    if (typeof schemas === 'string') return { error: schemas }
    try {
      const { id, source } = await schemas.find(reference)
      const { worker } = schemas
      await worker.run({ kind: 'parse', schema: source })
      const loaded = { id, source, worker }
      this.#loaded.set(key, loaded, sizeOfSource(source))
      return loaded
    } catch (error) {
      const failure = { error: reasonOf(error) }
      this.#loaded.set(key, failure, failure.error.length, FAILURE_LIFETIME_MS)
      return failure
    }
  }
}

/** Decodes at least the first, and returns those that are left. */
async function decodeFirst(pending: readonly Pending[], maxLength: number | undefined): Promise<Pending[]> {
  const tasks = pending.map(({ source, body }) => ({ kind: 'decode' as const, schema: source, body, maxLength }))
  const results = await pending[0]!.worker.runSome(tasks).catch((error: unknown) => {
    if (!(error instanceof WorkerUnavailable)) throw error
    return tasks.map(() => error)
  })
  for (const [index, result] of results.entries()) {
    const { parts, part, name, id, source } = pending[index]!
    parts[part] =
      typeof result === 'string'
        ? { format: 'schema', text: onOneLine(result), schema: { id, type: source.type } }
        : { error: `the ${part} cannot be read with ${name}: ${clauseOf(result)}` }
  }
  return pending.slice(results.length)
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
  if (error instanceof WorkerUnavailable) return `that schema cannot be used now: ${clauseOf(error)}`
  if (error instanceof SchemaError) return `that schema cannot be used: ${clauseOf(error)}`
  if (!(error instanceof RegistryError)) throw error
  if (error.reason === 'not-found') return 'the registry has no such schema, or none that you may read'
  return error.reason === 'refused' ? `the schema registry responds: ${clauseOf(error)}` : clauseOf(error)
}
