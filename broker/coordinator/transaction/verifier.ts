// Transaction verification (KIP-890): before the first records of a transaction are appended to a partition, its leader
// asks the transaction's coordinator, which may be another broker. From Produce v12 and TxnOffsetCommit v5 on that adds
// the partition to the transaction; below, the client must have added it. Source: AddPartitionsToTxnManager.
//
//   batch ──▶ has the log an open transaction of this producer and epoch? ── yes ──▶ append at once
//                │ no
//                ▼
//             coordinator adds or verifies ──▶ has a marker of the producer been appended meanwhile? ── no ──▶ append
//                ▲                                │ yes
//                └────────────────────────────────┘
//
// The coordinator's consent shows that the transaction was open at some time after the question was asked. Its marker
// comes later than that, so if none has come yet, one will follow the batch, and the transaction cannot hang.

import { DiskError } from '../../../host/disk.ts'
import type { Host } from '../../../host/host.ts'
import type { ResponseOf } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { KeyedTopic, PeerRouter } from '../../network/peers/router.ts'
import type { Partition } from '../../replication/partition.ts'
import { EPOCH_BUMP_VERSION, type TopicPartitions } from './transaction.ts'
import type { TransactionCoordinator } from './transaction-coordinator.ts'

/** What the request's version lets its client understand: nothing new, TRANSACTION_ABORTABLE, added partitions. */
export type VerificationMode = 'verify' | 'verify-abortable' | 'add'

export interface Participant {
  readonly transactionalId: string
  readonly producerId: bigint
  readonly producerEpoch: number
}

/** To be called in the turn of the append: NONE, or why the producer may not append to this partition now. */
export type Verification = (partition: Partition) => number

type ErrorCodes = (topic: string, index: number) => number

export interface TransactionVerifierOptions {
  readonly host: Host
  readonly router: PeerRouter
  readonly transactions: TransactionCoordinator
  readonly topic: KeyedTopic
}

/** AddPartitionsToTxn is a request between brokers from this version on. */
const BROKER_VERSION = 4
/** The marker of the producer's previous transaction explains a second question; little explains a fourth. */
const MAX_QUESTIONS = 3
const REQUEST_TIMEOUT_MS = 10_000

export class TransactionVerifier {
  readonly #options: TransactionVerifierOptions
  /** The last task of each transactional id that has some waiting. */
  readonly #queues = new Map<string, Promise<void>>()

  constructor(options: TransactionVerifierOptions) {
    this.#options = options
  }

