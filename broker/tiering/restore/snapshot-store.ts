// Snapshots in the bucket, as `v1/snapshots/MARKER`: each is named after the marker with which its writer had just
// proved that it owned the bucket, so the newest sorts last whenever it arrives. An object is a line of JSON and the
// snapshot's JSON, which is encrypted if the cluster has a master key.

import { decrypt, encrypt, KEY_SIZE } from '../../../host/aes-gcm.ts'
import type { Host } from '../../../host/host.ts'
import { listAll, type ObjectStore, type StoredObject, StoreError } from '../../../host/object-store.ts'
import { crc32c } from '../../../protocol/records/crc32c.ts'
import { FORMAT } from '../../../storage/remote/manifest.ts'
import type { Snapshot } from './snapshot.ts'

const PREFIX = 'v1/snapshots/'
const KEY_NAME = 'tiered-snapshot'
/** Its base64 has to fit into a string. */
const MAX_SIZE = 256 * 1024 * 1024
const NEWLINE = 0x0a

/** What security/encryption/master-key.ts offers. */
export interface KeyWrapper {
  readonly isConfigured: boolean
  wrap(key: Uint8Array, name: string): Promise<string>
  unwrap(wrapped: string, name: string): Promise<Uint8Array>
  currentVersion(): Promise<string>
}

interface Header {
  readonly format: number
  readonly timeMs: number
  /** Of all that follows the header. */
  readonly crc: number
  /** The wrapped key of this snapshot; null if it is not encrypted. */
  readonly key: string | null
}

export class SnapshotStore {
  readonly #host: Host
  readonly #store: ObjectStore
  readonly #master: KeyWrapper

  constructor(host: Host, store: ObjectStore, master: KeyWrapper) {
    this.#host = host
    this.#store = store
    this.#master = master
  }

  /** Oldest first. */
  async list(): Promise<StoredObject[]> {
    const objects: StoredObject[] = []
    for await (const object of listAll(this.#store, PREFIX)) objects.push(object)
    return objects
  }

  /** Deletes all others but the one before. Rejects with StoreError or KeyUnavailable. */
  async write(marker: string, json: string): Promise<void> {
    const { random, clock } = this.#host
    const key = PREFIX + marker
    const clear = Buffer.from(json)
    if (clear.length > MAX_SIZE) throw new StoreError('failed', `the cluster's snapshot exceeds ${MAX_SIZE} bytes`)
    const secret = this.#master.isConfigured ? random.fill(new Uint8Array(KEY_SIZE)) : null
    const body = secret === null ? clear : Buffer.from(encrypt(secret, clear, key, random))
    const wrapped = secret && (await this.#master.wrap(secret, KEY_NAME))
    const header: Header = { format: FORMAT, timeMs: clock.now(), crc: crc32c(body), key: wrapped }
    const line = Buffer.from(`${JSON.stringify(header)}\n`)
    await this.#store.put(key, [line, body])
    const objects = await this.list()
    if (objects.find((one) => one.key === key)?.size !== line.length + body.length) {
      throw new StoreError('damaged', `the store does not list ${key} at its full length`)
    }
    for (const older of objects.filter((one) => one.key < key).slice(0, -1)) await this.#store.delete(older.key)
  }

  /** Rejects with StoreError or KeyUnavailable. */
  async read({ key, size }: StoredObject): Promise<{ snapshot: Snapshot; timeMs: number }> {
    const damaged = () => new StoreError('damaged', `${key} is damaged`)
    if (size === 0 || size > 2 * MAX_SIZE) throw damaged()
    const stored = await this.#store.get(key, 0, size)
    const bytes = Buffer.from(stored.buffer, stored.byteOffset, stored.length)
    const header = headerOf(bytes.subarray(0, Math.max(0, bytes.indexOf(NEWLINE))))
    if (header === null) throw damaged()
    if (header.format !== FORMAT) throw new StoreError('failed', `${key} has the format of a later release`)
    const body = bytes.subarray(bytes.indexOf(NEWLINE) + 1)
    if (crc32c(body) !== header.crc) throw damaged()
    if (header.key === null && this.#master.isConfigured) {
      // Only the encryption proves who wrote a snapshot, and a snapshot brings users and ACLs.
      const advice = 'if the cluster had none, restore without the key and add it afterwards'
      throw new StoreError('failed', `${key} is not encrypted, but this node has a master key; ${advice}`)
    }
    const clear =
      header.key === null ? body : decrypt(await this.#master.unwrap(header.key, KEY_NAME), body.toString(), key)
    if (clear === null) throw damaged()
    return { snapshot: JSON.parse(clear.toString()), timeMs: header.timeMs }
  }
}

function headerOf(line: Buffer): Header | null {
  try {
    return JSON.parse(line.toString())
  } catch (error) {
    if (error instanceof SyntaxError) return null
    throw error
  }
}
