// Stores snapshots so that each costs only its changes. The body of a restore point names layers, which are packs that
// it shares with the points before it, and holds the changes since the last of them:
//
//   layer: the whole state ─▶ layer: changes ─▶ … ─▶ the point's own changes
//
// A small state has no layers.

import { decryptBytes, encryptBytes, KEY_SIZE } from '../../../host/aes-gcm.ts'
import type { Host } from '../../../host/host.ts'
import { type ObjectStore, StoreError } from '../../../host/object-store.ts'
import { mapInWindows } from '../../../host/scheduling/in-windows.ts'
import { crc32c } from '../../../protocol/records/crc32c.ts'
import { newPackName, type PackRange, packKey } from '../../../storage/remote/packs.ts'
import { putVerified } from '../../../storage/remote/verified-put.ts'
import type { Snapshot } from '../points/snapshot.ts'
import { type SnapshotTables, snapshotOf, tablesOf } from './snapshot-tables.ts'
import { pointBudget, Tables } from './tables.ts'

/** Simulations lower these. */
export const LAYERING = {
  /** Changes stay in the points' own objects until they take more than this. */
  maxOwnSize: 16 * 1024,
  /** After so many uploads of changes the state is written whole, which bounds the requests of a reader. */
  maxDepth: 32,
  /** A layer is encrypted and hashed in one step, so larger changes make several. */
  layerSize: 1024 * 1024,
}
/** This bounds the points that one lost layer takes with it, and the time for which a layer keeps deleted entries. */
const MAX_AGE_MS = 3_600_000
/** The two have the same layout. Release 0.8 refuses the later one, whose state it would misread. */
const FORMATS = { of0_8: 3, current: 4 }
const PARALLEL_LAYERS = 8
const NEWLINE = 0x0a

/** The first line of a body. */
interface LayerList {
  /** Encrypts the layers, in base64. The body is then encrypted too. */
  readonly key: string | null
  readonly layers: readonly Omit<PackRange, 'position'>[]
}

interface Stack extends LayerList {
  /** The state that the layers add up to. */
  readonly tables: SnapshotTables
  readonly depth: number
  /** On the monotonic clock. */
  readonly begunMs: number
}

/** The sizes of layers, by their keys. */
export type LayerSizes = ReadonlyMap<string, number>

const sizesOf = (list: LayerList | null): LayerSizes =>
  new Map(list?.layers.map(({ pack, size }) => [packKey(pack), size]))

export class LayerWriter {
  readonly #host: Host
  readonly #store: ObjectStore
  readonly #awaitsUpgrade: () => boolean
  #stack: Stack | null = null

  /** `awaitsUpgrade`: a broker of release 0.8 may write the next point, and so must be able to read this one. */
  constructor(host: Host, store: ObjectStore, awaitsUpgrade = () => false) {
    this.#awaitsUpgrade = awaitsUpgrade
    this.#host = host
    this.#store = store
  }

  /** Those of the last body. The next one needs no other old layer. */
  get layers(): LayerSizes {
    return sizesOf(this.#stack)
  }

  /** Rejects with StoreError. */
  async bodyOf(marker: string, snapshot: Snapshot, isSealed: boolean): Promise<Buffer> {
    const budget = pointBudget(this.#host)
    const tables = await budget.run(tablesOf(snapshot))
    let stack = this.#stack
    if (stack === null || !this.#serves(stack, tables)) stack = this.#begin(isSealed)
    const frames = await budget.run(tables.encode(stack.tables))
    if (frames.reduce((all, { length }) => all + length, 0) > LAYERING.maxOwnSize) {
      const { key, layers, depth } = stack
      const added = await mapInWindows(divided(frames.splice(0)), (one) => this.#put(marker, key, one), PARALLEL_LAYERS)
      stack = { ...stack, tables, layers: [...layers, ...added], depth: depth + 1 }
    }
    this.#stack = stack
    const format = this.#awaitsUpgrade() ? FORMATS.of0_8 : FORMATS.current
    const list = { format, key: stack.key, layers: stack.layers }
    return Buffer.concat([Buffer.from(`${JSON.stringify(list)}\n`), ...frames])
  }

  /** The keys of a deleted topic must leave the bucket with the last point that has the topic. */
  #serves({ depth, begunMs, tables }: Stack, next: SnapshotTables): boolean {
    if (depth >= LAYERING.maxDepth || this.#host.clock.monotonic() - begunMs >= MAX_AGE_MS) return false
    return tables.list('topics').every(({ id }) => next.rows('topics').has(id))
  }

  #begin(isSealed: boolean): Stack {
    const { random, clock } = this.#host
    const key = isSealed ? Buffer.from(random.fill(new Uint8Array(KEY_SIZE))).toString('base64') : null
    return { key, layers: [], tables: new Tables(), depth: 0, begunMs: clock.monotonic() }
  }

  async #put(marker: string, key: string | null, frames: readonly Buffer[]) {
    const { random } = this.#host
    await pointBudget(this.#host).next()
    const pack = newPackName(marker, 'state', random)
    const bytes = key === null ? Buffer.concat(frames) : encryptBytes(Buffer.from(key, 'base64'), frames, pack, random)
    await putVerified(this.#store, packKey(pack), [bytes])
    return { pack, size: bytes.length, crc: crc32c(bytes) }
  }
}

function divided(frames: readonly Buffer[]): Buffer[][] {
  let position = 0
  const layerOf = ({ length }: Buffer): number => {
    position += length
    return Math.floor(position / LAYERING.layerSize)
  }
  return [...Map.groupBy(frames, layerOf).values()]
}

/** Rejects with StoreError. */
export async function readBody(host: Host, store: Pick<ObjectStore, 'get'>, body: Buffer) {
  const lineEnd = body.indexOf(NEWLINE)
  const list: LayerList & { format: number } = JSON.parse(body.subarray(0, lineEnd).toString())
  if (!Object.values(FORMATS).includes(list.format)) {
    throw new StoreError('failed', 'the restore point has the format of a later release')
  }
  const read = async ({ pack, size, crc }: LayerList['layers'][number]): Promise<Uint8Array> => {
    const bytes = await store.get(packKey(pack), 0, size)
    const frames = list.key === null ? bytes : decryptBytes(Buffer.from(list.key, 'base64'), bytes, pack)
    if (frames === null || crc32c(bytes) !== crc) throw new StoreError('damaged', `${packKey(pack)} is damaged`)
    return frames
  }
  const tables: SnapshotTables = new Tables()
  for (const frames of [...(await mapInWindows(list.layers, read, PARALLEL_LAYERS)), body.subarray(lineEnd + 1)]) {
    await pointBudget(host).run(tables.apply(frames))
  }
  return { snapshot: snapshotOf(tables), layers: sizesOf(list) }
}
