// Deletes the objects that no manifest and no kept restore point refers to: expired segments, those of deleted topics
// and replaced copies, and what failed or deposed uploaders have left. Packs are left to packs/kept-packs.ts.
//
// storage/remote/manifest.ts says why an object that is dead by one manifest is dead by all later ones. A new restore
// point takes its objects from later manifests or from a kept point. So a collector with outdated manifests, and a
// deletion that arrives late, delete only what is dead.

import { listAll, StoreError } from '../../host/object-store.ts'
import { COPIES_PREFIX, copyPrefixOf } from '../../storage/remote/backup-copy.ts'
import {
  FORMAT,
  type Manifest,
  parseObjectName,
  prefixOf,
  spanAt,
  TOPICS_PREFIX,
} from '../../storage/remote/manifest.ts'
import { ANY_REVISION, remove } from '../coordinator/catalog/entries.ts'
import { COPIES, MANIFESTS, type TieringContext } from './context.ts'
import type { Deletions } from './deletions.ts'
import { renewalMs } from './ownership.ts'
import type { References, Trees } from './points/references.ts'
import { scopeOf } from './points/scope.ts'

/** A round ends after so many requests, so that the claim to the bucket is renewed in between. */
const MAX_STEPS_PER_ROUND = 2000
/** A round also ends after half the period of that renewal, but has at least this long. */
const MIN_ROUND_MS = 1000
/** The search for orphans lists the whole bucket. It begins so many rounds after the last, an hour by default. */
const ROUNDS_PER_SEARCH = 120
/** Listing an object costs about so much of a request. */
const STEPS_PER_LISTED = 0.05
const MAX_REMOVALS_PER_WRITE = 1000
/** In the order of their keys. */
const ROOTS = [COPIES_PREFIX, TOPICS_PREFIX]

/** The catalog's manifests. They must be noted before the claim to the bucket is renewed. */
export function censusOf({ catalog }: Pick<TieringContext, 'catalog'>): Trees {
  return new Map<string, Manifest>([
    ...catalog.list(MANIFESTS).map(({ key, value }) => [prefixOf(key), value] as const),
    ...catalog.list(COPIES).map(({ key, value }) => [copyPrefixOf(key, value), value] as const),
  ])
}

/** Objects that are dead by the census, and to which no restore point up to `checkedKey` refers. */
interface Suspects {
  readonly keys: Set<string>
  /** A later term of the backup coordinator has other references, and leaves these objects to its next search. */
  readonly references: References
  readonly checkedKey: string
}

export class Collector {
  readonly #context: TieringContext
  readonly #deletions: Deletions
  /** Every prefix that may have objects, with the state up to which its expired ones are deleted. */
  readonly #collected = new Map<string, string>()
  /** The key after which the search for orphans goes on; null between two searches. */
  #searchedTo: string | null = null
  #suspects: Suspects | null = null
  #roundCount = 0
  #steps = 0
  /** On the monotonic clock. */
  #roundEndMs = 0

  constructor(context: TieringContext, deletions: Deletions) {
    this.#context = context
    this.#deletions = deletions
  }

