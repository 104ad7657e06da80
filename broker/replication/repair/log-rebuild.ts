// Repairs a log by a copy (log-copy.ts) that takes some ranges from another replica, and the rest from the log itself.
// The replica keeps its role meanwhile, and must be in the ISR, so that both have the same history.
//
// One replica may still hold a record while the other has removed both that record and its tombstone or marker. Such a
// removal leaves a gap, so two replicas fit together if, from the first range on, no gap lies where either has purged.

import type { Pace } from '../../../storage/cleaner/pace.ts'
import type { Log } from '../../../storage/log/log.ts'
import type { BatchSource } from '../../../storage/scrub/segment-rewrite.ts'
import type { Partition } from '../partition.ts'
import type { LogCopies } from './log-copy.ts'

export interface Rebuild {
  readonly partition: Partition
  readonly log: Log
  readonly pace: Pace
  readonly source: BatchSource
  /** What the source supplies, in offset order. */
  readonly ranges: readonly { readonly offset: number; readonly nextOffset: number }[]
  /** Asked after the last read: whether the source has removed no tombstone or marker since the first. */
  readonly isUnpurged?: () => Promise<boolean>
  /** The higher Log.purgedOffset of the two replicas, if they have to fit together. */
  readonly purgedOffset?: number
}

/** Resolves to whether the log is replaced. Rejects with DiskError, CleaningAborted, or the error of the source. */
export async function rebuildLog(copies: LogCopies, rebuild: Rebuild): Promise<boolean> {
  const { partition, log, pace, source, ranges, isUnpurged = async () => true, purgedOffset = 0 } = rebuild
  const { truncationCount } = log
  const copy = copies.begin(log)
  const copyOwn = async (endOffset: number): Promise<void> => {
    for (let size = 1; size > 0; await pace.throttle(size)) size = await copy.appendPiece(endOffset)
  }
  const finish = () => {
    pace.check()
    if (log.truncationCount !== truncationCount) copy.fail('the log has been truncated')
    if (!copy.appendRest()) return null
    if (log.integrity.mayHaveGaps) partition.leader?.onReplaced(ranges.at(-1)!.nextOffset)
    copy.log.deleteRecordsBefore(Math.min(log.logStartOffset, copy.log.highWatermark))
    return { highWatermark: log.highWatermark, epochs: log.integrity.epochs }
  }
  try {
    for (const { offset, nextOffset } of ranges) {
      await copyOwn(offset)
      copy.gaplessEndOffset = purgedOffset
      for await (const batches of source(Math.max(offset, copy.nextOffset), nextOffset)) {
        copy.append(batches)
        await copy.synced()
      }
      copy.skipTo(nextOffset)
    }
    if (!(await isUnpurged())) return false
    await copyOwn(log.writtenEndOffset)
    // The rest is not throttled, or the copy might never catch up with the producers.
    while (!(await copies.swap(copy, finish))) {
      const { writtenEndOffset } = log
      if (copy.nextOffset === log.logEndOffset) return false
      while ((await copy.appendPiece(writtenEndOffset)) > 0);
    }
    return true
  } finally {
    copies.discard(copy)
  }
}
