// Assertions for the simulation (Host.verify): a consumer gets only records that are visible at its isolation level.
// docs/internals/safety-rules.md lists all such rules.

import { DiskError } from '../../../host/disk.ts'
import { isPart } from '../../../host/file-part.ts'
import { cursorOver } from '../../../protocol/records/cursor.ts'
import type { Partition, ReadableLog } from '../../replication/partition.ts'
import type { FetchTarget } from './fetch-target.ts'

/** For the results of a fetch that is not a follower's. */
export function verifyFetched(targets: readonly FetchTarget[], readCommitted: boolean): void {
  for (const target of targets) {
    const { partition, records, highWatermark, lastStableOffset } = target
    if (partition === null || records.length === 0) continue
    // Any other log may have been truncated since the read.
    const isStillLed = partition.isLeader && partition.leaderEpoch === target.leaderEpoch
    const reportedEnd = readCommitted ? Math.min(highWatermark, lastStableOffset) : highWatermark
    const end = isStillLed ? Math.min(reportedEnd, visibleEnd(partition, readCommitted)) : reportedEnd
    for (const chunk of records) {
      if (isPart(chunk)) continue
      for (const cursor = cursorOver(chunk); cursor.next();) requireBelow(partition, cursor.baseOffset, end)
    }
  }
}

/** Derived from each producer's own entry, and not from the list behind the log's last stable offset. */
export function visibleEnd({ log }: Partition, readCommitted: boolean): number {
  if (!readCommitted) return log.highWatermark
  return Math.min(log.highWatermark, Math.max(log.logStartOffset, firstOpenOffset(log)))
}

export function requireBelow({ topic, index }: Partition, offset: number, endOffset: number): void {
  if (offset < endOffset) return
  throw new Error(`assertion: a consumer gets offset ${offset} of ${topic}-${index}, and may read below ${endOffset}`)
}

function firstOpenOffset(log: ReadableLog): number {
  let first = Number.POSITIVE_INFINITY
  try {
    for (const { currentTransactionFirstOffset: offset } of log.producers.state.entries()) {
      if (offset >= 0) first = Math.min(first, offset)
    }
  } catch (error) {
    // A log that was replaced during the read has to load its producers again.
    if (!(error instanceof DiskError)) throw error
  }
  return first
}
