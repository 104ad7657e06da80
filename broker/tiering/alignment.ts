// Compares the log of an elected replica with what the bucket holds. The bucket has only committed records, so where
// the two differ, the bucket is right. They differ after the loss of a disk, an unclean election or a restore.

import { crcBefore } from '../../storage/log/read/read-once.ts'
import type { Manifest } from '../../storage/remote/manifest.ts'
import type { ReadableLog } from '../replication/partition.ts'

/**
 * `continues`: the log has the bucket's last record, or begins after it. `keeps-tail`: it has other records there, but
 * those from the bucket's end on may be from a later leader. `restarts`: it has nothing that follows the bucket.
 */
export type Alignment = 'continues' | 'keeps-tail' | 'restarts'

/** Throws DiskError. */
export function alignmentOf(log: ReadableLog, manifest: Manifest | undefined): Alignment {
  if (manifest === undefined || log.logStartOffset >= manifest.endOffset) return 'continues'
  const { endOffset, lastEpoch } = manifest
  if (log.logEndOffset < endOffset) return 'restarts'
  const ownEpoch = log.epochForOffset(endOffset - 1)
  if (lastEpoch >= 0 ? ownEpoch === lastEpoch : mayHaveLastBatch(log, manifest)) return 'continues'
  const mayBeLater = ownEpoch < 0 || log.epochForOffset(endOffset) > lastEpoch
  return log.logEndOffset > endOffset && mayBeLater ? 'keeps-tail' : 'restarts'
}

function mayHaveLastBatch(log: ReadableLog, { endOffset, lastCrc, lastCrcEnd, extents }: Manifest): boolean {
  return lastCrcEnd !== endOffset || extents.length === 0 || (crcBefore(log, endOffset) ?? lastCrc) === lastCrc
}
