// Watches every change of the bucket, and every manifest that a node reads from the catalog. At no moment may the
// latest manifest of a tier or a copy, or any kept restore point, refer to an object that the bucket lacks.

import { strict as assert } from 'node:assert'
import { Catalog } from '../../../broker/coordinator/catalog/catalog.ts'
import type { Entry } from '../../../broker/coordinator/catalog/entries.ts'
import { MasterKey } from '../../../broker/security/encryption/master-key.ts'
import { COPIES, MANIFESTS } from '../../../broker/tiering/context.ts'
import { OWNER_PREFIX } from '../../../broker/tiering/ownership.ts'
import { gatherPacks, type Snapshot, treesOf } from '../../../broker/tiering/points/snapshot.ts'
import { type OpenedPoint, type RestorePoint, SnapshotStore } from '../../../broker/tiering/points/snapshot-store.ts'
import { runBlocking } from '../../../host/scheduling/coroutines.ts'
import { type BackupCopy, COPIES_PREFIX, copyPrefixOf } from '../../../storage/remote/backup-copy.ts'
import {
  decodeHead,
  type Extent,
  type Manifest,
  parseObjectName,
  prefixOf,
  TOPICS_PREFIX,
} from '../../../storage/remote/manifest.ts'
import { PACKS_PREFIX } from '../../../storage/remote/packs.ts'
import type { FaultyCluster } from '../faulty-cluster.ts'

const SNAPSHOTS_PREFIX = 'v1/snapshots/'

const hasRecords = (key: string): boolean =>
  [TOPICS_PREFIX, COPIES_PREFIX, PACKS_PREFIX].some((prefix) => key.startsWith(prefix))

/** Clients cannot read the catalog, so the audit listens wherever a broker does. Runs do not overlap. */
let onEntry: (entry: Entry<Manifest | BackupCopy>) => void = () => {}
let isRehearsing = false
const { subscribe } = Catalog.prototype
Catalog.prototype.subscribe = function (kind, listener) {
  for (const watched of kind.name === MANIFESTS.name && !isRehearsing ? [MANIFESTS, COPIES] : []) {
    subscribe.call(this, watched, (_, entry) => entry && onEntry(entry))
  }
  return subscribe.call(this, kind, listener)
}

/** The nodes that `start` launches have a catalog of their own, and may not change the bucket. */
export async function asRehearsal<Result>(start: () => Promise<Result>): Promise<Result> {
  isRehearsing = true
  try {
    return await start()
  } finally {
    isRehearsing = false
  }
}

interface Tree {
  readonly prefix: string
  readonly entry: Entry<Manifest>
  readonly keys: ReadonlySet<string>
}

export class BucketAudit {
  /** Called with each manifest of a tier that is later than all before. */
  onManifest: (key: string, manifest: Manifest) => void = () => {}
  /** Called when another object has become the newest point. */
  onPoint: (point: RestorePoint, snapshot: Snapshot) => void = () => {}
  /** The kept points, oldest first. */
  points: readonly RestorePoint[] = []
  deletionCount = 0
  /** The catalog's latest, for the tier and for the copy of each partition. */
  readonly #trees = new Map<string, Tree>()
  /** By key. `keys` is set once the snapshot is a kept point. */
  readonly #snapshots = new Map<string, OpenedPoint & { keys?: ReadonlySet<string> }>()
  readonly #cluster: FaultyCluster
  readonly #objects: Map<string, Uint8Array>
  readonly #master: MasterKey
  #inherited: ReadonlySet<string> = new Set()

