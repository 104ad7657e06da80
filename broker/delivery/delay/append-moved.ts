// The target's side of a move. The records were validated when they were produced, so they are not validated again: a
// config that has changed since must not hold them back.

import { within } from '../../../host/scheduling/sleep.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { batchBaseSequence, batchProducerId, viewOf } from '../../../protocol/records/batch.ts'
import { lastSequence } from '../../../storage/producers/producer-entry.ts'
import type { Partition } from '../../replication/partition.ts'
import { failedSearch, search, searched } from '../copy/target.ts'
import { FindMoved, ReadTargetEnd } from './calls.ts'
import type { DelayParts } from './parts.ts'

const COMMIT_TIMEOUT_MS = 5_000

/**
 * Resolves to an error code. A mover has one batch open at a time, so the log holds the batch if it holds its first
 * sequence or a later one. That is also true of a repeated batch from which retention has removed records.
 */
export async function appendMoved({ host }: DelayParts, partition: Partition | undefined, batch: Uint8Array) {
  if (!partition?.isLeader) return ErrorCode.NOT_LEADER_OR_FOLLOWER
  const view = viewOf(batch)
  const producer = partition.log.producers.state.find(batchProducerId(view, 0))
  if (producer !== undefined && lastSequence(producer) >= batchBaseSequence(view, 0)) partition.requestSync()
  else {
    // The log keeps the bytes and writes into them, and the caller may send them again.
    const { errorCode } = partition.appendAsLeader(new Uint8Array(batch), 'coordinator')
    if (errorCode !== ErrorCode.NONE) return errorCode
  }
  const committed = new Promise<number>((onOffset) => partition.whenCommitted(partition.log.logEndOffset, { onOffset }))
  return await within(host.timers, COMMIT_TIMEOUT_MS, committed, ErrorCode.REQUEST_TIMED_OUT)
}

/** A log forgets a producer when its state expires, and when a restore or a new disk leaves its batches in the tier. */
export function serveSearches({ calls, replicas }: DelayParts): void {
  calls.serve(ReadTargetEnd, ({ topicId, index }) => {
    const partition = replicas.partitionById(topicId, index)
    if (!partition?.isLeader) return { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER, offset: -1 }
    return { errorCode: ErrorCode.NONE, offset: Math.max(0, partition.committedOffset) }
  })
  calls.serve(FindMoved, ({ topicId, index, producerId, sequence, offset }) =>
    findMoved(replicas.partitionById(topicId, index), producerId, sequence, offset).catch(failedSearch),
  )
}

async function findMoved(partition: Partition | undefined, producerId: bigint, sequence: number, from: number) {
  if (!partition?.isLeader) return searched(ErrorCode.NOT_LEADER_OR_FOLLOWER)
  const { log } = partition
  // `appendMoved` recognizes the batch of a known producer, and also waits for its commit.
  if (log.producers.state.find(producerId) !== undefined) return searched(ErrorCode.NONE)
  const offset = Math.max(from, log.earliestOffset)
  const result = await search(partition, { producerId, sequence, offset }, offset, log.highWatermark)
  // Damage may hide the batch from consumers too, and must not hold up all later records.
  return result.errorCode === ErrorCode.CORRUPT_MESSAGE ? searched(ErrorCode.NONE) : result
}
