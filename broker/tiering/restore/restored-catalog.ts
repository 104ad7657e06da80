// Writes a snapshot's catalog entries and manifests to the catalog of the restored node.

import type { Manifest } from '../../../storage/remote/manifest.ts'
import type { Catalog } from '../../coordinator/catalog/catalog.ts'
import { ANY_REVISION, type Change, put } from '../../coordinator/catalog/entries.ts'
import { MAX_WRITE_SIZE } from '../../coordinator/catalog/format.ts'
import { SAVED_INSTANCES, type SavedInstance, toBeRestored } from '../../coordinator/catalog/instance-backups.ts'
import { COPIES, MANIFESTS } from '../context.ts'
import type { Snapshot } from '../points/snapshot.ts'
import { GAPS } from './gaps.ts'

/** The headers of a catalog record, and of its batch. */
const ENTRY_OVERHEAD = 256
/**
 * The restored manifests get a later generation than any cluster before has reached, whose collector therefore spares
 * the new objects. The gap grows with the markers, because the same point may have been restored before.
 */
const GENERATION_GAP = { fixed: 1_000_000_000, perMarker: 100_000 }

export interface Origin {
  /** Offsets of the old metadata log mean nothing in the new one, which has all restored topics at this offset. */
  readonly metadataOffset: number
  readonly markerCount: number
  /** The time to which dedicated instances are restored; null for their newest points. */
  readonly asOf: string | null
}

export async function writeCatalog(catalog: Catalog, snapshot: Snapshot, origin: Origin): Promise<void> {
  let changes: Change[] = []
  let size = 0
  for (const change of changesOf(snapshot, origin)) {
    // An earlier start has given this copy up.
    if (change.kind === COPIES.name && catalog.get(GAPS, change.key) !== undefined) continue
    const ownSize = Buffer.byteLength(`${change.kind}${change.key}${change.json}`) + ENTRY_OVERHEAD
    if (changes.length > 0 && size + ownSize > MAX_WRITE_SIZE) {
      await catalog.write(changes)
      changes = []
      size = 0
    }
    changes.push(change)
    size += ownSize
  }
  if (changes.length > 0) await catalog.write(changes)
}

function* changesOf(
  { entries, partitions }: Snapshot,
  { metadataOffset, markerCount, asOf }: Origin,
): Generator<Change> {
  for (const [name, key, saved] of entries) {
    // The kind says what the value is.
    const value = name === SAVED_INSTANCES.name ? restoredInstance(saved as SavedInstance, asOf) : saved
    const hasOffset = typeof value === 'object' && value !== null && 'metadataOffset' in value
    yield put({ name }, key, hasOffset ? { ...value, metadataOffset } : value, ANY_REVISION)
  }
  const gap = GENERATION_GAP.fixed + GENERATION_GAP.perMarker * markerCount
  const restored = <Saved extends Manifest>(saved: Saved) => ({
    ...saved,
    metadataOffset,
    generation: saved.generation + gap,
  })
  for (const [key, { tier, copy }] of Object.entries(partitions)) {
    if (tier !== undefined) yield put(MANIFESTS, key, restored(tier), ANY_REVISION)
    if (copy !== undefined) yield put(COPIES, key, restored(copy), ANY_REVISION)
  }
}

/**
 * After a trial from a copy of the bucket, the old name in etcd is that of a live instance, which must not be removed.
 */
const restoredInstance = (saved: SavedInstance, asOf: string | null) => ({
  ...toBeRestored(saved, asOf),
  etcdName: null,
})