  constructor(cluster: FaultyCluster, masterKey: string | null) {
    const { bucket } = cluster.simulation
    const { objects } = bucket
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
    // The hold is checked on requests, because those of the lost cluster may still take effect.
    const session = bucket.session.bind(bucket)
    bucket.session = (timers) => {
      const store = session(timers)
      const isForeign = isRehearsing
      const forbid = (what: string) => cluster.watch(Promise.reject(new Error(what)))
      return {
        ...store,
        put(key, parts) {
          if (isForeign) forbid(`a rehearsal writes ${key}`)
          return store.put(key, parts)
        },
        delete: (key) => {
          if (isForeign) forbid(`a rehearsal deletes ${key}`)
          if (this.#inherited.has(key)) forbid(`${key} is deleted before the restore is confirmed`)
          return store.delete(key)
        },
      }
    }
    onEntry = (entry) => cluster.watch(this.#onEntry(entry))
  }

  /** The catalog is gone, and no object but a marker may be deleted until `onConfirmed`. */
  onDisaster(): void {
    this.onCatalogLost()
    this.#inherited = new Set([...this.#objects.keys()].filter((key) => !key.startsWith(OWNER_PREFIX)))
  }

  /** The revisions of the next catalog begin anew. */
  onCatalogLost(): void {
    this.#trees.clear()
  }

  onConfirmed(): void {
    this.#inherited = new Set()
  }

  /** The manifest of a tiered partition in the newest point. */
  saved(topic: string, partition: number): Manifest | undefined {
    const snapshot = this.#snapshots.get(this.points.at(-1)?.key ?? '')?.snapshot
    return snapshot?.partitions[`${snapshot.topics.find(({ name }) => name === topic)?.id}/${partition}`]?.tier
  }

  /** An object of its manifest's own generation is no orphan yet, because its upload may still be recorded. */
  get orphans(): string[] {
    const generations = new Map(Array.from(this.#trees.values(), (one) => [one.prefix, one.entry.value.generation]))
    return [...this.#objects.keys()].filter((key) => {
      if (!hasRecords(key) || this.#userOf(key) !== undefined) return false
      if (key.startsWith(PACKS_PREFIX)) return true
      const split = key.lastIndexOf('/') + 1
      return parseObjectName(key.slice(split))!.generation !== generations.get(key.slice(0, split))
    })
  }

  async #onEntry(entry: Entry<Manifest | BackupCopy>): Promise<void> {
    const { key, value, revision } = entry
    const [name, prefix] = 'id' in value ? [`copy of ${key}`, copyPrefixOf(key, value)] : [key, prefixOf(key)]
    if (revision <= (this.#trees.get(name)?.entry.revision ?? -1)) return
    const { generation, leaderEpoch, startOffset, endOffset } = value
    this.#cluster.note('a manifest is recorded', { prefix, generation, leaderEpoch, startOffset, endOffset })
    this.#trees.set(name, { prefix, entry, keys: new Set(this.#keysOf('a new manifest', prefix, value)) })
    if (!('id' in value)) this.onManifest(key, value)
  }

  async #onSnapshot(key: string, bytes: Uint8Array): Promise<void> {
    // A point that arrives after a later one does not count.
    if (this.#snapshots.has(key) || key < (this.points.at(-1)?.key ?? '')) return
    const object = { key, size: bytes.length }
    const get = async (wanted: string) => (wanted === key ? bytes : this.#bytesOf(key, wanted))
    const alone = { get, list: async () => ({ objects: [object], isLast: true }) }
    const store = new SnapshotStore(this.#cluster.clientHost, alone, this.#master)
    const [{ snapshot, layers }, points] = [await store.open(object, 'proven-writer'), await store.points()]
    const { timeMs, completeMs } = points.at(-1)!
    this.#cluster.note(`the bucket gets ${key}`, { isComplete: timeMs === completeMs, ...rangesOf(snapshot) })
    this.#snapshots.set(key, { snapshot, layers })
    if (key < (this.points.at(-1)?.key ?? '')) return
    const checked = new Set(this.points.map((point) => point.key))
    for (const { key: kept } of points.filter((point) => !checked.has(point.key))) {
      assert.ok(this.#objects.has(kept), `${key} keeps ${kept}, which is deleted`)
      const known = this.#snapshots.get(kept)!
      const packs = new Map([...known.layers, ...runBlocking(gatherPacks(known.snapshot))])
      for (const [pack, size] of packs) assert.ok(this.#bytesOf(kept, pack).length >= size, `${pack} is too short`)
      const ofTrees = [...treesOf(known.snapshot)].flatMap((tree) => this.#keysOf(kept, ...tree))
      known.keys = new Set([kept, ...packs.keys(), ...ofTrees])
    }
    this.points = points
    this.onPoint(points.at(-1)!, snapshot)
  }

  async #onDeleted(key: string): Promise<void> {
    if (key.startsWith(OWNER_PREFIX)) return
    this.#cluster.note(`the bucket deletes ${key}`)
    if (hasRecords(key)) this.deletionCount++
    const user = this.#userOf(key)
    assert.ok(user === undefined, `${user} refers to ${key}, which is deleted`)
  }

  #userOf(key: string): string | undefined {
    if (this.#trees.values().some(({ keys }) => keys.has(key))) return 'a manifest'
    return this.points.find((point) => this.#snapshots.get(point.key)!.keys!.has(key))?.key
  }

  #bytesOf(owner: string, key: string): Uint8Array {
    return this.#objects.get(key) ?? assert.fail(`${owner} refers to ${key}, which is deleted`)
  }

  /** The objects to which a manifest refers. Throws if one is missing. */
  #keysOf(owner: string, prefix: string, { extents, startOffset }: Manifest): string[] {
    const keysBelow = (extent: Extent): string[] => {
      if (extent.endOffset <= startOffset) return []
      const key = prefix + extent.name
      const bytes = this.#bytesOf(owner, key)
      return [key, ...(extent.level === 0 ? [] : decodeHead(extent, bytes).extents.flatMap(keysBelow))]
    }
    return extents.flatMap(keysBelow)
  }
}

/** For the log of a run that fails. */
function rangesOf({ topics, partitions }: Snapshot): Record<string, string> {
  const ranges = Object.entries(partitions).map(([key, { tier, startOffset, endOffset }]) => {
    const [topicId, index] = key.split('/')
    return [
      `${topics.find(({ id }) => id === topicId)?.name}-${index}`,
      `${tier?.startOffset ?? startOffset}..${endOffset}`,
    ]
  })
  return Object.fromEntries(ranges)
}
