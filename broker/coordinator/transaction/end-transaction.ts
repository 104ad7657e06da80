// EndTxn, and the ends that the coordinator itself brings about: a timeout, a new producer of the same transactional
// id. The response reports the decision, not its completion.
//
// Below EndTxn v5 (transaction version 0 and 1) the epoch stays, and a request that comes late, or again, looks like
// one of the transaction that is open by then: only the state tells them apart. From v5 on (version 2) the epoch rises
// with the decision. The response to a producer with the current or the previous epoch:
//
//                     abort                     commit
//                     before      current       before      current
//   Empty             fenced      rises         fenced      INVALID_TXN_STATE
//   CompleteAbort     done        rises         fenced      INVALID_TXN_STATE
//   CompleteCommit    INVALID…    rises         done        INVALID_TXN_STATE
//
// An abort of nothing counts as a transaction, since its producer may have failed before the coordinator heard of it.
// Source: TransactionCoordinator.endTransaction; KIP-890, KAFKA-20785.

import { ErrorCode } from '../../../protocol/error-codes.ts'
import { NO_PRODUCER_ID } from '../../../protocol/records/layout.ts'
import type { Reply } from '../runtime/reply.ts'
import { writeMarkers } from './completion.ts'
import {
  EPOCH_BUMP_VERSION,
  isDeciding,
  isExhausted,
  isNextIdentity,
  MAX_EPOCH,
  NO_EPOCH,
  step,
  type Transaction,
} from './transaction.ts'
import type { TransactionMachine, TransactionOutcome } from './transaction-machine.ts'

export interface EndRequest {
  readonly transactionalId: string
  readonly producerId: bigint
  readonly producerEpoch: number
  readonly committed: boolean
  /** 0, or EPOCH_BUMP_VERSION: by the version of the request. */
  readonly clientVersion: number
}

/** The producer's next id and epoch; both -1 if the response has none. */
export interface ProducerResponse {
  readonly errorCode: number
  readonly producerId: bigint
  readonly producerEpoch: number
}

/** A new producer id is needed and none is available. The caller retries after allocating a block. */
export const AWAITS_PRODUCER_ID = Symbol('awaits a producer id')
export type AwaitsProducerId = typeof AWAITS_PRODUCER_ID

export function failed(errorCode: number): ProducerResponse {
  return { errorCode, producerId: NO_PRODUCER_ID, producerEpoch: NO_EPOCH }
}

export function endTransaction(
  machine: TransactionMachine,
  request: EndRequest,
  reply: Reply<ProducerResponse | AwaitsProducerId>,
): TransactionOutcome {
  const { transactionalId, committed, clientVersion } = request
  const transaction = machine.get(transactionalId)
  if (transaction === undefined) return reply.only(failed(ErrorCode.INVALID_PRODUCER_ID_MAPPING))
  const verdictOf = clientVersion >= EPOCH_BUMP_VERSION ? bumpingVerdict : classicVerdict
  const verdict = verdictOf(transaction, request)
  if (verdict !== 'end') {
    return reply.only(verdict === 'done' ? doneResponse(transaction, clientVersion) : failed(verdict))
  }
  const decided = decide(machine, transaction, committed, clientVersion)
  if (decided === AWAITS_PRODUCER_ID) return reply.only(AWAITS_PRODUCER_ID)
  return {
    ...decision(machine, decided),
    applied: () => reply.send(doneResponse(decided, clientVersion)),
    refused: (errorCode) => reply.sendError(errorCode),
  }
}

/** `end`: decide now. `done`: this has been decided before, and is complete. Otherwise an error code. */
type Verdict = 'end' | 'done' | number

function classicVerdict(transaction: Transaction, { producerId, producerEpoch, committed }: EndRequest): Verdict {
  if (transaction.producerId !== producerId) return ErrorCode.INVALID_PRODUCER_ID_MAPPING
  if (transaction.producerEpoch !== producerEpoch) return ErrorCode.PRODUCER_FENCED
  switch (transaction.state) {
    case 'Ongoing':
      return 'end'
    case 'CompleteCommit':
    case 'CompleteAbort':
      return isSameEnd(transaction, committed) ? 'done' : ErrorCode.INVALID_TXN_STATE
    case 'PrepareCommit':
    case 'PrepareAbort':
      return isSameEnd(transaction, committed) ? ErrorCode.CONCURRENT_TRANSACTIONS : ErrorCode.INVALID_TXN_STATE
    default:
      return ErrorCode.INVALID_TXN_STATE
  }
}

