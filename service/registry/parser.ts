// Has the node's worker parse and compare schemas, together with their references.

import type { Results, Task, TaskSchema } from '../../client/registry/schema-tasks.ts'
import { type TaskRunner, WorkerUnavailable } from '../../client/registry/schema-worker.ts'
import { subjectIn } from '../../schemas/contexts.ts'
import { MAX_REFERENCES } from '../../schemas/limits.ts'
import { SchemaError } from '../../schemas/schema.ts'
import type { SchemaContent, StoredSchema, StoredVersion } from '../../schemas/topic-records.ts'
import { unavailable } from '../errors.ts'
import { invalidSchema, RegistryError } from './errors.ts'
import type { RegistryState } from './state.ts'

export interface Resolved {
  readonly name: string
  readonly schema: StoredVersion
}

export type Content = SchemaContent & Pick<StoredSchema, 'context'>

/** The references and their own references, each after those that it needs. Throws RegistryError. */
export function referencesOf(state: RegistryState, content: Content): Resolved[] {
  const resolved: Resolved[] = []
  const seen = new Set<string>()
  const visit = ({ references, context }: Content): void => {
    for (const { name, subject: written, version } of references) {
      const subject = subjectIn(written, context)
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
export function sourceOf(state: RegistryState, content: Content, isNew = false): TaskSchema {
  const references = new Map(referencesOf(state, content).map(({ name, schema }) => [name, schema.schema]))
  return { type: content.schemaType, text: content.schema, references, isNew }
}

/** Changes if a reference comes to mean another schema. Throws RegistryError. */
export const resolutionOf = (state: RegistryState, content: Content): string =>
  JSON.stringify(referencesOf(state, content).map(({ name, schema }) => [name, schema.version, schema.digest]))

/** A subject may have more versions than the worker caches, and each is compared with every submitted schema. */
const fingerprints = new WeakMap<Content, { readonly resolution: string; readonly result: Promise<string> }>()

/** Its methods reject with RegistryError, or with CommonError if the worker is unavailable. */
export class Parser {
  readonly #worker: TaskRunner

  constructor(worker: TaskRunner) {
    this.#worker = worker
  }

  async canonical(schema: TaskSchema): Promise<string> {
    return (await this.#run({ kind: 'parse', schema })).text
  }

  normalized(schema: TaskSchema, isRequested: boolean): Promise<string> {
    return this.#run({ kind: 'normalize', schema, isRequested })
  }

  /** null for a schema that cannot be parsed, or whose references are missing. */
  async fingerprint(state: RegistryState, content: Content): Promise<string | null> {
    try {
      const resolution = resolutionOf(state, content)
      let known = fingerprints.get(content)
      if (known?.resolution !== resolution) {
        known = { resolution, result: this.#run({ kind: 'fingerprint', schema: sourceOf(state, content) }) }
        fingerprints.set(content, known)
      }
      return await known.result
    } catch (error) {
      if (error instanceof RegistryError) return null
      fingerprints.delete(content)
      throw error
    }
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
