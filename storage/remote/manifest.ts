// What one partition has in the bucket. docs/internals/formats.md has the layout.
//
// The manifest is an entry of the catalog, and an object counts only once the manifest refers to it. To keep that entry
// small, every FANOUT extents of one level are moved to a page in the bucket, which is an extent of the next level:
//
//   manifest   [ page ][ page ][ segment ][ segment ]           oldest first
//                 └─▶ [ segment ][ segment ] … FANOUT of them
//
// An object's key holds the generation of the manifest that its writer had read, and only the write that ends that very
// generation can add a reference to it. So an object of an earlier generation that a manifest does not refer to is dead
// for good. Deletion relies on that alone, and on no clock.

import { StoreError } from '../../host/object-store.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'

export const FORMAT = 1
export const FANOUT = 16
/** The digits of the greatest safe integer, so that keys sort by offset. */
const OFFSET_DIGITS = 16
const NAME = /^(\d{16})-(\d+)-[0-9a-f]+\.(?:segment|page)$/

/** A range of offsets. A range that compaction has thinned out holds a batch that ends at `endOffset`. */
export interface Span {
  readonly baseOffset: number
  readonly endOffset: number
  /** -1 if no record has a timestamp. */
  readonly maxTimestamp: number
}

/** An object: a segment (level 0), or a page of extents. */
export interface Extent extends Span {
  /** The last part of the key. */
  readonly name: string
  readonly level: number
  /** The bytes of batches in the segment, or in all segments below the page. */
  readonly size: number
  /** What retention counts from: `maxTimestamp`, or the time of the upload for records that have none. */
  readonly timeMs: number
  /** The size and CRC-32C of the JSON with which the object begins. */
  readonly headSize: number
  readonly headCrc: number
}

export interface Manifest {
  readonly format: number
  /** Grows with every upload, and with every new leader. */
  readonly generation: number
  /** A leader of an earlier epoch may not replace the manifest. */
  readonly leaderEpoch: number
  /** An offset of the metadata log at which the topic existed. */
  readonly metadataOffset: number
  /** Tiering was turned off, and the records in the bucket were given up. The offsets then mean nothing. */
  readonly isDisabled: boolean
  /** The records below this offset are deleted. */
  readonly startOffset: number
  /** Where the next upload begins. It equals `startOffset` while there are no extents. */
  readonly endOffset: number
  /** The leader epoch of the record before `endOffset`; -1 if it is not known. */
  readonly lastEpoch: number
  /** The CRC-32C of the last batch, if that has no leader epoch. */
  readonly lastCrc?: number | undefined
  /** In a tier, where that batch ends. Release 0.4 keeps both fields when it uploads further batches. */
  readonly lastCrcEnd?: number | undefined
  /** The segment with this base offset begins with a batch whose earlier records were deleted before the upload. */
  readonly splitOffset?: number | undefined
  /** The offset after the last uploaded batch that belongs to a transaction. */
  readonly transactionalEnd?: number
  /** The bytes of the segments that reach `startOffset`. After a DeleteRecords it is too high for a moment. */
  readonly size: number
  /** Ascending, and all end above `startOffset`. They adjoin, unless the disk has lost records before their upload. */
  readonly extents: readonly Extent[]
}

export const TOPICS_PREFIX = 'v1/topics/'

/** The key of the manifest in the catalog. */
export const partitionKey = (topicId: string, index: number): string => `${topicId}/${index}`

export const prefixOf = (key: string): string => `${TOPICS_PREFIX}${key}/`

export function objectName(level: number, endOffset: number, generation: number, randomBytes: Uint8Array): string {
  const unique = Buffer.from(randomBytes).toString('hex')
  return `${String(endOffset).padStart(OFFSET_DIGITS, '0')}-${generation}-${unique}.${level === 0 ? 'segment' : 'page'}`
}

/** null for a name that this release does not write. */
export function parseObjectName(name: string): { readonly endOffset: number; readonly generation: number } | null {
  const found = NAME.exec(name)
  return found && { endOffset: Number(found[1]), generation: Number(found[2]) }
}

/** The span that holds the offset. */
export function spanAt<Found extends Span>(spans: readonly Found[], offset: number): Found | undefined {
  const span = spans.find(({ endOffset }) => endOffset > offset)
  return span !== undefined && span.baseOffset <= offset ? span : undefined
}

export function emptyManifest(
  offset: number,
  leaderEpoch: number,
  metadataOffset: number,
): Omit<Manifest, 'generation'> {
  const contents = { startOffset: offset, endOffset: offset, lastEpoch: -1, size: 0, extents: [] }
  return { format: FORMAT, leaderEpoch, metadataOffset, isDisabled: false, ...contents }
}

export function withStart<Trimmed extends Manifest>(manifest: Trimmed, offset: number): Trimmed {
  if (offset <= manifest.startOffset) return manifest
  const extents = manifest.extents.filter(({ endOffset }) => endOffset > offset)
  if (extents.length > 0) return { ...manifest, startOffset: offset, extents }
  const lastEpoch = offset === manifest.endOffset ? manifest.lastEpoch : -1
  return { ...manifest, startOffset: offset, endOffset: offset, lastEpoch, size: 0, extents }
}

/** The extents that are to be moved to a page; none if it is not time for that. */
export function fullPage(extents: readonly Extent[]): readonly Extent[] {
  const last = extents.slice(-FANOUT)
  return last.length === FANOUT && last.every(({ level }) => level === last[0]!.level) ? last : []
}

/** What the extent of a page says about the extents in it. */
export function summaryOf(extents: readonly Extent[]): Omit<Extent, 'name' | 'headSize' | 'headCrc'> {
  return {
    level: extents[0]!.level + 1,
    baseOffset: extents[0]!.baseOffset,
    endOffset: extents.at(-1)!.endOffset,
    maxTimestamp: Math.max(...extents.map(({ maxTimestamp }) => maxTimestamp)),
    timeMs: Math.max(...extents.map(({ timeMs }) => timeMs)),
    size: sizeOf(extents),
  }
}

export const sizeOf = (extents: readonly Extent[]): number => extents.reduce((all, { size }) => all + size, 0)

/** About a megabyte of whole batches: the unit in which a segment is read, verified and cached. */
export interface Block extends Span {
  /** Counted from the end of the head. */
  readonly position: number
  readonly size: number
  readonly crc: number
}

/** The head of a segment, which the batches follow. */
export interface SegmentHead {
  readonly blocks: readonly Block[]
  /** Every aborted transaction that overlaps the segment, wherever its marker lies. The producer id is in decimal. */
  readonly aborted: readonly (readonly [producerId: string, firstOffset: number, lastOffset: number])[]
}

export interface Page {
  readonly extents: readonly Extent[]
}

export function encodeHead(head: SegmentHead | Page): Uint8Array {
  return Buffer.from(JSON.stringify({ format: FORMAT, ...head }))
}

/** Throws StoreError. */
export function decodeHead(extent: Extent, bytes: Uint8Array): SegmentHead | Page {
  if (crc32c(bytes) !== extent.headCrc) throw new StoreError('damaged', `the head of ${extent.name} is damaged`)
  // The checksum comes from the manifest, so these are the bytes that a broker has encoded.
  const head: (SegmentHead | Page) & { format: number } = JSON.parse(Buffer.from(bytes).toString())
  if (head.format !== FORMAT) throw new StoreError('failed', `${extent.name} has the format of a later release`)
  return head
}
