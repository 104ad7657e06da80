// Parses schemas together with their references, and keeps the stored ones that were parsed last.

import type { Host } from '../../host/host.ts'
import { MAX_REFERENCES } from '../../schemas/limits.ts'
import { parseSchema } from '../../schemas/parse.ts'
import { type Schema, SchemaError } from '../../schemas/schema.ts'
import { invalidSchema } from './errors.ts'
import type { SchemaContent, StoredSchema, StoredVersion } from './records.ts'
import type { RegistryState } from './state.ts'
import { nextTurn } from './turns.ts'

/** Characters of schemas and their references. A parsed schema takes about twenty times its text. */
const MAX_CACHED_SIZE = 2 * 1024 * 1024
const MIN_SIZE = 512

export interface Resolved {
  readonly name: string
  readonly schema: StoredVersion
}

/** The references and their own references, each after those that it needs. Throws RegistryError. */
export function referencesOf(state: RegistryState, content: SchemaContent): Resolved[] {
  const resolved: Resolved[] = []
  const seen = new Set<string>()
  const visit = ({ references }: SchemaContent): void => {
    for (const { name, subject, version } of references) {
      if (seen.has(name)) continue
      if (seen.add(name).size > MAX_REFERENCES) {
        throw invalidSchema(`Invalid schema: it has more than ${MAX_REFERENCES} references, with the indirect ones.`)
      }
      const schema = version === -1 ? state.versionsOf(subject).at(-1) : state.version(subject, version)
      if (schema === undefined) throw missingReference(subject, version)
      visit(schema)
      resolved.push({ name, schema })
    }
  }
  visit(content)
  return resolved
}

export const missingReference = (subject: string, version: number) =>
  invalidSchema(`Invalid schema: No schema reference found for subject "${subject}" and version ${version}`)

/** Turns the errors of the formats into the registry's. */
export function asInvalidSchema(error: unknown): never {
  throw error instanceof SchemaError ? invalidSchema(`Invalid schema: ${error.message}`) : error
}

export function textOf(schema: Schema, isNormalized: boolean): string {
  try {
    return isNormalized ? schema.normalized() : schema.text
  } catch (error) {
    return asInvalidSchema(error)
  }
}

export class Parser {
  readonly #host: Host
  /** The oldest first. */
  readonly #cache = new Map<StoredSchema, { readonly schema: Schema; readonly size: number }>()
  #cachedSize = 0
  /** Stored schemas whose text is known to be canonical. A subject may have more versions than the cache holds. */
  readonly #canonical = new WeakSet<StoredSchema>()

  constructor(host: Host) {
    this.#host = host
  }

  /** A schema that a client has sent. `isLenient` skips the checks that only new schemas must pass. */
  async given(state: RegistryState, content: SchemaContent, isLenient: boolean): Promise<Schema> {
    return await parse(content, referencesOf(state, content), isLenient)
  }

  /** The canonical or the normalized text of a stored schema. */
  async textOf(state: RegistryState, stored: StoredSchema, isNormalized: boolean): Promise<string> {
    if (!isNormalized && this.#canonical.has(stored)) return stored.schema
    return textOf(await this.stored(state, stored), isNormalized)
  }

  async stored(state: RegistryState, stored: StoredSchema): Promise<Schema> {
    const cached = this.#cache.get(stored)
    if (cached !== undefined) return cached.schema
    const references = referencesOf(state, stored)
    await nextTurn(this.#host)
    const schema = await parse(stored, references, true)
    if (schema.text === stored.schema) this.#canonical.add(stored)
    if (this.#cache.has(stored)) return schema
    const size = references.reduce((sum, one) => sum + one.schema.schema.length, stored.schema.length + MIN_SIZE)
    this.#cache.set(stored, { schema, size })
    this.#cachedSize += size
    for (const [oldest, entry] of this.#cache) {
      if (this.#cachedSize <= MAX_CACHED_SIZE) break
      this.#cache.delete(oldest)
      this.#cachedSize -= entry.size
    }
    return schema
  }
}

function parse({ schemaType, schema }: SchemaContent, resolved: readonly Resolved[], stored: boolean): Promise<Schema> {
  const references = new Map(resolved.map(({ name, schema }) => [name, schema.schema]))
  return parseSchema({ type: schemaType, text: schema, references }, { stored }).catch(asInvalidSchema)
}
