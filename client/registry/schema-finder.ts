// How the readers and writers of records get a schema, wherever the registry is.

import type { SchemaSource } from '../../schemas/schema.ts'
import type { TaskRunner } from './schema-worker.ts'

export type SchemaName =
  // `usedIn` is the subject of the record's topic, by which a registry finds the id's context.
  | { readonly id: number; readonly usedIn?: string }
  | { readonly guid: string }
  | { readonly subject: string; readonly version: number | 'latest' }

export interface FoundSchema {
  /** null if a registry gives none for a GUID. */
  readonly id: number | null
  /** null unless the schema was named by its subject. */
  readonly version: number | null
  readonly source: SchemaSource
}

export interface SchemaFinder {
  /** Rejects with RegistryError or SchemaError. */
  find(name: SchemaName): Promise<FoundSchema>
  readonly worker: TaskRunner
}

/** In characters. */
export const sizeOfSource = ({ text, references = new Map() }: SchemaSource): number =>
  [...references.values()].reduce((size, referenced) => size + referenced.length, text.length)
