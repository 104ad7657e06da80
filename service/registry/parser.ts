// Has the node's worker parse and compare schemas, together with their references.

import type { Results, Task, TaskSchema } from '../../client/registry/schema-tasks.ts'
import { type SchemaWorker, WorkerUnavailable } from '../../client/registry/schema-worker.ts'
import { MAX_REFERENCES } from '../../schemas/limits.ts'
import { SchemaError } from '../../schemas/schema.ts'
import type { SchemaContent, StoredSchema, StoredVersion } from '../../schemas/topic-records.ts'
import { unavailable } from '../errors.ts'
import { invalidSchema } from './errors.ts'
import type { RegistryState } from './state.ts'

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

/** Throws RegistryError. `isNew` applies the checks that only new schemas must pass. */
export function sourceOf(state: RegistryState, content: SchemaContent, isNew = false): TaskSchema {
  const references = new Map(referencesOf(state, content).map(({ name, schema }) => [name, schema.schema]))
  return { type: content.schemaType, text: content.schema, references, isNew }
}

/** Its methods reject with RegistryError, or with CommonError if the worker is unavailable. */
export class Parser {
  readonly #worker: SchemaWorker
  /** Stored schemas whose text is known to be canonical. A subject may have more versions than the worker caches. */
  readonly #canonical = new WeakSet<StoredSchema>()

  constructor(worker: SchemaWorker) {
    this.#worker = worker
  }

  /** The canonical or the normalized text. */
  async textOf(schema: TaskSchema, isNormalized: boolean): Promise<string> {
    if (isNormalized) return await this.#run({ kind: 'normalize', schema })
    return (await this.#run({ kind: 'parse', schema })).text
  }

  async storedTextOf(state: RegistryState, stored: StoredSchema, isNormalized: boolean): Promise<string> {
    if (!isNormalized && this.#canonical.has(stored)) return stored.schema
    const text = await this.textOf(sourceOf(state, stored), isNormalized)
    if (!isNormalized && text === stored.schema) this.#canonical.add(stored)
    return text
  }

  async serialized(state: RegistryState, stored: StoredSchema): Promise<string> {
    return await this.#run({ kind: 'serialize', schema: sourceOf(state, stored) })
  }

  problems(reader: TaskSchema, writer: TaskSchema): Promise<string[]> {
    return this.#run({ kind: 'compare', schema: reader, writer })
  }

  async #run<Given extends Task>(task: Given): Promise<Results[Given['kind']]> {
    try {
      return await this.#worker.run(task)
    } catch (error) {
      if (error instanceof WorkerUnavailable) throw unavailable(error.message)
      throw error instanceof SchemaError ? invalidSchema(`Invalid schema: ${error.message}`) : error
    }
  }
}
