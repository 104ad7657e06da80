// Deletes the objects that no manifest will ever refer to again: expired segments, those of deleted topics, and what
// failed or deposed uploaders have left. Nothing else deletes records from the bucket.
//
// storage/remote/manifest.ts says why an object that is dead by one manifest is dead by all later ones. So a collector
// with outdated manifests, and a deletion that arrives late, delete only what is dead.

import { listAll, StoreError } from '../../host/object-store.ts'
import { mapInWindows } from '../../host/scheduling/in-windows.ts'
import {
  FORMAT,
  type Manifest,
  parseObjectName,
  prefixOf,
  spanAt,
  TOPICS_PREFIX,
} from '../../storage/remote/manifest.ts'
import { type Entry, remove } from '../coordinator/catalog/entries.ts'
import type { MetadataImage } from '../metadata/image.ts'
import { MANIFESTS, type TieringContext } from './context.ts'
import { renewalMs } from './ownership.ts'

const PARALLEL_DELETIONS = 16
/** A round ends after so many requests, so that the claim to the bucket is renewed in between. */
const MAX_STEPS_PER_ROUND = 2000
/** A round also ends after half the period of that renewal, but has at least this long. */
const MIN_ROUND_MS = 1000
/** The search for orphans lists the whole bucket. It begins after so many rounds: at the defaults, about every hour. */
const ROUNDS_PER_SEARCH = 120
/** Listing an object costs about so much of a request. */
const STEPS_PER_LISTED = 0.05

/** The state of the cluster, as it was before the claim to the bucket was last renewed. */
export interface Census {
  readonly image: MetadataImage
  readonly manifests: ReadonlyMap<string, Entry<Manifest>>
}

export class Collector {
  readonly #context: TieringContext
  /** By partition: the state of its manifest up to which the expired objects are deleted. */
  readonly #collected = new Map<string, string>()
  /** Partitions that had objects but no manifest. They are orphans if a later round finds none either. */
  readonly #unknown = new Set<string>()
  /** The key after which the search for orphans goes on; null between two searches. */
  #searchedTo: string | null = null
  #roundCount = 0
  #steps = 0
  /** On the monotonic clock. */
  #roundEndMs = 0

  constructor(context: TieringContext) {
    this.#context = context
  }

  /** Resolves to whether work is left. Rejects with StoreError or CatalogUnavailable. */
  async collect(census: Census): Promise<boolean> {
    const { host, config } = this.#context
    this.#steps = 0
    this.#roundEndMs = host.clock.monotonic() + Math.max(MIN_ROUND_MS, renewalMs(config) / 2)
    if (++this.#roundCount % ROUNDS_PER_SEARCH === 0) this.#searchedTo ??= ''
    for (const key of this.#unknown) {
      if (this.#isTimeUp) return true
      if (this.#isAbandoned(key, census) && !(await this.#deleteWhile(key, () => true))) return true
      this.#unknown.delete(key)
    }
    for (const entry of census.manifests.values()) {
      if (this.#isTimeUp) return true
      if (entry.value.format === FORMAT && !(await this.#collectExpired(entry, census.image))) return true
    }
    return this.#searchedTo !== null && !(await this.#searchOrphans(census, this.#searchedTo))
  }

  get #isTimeUp(): boolean {
    return this.#context.host.clock.monotonic() >= this.#roundEndMs
  }

  /** A manifest is written before the first upload, and the catalog has been read since the objects were listed. */
  #isAbandoned(key: string, { manifests }: Census): boolean {
    const { catalog, metadata } = this.#context
    const hasManifest = manifests.has(key) || catalog.get(MANIFESTS, key) !== undefined
    return !hasManifest && metadata.image.topics.byId(topicIdOf(key)) === undefined
  }

  /** Resolves to false if the round ends first. */
  async #collectExpired({ key, value: manifest, revision }: Entry<Manifest>, image: MetadataImage): Promise<boolean> {
    if (image.topics.byId(topicIdOf(key)) === undefined && image.offset > manifest.metadataOffset) {
      if (!(await this.#deleteWhile(key, () => true))) return false
      await this.#context.catalog.write([remove(MANIFESTS, key, revision)])
      this.#collected.delete(key)
      return true
    }
    const { isDisabled, startOffset, generation, metadataOffset } = manifest
    const state = `${metadataOffset}:${isDisabled}:${startOffset}`
    if (this.#collected.get(key) === state) return true
    const isDone = await this.#deleteWhile(
      key,
      ({ endOffset }) => isDisabled || endOffset <= startOffset,
      (name) => name.generation < generation,
    )
    if (isDone) this.#collected.set(key, state)
    return isDone
  }

  /** Goes through a partition's objects in the order of their offsets. Resolves to false if the round ends first. */
  async #deleteWhile(key: string, goesOn: IsName, isDead: IsName = () => true): Promise<boolean> {
    const prefix = prefixOf(key)
    const dead: string[] = []
    this.#steps++
    for await (const object of listAll(this.#context.store, prefix)) {
      const name = parseObjectName(object.key.slice(prefix.length))
      if (name === null) continue
      if (!goesOn(name) || this.#steps + dead.length >= MAX_STEPS_PER_ROUND) break
      if (isDead(name)) dead.push(object.key)
    }
    await this.#delete(dead)
    return this.#steps < MAX_STEPS_PER_ROUND
  }

  /** Resolves to false if the round ends first. */
  async #searchOrphans({ manifests }: Census, after: string): Promise<boolean> {
    for await (const { key } of listAll(this.#context.store, TOPICS_PREFIX, after)) {
      const split = key.lastIndexOf('/')
      const [partition, name] = [key.slice(TOPICS_PREFIX.length, split), key.slice(split + 1)]
      const manifest = manifests.get(partition)?.value
      if (manifest === undefined) this.#unknown.add(partition)
      else if (await this.#isOrphan(partition, name, manifest)) await this.#delete([key])
      this.#searchedTo = key
      this.#steps += STEPS_PER_LISTED
      if (this.#steps >= MAX_STEPS_PER_ROUND || this.#isTimeUp) return false
    }
    this.#searchedTo = null
    return true
  }

  async #isOrphan(partition: string, name: string, manifest: Manifest): Promise<boolean> {
    const parsed = parseObjectName(name)
    if (parsed === null || manifest.format !== FORMAT || parsed.generation >= manifest.generation) return false
    if (parsed.endOffset <= manifest.startOffset) return true
    try {
      for (let extent = spanAt(manifest.extents, parsed.endOffset - 1); extent !== undefined; ) {
        if (extent.name === name) return false
        const children = extent.level === 0 ? [] : await this.#context.reader.extentsIn(prefixOf(partition), extent)
        extent = spanAt(children, parsed.endOffset - 1)
      }
      return true
    } catch (error) {
      // A page that is lost may have referred to the object. Readers and retention report the loss.
      if (error instanceof StoreError && error.reason !== 'failed') return false
      throw error
    }
  }

  async #delete(keys: readonly string[]): Promise<void> {
    this.#steps += keys.length
    await mapInWindows(keys, (key) => this.#context.store.delete(key), PARALLEL_DELETIONS)
  }
}

type IsName = (name: { readonly endOffset: number; readonly generation: number }) => boolean

const topicIdOf = (partitionKey: string): string => partitionKey.split('/')[0]!