function bumpingVerdict(transaction: Transaction, { producerId, producerEpoch, committed }: EndRequest): Verdict {
  const { state } = transaction
  if (isNextIdentity(transaction, producerId, producerEpoch)) return ErrorCode.CONCURRENT_TRANSACTIONS
  // The producer has missed an epoch bump, or the replacement of its exhausted id. Older clients get no bump at the end
  // of a transaction, so for them the next epoch belongs to a newer producer.
  const hasRisen = transaction.clientVersion >= EPOCH_BUMP_VERSION && transaction.producerEpoch === producerEpoch + 1
  const isReplaced =
    transaction.previousProducerId === producerId && producerEpoch === MAX_EPOCH - 1 && transaction.producerEpoch === 0
  const isComplete = state === 'CompleteCommit' || state === 'CompleteAbort'
  const isRetry = hasRisen || isReplaced
  if (transaction.producerId !== producerId && !isReplaced) return ErrorCode.INVALID_PRODUCER_ID_MAPPING
  // A producer would not ask for both outcomes: the coordinator aborted, after a timeout or for a new producer.
  if (isRetry && committed && (state === 'PrepareAbort' || state === 'CompleteAbort')) return ErrorCode.PRODUCER_FENCED
  const isCurrent = transaction.producerEpoch === producerEpoch
  if (!isCurrent && !(isRetry && state !== 'Empty' && state !== 'Ongoing')) return ErrorCode.PRODUCER_FENCED
  if (state === 'Ongoing') return 'end'
  // This ends the next transaction while the last is completing: franz-go aborts transactions it has not begun.
  if (isDeciding(transaction) && isCurrent) return ErrorCode.CONCURRENT_TRANSACTIONS
  if (isDeciding(transaction)) {
    return isSameEnd(transaction, committed) ? ErrorCode.CONCURRENT_TRANSACTIONS : ErrorCode.INVALID_TXN_STATE
  }
  if (isRetry && isComplete) return isSameEnd(transaction, committed) ? 'done' : ErrorCode.INVALID_TXN_STATE
  return committed ? ErrorCode.INVALID_TXN_STATE : 'end'
}

/** Whether a decided transaction has the requested outcome. */
function isSameEnd({ state }: Transaction, committed: boolean): boolean {
  return committed === (state === 'PrepareCommit' || state === 'CompleteCommit')
}

/** The id and epoch with which the producer continues. Before v5 the response carries none. */
function doneResponse(transaction: Transaction, clientVersion: number): ProducerResponse {
  if (clientVersion < EPOCH_BUMP_VERSION) return failed(ErrorCode.NONE)
  const { nextProducerId, producerId, producerEpoch } = transaction
  return nextProducerId === NO_PRODUCER_ID
    ? { errorCode: ErrorCode.NONE, producerId, producerEpoch }
    : { errorCode: ErrorCode.NONE, producerId: nextProducerId, producerEpoch: 0 }
}

function decide(
  machine: TransactionMachine,
  transaction: Transaction,
  committed: boolean,
  clientVersion: number,
): Transaction | AwaitsProducerId {
  const now = machine.now()
  const decided = step(transaction, {
    state: committed ? 'PrepareCommit' : 'PrepareAbort',
    // The abort of an empty transaction uses the current time as its start.
    startTimestamp: transaction.state === 'Ongoing' ? transaction.startTimestamp : now,
    lastUpdateTimestamp: now,
    clientVersion,
  })
  return clientVersion < EPOCH_BUMP_VERSION ? decided : raiseEpoch(machine, decided)
}

function raiseEpoch(machine: TransactionMachine, decided: Transaction): Transaction | AwaitsProducerId {
  const lastProducerEpoch = decided.producerEpoch
  const producerEpoch = Math.min(decided.producerEpoch + 1, MAX_EPOCH)
  if (!isExhausted(decided.producerEpoch)) return { ...decided, producerEpoch, lastProducerEpoch }
  const nextProducerId = machine.dependencies.takeProducerId()
  if (nextProducerId === undefined) return AWAITS_PRODUCER_ID
  return { ...decided, producerEpoch, lastProducerEpoch, nextProducerId }
}

/**
 * Aborts an open transaction with an epoch that fences its producer. Undefined if that needs a new producer id and none
 * is available.
 */
export function fence(machine: TransactionMachine, transaction: Transaction): Transaction | undefined {
  const clientVersion = machine.config.transactionVersion >= EPOCH_BUMP_VERSION ? EPOCH_BUMP_VERSION : 0
  const decided = decide(machine, transaction, false, clientVersion)
  if (decided === AWAITS_PRODUCER_ID) return undefined
  if (clientVersion >= EPOCH_BUMP_VERSION) return decided
  return { ...decided, producerEpoch: Math.min(decided.producerEpoch + 1, MAX_EPOCH), lastProducerEpoch: NO_EPOCH }
}

/** Writes the Prepare records, and completes the transactions once those are committed. */
export function decision(machine: TransactionMachine, ...decided: readonly Transaction[]): TransactionOutcome {
  return {
    records: decided.map((transaction) => ({ transactionalId: transaction.transactionalId, transaction })),
    inPieces: true,
    committed: () => {
      for (const transaction of decided) writeMarkers(machine, transaction, transaction.partitions)
    },
  }
}
