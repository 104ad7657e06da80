// How the readers and writers of records get a schema, wherever the registry is.

import type { Schema, SchemaSource } from '../../schemas/schema.ts'

export type SchemaName =
  | { readonly id: number }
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
  /** Rejects with SchemaError. */
  parse(source: SchemaSource): Promise<Schema>
}

/** Characters of source text in a cache of parsed schemas. A parsed schema takes about twenty times its text. */
export const MAX_PARSED_SIZE = 4 * 1024 * 1024

export const parseStored = async (source: SchemaSource): Promise<Schema> =>
  (await import('../../schemas/parse.ts')).parseSchema(source, { stored: true })

/** In characters. */
export const sizeOfSource = ({ text, references = new Map() }: SchemaSource): number =>
  [...references.values()].reduce((size, referenced) => size + referenced.length, text.length)
