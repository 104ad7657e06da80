// Which objects the kept restore points refer to. The collector deletes none of those.

import { StoreError } from '../../../host/object-store.ts'
import type { Manifest } from '../../../storage/remote/manifest.ts'
import type { PointWriter } from './point-writer.ts'
import { treesOf } from './snapshot.ts'
import type { SnapshotStore } from './snapshot-store.ts'

/** Manifests by the prefix of their objects. */
export type Trees = ReadonlyMap<string, Manifest>

/** Its methods reject with StoreError or KeyUnavailable, so a point that cannot be read stops all deletions. */
export class References {
  readonly #writer: PointWriter
  readonly #snapshots: SnapshotStore
  readonly #keepAlive: () => Promise<void>
  /** The lowest start offsets of the points with these ids. */
  #known = { ids: new Set<string>(), floors: new Map<string, number>() }

  constructor(writer: PointWriter, snapshots: SnapshotStore, keepAlive: () => Promise<void>) {
    this.#writer = writer
    this.#snapshots = snapshots
    this.#keepAlive = keepAlive
  }

  /** By prefix, an offset below which no kept point has records. No point refers to a prefix that is absent. */
  async floors(): Promise<ReadonlyMap<string, number>> {
    const { points } = this.#writer
    const [oldestId] = this.#known.ids
    // Reading all points is costly, so those that were thinned out count until the oldest has expired.
    if (oldestId !== points[0]?.id) this.#known = { ids: new Set(), floors: new Map() }
    const { ids, floors } = this.#known
    for await (const [id, trees] of this.trees((id) => !ids.has(id))) {
      for (const [prefix, { startOffset }] of trees)
        floors.set(prefix, Math.min(startOffset, floors.get(prefix) ?? startOffset))
      ids.add(id)
    }
    this.#known.ids = new Set(points.map(({ id }) => id))
    return floors
  }

  /** One point at a time, oldest first. */
  async *trees(isWanted: (id: string) => boolean = () => true): AsyncGenerator<[id: string, trees: Trees]> {
    const { points, newest } = this.#writer
    for (const point of points.filter(({ id }) => isWanted(id))) {
      await this.#keepAlive()
      try {
        yield [point.id, treesOf(point === points.at(-1) ? newest! : await this.#snapshots.read(point, 'any-writer'))]
      } catch (error) {
        // A point whose own object is gone cannot be restored, so it needs no others.
        if (!(error instanceof StoreError && error.reason === 'missing')) throw error
      }
    }
  }
}
