// Which objects the kept restore points refer to. The backup coordinator deletes none of those.

import { StoreError } from '../../../host/object-store.ts'
import type { Coroutine, TimeBudget } from '../../../host/scheduling/coroutines.ts'
import type { Manifest } from '../../../storage/remote/manifest.ts'
import { asLoss } from '../../../storage/remote/packs.ts'
import type { PointWriter } from './point-writer.ts'
import { gatherPacks, treesOf } from './snapshot.ts'
import type { OpenedPoint, RestorePoint, SnapshotStore } from './snapshot-store.ts'

/** Manifests by the prefix of their objects. */
export type Trees = ReadonlyMap<string, Manifest>

export interface Referred {
  /** By prefix, an offset below which no kept point has records. No point refers to a prefix that is absent. */
  readonly floors: ReadonlyMap<string, number>
  /** The keys of packs and layers. */
  readonly packs: ReadonlySet<string>
}

/** A prefix from an offset on, or a pack, and the keys of the first and the last point that refer to it. */
interface Use {
  readonly name: string
  readonly startOffset: number | null
  readonly firstKey: string
  lastKey: string
}

/** Its methods reject with StoreError or KeyUnavailable, so a point that may be readable later stops all deletions. */
export class References {
  readonly #writer: PointWriter
  readonly #snapshots: SnapshotStore
  readonly #budget: TimeBudget
  readonly #keepAlive: () => Promise<void>
  /** Of all points up to `#readKey`, so that a backup coordinator reads each point once. */
  readonly #uses = new Map<string, Use>()
  #readKey = ''
  #known: { readonly points: readonly RestorePoint[]; readonly referred: Referred } | null = null

  constructor(writer: PointWriter, snapshots: SnapshotStore, budget: TimeBudget, keepAlive: () => Promise<void>) {
    this.#writer = writer
    this.#snapshots = snapshots
    this.#budget = budget
    this.#keepAlive = keepAlive
  }

  async referred(): Promise<Referred> {
    const { points } = this.#writer
    if (this.#known?.points === points) return this.#known.referred
    for (const point of points.filter(({ key }) => key > this.#readKey)) {
      const opened = await this.#open(point)
      if (opened !== null) await this.#budget.run(this.#note(point.key, opened))
      this.#readKey = point.key
    }
    this.#known = { points, referred: await this.#budget.run(this.#referredBy(points)) }
    return this.#known.referred
  }

  /** One point at a time, oldest first. */
  async *treesAfter(afterKey: string): AsyncGenerator<{ pointKey: string; trees: Trees; isNewest: boolean }> {
    const { points } = this.#writer
    for (const point of points.filter(({ key }) => key > afterKey)) {
      const opened = await this.#open(point)
      if (opened === null) continue
      yield { pointKey: point.key, trees: treesOf(opened.snapshot), isNewest: point === points.at(-1) }
    }
  }

  async #open(point: RestorePoint): Promise<OpenedPoint | null> {
    const { points, newest, layers } = this.#writer
    await this.#keepAlive()
    if (point === points.at(-1)) return { snapshot: newest!, layers }
    const read = () => this.#snapshots.open(point, 'any-writer').catch(asLoss)
    let opened = await read()
    // The damage may have happened in transit, and a deletion cannot be undone.
    if (opened instanceof StoreError && opened.reason === 'damaged') opened = await read()
    // A point whose state is lost cannot be restored, so it needs no other objects.
    return opened instanceof StoreError ? null : opened
  }

  *#note(key: string, { snapshot, layers }: OpenedPoint): Coroutine {
    const note = (name: string, startOffset: number | null): void => {
      const id = `${name} ${startOffset}`
      const use = this.#uses.get(id)
      if (use === undefined) this.#uses.set(id, { name, startOffset, firstKey: key, lastKey: key })
      else use.lastKey = key
    }
    for (const pack of [...layers.keys(), ...(yield* gatherPacks(snapshot)).keys()]) note(pack, null)
    for (const [prefix, { startOffset }] of treesOf(snapshot)) {
      note(prefix, startOffset)
      yield
    }
  }

  *#referredBy(points: readonly RestorePoint[]): Coroutine<Referred> {
    const floors = new Map<string, number>()
    const packs = new Set<string>()
    for (const [id, { name, startOffset, firstKey, lastKey }] of this.#uses) {
      if (!points.findLast(({ key }) => firstKey <= key && key <= lastKey)) this.#uses.delete(id)
      else if (startOffset === null) packs.add(name)
      else floors.set(name, Math.min(startOffset, floors.get(name) ?? startOffset))
      yield
    }
    return { floors, packs }
  }
}
