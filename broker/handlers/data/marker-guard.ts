// A transactional batch may wait for its validation while the transaction ends. Appended behind the marker, it would
// open a transaction that no marker closes, or become part of the producer's next one.

import { ErrorCode } from '../../../protocol/error-codes.ts'
import { batchProducerEpoch, batchProducerId, viewOf } from '../../../protocol/records/batch.ts'
import { RECORDS } from '../../../protocol/records/layout.ts'
import type { Partition } from '../../replication/partition.ts'
import type { Refusal } from './produce-in-transaction.ts'
import { isTransactional } from './produced-records.ts'

const NO_GUARD = () => null

/** Called when a batch arrives. The function that it returns is called in the turn of the append; null: append. */
export function markerGuard(partition: Partition, batch: Uint8Array): () => Refusal | null {
  if (batch.length < RECORDS || !isTransactional(batch)) return NO_GUARD
  const { log, leaderEpoch } = partition
  const arrivalOffset = log.logEndOffset
  return () => {
    // Another log, or another leadership, may have markers that this producer state has not seen.
    if (partition.log !== log || partition.leaderEpoch !== leaderEpoch || partition.isClosed) {
      return { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER, message: null }
    }
    if (log.logEndOffset === arrivalOffset) return null
    const view = viewOf(batch)
    const producer = log.producers.state.find(batchProducerId(view, 0))
    if (producer === undefined || producer.lastMarkerOffset < arrivalOffset) return null
    const isFenced = producer.epoch > batchProducerEpoch(view, 0)
    return {
      errorCode: isFenced ? ErrorCode.INVALID_PRODUCER_EPOCH : ErrorCode.INVALID_TXN_STATE,
      message: 'the transaction ended while the batch was being validated',
    }
  }
}
