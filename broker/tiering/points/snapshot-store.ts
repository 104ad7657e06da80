// Restore points in the bucket, as `v1/snapshots/MARKER`: each is named after the marker with which its writer had just
// proved that it owned the bucket, so the newest sorts last whenever it arrives. An object is a line of JSON, which
// lists all kept points, and a body (state/layers.ts), which is encrypted if the cluster has a master key.
//
// Releases up to 0.3 have written format 1. In format 2, the body of release 0.4 is gzipped JSON.

import { gunzipSync } from 'node:zlib'
import { decrypt, decryptBytes, encryptBytes, KEY_SIZE } from '../../../host/aes-gcm.ts'
import type { Host } from '../../../host/host.ts'
import { type ObjectStore, type StoredObject, StoreError } from '../../../host/object-store.ts'
import { crc32c } from '../../../protocol/records/crc32c.ts'
import { newestObjects } from '../newest-objects.ts'
import { type LayerSizes, LayerWriter, readBody } from '../state/layers.ts'
import { type Figures, fromFormat1, type Snapshot } from './snapshot.ts'

const PREFIX = 'v1/snapshots/'
const FORMAT = 2
const KEY_NAME = 'tiered-snapshot'
/** The JSON of release 0.4 has to fit into a string. */
const MAX_SIZE = 256 * 1024 * 1024
const NEWLINE = 0x0a
const GZIP_MAGIC = 0x1f

/** What security/encryption/master-key.ts offers. */
export interface KeyWrapper {
  readonly isConfigured: boolean
  wrap(key: Uint8Array, name: string): Promise<string>
  unwrap(wrapped: string, name: string): Promise<Uint8Array>
  currentVersion(): Promise<string>
}

/** A topic, and the offsets that it had in a point. */
export type Purge = readonly [topicId: string, offsetCount: number]

/** Times are on the wall clock. A point of format 1 has no figures. */
export interface RestorePoint extends StoredObject, Partial<Figures> {
  /** It stays when the same state is written again under another key. */
  readonly id: string
  readonly timeMs: number
  /** Everything up to this time is in the point. It is before `timeMs` if the barrier lacked a partition. */
  readonly completeMs: number | null
  /** When the next point was taken; null for the newest. */
  readonly replacedMs: number | null
  readonly isBackup: boolean
  /** Why it is not thinned out: an operator has taken it, or it is the last before a topic's deletion or purge. */
  readonly pin: 'manual' | 'deletion' | 'purge' | null
  readonly purges?: readonly Purge[]
}

export interface OpenedPoint {
  readonly snapshot: Snapshot
  readonly layers: LayerSizes
}

interface Header {
  readonly format: number
  readonly timeMs: number
  /** Of all that follows the header. */
  readonly crc: number
  /** The wrapped key of this snapshot; null if it is not encrypted. */
  readonly key: string | null
  /** Oldest first. The last is this object, whose size it cannot know. */
  readonly points?: readonly RestorePoint[]
  readonly pointsCrc?: number
}

export const keyOf = (marker: string): string => PREFIX + marker
export const markerOf = (key: string): string => key.slice(PREFIX.length)
export const idOf = (marker: string): string => String(Number.parseInt(marker, 10))

const crcOf = (points: readonly RestorePoint[] = []): number => crc32c(Buffer.from(JSON.stringify(points)))
const withLast = (points: readonly RestorePoint[], object: StoredObject) =>
  points.with(-1, { ...points.at(-1)!, ...object })

/** All methods reject with StoreError, and those that need the master key with KeyUnavailable. */
export class SnapshotStore {
  readonly #host: Host
  readonly #store: ObjectStore
  readonly #master: KeyWrapper

  constructor(host: Host, store: ObjectStore, master: KeyWrapper) {
    this.#host = host
    this.#store = store
    this.#master = master
  }

  get isSealed(): boolean {
    return this.#master.isConfigured
  }

  async keyVersion(): Promise<string> {
    return this.isSealed ? await this.#master.currentVersion() : ''
  }

