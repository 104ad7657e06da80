// Data keys as the catalog keeps them: one entry for each topic id, with every version of its key, wrapped. An entry's
// existence makes its topic encrypted, whatever the topic's config says.

import { KEY_SIZE } from '../../../host/aes-gcm.ts'
import type { Host } from '../../../host/host.ts'
import { KeyUnavailable } from '../../../storage/log-cipher.ts'
import type { Catalog } from '../../coordinator/catalog/catalog.ts'
import { ABSENT, CatalogUnavailable, catalogKind, type Entry, put } from '../../coordinator/catalog/entries.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import type { MasterKey } from './master-key.ts'
import type { SealedSearch } from './sealed-search.ts'

export interface WrappedKey {
  readonly version: number
  readonly wrapped: string
  readonly createdMs: number
}

export interface StoredKeys {
  /** The topic existed in the metadata at this offset. A later image without it proves that it was deleted. */
  readonly metadataOffset: number
  /** Ascending. */
  readonly versions: readonly WrappedKey[]
}

export const DATA_KEYS = catalogKind<StoredKeys>('data-keys')

/**
 * In place of a topic id: the keys for secrets in the catalog. They are created first, and a node must unwrap them
 * before it wraps anything, so that a node with the wrong master key cannot create keys that no other node can use.
 */
export const SECRETS = 'secrets'

export class KeyStore {
  readonly #host: Host
  readonly #catalog: Catalog
  readonly #master: MasterKey
  readonly #metadata: { readonly image: MetadataImage }
  readonly #sealed: SealedSearch
  readonly #beforeFirstKey: (topicId: string) => Promise<void>

  constructor(
    host: Host,
    catalog: Catalog,
    master: MasterKey,
    metadata: { readonly image: MetadataImage },
    sealed: SealedSearch,
    beforeFirstKey: (topicId: string) => Promise<void>,
  ) {
    this.#beforeFirstKey = beforeFirstKey
    this.#sealed = sealed
    this.#host = host
    this.#catalog = catalog
    this.#master = master
    this.#metadata = metadata
  }

  // All of these reject with KeyUnavailable or CatalogUnavailable.

  /** The owner's keys; the first version is created if the view has none, unless the owner has lost them. */
  async obtain(owner: string): Promise<StoredKeys> {
    for (;;) {
      const entry = this.#catalog.get(DATA_KEYS, owner)
      if (entry !== undefined) return entry.value
      if (owner !== SECRETS) {
        if (await this.#sealed.finds(owner)) return await this.#existing(owner)
        await this.checkMasterKey()
        await this.#beforeFirstKey(owner)
      }
      const value = { metadataOffset: this.#metadata.image.offset, versions: [await this.#newKey(owner, 1)] }
      await this.#catalog.write([put(DATA_KEYS, owner, value, ABSENT)])
    }
  }

  async checkMasterKey(): Promise<void> {
    await this.unwrap(SECRETS, (await this.obtain(SECRETS)).versions.at(-1)!)
  }

  unwrap(owner: string, { version, wrapped }: WrappedKey): Promise<Uint8Array> {
    return this.#master.unwrap(wrapped, nameOf(owner, version))
  }

  /** Resolves to false if the entry has changed meanwhile. */
  async addVersion({ key: owner, value, revision }: Entry<StoredKeys>, version: number): Promise<boolean> {
    const versions = [...value.versions, await this.#newKey(owner, version)]
    return await this.#catalog.write([put(DATA_KEYS, owner, { ...value, versions }, revision)])
  }

  /** Wraps every version under the current master key. Resolves to false if the entry has changed meanwhile. */
  async rewrap({ key: owner, value, revision }: Entry<StoredKeys>): Promise<boolean> {
    const versions: WrappedKey[] = []
    for (const key of value.versions) {
      const wrapped = await this.#master.wrap(await this.unwrap(owner, key), nameOf(owner, key.version))
      versions.push({ ...key, wrapped })
    }
    return await this.#catalog.write([put(DATA_KEYS, owner, { ...value, versions }, revision)])
  }

  /** Another node may have created the keys, and sealed with them, since the view was last current. */
  async #existing(topicId: string): Promise<StoredKeys> {
    const { image } = this.#metadata
    await this.#catalog.sync()
    const entry = this.#catalog.get(DATA_KEYS, topicId)
    if (entry !== undefined) return entry.value
    // A leader that was frozen or cut off serves reads until it learns of its successor.
    if (await this.#sealed.findsLaterCatalog(image)) {
      throw new CatalogUnavailable('the catalog is unavailable: its leader has changed')
    }
    const remedy = 'restore the catalog, which makes them readable again, and write to another topic meanwhile'
    throw new KeyUnavailable(`the topic has encrypted records, but the catalog has lost its data key: ${remedy}`)
  }

  async #newKey(owner: string, version: number): Promise<WrappedKey> {
    const wrapped = await this.#master.wrap(this.#host.random.fill(new Uint8Array(KEY_SIZE)), nameOf(owner, version))
    return { version, wrapped, createdMs: this.#host.clock.now() }
  }
}

export const nameOf = (owner: string, version: number): string => `${owner}/${version}`
