// Appends records with signed ids to a partition that this broker leads, and reads the ids back. It serves
// both a queue's topic and its inlet.
//
// Signed ids are never read from tiered storage, because a send must not wait for the store. milena.retention.min.ms
// keeps the records of the window on disk.

import { TimeBudget } from '../../../host/scheduling/coroutines.ts'
import { within } from '../../../host/scheduling/sleep.ts'
import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import { type AppendResult, appendError } from '../../../storage/log/append/append-result.ts'
import { whenKeysLoaded } from '../../../storage/log-cipher.ts'
import type { Partition } from '../../replication/partition.ts'
import { scan } from '../delay/source-log.ts'
import { readStoredId } from '../jobs/message-id.ts'
import { type StoredSignedId, WAIT_MS } from './calls.ts'
import type { DeduplicationParts } from './parts.ts'
import { readRequestTag, readSignedId } from './signed-id.ts'

const ONLY_ON_DISK = Number.POSITIVE_INFINITY
/** In the text of a UUID. */
const VERSION_POSITION = 14
const DIGIT_SEVEN = 0x37

export function ledPartition({ metadata, replicas }: DeduplicationParts, topicId: string, index: number) {
  const name = metadata.image.topics.byId(topicId)?.name
  const partition = name === undefined ? undefined : replicas.partition(name, index)
  return partition?.isLeader && partition.topicId === topicId ? partition : null
}

/** Does not wait, so that a decision and the append that follows from it are one step. */
export function append({ queueStorage }: DeduplicationParts, partition: Partition, batch: Uint8Array): AppendResult {
  const { cipher } = partition.log
  if (cipher?.isLoading) {
    // The sender repeats an append that gets this error.
    void whenKeysLoaded(partition.log)
    return appendError(ErrorCode.OFFSET_NOT_AVAILABLE, cipher.appendProblem ?? 'the keys are being loaded')
  }
  const overQuota = queueStorage.admit(partition.topic, batch.length)
  if (overQuota !== null) return appendError(ErrorCode.POLICY_VIOLATION, overQuota)
  return partition.appendAsLeader(batch, 'client')
}

/** Resolves to the error code of `work`, or to REQUEST_TIMED_OUT. The work goes on. */
export function inTime({ host }: DeduplicationParts, work: Promise<number>): Promise<number> {
  return within(host.timers, WAIT_MS, work, ErrorCode.REQUEST_TIMED_OUT)
}

export function whenCommitted(parts: DeduplicationParts, partition: Partition, end: number): Promise<number> {
  return inTime(parts, new Promise((onOffset) => partition.whenCommitted(end, { onOffset })))
}

/**
 * Waits until all that the log holds now is committed, since a record that could still be lost must not count as a
 * first. Resolves to the offsets among which all records with a timestamp from `sinceMs` on are.
 */
export async function recentRange(parts: DeduplicationParts, partition: Partition, sinceMs: number) {
  const end = partition.log.logEndOffset
  partition.requestSync()
  const errorCode = await whenCommitted(parts, partition, end)
  const search = () => partition.log.offsetForTimestamp(Math.max(0, sinceMs), ONLY_ON_DISK)
  const first = errorCode === ErrorCode.NONE ? await search() : null
  return { errorCode, from: Math.min(end, first?.offset ?? end), end }
}

/** The signed ids of one read, and the offset at which to continue. Rejects if the log cannot be read. */
export async function readSignedIds(parts: DeduplicationParts, partition: Partition, from: number, end: number) {
  // Reads from the cache would otherwise keep the event loop from turning.
  await new TimeBudget(parts.host, 'bulk', 'reading deduplication ids').next()
  const signedIds: StoredSignedId[] = []
  const start = Math.max(from, partition.log.logStartOffset)
  if (start >= end) return { next: end, signedIds }
  const cancelled = parts.shares.cancelledIn(partition)
  const errorCode = cancelled.needsLoad ? await cancelled.load() : ErrorCode.NONE
  if (errorCode !== ErrorCode.NONE) throw new Error(`the cancellations cannot be read: ${errorName(errorCode)}`)
  const next = await scan(partition, start, end, ({ offset }, headers) => {
    const text = readSignedId(headers)
    if (text === null) return true
    const hasTimedId = readStoredId(headers)?.[VERSION_POSITION] === DIGIT_SEVEN
    const isCancelled = cancelled.has(offset)
    signedIds.push({ text, offset, hasTimedId, requestTag: readRequestTag(headers), isCancelled })
    return true
  })
  if ((await cancelled.whenSaved) === false) throw new Error('the leadership has ended')
  return { next, signedIds }
}

/** For a `catch` around reads. They fail when the leadership ends or retention passes them, and are then repeated. */
export function unreadable({ host }: DeduplicationParts, { topic, index }: Partition, error: unknown): number {
  host.logger.warn('the de-duplication ids cannot be read', { topic, partition: index, error: String(error) })
  return ErrorCode.OFFSET_NOT_AVAILABLE
}
