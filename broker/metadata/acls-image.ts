// The ACLs of a metadata image, indexed by resource pattern and then by principal. Finding the ACLs of a resource takes
// one lookup for its name, one for the wildcard and one for each distinct prefix length, however many ACLs there are.

import { type Acl, type AclFilter, ANY, MATCH, matchesFilter, PATTERN_TYPE, WILDCARD } from '../../protocol/acl.ts'
import { type MapEdit, PersistentMap } from './persistent-map.ts'

/** The ACLs of one resource pattern, by principal. Never empty. */
export type PatternAcls = ReadonlyMap<string, readonly Acl[]>

function patternKey(resourceType: number, patternType: number, name: string): string {
  return `${resourceType}/${patternType}/${name}`
}

export class AclsImage {
  readonly #patterns: PersistentMap<PatternAcls>
  /** The number of prefixed ACLs for each length of a prefix. */
  readonly #prefixLengths: ReadonlyMap<number, number>

  constructor(
    patterns: PersistentMap<PatternAcls> = new PersistentMap(),
    prefixLengths: ReadonlyMap<number, number> = new Map(),
  ) {
    this.#patterns = patterns
    this.#prefixLengths = prefixLengths
  }

  ofPattern(resourceType: number, patternType: number, name: string): PatternAcls | undefined {
    return this.#patterns.get(patternKey(resourceType, patternType, name))
  }

  /** The literal, wildcard and prefixed patterns that apply to a resource. */
  applyingTo(resourceType: number, name: string): PatternAcls[] {
    const found = [this.ofPattern(resourceType, PATTERN_TYPE.literal, name)]
    if (name !== WILDCARD) found.push(this.ofPattern(resourceType, PATTERN_TYPE.literal, WILDCARD))
    for (const length of this.#prefixLengths.keys()) {
      if (length <= name.length) found.push(this.ofPattern(resourceType, PATTERN_TYPE.prefixed, name.slice(0, length)))
    }
    return found.filter((pattern) => pattern !== undefined)
  }

  patterns(): IterableIterator<PatternAcls> {
    return this.#patterns.values()
  }

  *matching(filter: AclFilter): IterableIterator<Acl> {
    const { principalFilter } = filter
    for (const pattern of this.#candidates(filter)) {
      const lists = principalFilter === null ? pattern.values() : [pattern.get(principalFilter) ?? []]
      for (const acls of lists) for (const acl of acls) if (matchesFilter(acl, filter)) yield acl
    }
  }

  #candidates({ resourceTypeFilter: type, patternTypeFilter, resourceNameFilter: name }: AclFilter) {
    if (type === ANY || patternTypeFilter === ANY || name === null) return this.patterns()
    if (patternTypeFilter === MATCH) return this.applyingTo(type, name)
    const pattern = this.ofPattern(type, patternTypeFilter, name)
    return pattern === undefined ? [] : [pattern]
  }

  edit(): AclsEdit {
    return new AclsEdit(this.#patterns.edit(), new Map(this.#prefixLengths))
  }
}

export class AclsEdit {
  readonly #patterns: MapEdit<PatternAcls>
  readonly #prefixLengths: Map<number, number>
  /** Copies of the patterns that this edit has changed. */
  readonly #drafts = new Map<string, Map<string, readonly Acl[]>>()

  constructor(patterns: MapEdit<PatternAcls>, prefixLengths: Map<number, number>) {
    this.#patterns = patterns
    this.#prefixLengths = prefixLengths
  }

  add(acl: Acl): void {
    const draft = this.#draft(acl)
    draft.set(acl.principal, [...(draft.get(acl.principal) ?? []), acl])
    this.#countPrefix(acl, 1)
  }

  remove(acl: Acl): void {
    const draft = this.#draft(acl)
    const others = (draft.get(acl.principal) ?? []).filter(({ id }) => id !== acl.id)
    if (others.length === 0) draft.delete(acl.principal)
    else draft.set(acl.principal, others)
    this.#countPrefix(acl, -1)
  }

  finish(): AclsImage {
    for (const [key, draft] of this.#drafts) {
      if (draft.size === 0) this.#patterns.delete(key)
      else this.#patterns.set(key, draft)
    }
    return new AclsImage(this.#patterns.finish(), this.#prefixLengths)
  }

  #draft({ resourceType, patternType, resourceName }: Acl): Map<string, readonly Acl[]> {
    const key = patternKey(resourceType, patternType, resourceName)
    const draft = this.#drafts.get(key) ?? new Map(this.#patterns.get(key))
    this.#drafts.set(key, draft)
    return draft
  }

  #countPrefix({ patternType, resourceName: { length } }: Acl, change: number): void {
    if (patternType !== PATTERN_TYPE.prefixed) return
    const count = (this.#prefixLengths.get(length) ?? 0) + change
    if (count === 0) this.#prefixLengths.delete(length)
    else this.#prefixLengths.set(length, count)
  }
}