  /** Whether the coordinator has to be asked before this producer may append. */
  isNeeded(partition: Partition, { producerId, producerEpoch }: Participant, mode: VerificationMode): boolean {
    if (mode !== 'add' && !this.#options.transactions.config.get('transaction.partition.verification.enable'))
      return false
    return orOnDiskError(() => !partition.log.producers.hasOpenTransaction(producerId, producerEpoch), true)
  }

  /** The coordinator is about to be asked about this batch: later batches of its producer must not overtake it. */
  expect({ log }: Partition, batch: DataView, mode: VerificationMode): void {
    orOnDiskError(() => log.producers.awaitVerdict(batch, mode === 'add'), undefined)
  }

  hasQueue(transactionalId: string): boolean {
    return this.#queues.has(transactionalId)
  }

  /** Runs a task after the earlier ones of the same transactional id, whose batches have lower sequence numbers. */
  enqueue(transactionalId: string, task: () => Promise<void>): void {
    const before = this.#queues.get(transactionalId) ?? Promise.resolve()
    const last = before.then(task).catch((error: unknown) => {
      const text = error instanceof Error ? (error.stack ?? error.message) : String(error)
      this.#options.host.logger.error('transaction: an append has failed', { transactionalId, error: text })
    })
    this.#queues.set(transactionalId, last)
    last.finally(() => {
      if (this.#queues.get(transactionalId) === last) this.#queues.delete(transactionalId)
    })
  }

  /** Asks the coordinator. The error codes are those that clients of Produce and TxnOffsetCommit know. */
  async verify(participant: Participant, partitions: readonly Partition[], mode: VerificationMode) {
    for (let count = 1; ; count++) {
      const guards = new Map(partitions.map((partition) => [partition, markerGuard(partition, participant)]))
      const codes = await this.#ask(participant, byTopic(partitions), mode)
      const guardOf: Verification = (partition) => guards.get(partition)?.() ?? ErrorCode.NOT_LEADER_OR_FOLLOWER
      const isOvertaken = (partition: Partition): boolean =>
        codes(partition.topic, partition.index) === ErrorCode.NONE && guardOf(partition) === ErrorCode.INVALID_TXN_STATE
      if (count < MAX_QUESTIONS && partitions.some(isOvertaken)) continue
      const verification: Verification = (partition) =>
        clientError(codes(partition.topic, partition.index), mode) || guardOf(partition)
      return verification
    }
  }

  async #ask(participant: Participant, partitions: TopicPartitions, mode: VerificationMode): Promise<ErrorCodes> {
    const { router, topic, transactions } = this.#options
    const topics = () => Array.from(partitions, ([name, indexes]) => ({ name, partitions: [...indexes] }))
    return router.toCoordinator(topic, participant.transactionalId, {
      api: 'AddPartitionsToTxn',
      minVersion: BROKER_VERSION,
      timeoutMs: REQUEST_TIMEOUT_MS,
      local: async (): Promise<ErrorCodes> => {
        if (mode !== 'add') return transactions.verifyPartitions({ ...participant, partitions })
        const request = { ...participant, partitions, clientVersion: EPOCH_BUMP_VERSION }
        const errorCode = await transactions.addPartitionsWhenIdle(request)
        return () => errorCode
      },
      request: () => ({ transactions: [{ ...participant, verifyOnly: mode !== 'add', topics: topics() }] }),
      result: errorCodesOf,
      unavailable: () => () => {
        return participant.transactionalId === '' ? ErrorCode.INVALID_REQUEST : ErrorCode.COORDINATOR_NOT_AVAILABLE
      },
    })
  }
}

/** The returned function fails once a marker of the producer has been appended, or may have been by another leader. */
export function markerGuard(partition: Partition, producer: Omit<Participant, 'transactionalId'>): () => number {
  const { log, leader } = partition
  const startOffset = log.logEndOffset
  return () => {
    if (leader === null || partition.leader !== leader || partition.log !== log) return ErrorCode.NOT_LEADER_OR_FOLLOWER
    if (log.logEndOffset === startOffset) return ErrorCode.NONE
    const markerOffset = orOnDiskError(() => log.producers.state.find(producer.producerId)?.lastMarkerOffset, null)
    if (markerOffset === null) return ErrorCode.KAFKA_STORAGE_ERROR
    return markerOffset === undefined || markerOffset < startOffset ? ErrorCode.NONE : endedError(partition, producer)
  }
}

/** The error for a producer whose transaction was open in the partition a moment ago, and is not any more. */
export function endedError(partition: Partition, producer: Omit<Participant, 'transactionalId'>): number {
  const isFenced = lastEpoch(partition, producer.producerId) > producer.producerEpoch
  return isFenced ? ErrorCode.INVALID_PRODUCER_EPOCH : ErrorCode.INVALID_TXN_STATE
}

/** The latest epoch of the producer in the log; -1 if the log does not know it. */
export function lastEpoch({ log }: Partition, producerId: bigint): number {
  return orOnDiskError(() => log.producers.epochOf(producerId), -1)
}

function errorCodesOf({ errorCode, resultsByTransaction }: ResponseOf<'AddPartitionsToTxn'>): ErrorCodes {
  const codes = new Map<string, number>()
  for (const { name, resultsByPartition } of resultsByTransaction[0]?.topicResults ?? []) {
    for (const { partitionIndex, partitionErrorCode } of resultsByPartition) {
      codes.set(`${name}-${partitionIndex}`, partitionErrorCode)
    }
  }
  return (topic, index) => {
    const code = errorCode || (codes.get(`${topic}-${index}`) ?? ErrorCode.UNKNOWN_SERVER_ERROR)
    // The coordinator's metadata is behind this broker's, and does not show a new topic yet.
    const isEarly = code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION || code === ErrorCode.OPERATION_NOT_ATTEMPTED
    return isEarly ? ErrorCode.COORDINATOR_NOT_AVAILABLE : code
  }
}

function byTopic(partitions: readonly Partition[]): TopicPartitions {
  const topics = new Map<string, Set<number>>()
  for (const { topic, index } of partitions) topics.set(topic, (topics.get(topic) ?? new Set()).add(index))
  return topics
}

/** A log's producer state may have to be read first. If that fails, so does the append that follows, and reports it. */
function orOnDiskError<T, Otherwise>(look: () => T, otherwise: Otherwise): T | Otherwise {
  try {
    return look()
  } catch (error) {
    if (error instanceof DiskError) return otherwise
    throw error
  }
}

function clientError(errorCode: number, mode: VerificationMode): number {
  if (errorCode === ErrorCode.PRODUCER_FENCED) return ErrorCode.INVALID_PRODUCER_EPOCH
  if (errorCode === ErrorCode.TRANSACTION_ABORTABLE && mode === 'verify') return ErrorCode.INVALID_TXN_STATE
  return errorCode
}
