// The types of the catalog's API: kinds of entries, entries, and the changes that a write makes.

/** A table of the catalog. `Value` must survive JSON; it is not validated, since only brokers write it. */
export interface Kind<Value> {
  readonly name: string
  /** For the compiler only. */
  readonly value?: Value
}

export function catalogKind<Value>(name: string): Kind<Value> {
  if (!/^[a-z][a-z0-9-]*$/.test(name)) throw new Error(`assertion: ${name} is no name for a kind of catalog entry`)
  return { name }
}

const BUCKET_KINDS = [
  'tiered-bucket',
  'tiered-partition',
  'backup-copy',
  'backup-check',
  'instance-backup',
  'restore-gaps',
]

/** Such entries only describe the bucket, so a restore that begins again can do without their latest changes. */
export const isOfBucket = (kind: string): boolean => BUCKET_KINDS.includes(kind)

export interface Entry<Value> {
  readonly key: string
  /** Shared by all readers, who must not modify it. */
  readonly value: Value
  /** The offset of the record that wrote the entry. It grows with every write, across all entries. */
  readonly revision: number
}

/** The revision of an entry that does not exist. */
export const ABSENT = -1
/** As an expected revision: the change is unconditional. */
export const ANY_REVISION = -2

export interface Change {
  readonly kind: string
  readonly key: string
  readonly expectedRevision: number
  readonly action: 'put' | 'remove' | 'check'
  /** The new value, for `put`. */
  readonly json: string | null
}

export function put<Value>(kind: Kind<Value>, key: string, value: Value, expectedRevision: number): Change {
  return { kind: kind.name, key, expectedRevision, action: 'put', json: JSON.stringify(value) }
}

export function remove(kind: Kind<unknown>, key: string, expectedRevision: number): Change {
  return { kind: kind.name, key, expectedRevision, action: 'remove', json: null }
}

/** Changes nothing, but makes the write depend on an entry that was read. */
export function check(kind: Kind<unknown>, key: string, expectedRevision: number): Change {
  return { kind: kind.name, key, expectedRevision, action: 'check', json: null }
}

/** The catalog could not be reached in time, or cannot be read. A write that fails so may have taken effect. */
export class CatalogUnavailable extends Error {
  override readonly name = 'CatalogUnavailable'
}