  /** Resolves to whether work is left. Rejects with StoreError, KeyUnavailable or CatalogUnavailable. */
  async collect(census: Trees, references: References): Promise<boolean> {
    const { host, config } = this.#context
    const { floors } = await references.referred()
    this.#steps = 0
    this.#roundEndMs = host.clock.monotonic() + Math.max(MIN_ROUND_MS, renewalMs(config) / 2)
    for (const prefix of [...census.keys(), ...floors.keys()]) this.#note(prefix)
    await this.#removeUnusedManifests()
    for (const prefix of this.#collected.keys()) {
      if (this.#isTimeUp) return true
      const manifest = census.get(prefix)
      if (manifest !== undefined) {
        if (!(await this.#collectExpired(prefix, manifest, floors.get(prefix)))) return true
      } else if (!floors.has(prefix) && this.#isAbandoned(prefix)) {
        if (!(await this.#deleteWhile(prefix, () => true))) return true
        this.#collected.delete(prefix)
      }
    }
    if (this.#suspects?.references === references) return !(await this.#deleteOrphans(this.#suspects))
    if (this.#searchedTo === null && ++this.#roundCount % ROUNDS_PER_SEARCH === 0) {
      this.#searchedTo = ''
      this.#deletions.sweepAgain()
    }
    const keys = new Set(this.#searchedTo === null ? [] : await this.#search(census, floors))
    return keys.size > 0 && !(await this.#deleteOrphans({ keys, references, checkedKey: '' }))
  }

  /** Makes all copies begin anew, for a bucket in which another cluster may have deleted their objects. */
  async abandonCopies(): Promise<void> {
    const { catalog } = this.#context
    const changes = catalog.list(COPIES).map(({ key }) => remove(COPIES, key, ANY_REVISION))
    while (changes.length > 0) await catalog.write(changes.splice(0, MAX_REMOVALS_PER_WRITE))
  }

  get #isTimeUp(): boolean {
    return this.#context.host.clock.monotonic() >= this.#roundEndMs
  }

  #note(prefix: string): void {
    if (!this.#collected.has(prefix)) this.#collected.set(prefix, '')
  }

  /** Removes the manifests of deleted topics, and the copies of topics that are no longer saved. */
  async #removeUnusedManifests(): Promise<void> {
    const { catalog, metadata } = this.#context
    const { image } = metadata
    const { copied, tiered } = scopeOf(this.#context)
    const savedIds = new Set([...copied, ...tiered].map(({ id }) => id))
    const changes = [MANIFESTS, COPIES].flatMap((kind) =>
      catalog.list<Manifest>(kind).flatMap(({ key, value, revision }) => {
        const [topicId = ''] = key.split('/')
        const isUsed = kind === COPIES ? savedIds.has(topicId) : image.topics.byId(topicId) !== undefined
        return isUsed || value.format !== FORMAT || image.offset <= value.metadataOffset
          ? []
          : remove(kind, key, revision)
      }),
    )
    if (changes.length > 0) await catalog.write(changes.slice(0, MAX_REMOVALS_PER_WRITE))
  }

  /**
   * For a prefix that the census lacks. A manifest is written before the first upload, and the catalog has been read
   * since the prefix became known. A copy's prefix is never used again, but a topic may be tiered at any time.
   */
  #isAbandoned(prefix: string): boolean {
    const { catalog, metadata } = this.#context
    const [, , topicId = '', index, copyId] = prefix.split('/')
    const key = `${topicId}/${index}`
    if (prefix.startsWith(COPIES_PREFIX)) return catalog.get(COPIES, key)?.value.id !== copyId
    return catalog.get(MANIFESTS, key) === undefined && metadata.image.topics.byId(topicId) === undefined
  }

  /** Resolves to false if the round ends first. */
  async #collectExpired(prefix: string, manifest: Manifest, floor = Number.POSITIVE_INFINITY): Promise<boolean> {
    const offset = Math.min(startOf(manifest), floor)
    const state = `${manifest.metadataOffset}:${offset}`
    if (manifest.format !== FORMAT || offset === 0 || this.#collected.get(prefix) === state) return true
    const isDone = await this.#deleteWhile(
      prefix,
      ({ endOffset }) => endOffset <= offset,
      ({ generation }) => generation < manifest.generation,
    )
    if (isDone) this.#collected.set(prefix, state)
    return isDone
  }

  /** Goes through a prefix's objects in the order of their offsets. Resolves to false if the round ends first. */
  async #deleteWhile(prefix: string, goesOn: IsName, isDead: IsName = () => true): Promise<boolean> {
    const dead: string[] = []
    this.#steps++
    for await (const object of listAll(this.#context.store, prefix)) {
      const name = parseObjectName(object.key.slice(prefix.length))
      if (name === null) continue
      if (!goesOn(name) || this.#steps + dead.length >= MAX_STEPS_PER_ROUND) break
      if (isDead(name)) dead.push(object.key)
    }
    // The next search finds what the store has refused to delete.
    return !(await this.#delete(dead)) || this.#steps < MAX_STEPS_PER_ROUND
  }

  /** Goes on with the search for one round. Resolves to the keys of objects that are dead by the census. */
  async #search(census: Trees, floors: ReadonlyMap<string, number>): Promise<string[]> {
    const dead: string[] = []
    for (const root of ROOTS) {
      for await (const { key } of listAll(this.#context.store, root, this.#searchedTo!)) {
        const { prefix, name } = split(key)
        const manifest = census.get(prefix)
        if (name !== null) this.#note(prefix)
        if (name !== null && manifest?.format === FORMAT && name.generation < manifest.generation) {
          const isExpired = name.endOffset <= startOf(manifest)
          const isKept = isExpired
            ? name.endOffset > (floors.get(prefix) ?? name.endOffset)
            : await this.#refersTo(census, key)
          if (!isKept) dead.push(key)
        }
        this.#searchedTo = key
        this.#steps += STEPS_PER_LISTED
        if (this.#steps + dead.length >= MAX_STEPS_PER_ROUND || this.#isTimeUp) return dead
      }
    }
    this.#searchedTo = null
    return dead
  }

  /**
   * A point can refer to other objects than the census at the same offsets, after a trim or the restore of an older
   * point. Reading all points can take minutes, so this resolves to false if the round ends first.
   */
  async #deleteOrphans(suspects: Suspects): Promise<boolean> {
    const { keys, references } = suspects
    this.#suspects = null
    for await (const { pointKey, trees, isNewest } of references.treesAfter(suspects.checkedKey)) {
      for (const key of keys) if (await this.#refersTo(trees, key)) keys.delete(key)
      if (keys.size === 0) return true
      if (!this.#isTimeUp || isNewest) continue
      this.#suspects = { ...suspects, checkedKey: pointKey }
      return false
    }
    await this.#delete([...keys])
    return true
  }

  async #refersTo(trees: Trees, key: string): Promise<boolean> {
    const { prefix, name } = split(key)
    const offset = name!.endOffset - 1
    const manifest = trees.get(prefix)
    if (manifest === undefined || offset < manifest.startOffset) return false
    try {
      for (let extent = spanAt(manifest.extents, offset); extent !== undefined;) {
        if (prefix + extent.name === key) return true
        extent = spanAt(extent.level === 0 ? [] : await this.#context.reader.extentsIn(prefix, extent), offset)
      }
      return false
    } catch (error) {
      // A page that is lost may have referred to the object. Readers and retention report the loss.
      if (error instanceof StoreError && error.reason !== 'failed') return true
      throw error
    }
  }

  #delete(keys: readonly string[]): Promise<boolean> {
    this.#steps += keys.length
    return this.#deletions.delete(keys)
  }
}

type IsName = (name: { readonly endOffset: number; readonly generation: number }) => boolean

const startOf = ({ isDisabled, startOffset }: Manifest): number => (isDisabled ? Number.POSITIVE_INFINITY : startOffset)

function split(key: string) {
  const prefix = key.slice(0, key.lastIndexOf('/') + 1)
  return { prefix, name: parseObjectName(key.slice(prefix.length)) }
}
