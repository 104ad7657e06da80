// Watches every change of the bucket, and every manifest that a node reads from the catalog. At no moment may the
// latest manifest of a partition, or the newest snapshot, refer to an object that the bucket lacks.

import { strict as assert } from 'node:assert'
import { Catalog } from '../../../broker/coordinator/catalog/catalog.ts'
import type { Entry } from '../../../broker/coordinator/catalog/entries.ts'
import { MasterKey } from '../../../broker/security/encryption/master-key.ts'
import { MANIFESTS } from '../../../broker/tiering/context.ts'
import type { Snapshot } from '../../../broker/tiering/points/snapshot.ts'
import { SnapshotStore } from '../../../broker/tiering/points/snapshot-store.ts'
import {
  decodeHead,
  type Extent,
  type Manifest,
  parseObjectName,
  prefixOf,
  TOPICS_PREFIX,
} from '../../../storage/remote/manifest.ts'
import type { FaultyCluster } from '../faulty-cluster.ts'

const SNAPSHOTS_PREFIX = 'v1/snapshots/'

/** Clients cannot read the catalog, so the audit listens wherever a broker does. Runs do not overlap. */
let onManifest: (key: string, entry: Entry<Manifest>) => void = () => {}
const { subscribe } = Catalog.prototype
Catalog.prototype.subscribe = function (kind, listener) {
  return subscribe.call(this, kind, (key, entry) => {
    if (kind.name === MANIFESTS.name && entry !== undefined) onManifest(key, entry)
    listener(key, entry)
  })
}

export class BucketAudit {
  /** By partition key. */
  readonly manifests = new Map<string, Entry<Manifest>>()
  /** Called with each manifest that is later than all before. */
  onManifest: (key: string, manifest: Manifest) => void = () => {}
  deletionCount = 0
  #newest: { readonly key: string; readonly snapshot: Snapshot } | null = null
  readonly #cluster: FaultyCluster
  readonly #objects: Map<string, Uint8Array>
  readonly #master: MasterKey

  constructor(cluster: FaultyCluster, masterKey: string | null) {
    const { objects } = cluster.simulation.bucket
    this.#cluster = cluster
    this.#objects = objects
    const config = { get: (name: string) => (name === 'milena.encryption.key' ? masterKey : null) }
    this.#master = new MasterKey(cluster.clientHost, config)
    objects.set = (key, bytes) => {
      if (key.startsWith(SNAPSHOTS_PREFIX)) cluster.watch(this.#onSnapshot(key, bytes))
      return Map.prototype.set.call(objects, key, bytes)
    }
    objects.delete = (key) => {
      const existed = Map.prototype.delete.call(objects, key)
      if (existed) cluster.watch(this.#onDeleted(key))
      return existed
    }
    onManifest = (key, entry) => cluster.watch(this.#onManifest(key, entry))
  }

  /** The manifest of a partition in the newest snapshot. */
  saved(topic: string, partition: number): Manifest | undefined {
    const id = this.#newest?.snapshot.topics.find(({ name }) => name === topic)?.id
    return this.#savedManifests.get(`${id}/${partition}`)
  }

  /** An object of its manifest's own generation is no orphan yet, because its upload may still be recorded. */
  get orphans(): string[] {
    const live = new Set([...this.manifests].flatMap(([key, { value }]) => this.#keysOf('a manifest', key, value)))
    return [...this.#objects.keys()].filter((key) => {
      if (!key.startsWith(TOPICS_PREFIX) || live.has(key)) return false
      const split = key.lastIndexOf('/')
      const manifest = this.manifests.get(key.slice(TOPICS_PREFIX.length, split))?.value
      return parseObjectName(key.slice(split + 1))!.generation !== manifest?.generation
    })
  }

  get #savedManifests(): Map<string, Manifest> {
    const saved = Object.entries(this.#newest?.snapshot.partitions ?? {})
    return new Map(saved.flatMap(([key, { tier }]) => (tier === undefined ? [] : [[key, tier]])))
  }

  async #onManifest(key: string, entry: Entry<Manifest>): Promise<void> {
    if (entry.revision <= (this.manifests.get(key)?.revision ?? -1)) return
    const { generation, leaderEpoch, startOffset, endOffset } = entry.value
    this.#cluster.note('a manifest is recorded', { key, generation, leaderEpoch, startOffset, endOffset })
    this.manifests.set(key, entry)
    this.#keysOf('a new manifest', key, entry.value)
    this.onManifest(key, entry.value)
  }

  async #onSnapshot(key: string, bytes: Uint8Array): Promise<void> {
    this.#cluster.note(`the bucket gets ${key}`)
    if (key <= (this.#newest?.key ?? '')) return
    const store = new SnapshotStore(this.#cluster.clientHost, { get: async () => bytes }, this.#master)
    const snapshot = await store.read({ key, size: bytes.length })
    this.#newest = { key, snapshot }
    this.#checkSnapshot()
  }

  async #onDeleted(key: string): Promise<void> {
    assert.notEqual(key, this.#newest?.key, 'the newest snapshot is not deleted')
    if (!key.startsWith(TOPICS_PREFIX)) return
    this.#cluster.note(`the bucket deletes ${key}`)
    this.deletionCount++
    for (const [partition, { value }] of this.manifests) this.#keysOf('a manifest', partition, value)
    this.#checkSnapshot()
  }

  #checkSnapshot(): void {
    for (const [key, manifest] of this.#savedManifests) this.#keysOf(this.#newest!.key, key, manifest)
  }

  /** The objects to which a manifest refers. Throws if one is missing. */
  #keysOf(owner: string, partition: string, { extents, startOffset }: Manifest): string[] {
    const keysBelow = (extent: Extent): string[] => {
      if (extent.endOffset <= startOffset) return []
      const key = prefixOf(partition) + extent.name
      const bytes = this.#objects.get(key)
      assert.ok(bytes !== undefined, `${owner} refers to ${key}, which is deleted`)
      return [key, ...(extent.level === 0 ? [] : decodeHead(extent, bytes).extents.flatMap(keysBelow))]
    }
    return extents.flatMap(keysBelow)
  }
}
