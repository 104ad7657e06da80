// The entries of the catalog as of one offset of its log: a fold over its records.

import { ABSENT, type Entry } from './entries.ts'
import type { CatalogRecord } from './format.ts'

/** More than a leader can commit while one write is being retried. */
const REMEMBERED_WRITES = 50_000
const NO_ENTRIES: ReadonlyMap<string, Entry<unknown>> = new Map()

/** The name of an entry that was written or removed. */
export interface EntryName {
  readonly kind: string
  readonly key: string
}

export class CatalogView {
  /** The id of the topic that this is a fold of; null before the first load. */
  readonly topicId: string | null
  /** All records below this offset are applied. */
  endOffset = 0
  readonly #kinds = new Map<string, Map<string, Entry<unknown>>>()
  /** The ids of the latest writes, oldest first. */
  readonly #writeIds = new Set<string>()

  constructor(topicId: string | null) {
    this.topicId = topicId
  }

  entriesOf(kind: string): ReadonlyMap<string, Entry<unknown>> {
    return this.#kinds.get(kind) ?? NO_ENTRIES
  }

  get kindNames(): string[] {
    return [...this.#kinds.keys()]
  }

  revisionOf(kind: string, key: string): number {
    return this.entriesOf(kind).get(key)?.revision ?? ABSENT
  }

  hasWrite(writeId: string): boolean {
    return this.#writeIds.has(writeId)
  }

  apply({ kind, key, value, offset, writeId }: CatalogRecord): void {
    // A record that was applied again would bring an old value back.
    if (offset < this.endOffset) throw new Error(`assertion: the catalog's record ${offset} is applied twice`)
    const entries = this.#kinds.get(kind) ?? new Map<string, Entry<unknown>>()
    this.#kinds.set(kind, entries)
    if (value === undefined) entries.delete(key)
    else entries.set(key, { key, value, revision: offset })
    this.#writeIds.add(writeId)
    if (this.#writeIds.size > REMEMBERED_WRITES) this.#writeIds.delete(this.#writeIds.values().next().value!)
  }

  /** The entries in which this view differs from another. */
  differencesFrom(other: CatalogView): EntryName[] {
    const isSameLog = other.topicId === this.topicId
    return [...new Set([...this.#kinds.keys(), ...other.#kinds.keys()])].flatMap((kind) =>
      [...new Set([...this.entriesOf(kind).keys(), ...other.entriesOf(kind).keys()])]
        .filter((key) => !isSameLog || this.revisionOf(kind, key) !== other.revisionOf(kind, key))
        .map((key) => ({ kind, key })),
    )
  }
}
