// The source's transactions that are open in a copy. Once their markers can no longer arrive, they have to be aborted,
// because they hold back every `read_committed` consumer.

import { buildEndTransactionBatch } from '../../../protocol/records/control.ts'
import type { OpenTransaction } from '../../../storage/producers/producer-state.ts'
import { COPIED_PRODUCER_IDS } from '../../metadata/mirrored-topics.ts'
import type { ReadableLog } from '../../replication/partition.ts'

/** The oldest comes first. Throws DiskError. */
export const openAtSource = (log: ReadableLog): OpenTransaction[] =>
  log.producers.state.openTransactions().filter(({ producerId }) => producerId >= COPIED_PRODUCER_IDS)

export function abortMarker(log: ReadableLog, { producerId }: OpenTransaction, timestamp: number): Uint8Array {
  const { epoch: producerEpoch, coordinatorEpoch } = log.producers.state.find(producerId)!
  return buildEndTransactionBatch({ producerId, producerEpoch, timestamp }, 'abort', Math.max(0, coordinatorEpoch))
}
