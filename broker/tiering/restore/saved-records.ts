// Reads one saved partition from the bucket in the order of its offsets, and goes on behind objects that are lost.

import { type ObjectStore, StoreError } from '../../../host/object-store.ts'
import { copyPrefixOf, openSegment } from '../../../storage/remote/backup-copy.ts'
import { decodeHead, type Extent, type Manifest, prefixOf } from '../../../storage/remote/manifest.ts'
import { asLoss, type ReadPieces } from '../../../storage/remote/packs.ts'
import { readSegment } from '../../../storage/remote/whole-segments.ts'
import { downloadSizeOf, type SavedPartition } from '../points/snapshot.ts'

/** The segments of a log that are read at once end with the one that reaches either limit. */
const WINDOW = { count: 8, size: 16 * 1024 * 1024 }

type Store = Pick<ObjectStore, 'get'>

export interface Source {
  /** The partition's key in the restore point. */
  readonly key: string
  readonly saved: SavedPartition
  /** A tier belongs to a topic id, so a topic with a new id has to download that too. */
  readonly hasNewId: boolean
}

/** What the bucket has from the end of the previous range on. The batches may begin earlier. */
export interface SavedRange {
  readonly endOffset: number
  readonly batches: Uint8Array | StoreError
}

const tierOf = ({ saved: { tier }, hasNewId }: Source) => (hasNewId && tier?.extents.length ? tier : undefined)

export const startOffsetOf = (source: Source): number => (tierOf(source) ?? source.saved).startOffset
export const sizeToRead = (source: Source): number => (tierOf(source)?.size ?? 0) + downloadSizeOf(source.saved)

/** Yields as much as may be in memory at once. Rejects with StoreError if the store fails. */
export async function* savedRecords(store: Store, source: Source, tails: ReadPieces): AsyncGenerator<SavedRange[]> {
  const { key, saved } = source
  const { copy, tail, startOffset } = saved
  const tier = tierOf(source)
  if (tier !== undefined) {
    yield* readTree(store, prefixOf(key), tier, (_, bytes) => bytes)
    if (tier.endOffset < startOffset) yield [neverUploaded(startOffset)]
  }
  if (copy !== undefined) {
    const open = (segment: Extent, bytes: Uint8Array) => openSegment(copy, segment, bytes)
    yield* readTree(store, copyPrefixOf(key, copy), { ...copy, startOffset }, open)
  }
  if (tail !== undefined) yield tail.pieces.map((piece) => ({ endOffset: piece.endOffset, batches: tails.get(piece)! }))
}

/**
 * Every transaction in a tier is decided, but the point may end before its marker. The tier's last segment then says
 * whether it was aborted. False for one that begins behind the tier, and if that segment is lost.
 */
export async function isCommittedInTier(store: Store, source: Source, producerId: bigint, firstOffset: number) {
  const [tier, prefix] = [tierOf(source), prefixOf(source.key)]
  if (tier === undefined || firstOffset >= tier.endOffset) return false
  for await (const last of segmentsOf(store, prefix, tier.extents, tier.endOffset - 1)) {
    const head = 'batches' in last ? null : await readHead(store, prefix, last).catch(asLoss)
    if (head === null || !('aborted' in head)) break
    return !head.aborted.some(([id, , lastOffset]) => id === String(producerId) && lastOffset >= tier.endOffset)
  }
  return false
}

async function* readTree(
  store: Store,
  prefix: string,
  { extents, startOffset }: Manifest,
  open: (segment: Extent, bytes: Uint8Array) => Uint8Array,
): AsyncGenerator<SavedRange[]> {
  const read = async (part: Extent | SavedRange): Promise<SavedRange> => {
    if ('batches' in part) return part
    const reading = readSegment(store, prefix, part).then((bytes) => open(part, bytes))
    return { endOffset: part.endOffset, batches: await reading.catch(asLoss) }
  }
  const window: (Extent | SavedRange)[] = []
  let size = 0
  for await (const part of segmentsOf(store, prefix, extents, startOffset)) {
    size += 'size' in part ? part.size : 0
    if (window.push(part) < WINDOW.count && size < WINDOW.size) continue
    yield await Promise.all(window.splice(0).map(read))
    size = 0
  }
  yield await Promise.all(window.map(read))
}

/** A range stands for the segments that cannot be found. */
async function* segmentsOf(
  store: Store,
  prefix: string,
  extents: readonly Extent[],
  startOffset: number,
): AsyncGenerator<Extent | SavedRange> {
  let offset = startOffset
  for (const extent of extents.filter(({ endOffset }) => endOffset > startOffset)) {
    if (extent.baseOffset > offset) yield neverUploaded(extent.baseOffset)
    const page = extent.level === 0 ? null : await readHead(store, prefix, extent).catch(asLoss)
    if (page instanceof StoreError) yield { endOffset: extent.endOffset, batches: page }
    else if (page !== null && 'extents' in page)
      yield* segmentsOf(store, prefix, page.extents, Math.max(offset, extent.baseOffset))
    else yield extent
    offset = extent.endOffset
  }
}

async function readHead(store: Store, prefix: string, extent: Extent) {
  return decodeHead(extent, await store.get(prefix + extent.name, 0, extent.headSize))
}

function neverUploaded(endOffset: number): SavedRange {
  return { endOffset, batches: new StoreError('missing', 'they were never uploaded') }
}
