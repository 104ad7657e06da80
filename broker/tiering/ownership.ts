// Keeps two clusters from using one bucket, without conditional writes, which some stores ignore.
//
// The owner writes a chain of markers, `v1/owner/SEQUENCE-NONCE`, and records each in its catalog before it writes it.
// A cluster owns the bucket while the bucket has its marker, and no later one that it does not know. That also stops a
// copy of the cluster, such as one that was started from a backup, and a node whose URL leads to another bucket.
//
//   record the next marker ──▶ PUT it ──▶ list: nobody else has come as far ──▶ record it as confirmed
//
// Of two clusters that take this step at once, at least one sees the other's marker, and stops.

import type { Host } from '../../host/host.ts'
import { type ObjectStore, type StoredObject, StoreError } from '../../host/object-store.ts'
import { COPIES_PREFIX } from '../../storage/remote/backup-copy.ts'
import { FORMAT, TOPICS_PREFIX } from '../../storage/remote/manifest.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { Catalog } from '../coordinator/catalog/catalog.ts'
import { ABSENT, catalogKind, put } from '../coordinator/catalog/entries.ts'
import { newestObjects, padded } from './newest-objects.ts'
import { keyOf } from './points/snapshot-store.ts'
import { putOnce } from './retrying-store.ts'

export const OWNER_PREFIX = 'v1/owner/'
const CONTENTS = [TOPICS_PREFIX, COPIES_PREFIX, keyOf('')]
/** A listing begins so many markers before the cluster's own, to find those that are outdated. */
const LOOK_BACK = 2
const NONCE_BYTES = 8
const MAX_MARKER_SIZE = 4096
/** A running cluster writes a marker at least this often, by which a restore sees that it runs. */
export const RENEWAL_MS = 10_000
/** Uploads rely on a check for so long. A late upload harms nothing, and a deletion never relies on it. */
const VERIFIED_MS = 10_000

export interface Claim {
  readonly format: number
  /** The name of the last marker that made this cluster the owner. */
  readonly confirmed: string | null
  /** The marker that is being written. A retry writes the same, so a late request leaves no unknown one. */
  readonly next: string | null
}

export const CLAIMS = catalogKind<Claim>('tiered-bucket')
export const CLAIM_KEY = 'owner'
const NO_CLAIM: Claim = { format: FORMAT, confirmed: null, next: null }

export class NotOwner extends StoreError {
  constructor(message: string) {
    super('failed', message)
  }
}

/** The bucket is not the one that this cluster has used, or has been emptied. */
export class MarkerLost extends NotOwner {}

/** What a marker holds. */
interface Marker {
  readonly format: number
  readonly clusterId: string
  readonly timeMs: number
  readonly renewalMs: number
}

export const renewalMs = (config: BrokerConfig): number =>
  Math.min(RENEWAL_MS, config.get('remote.log.manager.task.interval.ms'))

export interface OwnershipOptions {
  readonly host: Host
  readonly config: BrokerConfig
  readonly catalog: Catalog
  readonly store: ObjectStore
  readonly clusterId: string
  /** A marker that the operator has declared to be this cluster's. */
  readonly adopted: string | null
}

export class Ownership {
  readonly #options: OwnershipOptions
  #verifiedAtMs = Number.NEGATIVE_INFINITY
  #verifying: Promise<void> | null = null

  constructor(options: OwnershipOptions) {
    this.#options = options
  }

