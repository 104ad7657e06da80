// Transaction verification for Produce. The first batch of a transaction in each partition waits until the transaction
// coordinator has confirmed it (coordinator/transaction/verifier.ts), and the producer's later batches queue behind it.
// All other batches are appended at once.

import { release, retain } from '../../../host/memory/slab.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { ProduceRequest } from '../../../protocol/messages/data/produce.ts'
import { batchBaseSequence, batchProducerEpoch, batchProducerId, viewOf } from '../../../protocol/records/batch.ts'
import { RECORDS } from '../../../protocol/records/layout.ts'
import type { UnwrittenMemory } from '../../../storage/durability/commit/write-coalescer.ts'
import { isMirrored } from '../../../storage/log/mirrored-log.ts'
import {
  endedError,
  lastEpoch,
  markerGuard,
  type Participant,
  type TransactionVerifier,
  type VerificationMode,
} from '../../coordinator/transaction/verifier.ts'
import type { Partition } from '../../replication/partition.ts'
import type { ReplicaManager } from '../../replication/replica-manager.ts'
import { isTransactional, producedBatch } from './produced-records.ts'

export interface TransactionalProduceContext {
  readonly replicas: ReplicaManager
  readonly verifier: TransactionVerifier
  /** Charged with the batches that wait. */
  readonly requestMemory: UnwrittenMemory
}

const ABORTABLE_SINCE = 11
const ADDS_SINCE = 12

/** Why a partition's batch is rejected. */
export interface PartitionError {
  readonly errorCode: number
  readonly message: string | null
  /** The response carries the log start offset, as it would if the log had rejected the batch. */
  readonly includesLogStart?: boolean
}

/** What the coordinator is asked about. */
interface VerificationRequest {
  readonly participant: Participant
  /** The first sequence number for each partition that needs verification. */
  readonly asked: ReadonlyMap<Partition, number>
  /** The request's partitions that existed, and whether the transaction was open in each. */
  readonly found: ReadonlyMap<Partition, boolean>
}

/** Calls `run`, now or after verification, with errors per partition or one for all. Calls `fail` after a bug. */
export function inTransaction(
  context: TransactionalProduceContext,
  request: ProduceRequest & { readonly transactionalId: string },
  apiVersion: number,
  run: (refusalOf: (partition: Partition) => PartitionError | null, errorOfAll: number) => void,
  fail: () => void,
): void {
  const { verifier } = context
  const mode = modeOf(apiVersion)
  const first = verificationRequest(context, request, apiVersion, mode)
  if (typeof first === 'number' && !verifier.hasQueue(request.transactionalId)) {
    run(() => null, first)
    return
  }
  const held = retainRecords(request)
  const heldSize = held.reduce((sum, { length }) => sum + length, 0)
  context.requestMemory.chargeUnwritten(heldSize)
  verifier.enqueue(request.transactionalId, async () => {
    try {
      // An earlier request of the producer may have verified the partitions already.
      const toVerify = verificationRequest(context, request, apiVersion, mode)
      if (typeof toVerify === 'number') {
        run(() => null, toVerify)
        return
      }
      const verification = await verifier.verify(toVerify.participant, [...toVerify.asked.keys()], mode)
      run((partition) => {
        const sequence = toVerify.asked.get(partition)
        if (sequence === undefined) {
          const wasOpen = toVerify.found.get(partition)
          if (wasOpen === undefined) return APPEARED
          // The transaction may have ended during the verification.
          const isOver = wasOpen && verifier.isNeeded(partition, toVerify.participant, mode)
          const errorCode = isOver ? endedError(partition, toVerify.participant) : ErrorCode.NONE
          return errorCode === ErrorCode.NONE ? null : verificationError(errorCode, mode)
        }
        const errorCode = verification(partition)
        if (errorCode !== ErrorCode.NONE) return verificationError(errorCode, mode)
        // A producer that the log does not know must start at sequence 0 (KIP-890).
        const isGap = mode === 'add' && sequence !== 0 && lastEpoch(partition, toVerify.participant.producerId) < 0
        return isGap ? GAP : null
      }, ErrorCode.NONE)
    } catch (error) {
      fail()
      throw error
    } finally {
      for (const records of held) release(records)
      context.requestMemory.releaseUnwritten(heldSize)
    }
  })
}

/** The partition appeared during the verification: its topic was created, or its log was opened. */
const APPEARED: PartitionError = { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER, message: null }

const GAP: PartitionError = {
  errorCode: ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
  message: 'the log does not know the producer, whose first sequence number is not 0',
  includesLogStart: true,
}

