// Finds the offsets that a queue group would have skipped, such as those of other labels. They are no loss to it.

import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { OffsetRange } from '../../../protocol/offset-ranges.ts'
import type { ReadDone } from '../../../storage/log/read/log-reader.ts'
import { readOnce } from '../../../storage/log/read/read-once.ts'
import type { Partition } from '../../replication/partition.ts'
import { abortedBatches, ReadBatches } from './read-batches.ts'
import { select } from './selection.ts'
import type { ShareGroupSettings } from './share-group-settings.ts'

const READ_SIZE = 1024 * 1024

export interface Examined {
  /** Ascending. */
  readonly skipped: OffsetRange[]
  /** The offset after the last record that was looked at. */
  readonly endOffset: number
  readonly size: number
}

/** Makes one read. Null if it fails. Rejects with DiskError or CodecUnavailable. */
export function findSkipped(
  { log, committedOffset }: Partition,
  { filter, readCommitted }: Pick<ShareGroupSettings, 'filter' | 'readCommitted'>,
  fetchOffset: number,
): Promise<Examined | null> {
  const { segments } = log
  const read = (done: ReadDone) => log.read(fetchOffset, READ_SIZE, committedOffset, true, done, readCommitted)
  return readOnce(read, (errorCode, slices, size, nextOffset) => {
    if (errorCode !== ErrorCode.NONE || size === 0) return null
    const batches = new ReadBatches(slices)
    const aborted = readCommitted ? log.abortedTransactions(fetchOffset, nextOffset, segments) : []
    const { skipped, lastOffset } = select(batches, abortedBatches(batches, aborted), filter, {
      fetchOffset,
      maxRecords: Number.POSITIVE_INFINITY,
      isRecordLimit: false,
      maxPayloadSize: Number.POSITIVE_INFINITY,
      needsOne: true,
    })
    const ranges = Array.from(skipped.bases, (firstOffset, at) => ({ firstOffset, lastOffset: skipped.lasts[at]! }))
    return lastOffset < fetchOffset ? null : { skipped: ranges, endOffset: lastOffset + 1, size }
  })
}
