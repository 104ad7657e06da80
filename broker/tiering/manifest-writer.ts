// The changes that a partition's leader makes to its manifest. Each is a conditional write to the catalog, and none is
// made once a leader of a later epoch has written. All methods reject with CatalogUnavailable or Deposed.

import { emptyManifest, FORMAT, type Manifest, partitionKey, withStart } from '../../storage/remote/manifest.ts'
import { ABSENT, type Entry, put } from '../coordinator/catalog/entries.ts'
import type { Partition } from '../replication/partition.ts'
import { MANIFESTS, type TieringContext } from './context.ts'

/** This broker may no longer change the manifest. */
export class Deposed extends Error {
  override readonly name = 'Deposed'
}

export class ManifestWriter {
  readonly key: string
  readonly #context: TieringContext
  readonly #partition: Partition
  #hasEnded = false

  constructor(context: TieringContext, partition: Partition) {
    this.key = partitionKey(partition.topicId, partition.index)
    this.#context = context
    this.#partition = partition
  }

  /** As far as this node has followed the catalog. undefined if tiering has not begun, or was turned off. */
  get manifest(): Manifest | undefined {
    return this.entry?.value
  }

  get entry(): Entry<Manifest> | undefined {
    const entry = this.#context.catalog.get(MANIFESTS, this.key)
    return entry?.value.isDisabled ? undefined : entry
  }

  /** The leadership has ended. A write that is in flight may still take effect. */
  end(): void {
    this.#hasEnded = true
  }

  /** Fences earlier leaders and their uploads. Without a manifest, tiering begins at the start of the local log. */
  claim(): Promise<void> {
    return this.#context.claims.run(() =>
      this.#update((stored) => {
        const generation = (stored?.generation ?? 0) + 1
        if (stored !== undefined && !stored.isDisabled) return { ...stored, generation }
        const { logStartOffset, config } = this.#partition.log
        return config.isTiered ? { ...this.#empty(logStartOffset), generation } : null
      }),
    )
  }

  /** It keeps the generation, so that frequent deletions cannot keep an upload from being recorded. */
  deleteBefore(offset: number): Promise<void> {
    return this.#update((stored) =>
      stored === undefined || stored.isDisabled || offset <= stored.startOffset ? null : withStart(stored, offset),
    )
  }

  /** As `deleteBefore`, for retention, which has measured what remains. */
  expire(read: Manifest, startOffset: number, size: number): Promise<void> {
    return this.#update((stored) =>
      stored?.generation === read.generation && stored.startOffset <= startOffset
        ? { ...withStart(stored, startOffset), size }
        : null,
    )
  }

  /** Records the objects that were uploaded after `read`. If it is too late for that, they are orphans. */
  commit(read: Manifest, upload: Manifest): Promise<void> {
    return this.#update((stored) =>
      stored?.generation === read.generation && stored.startOffset < upload.endOffset
        ? withStart({ ...upload, generation: read.generation + 1 }, stored.startOffset)
        : null,
    )
  }

  /** Gives up all records in the bucket. */
  disable(): Promise<void> {
    return this.#update((stored) =>
      stored === undefined || stored.isDisabled || this.#partition.log.config.isTiered
        ? null
        : { ...this.#empty(0), isDisabled: true, generation: stored.generation + 1 },
    )
  }

  #empty(offset: number): Omit<Manifest, 'generation'> {
    return emptyManifest(offset, this.#partition.leaderEpoch, this.#context.metadata.image.offset)
  }

  /** `change` returns null to leave the entry as it is. It is asked again whenever another write came first. */
  async #update(change: (stored: Manifest | undefined) => Manifest | null): Promise<void> {
    const { catalog } = this.#context
    for (;;) {
      const entry = catalog.get(MANIFESTS, this.key)
      const { leaderEpoch } = this.#partition
      if (this.#hasEnded || (entry?.value.leaderEpoch ?? -1) > leaderEpoch) throw new Deposed('another broker leads')
      if (entry !== undefined && entry.value.format !== FORMAT) throw new Deposed('a later release wrote the manifest')
      const changed = change(entry?.value)
      if (changed === null) return
      const write = put(MANIFESTS, this.key, { ...changed, leaderEpoch }, entry?.revision ?? ABSENT)
      if (await catalog.write([write])) return
    }
  }
}
