// Reads a partition's objects from the bucket once and in order, without the caches that serve consumers.

import { type ObjectStore, StoreError } from '../../host/object-store.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import type { Tree } from './bucket-reader.ts'
import { decodeHead, type Extent } from './manifest.ts'

/** The segments that have records from `offset` on. Rejects with StoreError. */
export async function* segmentsFrom(
  store: Pick<ObjectStore, 'get'>,
  tree: Tree,
  offset: number,
): AsyncGenerator<Extent> {
  const { prefix } = tree
  for (const extent of tree.extents.filter(({ endOffset }) => endOffset > offset)) {
    if (extent.level === 0) yield extent
    else {
      const page = decodeHead(extent, await store.get(prefix + extent.name, 0, extent.headSize))
      if (!('extents' in page)) throw new StoreError('damaged', `${prefix}${extent.name} is no page`)
      yield* segmentsFrom(store, { prefix, extents: page.extents }, offset)
    }
  }
}

/** All blocks of a segment, which have passed their checksums. Rejects with StoreError. */
export async function readSegment(
  store: Pick<ObjectStore, 'get'>,
  prefix: string,
  segment: Extent,
): Promise<Uint8Array> {
  return blocksOf(prefix, segment, await store.get(prefix + segment.name, 0, segment.headSize + segment.size))
}

/** As `readSegment`, from the bytes of the segment's object. */
export function blocksOf(prefix: string, segment: Extent, bytes: Uint8Array): Uint8Array {
  const { name, headSize } = segment
  const head = decodeHead(segment, bytes.subarray(0, headSize))
  const body = bytes.subarray(headSize)
  const isSound =
    'blocks' in head &&
    head.blocks.every(({ position, size, crc }) => crc32c(body.subarray(position, position + size)) === crc)
  if (!isSound) throw new StoreError('damaged', `${prefix}${name} is damaged`)
  return body
}
