// The records of the registry's topic, in the format that other registries read and write.
// Keys and values are JSON. Compaction compares the bytes of keys, so their members have a fixed order.

import { createHash, hash } from 'node:crypto'
import { contextOf, qualified, subjectIn } from './contexts.ts'
import { type Contract, hashedText, isObject, type Members } from './contracts.ts'
import { SCHEMA_TYPES, type SchemaType } from './schema.ts'

/** Ids and versions are 32-bit integers. */
export const MAX_ID = 2 ** 31 - 1
const ID_GAP = 1_000_000

/** The last id to skip if higher ones may be in use. Near the end of the range, half of the rest stay usable. */
export const withIdGap = (highestId: number): number =>
  highestId + Math.min(ID_GAP, Math.floor((MAX_ID - highestId) / 2))
/** Other registries skip every NOOP record. The subject keeps their own NOOP records from replacing this one. */
const HIGHEST_ID_SUBJECT = '_milena_highest_id'

export interface Reference {
  readonly name: string
  readonly subject: string
  readonly version: number
}

export interface SchemaContent extends Contract {
  readonly schemaType: SchemaType
  readonly schema: string
  readonly references: readonly Reference[]
}

export interface StoredSchema extends SchemaContent {
  /** The id and the subjects of the references belong to it. */
  readonly context: string
  readonly id: number
  readonly guid: string
  /** The timestamp of its record, once that has been read. */
  timestampMs?: number
}

