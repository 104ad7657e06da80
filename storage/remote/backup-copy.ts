// A copy of records that stay on disk, which a restore downloads. It has the objects and the manifest of a tiered
// partition, but no reader waits for it, and it may end within a transaction. A copy that no longer matches its log is
// replaced by one with another id.

import { decryptBytes, encryptBytes } from '../../host/aes-gcm.ts'
import type { Random } from '../../host/host.ts'
import { releaseAll } from '../../host/memory/slab.ts'
import { StoreError } from '../../host/object-store.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import { encodeHead, type Manifest, type Span } from './manifest.ts'
import type { BuiltSegment } from './segment-builder.ts'

export const COPIES_PREFIX = 'v1/copies/'

export interface BackupCopy extends Manifest {
  readonly id: string
  readonly createdMs: number
  /** When the first segment was last replaced, and the offset below which the copy has had no record since. */
  readonly trimmed?: { readonly timeMs: number; readonly offset: number }
  /** Encrypts the segments, in base64. It reaches the bucket only within an encrypted restore point. */
  readonly key: string | null
  /** The CRC-32C of the last batch, if that has no leader epoch by which a log could be compared with the copy. */
  readonly lastCrc?: number | undefined
}

export const copyPrefixOf = (partitionKey: string, { id }: BackupCopy): string =>
  `${COPIES_PREFIX}${partitionKey}/${id}/`

type Keyed = Pick<BackupCopy, 'key'>
type Offsets = Pick<Span, 'baseOffset' | 'endOffset'>

const contextOf = ({ baseOffset, endOffset }: Offsets): string => `${baseOffset}-${endOffset}`

/** An encrypted segment has one block. It takes the place of the given blocks, which are released. */
export function sealSegment({ key }: Keyed, segment: BuiltSegment, random: Random): BuiltSegment {
  if (key === null) return segment
  const { baseOffset, endOffset, maxTimestamp } = segment
  const bytes = encryptBytes(Buffer.from(key, 'base64'), segment.blocks, contextOf(segment), random)
  releaseAll(segment.blocks)
  const block = { baseOffset, endOffset, maxTimestamp, position: 0, size: bytes.length, crc: crc32c(bytes) }
  return { ...segment, head: encodeHead({ blocks: [block], aborted: [] }), blocks: [bytes], size: bytes.length }
}

/** The batches of a segment. Throws StoreError. */
export function openSegment({ key }: Keyed, span: Offsets, bytes: Uint8Array): Uint8Array {
  const batches = key === null ? bytes : decryptBytes(Buffer.from(key, 'base64'), bytes, contextOf(span))
  if (batches === null) throw new StoreError('damaged', `the segment at offset ${span.baseOffset} has been changed`)
  return batches
}
