// The unwrapped data keys of one topic, or of the catalog's secrets, on this node. They are loaded at first use and
// exist only in memory. After a rotation the previous version keeps sealing until the new one is unwrapped.

import type { Host } from '../../../host/host.ts'
import { within } from '../../../host/scheduling/sleep.ts'
import { KeyUnavailable } from '../../../storage/log-cipher.ts'
import type { Catalog } from '../../coordinator/catalog/catalog.ts'
import { CatalogUnavailable } from '../../coordinator/catalog/entries.ts'
import type { DataKeys } from './batch-sealer.ts'
import { DATA_KEYS, type KeyStore } from './key-store.ts'

/** How long a request waits for keys before it gets a retriable error. */
const MAX_KEY_WAIT_MS = 5_000
/** After a failed load, requests fail at once for this long. */
const RETRY_AFTER_MS = 1_000

export interface KeyRingOptions {
  readonly host: Host
  readonly catalog: Catalog
  readonly store: KeyStore
  readonly onFailure: (owner: string, problem: string) => void
}

export class KeyRing implements DataKeys {
  readonly #options: KeyRingOptions
  readonly #owner: string
  readonly #keys = new Map<number, Uint8Array>()
  /** The highest version in #keys; 0 while there is none. */
  #currentVersion = 0
  /** The catalog has a version that is not unwrapped. */
  #isBehind = false
  #loading: Promise<void> | null = null
  #failure: { readonly problem: string; readonly atMs: number } | null = null

  constructor(options: KeyRingOptions, owner: string) {
    this.#options = options
    this.#owner = owner
  }

  get hasKey(): boolean {
    return this.#currentVersion > 0
  }

  /** There is no key, and no recent attempt to load one has failed. */
  get isWorthWaiting(): boolean {
    return !this.hasKey && !this.#isBackingOff
  }

  get problem(): string {
    const { catalog } = this.#options
    if (this.#failure !== null) return this.#failure.problem
    return catalog.exists && !catalog.isLoaded
      ? `it has no keys yet, because ${catalog.problem}`
      : 'its keys are being loaded'
  }

  get currentVersion(): number {
    if (!this.hasKey) throw new KeyUnavailable(this.problem)
    if (this.#isBehind) this.#startLoad()
    return this.#currentVersion
  }

  keyOf(version: number): Uint8Array {
    const key = this.#keys.get(version)
    if (key !== undefined) return key
    throw new KeyUnavailable(this.#failure?.problem ?? `version ${version} of its data key is not loaded`)
  }

  /** The owner's entry in the catalog has changed. */
  onStoredKeysChanged(): void {
    const latest = this.#options.catalog.get(DATA_KEYS, this.#owner)?.value.versions.at(-1)
    this.#isBehind = latest !== undefined && !this.#keys.has(latest.version)
    if (this.#isBehind && this.hasKey) this.#startLoad()
  }

  /** Loads the versions that are missing, and creates the first. Resolves in bounded time, also after a failure. */
  load(): Promise<void> {
    this.#startLoad()
    return this.#loading === null ? Promise.resolve() : settledOrLate(this.#options.host, this.#loading)
  }

  get #isBackingOff(): boolean {
    return this.#failure !== null && this.#options.host.clock.monotonic() - this.#failure.atMs < RETRY_AFTER_MS
  }

  #startLoad(): void {
    if (this.#loading !== null || this.#isBackingOff) return
    this.#loading = this.#load().finally(() => {
      this.#loading = null
    })
  }

  async #load(): Promise<void> {
    const { host, catalog, store, onFailure } = this.#options
    try {
      // A batch may be sealed with a version that this node's view has not seen yet.
      const isAheadOfView = this.hasKey && !this.#isBehind
      if (isAheadOfView || (catalog.exists && !catalog.isLoaded)) await catalog.sync()
      for (const key of (await store.obtain(this.#owner)).versions) {
        if (!this.#keys.has(key.version)) this.#keys.set(key.version, await store.unwrap(this.#owner, key))
      }
      this.#currentVersion = Math.max(...this.#keys.keys())
      this.#failure = null
      this.onStoredKeysChanged()
    } catch (error) {
      const isExpected = error instanceof KeyUnavailable || error instanceof CatalogUnavailable
      this.#failure = { problem: isExpected ? error.message : String(error), atMs: host.clock.monotonic() }
      onFailure(this.#owner, this.#failure.problem)
    }
  }
}

/** `work` must not reject. */
export function settledOrLate({ timers }: Pick<Host, 'timers'>, work: Promise<void>): Promise<void> {
  return within(timers, MAX_KEY_WAIT_MS, work, undefined)
}