function modeOf(apiVersion: number): VerificationMode {
  if (apiVersion >= ADDS_SINCE) return 'add'
  return apiVersion >= ABORTABLE_SINCE ? 'verify-abortable' : 'verify'
}

/** Returns the error code for the whole request, which may be NONE, if the coordinator need not be asked. */
function verificationRequest(
  context: TransactionalProduceContext,
  { topicData, transactionalId }: ProduceRequest & { readonly transactionalId: string },
  apiVersion: number,
  mode: VerificationMode,
): VerificationRequest | number {
  let participant: Participant | null = null
  const asked = new Map<Partition, number>()
  const found = new Map<Partition, boolean>()
  for (const { name, topicId, partitionData } of topicData) {
    for (const { index, records } of partitionData) {
      const partition = context.replicas.find(name, topicId, index)
      if (typeof partition !== 'number') found.set(partition, false)
      const batch = records === null ? ErrorCode.INVALID_RECORD : producedBatch(records, apiVersion)
      if (typeof batch === 'number' || batch.length < RECORDS || !isTransactional(batch)) continue
      const view = viewOf(batch)
      const producerId = batchProducerId(view, 0)
      if (producerId < 0n) continue
      participant ??= { transactionalId, producerId, producerEpoch: batchProducerEpoch(view, 0) }
      const isOther = participant.producerId !== producerId || participant.producerEpoch !== batchProducerEpoch(view, 0)
      if (isOther) return ErrorCode.INVALID_PRODUCER_ID_MAPPING
      // The append to a partition that is not led here fails by itself.
      if (typeof partition === 'number') continue
      // A mirrored log gets no markers, so a verification must not outlast its promotion.
      if (!partition.isLeader || isMirrored(partition.log.config)) {
        found.delete(partition)
        continue
      }
      if (!context.verifier.isNeeded(partition, participant, mode)) {
        found.set(partition, true)
        continue
      }
      context.verifier.expect(partition, view, mode)
      asked.set(partition, batchBaseSequence(view, 0))
    }
  }
  return participant === null || asked.size === 0 ? ErrorCode.NONE : { participant, asked, found }
}

/** Retains the batches, because the request's frame is released before they are appended. */
function retainRecords({ topicData }: ProduceRequest): Uint8Array[] {
  const held: Uint8Array[] = []
  for (const { partitionData } of topicData) {
    for (const { records } of partitionData) {
      if (records === null) continue
      retain(records)
      held.push(records)
    }
  }
  return held
}

const NO_GUARD = () => null

/**
 * A transactional batch may wait for its validation while the transaction ends. Appended behind the marker, it would
 * open a transaction that no marker closes. The returned function is called in the turn of the append; null: append.
 */
export function transactionGuard(partition: Partition, batch: Uint8Array): () => PartitionError | null {
  if (batch.length < RECORDS || !isTransactional(batch)) return NO_GUARD
  const view = viewOf(batch)
  const guard = markerGuard(partition, {
    producerId: batchProducerId(view, 0),
    producerEpoch: batchProducerEpoch(view, 0),
  })
  return () => {
    const errorCode = guard()
    if (errorCode === ErrorCode.NONE) return null
    const hasEnded = errorCode === ErrorCode.INVALID_TXN_STATE || errorCode === ErrorCode.INVALID_PRODUCER_EPOCH
    return { errorCode, message: hasEnded ? 'the transaction ended while the batch was being validated' : null }
  }
}

/** Older clients do not expect coordinator errors here, but they retry after NOT_ENOUGH_REPLICAS. */
function verificationError(errorCode: number, mode: VerificationMode): PartitionError {
  switch (errorCode) {
    case ErrorCode.COORDINATOR_LOAD_IN_PROGRESS:
    case ErrorCode.COORDINATOR_NOT_AVAILABLE:
    case ErrorCode.NOT_COORDINATOR:
      return { errorCode: ErrorCode.NOT_ENOUGH_REPLICAS, message: NOT_VERIFIED }
    case ErrorCode.CONCURRENT_TRANSACTIONS:
      if (mode === 'add') return { errorCode, message: null }
      return { errorCode: ErrorCode.NOT_ENOUGH_REPLICAS, message: NOT_VERIFIED }
    case ErrorCode.INVALID_TXN_STATE:
      return { errorCode, message: 'the partition is not part of the transaction' }
    default:
      return { errorCode, message: null }
  }
}

const NOT_VERIFIED = "the transaction's coordinator cannot say now whether the partition is part of it"
