// InitProducerId with a transactional id: the producer gets the id's next epoch, which fences the previous producer. An
// open transaction is aborted first, while the new producer gets a retriable error. A producer that sends its current
// id and epoch is recovering from an error (KIP-360), and succeeds unless another producer has taken over. Source:
// TransactionCoordinator.prepareInitProducerIdTransit, TransactionMetadata.

import { ErrorCode } from '../../../protocol/error-codes.ts'
import { NO_PRODUCER_ID } from '../../../protocol/records/layout.ts'
import type { Reply } from '../runtime/reply.ts'
import {
  AWAITS_PRODUCER_ID,
  type AwaitsProducerId,
  decision,
  failed,
  fence,
  type ProducerResponse,
} from './end-transaction.ts'
import { isExhausted, isNextIdentity, NO_EPOCH, NO_PARTITIONS, step, type Transaction } from './transaction.ts'
import type { TransactionMachine, TransactionOutcome } from './transaction-machine.ts'

export interface InitRequest {
  readonly transactionalId: string
  readonly timeoutMs: number
  /** The producer's current id and epoch; null for a new producer. */
  readonly current: { readonly producerId: bigint; readonly producerEpoch: number } | null
}

export function initProducerId(
  machine: TransactionMachine,
  request: InitRequest,
  reply: Reply<ProducerResponse | AwaitsProducerId>,
): TransactionOutcome {
  const { transactionalId, current } = request
  const transaction = machine.get(transactionalId) ?? create(machine, request)
  if (transaction === undefined) return reply.only(AWAITS_PRODUCER_ID)
  if (current !== null && (!mayBe(transaction, current) || isZombie(transaction, current))) {
    return reply.only(failed(ErrorCode.PRODUCER_FENCED))
  }
  switch (transaction.state) {
    case 'Ongoing': {
      const fenced = fence(machine, transaction)
      if (fenced === undefined) return reply.only(AWAITS_PRODUCER_ID)
      return {
        ...decision(machine, fenced),
        // No producer gets the fencing epoch. The new one gets the next epoch once the abort is complete.
        applied: () => reply.send(failed(ErrorCode.CONCURRENT_TRANSACTIONS)),
        refused: (errorCode) => reply.sendError(errorCode),
      }
    }
    case 'PrepareCommit':
    case 'PrepareAbort':
      return reply.only(failed(ErrorCode.CONCURRENT_TRANSACTIONS))
    case 'Empty':
    case 'CompleteCommit':
    case 'CompleteAbort':
      return begin(machine, transaction, request, reply)
    default:
      throw new Error(`assertion: the transaction of ${transactionalId} is in state ${transaction.state}`)
  }
}

function create(machine: TransactionMachine, { transactionalId, timeoutMs }: InitRequest): Transaction | undefined {
  const producerId = machine.dependencies.takeProducerId()
  if (producerId === undefined) return undefined
  return {
    transactionalId,
    producerId,
    previousProducerId: NO_PRODUCER_ID,
    nextProducerId: NO_PRODUCER_ID,
    producerEpoch: NO_EPOCH,
    lastProducerEpoch: NO_EPOCH,
    timeoutMs,
    state: 'Empty',
    partitions: NO_PARTITIONS,
    reserved: NO_PARTITIONS,
    startTimestamp: -1,
    lastUpdateTimestamp: machine.now(),
    clientVersion: 0,
  }
}

/** The producer's id is the current one, or the previous one whose epochs are exhausted, or none is known here. */
function mayBe(transaction: Transaction, current: NonNullable<InitRequest['current']>): boolean {
  return (
    transaction.producerEpoch === NO_EPOCH ||
    transaction.producerId === current.producerId ||
    isNextIdentity(transaction, current.producerId, current.producerEpoch) ||
    (transaction.previousProducerId === current.producerId && isExhausted(current.producerEpoch))
  )
}

/**
 * A producer with a later epoch owns the open transaction. Kafka aborts it and fences its owner, and only fences the
 * zombie at its next attempt.
 */
function isZombie({ state, producerId, producerEpoch }: Transaction, current: NonNullable<InitRequest['current']>) {
  return state === 'Ongoing' && (producerId !== current.producerId || producerEpoch !== current.producerEpoch)
}

function begin(
  machine: TransactionMachine,
  transaction: Transaction,
  { transactionalId, timeoutMs, current }: InitRequest,
  reply: Reply<ProducerResponse | AwaitsProducerId>,
): TransactionOutcome {
  const producer = nextProducer(machine, transaction, current)
  if (producer === AWAITS_PRODUCER_ID || producer === 'fenced') {
    return reply.only(producer === 'fenced' ? failed(ErrorCode.PRODUCER_FENCED) : producer)
  }
  const begun = step(transaction, {
    ...producer,
    state: 'Empty',
    timeoutMs,
    partitions: NO_PARTITIONS,
    startTimestamp: -1,
    lastUpdateTimestamp: machine.now(),
  })
  return {
    records: [{ transactionalId, transaction: begun }],
    applied: () => {
      const { producerId, producerEpoch } = begun
      reply.send({ errorCode: ErrorCode.NONE, producerId, producerEpoch })
    },
    refused: (errorCode) => reply.sendError(errorCode),
  }
}

function nextProducer(
  machine: TransactionMachine,
  { producerEpoch, lastProducerEpoch }: Transaction,
  current: InitRequest['current'],
): Partial<Transaction> | AwaitsProducerId | 'fenced' {
  const isCurrent = current === null || producerEpoch === NO_EPOCH || current.producerEpoch === producerEpoch
  if (isCurrent && isExhausted(producerEpoch)) {
    const producerId = machine.dependencies.takeProducerId()
    if (producerId === undefined) return AWAITS_PRODUCER_ID
    return { producerId, producerEpoch: 0, lastProducerEpoch: current === null ? NO_EPOCH : producerEpoch }
  }
  if (isCurrent) {
    return { producerEpoch: producerEpoch + 1, lastProducerEpoch: current === null ? NO_EPOCH : producerEpoch }
  }
  // A retry after a lost response. Had another producer taken over, the last epoch would have been cleared.
  return current.producerEpoch === lastProducerEpoch ? {} : 'fenced'
}
