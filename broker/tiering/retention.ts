// Applies retention.ms and retention.bytes to both tiers of a partition, by moving the start of its manifest. It counts
// only what the manifest refers to, so neither failed uploads nor records that are in both tiers inflate the size.

import { earliestTime } from '../../host/earliest-time.ts'
import { heldFrom } from '../../storage/log/removal/holds.ts'
import { keptMs } from '../../storage/log/removal/retention.ts'
import { type Extent, type Manifest, prefixOf, sizeOf } from '../../storage/remote/manifest.ts'
import { hasExpiringRecords } from '../metadata/derived-topics.ts'
import type { Partition, ReadableLog } from '../replication/partition.ts'
import type { TieringContext } from './context.ts'
import type { ManifestWriter } from './manifest-writer.ts'

/** Deleted records may wait this long for the retention of their object, as they may in a backup. */
const MAX_ERASURE_WAIT_MS = 7 * 24 * 3_600_000

/**
 * `expiredOffset`: the local records below it have expired. Resolves to the end of the first segment if that has
 * deleted records and does not expire soon, or else to null. Rejects with StoreError if a page cannot be read.
 */
export async function applyRetention(
  context: TieringContext,
  { log }: Partition,
  writer: ManifestWriter,
  expiredOffset: number,
): Promise<number | null> {
  const { manifest } = writer
  if (manifest === undefined) return null
  const { config } = log
  const { retentionBytes } = config
  const retentionMs = keptMs(config)
  const deletes = config.cleanupPolicy.includes('delete')
  const nowMs = earliestTime(context.host.clock)
  const localSize = sizeFrom(log, manifest.endOffset)
  const heldOffset = () => heldFrom(log.holds, 'retention')
  const rest = await restOf(context, writer.key, manifest, (extent, sizeAfter) => {
    if (extent.endOffset > heldOffset()) return false
    const isOld = retentionMs >= 0 && nowMs - extent.timeMs > retentionMs
    return deletes && (isOld || (retentionBytes >= 0 && sizeAfter + localSize >= retentionBytes))
  })
  // With nothing left in the bucket, records that were never uploaded expire as in any log.
  const startOffset =
    rest.size > 0
      ? rest.startOffset
      : Math.max(rest.startOffset, Math.min(expiredOffset, heldOffset()), log.logStartOffset)
  const isChanged = startOffset > manifest.startOffset || rest.size !== manifest.size
  if (isChanged && log.config === config) await writer.expire(manifest, startOffset, rest.size)
  const { first } = rest
  if (first === undefined || (first.baseOffset >= startOffset && first.baseOffset !== manifest.splitOffset)) return null
  const expiresSoon = deletes && retentionMs >= 0 && first.timeMs + retentionMs <= nowMs + MAX_ERASURE_WAIT_MS
  // A queue deletes its finished messages by itself, and the rest of the object may be jobs that still wait.
  return expiresSoon || hasExpiringRecords(log.topic) ? null : first.endOffset
}

/** What remains without the oldest segments that are deleted or `isExpired`. A page is opened only if it must be. */
async function restOf(
  { reader }: TieringContext,
  key: string,
  manifest: Manifest,
  isExpired: (extent: Extent, sizeAfter: number) => boolean,
): Promise<{ startOffset: number; size: number; first: Extent | undefined }> {
  let { startOffset, extents } = manifest
  let size = sizeOf(extents)
  for (;;) {
    const kept = extents.find((extent) => {
      if (extent.endOffset > startOffset && !isExpired(extent, size - extent.size)) return true
      startOffset = Math.max(startOffset, extent.endOffset)
      size -= extent.size
      return false
    })
    if (kept === undefined || kept.level === 0) return { startOffset, size, first: kept }
    const later = extents.slice(extents.indexOf(kept) + 1)
    extents = [...(await reader.extentsIn(prefixOf(key), kept)), ...later]
  }
}

/** The bytes of the local segments that begin at or after the offset. */
function sizeFrom({ segments }: ReadableLog, offset: number): number {
  return segments.reduce((all, { baseOffset, size }) => (baseOffset >= offset ? all + size : all), 0)
}
