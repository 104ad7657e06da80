// The target's side of a move. The records were validated when they were produced, so they are not validated again: a
// config that has changed since must not hold them back.

import { within } from '../../../host/scheduling/sleep.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { batchBaseSequence, batchProducerId, viewOf } from '../../../protocol/records/batch.ts'
import { lastSequence } from '../../../storage/producers/producer-entry.ts'
import type { Partition } from '../../replication/partition.ts'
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
