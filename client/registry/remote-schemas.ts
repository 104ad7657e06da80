// Looks up schemas with their references in a registry, over HTTP. It remembers responses and failures, so that a
// topic full of unknown ids does not flood the registry, and a registry that is down costs one timeout.

import type { Clock } from '../../host/host.ts'
import { contextOf, qualified } from '../../schemas/contexts.ts'
import { MAX_REFERENCES, MAX_TOTAL_SCHEMA_SIZE } from '../../schemas/limits.ts'
import { SCHEMA_TYPES, SchemaError } from '../../schemas/schema.ts'
import { BoundedCache } from './bounded-cache.ts'
import { type RegistryClient, RegistryError } from './registry-client.ts'
import type { FoundSchema, SchemaName } from './schema-finder.ts'
import type { Reference } from './subjects.ts'

/** Characters. */
const CACHE_SIZE = 8 * 1024 * 1024
/** An id keeps its schema, unless the registry is emptied, as in tests. */
const RESPONSE_LIFETIME_MS = 5 * 60_000
const FAILURE_LIFETIME_MS = 10_000

type IdName = Extract<SchemaName, { id: number }>

/** The registry is another program, so any member may be missing or of another type. */
type Body = Readonly<Record<string, unknown>> | null

export class RemoteSchemas {
  readonly #client: RegistryClient
  readonly #clock: Clock
  readonly #responses: BoundedCache<{ readonly body: unknown } | RegistryError>
  #outage: { readonly error: RegistryError; readonly untilMs: number } | null = null

  constructor(client: RegistryClient, clock: Clock) {
    this.#client = client
    this.#clock = clock
    this.#responses = new BoundedCache(clock, CACHE_SIZE)
  }

  /** Rejects with RegistryError or SchemaError, or with the reason of the signal. */
  async find(name: SchemaName, signal?: AbortSignal): Promise<FoundSchema> {
    const body = await ('subject' in name
      ? this.#call(versionPath(name), signal)
      : this.#cached('id' in name ? idPath(name) : `/schemas/guids/${name.guid}`, signal))
    const { id, version, type, text, references: pending } = this.#schemaIn(body)
    const references = new Map<string, string>()
    let size = text.length
    for (const reference of pending) {
      if (references.has(reference.name)) continue
      if (references.size === MAX_REFERENCES || size > MAX_TOTAL_SCHEMA_SIZE) {
        throw new SchemaError('limit', 'The schema has too many references, or they are too large.')
      }
      const referenced = this.#schemaIn(await this.#cached(`${versionPath(reference)}?deleted=true`, signal))
      references.set(reference.name, referenced.text)
      size += referenced.text.length
      pending.push(...referenced.references)
    }
    return { id: 'id' in name ? name.id : id, version, source: { type, text, references } }
  }

  /** The subjects in which a schema is registered. Rejects as `find` does. */
  async subjectsOf(name: Exclude<SchemaName, { subject: string }>, signal?: AbortSignal): Promise<string[]> {
    const byId = 'id' in name ? name : await this.#idOfGuid(name.guid, signal)
    const subjects = await this.#cached(idPath(byId, '/subjects', { deleted: 'true' }), signal)
    if (Array.isArray(subjects) && subjects.every((subject) => typeof subject === 'string')) return subjects
    throw this.#malformed()
  }

  async #idOfGuid(guid: string, signal: AbortSignal | undefined): Promise<IdName> {
    const { id, context } = this.#schemaIn(await this.#cached(`/schemas/guids/${guid}`, signal))
    if (id !== null) return { id, usedIn: context }
    const ids = await this.#cached(`/schemas/guids/${guid}/ids`, signal)
    const found = Array.isArray(ids) ? (ids.find((one) => (one?.context ?? '.') === '.') ?? ids[0]) : undefined
    if (Number.isInteger(found?.id)) return { id: found.id, usedIn: contextOf(`:${found.context}:`) }
    throw new RegistryError('not-found', 'Schema not found')
  }

  #schemaIn(body: unknown) {
    const { id, subject, version, schema: text, schemaType, references } = (body as Body) ?? {}
    const type = SCHEMA_TYPES.find((one) => one === (schemaType ?? 'AVRO'))
    const listed = references ?? []
    if (typeof text !== 'string' || type === undefined || !Array.isArray(listed)) throw this.#malformed()
    if (listed.length > MAX_REFERENCES) throw new SchemaError('limit', 'The schema has too many references.')
    if (!listed.every(isReference)) throw this.#malformed()
    const integerOf = (value: unknown) => (typeof value === 'number' && value === (value | 0) ? value : null)
    const context = typeof subject === 'string' ? contextOf(subject) : ''
    const inContext = listed.map((one) => ({ ...one, subject: qualified(one.subject, context) }))
    return { id: integerOf(id), context, version: integerOf(version), type, text, references: inContext }
  }

  #malformed(): RegistryError {
    return new RegistryError('unreachable', `the schema registry at ${this.#client.url} sent a malformed response`)
  }

  async #cached(path: string, signal: AbortSignal | undefined): Promise<unknown> {
    const known = this.#responses.get(path)
    if (known instanceof RegistryError) throw known
    if (known !== undefined) return known.body
    try {
      const body = await this.#call(path, signal)
      this.#responses.set(path, { body }, JSON.stringify(body).length, RESPONSE_LIFETIME_MS)
      return body
    } catch (error) {
      const isResponse = error instanceof RegistryError && error.reason !== 'unreachable'
      if (isResponse) this.#responses.set(path, error, error.message.length, FAILURE_LIFETIME_MS)
      throw error
    }
  }

  async #call(path: string, signal: AbortSignal | undefined): Promise<unknown> {
    if (this.#outage !== null && this.#clock.monotonic() < this.#outage.untilMs) throw this.#outage.error
    try {
      return await this.#client.call('GET', path, { signal })
    } catch (error) {
      if (error instanceof RegistryError && error.reason === 'unreachable') {
        this.#outage = { error, untilMs: this.#clock.monotonic() + FAILURE_LIFETIME_MS }
      }
      throw error
    }
  }
}

const isReference = (one: Body): one is Body & Reference =>
  typeof one?.['name'] === 'string' && typeof one['subject'] === 'string' && Number.isInteger(one['version'])

function idPath({ id, usedIn }: IdName, rest = '', query: Record<string, string> = {}): string {
  const search = String(new URLSearchParams({ ...query, ...(usedIn && { subject: usedIn }) }))
  return `/schemas/ids/${id}${rest}${search && `?${search}`}`
}

function versionPath({ subject, version }: { readonly subject: string; readonly version: number | 'latest' }): string {
  // A URL takes these for steps between directories, however they are encoded.
  if (/^\.{0,2}$/.test(subject)) throw new RegistryError('not-found', `Subject '${subject}' not found.`)
  return `/subjects/${encodeURIComponent(subject.toWellFormed())}/versions/${version}`
}
