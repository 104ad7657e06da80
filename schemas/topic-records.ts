// The records of the registry's topic, in the format that other registries read and write (docs/reference/formats.md).
// Keys and values are JSON. Compaction compares the bytes of keys, so their members have a fixed order.

import { hash } from 'node:crypto'
import { SCHEMA_TYPES, type SchemaType } from './schema.ts'

/** Ids and versions are 32-bit integers. */
export const MAX_ID = 2 ** 31 - 1
/** Other registries skip every NOOP record. The subject keeps their own NOOP records from replacing this one. */
const HIGHEST_ID_SUBJECT = '_milena_highest_id'

export type Members = Readonly<Record<string, unknown>>

export interface Reference {
  readonly name: string
  readonly subject: string
  readonly version: number
}

/** What makes two schemas identical. The registry stores `metadata` and `ruleSet` for clients, which interpret them. */
export interface SchemaContent {
  readonly schemaType: SchemaType
  readonly schema: string
  readonly references: readonly Reference[]
  readonly metadata?: unknown
  readonly ruleSet?: unknown
}

export interface StoredSchema extends SchemaContent {
  readonly id: number
  readonly guid: string
}

export interface StoredVersion extends StoredSchema {
  readonly subject: string
  readonly version: number
  readonly deleted: boolean
  /** Of the content. */
  readonly digest: string
}

export interface TopicRecord {
  readonly key: string
  /** null: a tombstone. */
  readonly value: string | null
}

export type SettingKind = 'CONFIG' | 'MODE'

/** A null `members` stands for a tombstone, and a null `subject` for the whole registry. */
export type Event =
  | { kind: 'SCHEMA'; subject: string; version: number; stored: StoredVersion | null; members: Members | null }
  | { kind: SettingKind; subject: string | null; members: Members | null }
  | { kind: 'DELETE_SUBJECT'; subject: string; version: number }
  | { kind: 'HIGHEST_ID'; id: number }
  | { kind: 'OTHER_FORMAT'; subject: string; version: number; id: number }
  | { kind: 'OTHER_CONTEXT'; subject: string }
  | { kind: 'OTHER' | 'MALFORMED' }

const record = (key: Members, value: Members | null): TopicRecord => ({
  key: JSON.stringify(key),
  value: value && JSON.stringify(value),
})

export const schemaRecord = (subject: string, version: number, members: Members | null) =>
  record({ keytype: 'SCHEMA', subject, version, magic: 1 }, members)

export const settingRecord = (keytype: SettingKind, subject: string | null, members: Members | null) =>
  record({ keytype, subject, magic: 0 }, members)

/** Soft-deletes the versions up to `version`. A null removes that record, and restores nothing. */
export const deleteSubjectRecord = (subject: string, version: number | null) =>
  record({ keytype: 'DELETE_SUBJECT', subject, magic: 0 }, version === null ? null : { subject, version })

/** Keeps the ids of permanently deleted schemas from being issued again once compaction has removed them. */
export const highestIdRecord = (highestId: number) =>
  record({ keytype: 'NOOP', subject: HIGHEST_ID_SUBJECT, magic: 0 }, { version: 1, highestId })

/** The members of a record's value, and of a response, that describe a schema. Defaults are left out. */
export function contentMembers({ schemaType, references, metadata, ruleSet, schema }: SchemaContent) {
  return {
    schemaType: schemaType === 'AVRO' ? undefined : schemaType,
    references: references.length === 0 ? undefined : references,
    metadata,
    ruleSet,
    schema,
  }
}

/** A hash of all the content, in the form of a UUID. */
export function digestOf({ schemaType, schema, references, metadata, ruleSet }: SchemaContent): string {
  return uuidOf(hash('sha256', JSON.stringify([schemaType, references, metadata, ruleSet]) + schema))
}

/**
 * The GUID of a schema whose record names none. Records can carry it in place of the id. For a schema that is only a
 * text, Confluent's registry gives the same one, so such records stay readable when a topic changes hands.
 */
export function guidOf({ schema, references, metadata, ruleSet }: SchemaContent, digest: string): string {
  const isOnlyText = references.length === 0 && metadata === undefined && ruleSet === undefined
  return isOnlyText ? uuidOf(hash('md5', schema)) : digest
}