  /** The newest objects, oldest first. They include objects that are no kept point. */
  list(after = ''): Promise<StoredObject[]> {
    return newestObjects(this.#store, PREFIX, after)
  }

  /** As `points`, for another cluster's store. */
  pointsIn(store: ObjectStore): Promise<RestorePoint[]> {
    return new SnapshotStore(this.#host, store, this.#master).points()
  }

  /** The kept points, oldest first, as the newest undamaged object lists them. It needs no key. */
  async points(): Promise<RestorePoint[]> {
    for (const object of (await this.list()).reverse()) {
      try {
        const { points, timeMs } = (await this.#get(object)).header
        const times = { timeMs, completeMs: null, replacedMs: null }
        const id = idOf(markerOf(object.key))
        return points ? withLast(points, object) : [{ ...object, ...times, id, isBackup: false, pin: null }]
      } catch (error) {
        if (!(error instanceof StoreError && error.reason === 'damaged')) throw error
        this.#host.logger.warn('a damaged restore point is skipped', { error: error.message })
      }
    }
    return []
  }

  /** Writes the last of `points`. Resolves to them with that one's key and size. */
  async write(
    marker: string,
    points: readonly RestorePoint[],
    snapshot: Snapshot,
    layers = new LayerWriter(this.#host, this.#store),
  ): Promise<RestorePoint[]> {
    const { random, clock } = this.#host
    const key = keyOf(marker)
    const packed = await layers.bodyOf(marker, snapshot, this.isSealed)
    const secret = this.isSealed ? random.fill(new Uint8Array(KEY_SIZE)) : null
    const body = secret === null ? packed : encryptBytes(secret, [packed], key, random)
    const wrapped = secret && (await this.#master.wrap(secret, KEY_NAME))
    const listed = { points, pointsCrc: crcOf(points) }
    const header: Header = { format: FORMAT, timeMs: clock.now(), crc: crc32c(body), key: wrapped, ...listed }
    const line = Buffer.from(`${JSON.stringify(header)}\n`)
    const size = line.length + body.length
    await this.#store.put(key, [line, body])
    const stored = await this.list(key.slice(0, -1))
    if (stored.find((one) => one.key === key)?.size !== size) {
      throw new StoreError('damaged', `the store does not list ${key} at its full length`)
    }
    return withLast(points, { key, size })
  }

  /** `any-writer` also takes a snapshot that is not encrypted, for a caller that merely looks at it. */
  async read(object: StoredObject, writer: 'proven-writer' | 'any-writer' = 'proven-writer'): Promise<Snapshot> {
    return (await this.open(object, writer)).snapshot
  }

  async open(object: StoredObject, writer: 'proven-writer' | 'any-writer'): Promise<OpenedPoint> {
    const { key } = object
    const { header, body } = await this.#get(object)
    if (header.key === null && this.isSealed && writer === 'proven-writer') {
      // Only the encryption proves who wrote a snapshot, and a snapshot brings users and ACLs.
      const advice = 'if the cluster had none, restore without the key and add it afterwards'
      throw new StoreError('failed', `${key} is not encrypted, but this node has a master key; ${advice}`)
    }
    const secret = header.key === null ? null : await this.#master.unwrap(header.key, KEY_NAME)
    const open = (using: Uint8Array) =>
      header.format === 1 ? decrypt(using, body.toString(), key) : decryptBytes(using, body, key)
    const clear = secret === null ? body : open(secret)
    if (clear === null) throw damaged(key)
    if (header.format === 1) return { snapshot: fromFormat1(JSON.parse(clear.toString())), layers: new Map() }
    if (clear[0] !== GZIP_MAGIC) return await readBody(this.#host, this.#store, clear)
    return { snapshot: JSON.parse(gunzipSync(clear, { maxOutputLength: MAX_SIZE }).toString()), layers: new Map() }
  }

  async #get({ key, size }: StoredObject): Promise<{ header: Header; body: Buffer }> {
    if (size === 0 || size > 2 * MAX_SIZE) throw damaged(key)
    const stored = await this.#store.get(key, 0, size)
    const bytes = Buffer.from(stored.buffer, stored.byteOffset, stored.length)
    const header = headerOf(bytes.subarray(0, Math.max(0, bytes.indexOf(NEWLINE))))
    if (header === null) throw damaged(key)
    if (header.format > FORMAT) throw new StoreError('failed', `${key} has the format of a later release`)
    const body = bytes.subarray(bytes.indexOf(NEWLINE) + 1)
    const isListSound = header.format === 1 ? header.points === undefined : crcOf(header.points) === header.pointsCrc
    if (crc32c(body) !== header.crc || !isListSound) throw damaged(key)
    return { header, body }
  }
}

const damaged = (key: string) => new StoreError('damaged', `${key} is damaged`)

function headerOf(line: Buffer): Header | null {
  try {
    return JSON.parse(line.toString())
  } catch (error) {
    if (error instanceof SyntaxError) return null
    throw error
  }
}
