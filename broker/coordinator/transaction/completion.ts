// Completes a transaction: writes its marker to every partition and, once all markers are committed, the Complete
// record. Retriable failures are retried as events of the shard, so no retry outlives its leadership and ends the next
// transaction. A coordinator that loads a prepared transaction starts from the beginning; a duplicate marker has no
// effect. Source: TransactionMarkerChannelManager.

import { GROUP_TOPIC } from '../../../protocol/internal-topics.ts'
import { NO_PRODUCER_ID } from '../../../protocol/records/layout.ts'
import { NOTHING } from '../runtime/state-machine.ts'
import { isDeciding, NO_PARTITIONS, step, type TopicPartitions, type Transaction } from './transaction.ts'
import type { Marker, TransactionMachine, TransactionOutcome } from './transaction-machine.ts'
import { verifyDecided, verifyEnded } from './transaction-rules.ts'

/** The backoff after a partition, or the coordinator's own log, has rejected a write. */
const RETRY_MS = 100

/** The Prepare record of `decided` must be committed. */
export function writeMarkers(machine: TransactionMachine, decided: Transaction, partitions: TopicPartitions): void {
  const { transactionalId, producerId, producerEpoch } = decided
  if (partitions.size === 0) {
    machine.timers.post(() => complete(machine, decided))
    return
  }
  const marker: Marker = {
    producerId,
    producerEpoch,
    committed: decided.state === 'PrepareCommit',
    coordinatorEpoch: machine.timers.leaderEpoch,
    transactionVersion: decided.clientVersion,
  }
  machine.host.verify?.((inspection) => verifyDecided(inspection, machine, decided, marker))
  machine.dependencies.writeMarker(marker, partitions).then(
    (left) => {
      machine.timers.post(() => {
        if (left.size === 0) return complete(machine, decided)
        const [topic] = left.keys()
        machine.host.failures?.repeated('ending transactions', 'a partition does not take markers', RETRY_MS, topic)
        machine.timers.schedule(`markers ${transactionalId}`, RETRY_MS, () => retry(machine, decided, left))
        return NOTHING
      })
    },
    (error: unknown) => {
      const text = error instanceof Error ? (error.stack ?? error.message) : String(error)
      machine.host.logger.error('transaction: markers cannot be written', { transactionalId, error: text })
      machine.timers.post(() => {
        machine.timers.schedule(`markers ${transactionalId}`, RETRY_MS, () => retry(machine, decided, partitions))
        return NOTHING
      })
    },
  )
}

function retry(machine: TransactionMachine, decided: Transaction, partitions: TopicPartitions): TransactionOutcome {
  if (machine.get(decided.transactionalId) === decided) writeMarkers(machine, decided, partitions)
  return NOTHING
}

function complete(machine: TransactionMachine, decided: Transaction): TransactionOutcome {
  const { transactionalId, nextProducerId } = decided
  if (machine.get(transactionalId) !== decided || !isDeciding(decided)) {
    throw new Error(`assertion: the transaction of ${transactionalId} has changed while its markers were written`)
  }
  machine.host.verify?.((inspection) => verifyEnded(inspection, decided))
  const rotation =
    nextProducerId === NO_PRODUCER_ID
      ? {}
      : { producerId: nextProducerId, producerEpoch: 0, nextProducerId: NO_PRODUCER_ID }
  const transaction = step(decided, {
    ...rotation,
    state: decided.state === 'PrepareCommit' ? 'CompleteCommit' : 'CompleteAbort',
    partitions: NO_PARTITIONS,
    reserved: reservedAfter(decided),
    lastUpdateTimestamp: machine.now(),
  })
  return {
    records: [{ transactionalId, transaction }],
    refused: () => machine.timers.schedule(`markers ${transactionalId}`, RETRY_MS, () => complete(machine, decided)),
  }
}

/**
 * Other topics are not reserved, since one without a leader could hold up a transaction that never used it. Nothing is
 * reserved after an abort, since a later coordinator would admit a late TxnOffsetCommit of the aborted transaction.
 */
function reservedAfter({ state, partitions }: Transaction): TopicPartitions {
  const indexes = partitions.get(GROUP_TOPIC)
  return state === 'PrepareCommit' && indexes !== undefined ? new Map([[GROUP_TOPIC, indexes]]) : NO_PARTITIONS
}