  /** To be called before an upload. Rejects with NotOwner, StoreError or CatalogUnavailable. */
  async verify(): Promise<void> {
    if (this.#options.host.clock.monotonic() - this.#verifiedAtMs < VERIFIED_MS) return
    this.#verifying ??= this.#verify().finally(() => {
      this.#verifying = null
    })
    await this.#verifying
  }

  /**
   * Writes the next marker, and resolves if this cluster was the only owner after the call had begun. For the catalog's
   * leader alone. Rejects as `verify`, or as `beforeAdoption`, which runs before anything is written.
   */
  async renew(
    beforeAdoption?: (marker: string) => Promise<void>,
  ): Promise<{ previous: string | null; marker: string; outdatedKeys: string[] }> {
    const { host, config, catalog, store, clusterId, adopted } = this.#options
    await catalog.sync()
    const entry = catalog.get(CLAIMS, CLAIM_KEY)
    const markers = await this.#markers(entry?.value.confirmed ?? adopted)
    const isAdopted = adopted !== null && markers.at(-1) === adopted && entry?.value.confirmed !== adopted
    const claim = isAdopted ? { ...NO_CLAIM, confirmed: adopted } : (entry?.value ?? NO_CLAIM)
    check(claim, markers)
    if (isAdopted) await beforeAdoption?.(adopted)
    for (const prefix of claim.confirmed === null ? CONTENTS : []) {
      if ((await store.list(prefix, '')).objects.length === 0) continue
      throw new NotOwner(`the bucket has records of another cluster under ${prefix}; restore it, or use another prefix`)
    }
    const nonce = Buffer.from(host.random.fill(new Uint8Array(NONCE_BYTES))).toString('hex')
    const next = claim.next ?? `${padded(sequenceOf(claim.confirmed) + 1)}-${nonce}`
    const revision = await this.#record({ ...claim, next }, entry?.revision ?? ABSENT)
    const contents: Marker = { format: FORMAT, clusterId, timeMs: host.clock.now(), renewalMs: renewalMs(config) }
    await putOnce(store, OWNER_PREFIX + next, [Buffer.from(JSON.stringify(contents))])
    const after = await this.#markers(claim.confirmed)
    check({ ...claim, next }, after)
    await this.#record({ ...claim, confirmed: next, next: null }, revision)
    const outdatedKeys = after.map((name) => OWNER_PREFIX + name).filter((key) => isOutdatedMarker(key, next))
    return { previous: claim.confirmed, marker: next, outdatedKeys }
  }

  /**
   * Goes on with the chain in an empty bucket, after `forget` has given up all that the old one held. Does nothing
   * unless the marker is lost. Only an operator may ask for this: a wrong URL or an absent mount also looks empty.
   */
  async moveToEmptyBucket(forget: () => Promise<void>): Promise<void> {
    const { catalog, store } = this.#options
    const claim = catalog.get(CLAIMS, CLAIM_KEY)?.value ?? NO_CLAIM
    if (!(problemOf(claim, await this.#markers(claim.confirmed)) instanceof MarkerLost)) return
    for (const prefix of [OWNER_PREFIX, ...CONTENTS]) {
      if ((await store.list(prefix, '')).objects.length === 0) continue
      throw new StoreError(
        'failed',
        `the bucket is not empty under ${prefix}; name another prefix in milena.remote.url`,
      )
    }
    await forget()
    await store.put(OWNER_PREFIX + claim.confirmed, [Buffer.from('{}')])
  }

  /** The last marker of any cluster. One that cannot be read counts as fresh. Rejects with StoreError. */
  async newest(): Promise<(Marker & { readonly name: string }) | null> {
    const { host, store } = this.#options
    const object = (await this.#objects()).at(-1)
    if (object === undefined) return null
    const name = object.key.slice(OWNER_PREFIX.length)
    const unknown = { format: FORMAT, clusterId: 'of an unknown id', timeMs: host.clock.now(), renewalMs: RENEWAL_MS }
    try {
      const bytes = await store.get(object.key, 0, Math.max(1, Math.min(object.size, MAX_MARKER_SIZE)))
      return { ...unknown, ...JSON.parse(Buffer.from(bytes).toString()), name }
    } catch (error) {
      if (error instanceof SyntaxError || (error instanceof StoreError && error.reason !== 'failed'))
        return { ...unknown, name }
      throw error
    }
  }

  async #verify(): Promise<void> {
    const { host, catalog } = this.#options
    const startMs = host.clock.monotonic()
    const claim = () => catalog.get(CLAIMS, CLAIM_KEY)?.value ?? NO_CLAIM
    const before = claim()
    const markers = await this.#markers(before.confirmed)
    if (before.confirmed === null || problemOf(before, markers) !== null) {
      await catalog.sync()
      check(claim(), markers)
      if (claim().confirmed === null) throw new NotOwner('the cluster has not claimed the bucket yet')
    }
    this.#verifiedAtMs = startMs
  }

  async #objects(after = ''): Promise<StoredObject[]> {
    const objects = await newestObjects(this.#options.store, OWNER_PREFIX, after)
    return objects.filter(({ key }) => /^\d+-[0-9a-f]+$/.test(key.slice(OWNER_PREFIX.length)))
  }

  /**
   * The newest markers, from shortly before `known` on. In a versioned bucket, a listing from the start has to pass a
   * delete marker for each earlier renewal.
   */
  async #markers(known: string | null): Promise<string[]> {
    const first = sequenceOf(known) - LOOK_BACK
    const recent = first > 0 ? await this.#objects(OWNER_PREFIX + padded(first)) : []
    return (recent.length > 0 ? recent : await this.#objects()).map(({ key }) => key.slice(OWNER_PREFIX.length))
  }

  /** Resolves to the new revision. */
  async #record(claim: Claim, revision: number): Promise<number> {
    const { catalog } = this.#options
    const isWritten = await catalog.write([put(CLAIMS, CLAIM_KEY, claim, revision)])
    const entry = catalog.get(CLAIMS, CLAIM_KEY)
    if (isWritten && entry?.value.next === claim.next && entry.value.confirmed === claim.confirmed)
      return entry.revision
    throw new NotOwner('another node of the cluster is renewing the claim to the bucket')
  }
}

/** The marker before the newest stays, for nodes that have yet to learn of that one. */
export const isOutdatedMarker = (key: string, newest: string): boolean =>
  sequenceOf(key.slice(OWNER_PREFIX.length)) < sequenceOf(newest) - 1

const sequenceOf = (marker: string | null): number => (marker === null ? 0 : Number.parseInt(marker, 10))

function problemOf({ confirmed, next }: Claim, markers: readonly string[]): NotOwner | null {
  const foreign = markers.findLast((name) => sequenceOf(name) > sequenceOf(confirmed) && name !== next)
  if (foreign !== undefined) {
    const remedy =
      'use another prefix, or if that cluster is gone for good, restore it from the bucket, or set ' +
      `milena.remote.adopt=${markers.at(-1)}; milena backups confirm then deletes what this cluster does not know`
    return new NotOwner(`another cluster uses the bucket, and has written ${OWNER_PREFIX}${foreign}; ${remedy}`)
  }
  if (confirmed === null || markers.includes(confirmed) || (next !== null && markers.includes(next))) return null
  const remedy =
    'check milena.remote.url on every node, or begin anew in an empty bucket with milena backups start-over'
  return new MarkerLost(`the bucket lacks this cluster's marker ${OWNER_PREFIX}${confirmed}; ${remedy}`)
}

function check(claim: Claim, markers: readonly string[]): void {
  const problem = problemOf(claim, markers)
  if (problem !== null) throw problem
}