const uuidOf = (hex: string): string =>
  `${hex.slice(0, 8)}-${hex.slice(8, 12)}-${hex.slice(12, 16)}-${hex.slice(16, 20)}-${hex.slice(20, 32)}`

/** Each context has ids of its own, which would be mistaken for those of the default context. */
export const isInOtherContext = (subject: string): boolean => /^:\.[^:]+:/.test(subject)

export function eventOf({ key: keyText, value }: TopicRecord): Event {
  const key = objectOf(keyText)
  const members = value === null ? null : objectOf(value)
  if (key === null) return { kind: 'MALFORMED' }
  const { keytype: kind, subject = null, version } = key
  if (kind === 'NOOP' && subject === HIGHEST_ID_SUBJECT && isId(members?.['highestId'])) {
    return { kind: 'HIGHEST_ID', id: members['highestId'] }
  }
  if (kind !== 'SCHEMA' && kind !== 'CONFIG' && kind !== 'MODE' && kind !== 'DELETE_SUBJECT') return { kind: 'OTHER' }
  if ((value !== null && members === null) || (subject !== null && typeof subject !== 'string')) {
    return { kind: 'MALFORMED' }
  }
  if (subject !== null && isInOtherContext(subject)) return { kind: 'OTHER_CONTEXT', subject }
  if (kind === 'CONFIG' || kind === 'MODE') return { kind, subject, members }
  if (subject === null) return { kind: 'MALFORMED' }
  if (kind === 'DELETE_SUBJECT') {
    if (members === null) return { kind: 'OTHER' }
    return isId(members['version']) ? { kind, subject, version: members['version'] } : { kind: 'MALFORMED' }
  }
  if (!isId(version)) return { kind: 'MALFORMED' }
  const stored = members && versionOf(subject, version, members)
  if (members === null || stored !== null) return { kind, subject, version, stored, members }
  // Other registries have plug-ins for further formats, and records in use carry the ids of those schemas.
  const { id, schema } = members
  return isId(id) && typeof schema === 'string' ? { kind: 'OTHER_FORMAT', subject, version, id } : { kind: 'MALFORMED' }
}

function versionOf(subject: string, version: number, members: Members): StoredVersion | null {
  const { id, schema, guid, deleted } = members
  const schemaType = SCHEMA_TYPES.find((type) => type === (members['schemaType'] ?? 'AVRO'))
  const listed = members['references'] ?? []
  if (!isId(id) || typeof schema !== 'string' || schemaType === undefined) return null
  if (!Array.isArray(listed) || !listed.every(isReference)) return null
  const references = listed.map(({ name, subject, version }) => ({ name, subject, version }))
  const [metadata, ruleSet] = [members['metadata'] ?? undefined, members['ruleSet'] ?? undefined]
  const content = { schemaType, schema, references, metadata, ruleSet }
  const digest = digestOf(content)
  return {
    subject,
    version,
    id,
    guid: typeof guid === 'string' ? guid : guidOf(content, digest),
    digest,
    schemaType,
    schema,
    references,
    metadata,
    ruleSet,
    deleted: deleted === true,
  }
}

const isId = (value: unknown): value is number =>
  typeof value === 'number' && Number.isInteger(value) && value >= 0 && value <= MAX_ID

const isObject = (value: unknown): value is Members =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

const isReference = (value: unknown): value is Reference =>
  isObject(value) &&
  typeof value['name'] === 'string' &&
  typeof value['subject'] === 'string' &&
  Number.isInteger(value['version'])

/** Deeper values would overflow the stack when they are written again. */
const MAX_DEPTH = 64

function objectOf(text: string): Members | null {
  try {
    const value: unknown = JSON.parse(text)
    return isObject(value) && isWithinDepth(value, MAX_DEPTH) ? value : null
  } catch (error) {
    if (error instanceof SyntaxError) return null
    throw error
  }
}

const isWithinDepth = (value: unknown, depth: number): boolean =>
  typeof value !== 'object' ||
  value === null ||
  (depth > 0 && Object.values(value).every((member) => isWithinDepth(member, depth - 1)))
