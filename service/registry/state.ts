// What the registry holds: a fold over the records of its topic, with indexes. No schema is parsed here.

import type { Event, Members, SettingKind, StoredVersion, TopicRecord } from '../../schemas/topic-records.ts'

/** The memory of an entry beyond its text: its objects, and its places in the indexes. */
const ENTRY_OVERHEAD = 1024

export interface Entry {
  /** The whole value, so that a rewrite keeps the members that this registry does not know. */
  readonly members: Members
  /** Other writers spell a key differently. Each spelling is a key of its own to compaction, and needs a tombstone. */
  readonly keys: readonly string[]
  readonly offset: number
  readonly size: number
}

export interface Version extends StoredVersion, Entry {
  deleted: boolean
}

export const sizeOf = ({ key, value }: TopicRecord): number => key.length + (value?.length ?? 0) + ENTRY_OVERHEAD

export const tombstonesOf = (entry: Entry | undefined): TopicRecord[] =>
  entry?.keys.map((key) => ({ key, value: null })) ?? []

/** Lists by key, each in the order of insertion. */
class Index<Key> {
  readonly #lists = new Map<Key, Version[]>()

  get(key: Key): readonly Version[] {
    return this.#lists.get(key) ?? []
  }

  add(key: Key, version: Version): void {
    const list = this.#lists.get(key)
    if (list === undefined) this.#lists.set(key, [version])
    else list.push(version)
  }

  remove(key: Key, version: Version): void {
    const list = this.#lists.get(key)!
    list.splice(list.lastIndexOf(version), 1)
    if (list.length === 0) this.#lists.delete(key)
  }
}

const referenceKey = ({ subject, version }: { subject: string; version: number }) => `${version} ${subject}`

export class RegistryState {
  /** The offset after the last record that was applied. */
  endOffset = 0
  /** The highest id that was ever issued. */
  highestId = 0
  /** An estimate of the memory, in bytes. */
  size = 0
  readonly #subjects = new Map<string, Map<number, Version>>()
  readonly #byId = new Index<number>()
  /** By digest, and by GUID where that differs. */
  readonly #byHash = new Index<string>()
  readonly #referrers = new Index<string>()
  /** By subject, the last version whose format this registry does not know. */
  readonly #lastUnserved = new Map<string, number>()
  readonly #settings = { CONFIG: new Map<string | null, Entry>(), MODE: new Map<string | null, Entry>() }

  /** Sorted, and with those that have only soft-deleted versions. */
  subjects(): string[] {
    return [...this.#subjects.keys()].sort()
  }

  /** In ascending order. */
  versionsOf(subject: string, includesDeleted = false): Version[] {
    const all = [...(this.#subjects.get(subject)?.values() ?? [])]
    return all.filter(({ deleted }) => includesDeleted || !deleted).sort((a, b) => a.version - b.version)
  }

  version(subject: string, version: number): Version | undefined {
    return this.#subjects.get(subject)?.get(version)
  }

  nextVersion(subject: string): number {
    return Math.max(this.versionsOf(subject, true).at(-1)?.version ?? 0, this.#lastUnserved.get(subject) ?? 0) + 1
  }

  withId(id: number): readonly Version[] {
    return this.#byId.get(id)
  }

  withHash(digestOrGuid: string): readonly Version[] {
    return this.#byHash.get(digestOrGuid)
  }

  /** If another registry has issued an id a second time, the id means the schema that was written last. */
  schemaOf(id: number): Version | undefined {
    const versions = this.#byId.get(id)
    return versions.findLast(({ deleted }) => !deleted) ?? versions.at(-1)
  }

  /** False if the version's id means another schema, so that it must not be given to a producer. */
  ownsId({ id, digest }: StoredVersion): boolean {
    return this.schemaOf(id)?.digest === digest
  }

  /** The versions that refer directly to this one. */
  referrersOf(version: StoredVersion): readonly Version[] {
    return this.#referrers.get(referenceKey(version))
  }

  setting(kind: SettingKind, subject: string | null): Entry | undefined {
    return this.#settings[kind].get(subject)
  }

  apply(event: Event, record: TopicRecord, offset: number): void {
    switch (event.kind) {
      case 'SCHEMA': {
        const previous = this.version(event.subject, event.version)
        if (previous !== undefined) this.#remove(previous)
        if (event.stored === null || event.members === null) return
        this.#add(Object.assign(event.stored, entryOf(event.members, record, offset, previous)))
        return
      }
      case 'CONFIG':
      case 'MODE': {
        const settings = this.#settings[event.kind]
        const previous = settings.get(event.subject)
        const entry = event.members && entryOf(event.members, record, offset, previous)
        this.size += (entry?.size ?? 0) - (previous?.size ?? 0)
        if (entry === null) settings.delete(event.subject)
        else settings.set(event.subject, entry)
        return
      }
      case 'DELETE_SUBJECT':
        for (const one of this.versionsOf(event.subject)) one.deleted = one.version <= event.version
        return
      case 'OTHER_FORMAT': {
        const last = this.#lastUnserved.get(event.subject)
        if (last === undefined) this.size += sizeOf({ key: record.key, value: null })
        this.#lastUnserved.set(event.subject, Math.max(last ?? 0, event.version))
        this.highestId = Math.max(this.highestId, event.id)
        return
      }
      case 'HIGHEST_ID':
        this.highestId = Math.max(this.highestId, event.id)
    }
  }

  #add(version: Version): void {
    const versions = this.#subjects.get(version.subject) ?? new Map<number, Version>()
    this.#subjects.set(version.subject, versions.set(version.version, version))
    this.#index('add', version)
    this.highestId = Math.max(this.highestId, version.id)
    this.size += version.size
  }

  #remove(version: Version): void {
    const versions = this.#subjects.get(version.subject)!
    versions.delete(version.version)
    if (versions.size === 0) this.#subjects.delete(version.subject)
    this.#index('remove', version)
    this.size -= version.size
  }

  #index(change: 'add' | 'remove', version: Version): void {
    this.#byId[change](version.id, version)
    this.#byHash[change](version.digest, version)
    if (version.guid !== version.digest) this.#byHash[change](version.guid, version)
    for (const reference of version.references) this.#referrers[change](referenceKey(reference), version)
  }
}

function entryOf(members: Members, record: TopicRecord, offset: number, previous: Entry | undefined): Entry {
  const others = previous?.keys.filter((key) => key !== record.key) ?? []
  const size = others.reduce((sum, key) => sum + key.length, sizeOf(record))
  return { members, keys: [...others, record.key], offset, size }
}