export interface StoredVersion extends StoredSchema {
  readonly subject: string
  readonly version: number
  readonly deleted: boolean
  /** Of the content. */
  readonly digest: string
  /** All that clients may have been given as its GUID. The digest is always one of them. */
  readonly hashes: readonly string[]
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
  | { kind: 'OTHER_FORMAT'; subject: string; version: number; id: number; format: string; deleted: boolean }
  | { kind: 'ASSOC'; subject: string | null; members: Members | null }
  | { kind: 'UNKNOWN'; keytype: unknown }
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

/** No context issues an id up to this one, also when compaction has removed the schemas that had them. */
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

/** The references, with subjects that mean the same outside the context. */
export const referencesIn = ({ references }: SchemaContent, context: string): Reference[] =>
  references.map((one) => ({ ...one, subject: qualified(one.subject, context) }))

/** A hash of all the content as it is stored, in the form of a UUID. */
export function digestOf(content: SchemaContent, context: string): string {
  const { schemaType, schema, metadata, ruleSet } = content
  return uuidOf(
    hash('sha256', JSON.stringify([schemaType, referencesIn(content, context), metadata, ruleSet]) + schema),
  )
}

/** Records can carry a GUID in place of the id. Confluent's registry derives the same one, and does not store it. */
export function guidOf(content: SchemaContent): string {
  if (isOnlyText(content)) return uuidOf(hash('md5', content.schema))
  const md5 = createHash('md5').update(content.schema)
  for (const { name, subject, version } of content.references) {
    md5.update(name + subject).update(Uint8Array.of(version >> 24, version >> 16, version >> 8, version))
  }
  return uuidOf(md5.update(hashedText(content)).digest('hex'))
}

/** For any other schema, an earlier release takes the digest as the GUID unless the record names one. */
export const isOnlyText = ({ references, metadata, ruleSet }: SchemaContent): boolean =>
  references.length === 0 && metadata === undefined && ruleSet === undefined

const uuidOf = (hex: string): string =>
  `${hex.slice(0, 8)}-${hex.slice(8, 12)}-${hex.slice(12, 16)}-${hex.slice(16, 20)}-${hex.slice(20, 32)}`

/** A context exists by its subjects. CLEAR_SUBJECT lets a registry forget soft-deleted versions, which do no harm. */
const NEEDLESS_TYPES: readonly unknown[] = ['NOOP', 'CONTEXT', 'CLEAR_SUBJECT']

/** `isOwn`: a Milena node has written the record. */
export function eventOf(record: TopicRecord, isOwn = false): Event {
  const key = objectOf(record.key)
  if (key === null) return { kind: 'MALFORMED' }
  const { keytype: kind, subject = null, version } = key
  const isRedpanda = key['seq'] !== undefined
  // Redpanda takes an empty value for a tombstone.
  const value = isRedpanda && record.value === '' ? null : record.value
  const members = value === null ? null : objectOf(value)
  if (kind === 'NOOP' && subject === HIGHEST_ID_SUBJECT && isId(members?.['highestId'])) {
    return { kind: 'HIGHEST_ID', id: members['highestId'] }
  }
  if (kind === 'ASSOC') {
    if (value === null) return { kind, subject: null, members: null }
    const { subject: associated, resourceName } = members ?? {}
    if (typeof associated === 'string' && typeof resourceName === 'string')
      return { kind, subject: associated, members }
  }
  if (kind !== 'SCHEMA' && kind !== 'CONFIG' && kind !== 'MODE' && kind !== 'DELETE_SUBJECT') {
    return NEEDLESS_TYPES.includes(kind) ? { kind: 'OTHER' } : { kind: 'UNKNOWN', keytype: kind }
  }
  if ((value !== null && members === null) || (subject !== null && typeof subject !== 'string')) {
    return { kind: 'MALFORMED' }
  }
  if (kind === 'CONFIG' || kind === 'MODE') {
    // For Redpanda, an empty subject is the default context.
    return { kind, subject: isRedpanda ? subjectIn(subject ?? '', '') || null : subject, members }
  }
  if (subject === null) return { kind: 'MALFORMED' }
  if (kind === 'DELETE_SUBJECT') {
    if (members === null) return { kind: 'OTHER' }
    // Redpanda deletes all versions, and only its early releases name one. A copy may have dropped `seq` from the key.
    const last = isRedpanda ? MAX_ID : (members['version'] ?? MAX_ID)
    return isId(last) ? { kind, subject, version: last } : { kind: 'MALFORMED' }
  }
  if (!isId(version)) return { kind: 'MALFORMED' }
  const stored = members && versionOf(subject, version, members, isOwn)
  if (members === null || stored !== null) return { kind, subject, version, stored, members }
  // Other registries have plug-ins for further formats, and records in use carry the ids of those schemas.
  const { id, schema, schemaType, deleted } = members
  if (!isId(id) || typeof schema !== 'string') return { kind: 'MALFORMED' }
  const format = typeof schemaType === 'string' ? schemaType : 'unknown'
  return { kind: 'OTHER_FORMAT', subject, version, id, format, deleted: deleted === true }
}

/** The id that an event shows to be issued, or 0. */
export function issuedId(event: Event): number {
  if (event.kind === 'SCHEMA') return event.stored?.id ?? 0
  return 'id' in event ? event.id : 0
}

function versionOf(subject: string, version: number, members: Members, isOwn: boolean): StoredVersion | null {
  const { id, schema, guid, deleted } = members
  const schemaType = SCHEMA_TYPES.find((type) => type === (members['schemaType'] ?? 'AVRO'))
  const listed = members['references'] ?? []
  if (!isId(id) || typeof schema !== 'string' || schemaType === undefined) return null
  if (!Array.isArray(listed) || !listed.every(isReference)) return null
  const references = listed.map(({ name, subject, version }) => ({ name, subject, version }))
  const [metadata, ruleSet] = [members['metadata'] ?? undefined, members['ruleSet'] ?? undefined]
  const content = { schemaType, schema, references, metadata, ruleSet }
  const context = contextOf(subject)
  const digest = digestOf(content, context)
  const usual = typeof guid === 'string' ? guid : guidOf(content)
  return {
    subject,
    version,
    id,
    context,
    guid: isOwn && guid === undefined && !isOnlyText(content) ? digest : usual,
    hashes: usual === digest ? [digest] : [digest, usual],
    digest,
    schemaType,
    schema,
    references,
    metadata,
    ruleSet,
    deleted: deleted === true,
  }
}

export const isId = (value: unknown): value is number =>
  typeof value === 'number' && Number.isInteger(value) && value >= 0 && value <= MAX_ID

export const isReference = (value: unknown): value is Reference =>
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
