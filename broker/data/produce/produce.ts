// Appends the batches of one produce request and waits for them. It needs no wire request: a subclass says what happens
// with the results (handlers/data/produce.ts, produce-to-leader.ts).
//
//   transaction verified ──▶ batch validated ──▶ Partition.appendAsLeader ──▶ written (acks=1) or committed (acks=all)
//   produce-in-transaction.ts   validation-queue.ts                            delayed-produce.ts
//
// The first two steps wait only when they have to, and keep the order of the requests. An uncompressed batch is
// validated by the log itself (storage/log/append/append-validator.ts), and its way to the log involves no promise.

import type { Host } from '../../../host/host.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { isInternalTopic } from '../../../protocol/internal-topics.ts'
import type { ProduceRequest } from '../../../protocol/messages/data/produce.ts'
import type { Acceptance, AppendOrigin } from '../../../storage/log/append/append-validator.ts'
import type { LogConfig } from '../../../storage/log/log-config.ts'
import { isMirrored } from '../../../storage/log/mirrored-log.ts'
import { ACKS_ALL } from '../../replication/leader/leader.ts'
import type { LeadershipCheck } from '../../replication/leader/leadership-check.ts'
import type { Partition } from '../../replication/partition.ts'
import { DelayedProduce, ProducedPartition } from './delayed-produce.ts'
import {
  inTransaction,
  type PartitionError,
  type TransactionalProduceContext,
  transactionGuard,
} from './produce-in-transaction.ts'
import { isCompressed, isMessageSet, producedBatch, requestError } from './produced-records.ts'
import { isSchemaRefusal, isUnchecked, type SchemaReason } from './schema-refusals.ts'
import type { StorageLimit } from './storage-limit.ts'
import type { Sender, ValidationQueue } from './validation-queue.ts'

export interface TopicQuota {
  /** Charges a batch to the owner of the topic, if it has one. Returns why the batch is refused, or null. */
  admit(topic: string, size: number): string | null
}

export interface ProduceContext extends TransactionalProduceContext {
  readonly host: Host
  readonly leadership: LeadershipCheck
  readonly validations: ValidationQueue
  /** Absent for the broker's own writes, which are not refused. */
  readonly storageLimit?: StorageLimit
  /** Also for the broker's own writes, among which are the messages that arrive over REST. */
  readonly queueStorage?: TopicQuota
}

/** The topics of a request that are refused before anything else is done, with their error codes. */
export type TopicErrors = ReadonlyMap<ProduceRequest['topicData'][number], number>

const BROKEN_FRAME = 'a batch of the request has an unknown magic byte or an invalid size'
/** Errors that Kafka returns without the log start offset, although the partition is known. */
const WITHOUT_LOG_START: ReadonlySet<number> = new Set([
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.MESSAGE_TOO_LARGE,
  ErrorCode.RECORD_LIST_TOO_LARGE,
  ErrorCode.CORRUPT_MESSAGE,
  ErrorCode.KAFKA_STORAGE_ERROR,
])

const DECOMPRESSING = { priority: 'request', name: 'Produce' } as const
const NOT_REFUSED = () => null

export abstract class Produce extends DelayedProduce {
  readonly #context: ProduceContext
  readonly #apiVersion: number
  readonly acks: number
  #hasDecompressed = false
  /** The result of transaction verification for a partition; null if it passed. */
  #transactionError: (partition: Partition) => PartitionError | null = NOT_REFUSED

  /** `apiVersion`: the version of Produce whose rules apply. */
  constructor(context: ProduceContext, acks: number, apiVersion: number) {
    super(context.replicas.deadlines)
    this.#context = context
    this.acks = acks
    this.#apiVersion = apiVersion
  }

  protected abstract mayWriteInternal(topic: string): boolean

  /** Converts messages of formats 0 and 1, which only clients send. */
  protected upConvert(_messages: Uint8Array, _config: LogConfig): Promise<Acceptance> {
    throw new Error('assertion: the broker has produced messages of an old format')
  }

  /** Is told of each batch that schema validation has refused. */
  protected onSchemaRefusal(_topic: string, _reason: SchemaReason): void {}

  /** A batch waits in a long backlog, so no more should be read from the sender until this request is done. */
  protected onCrowded(): void {}

  /** A producer with acks=0 would not learn of a timeout, so its batches wait for as long as their checks take. */
  override onHead(): void {
    if (this.acks !== 0) super.onHead()
  }

  /** Called instead of `onDone` when a step that ran in a later turn has thrown. */
  protected abstract onBug(): void

  start(request: ProduceRequest, denied: TopicErrors | null = null): void {
    const errorOfAll = requestError(request)
    const { transactionalId } = request
    if (transactionalId === null || errorOfAll !== ErrorCode.NONE) {
      this.#appendAll(request, errorOfAll, denied)
      return
    }
    const run = (refusalOf: (partition: Partition) => PartitionError | null, error: number): void => {
      this.#transactionError = refusalOf
      this.#appendAll(request, error, denied)
    }
    // A denied partition must not join the transaction, or it would get a marker.
    const topicData = denied === null ? request.topicData : request.topicData.filter((topic) => !denied.has(topic))
    inTransaction(this.#context, { ...request, transactionalId, topicData }, this.#apiVersion, run, () => this.onBug())
  }

  #appendAll({ topicData, timeoutMs }: ProduceRequest, errorOfAll: number, denied: TopicErrors | null): void {
    this.responses = topicData.map((topic) => ({
      name: topic.name,
      topicId: topic.topicId,
      partitionResponses: topic.partitionData.map(({ index, records }) => {
        const produced = new ProducedPartition(index, this)
        const errorCode = errorOfAll || denied?.get(topic)
        const found = errorCode || this.#context.replicas.find(topic.name, topic.topicId, index)
        if (typeof found !== 'number') this.#receive(found, records, produced)
        else produced.errorCode = found
        if (errorOfAll === ErrorCode.CORRUPT_MESSAGE) produced.errorMessage = BROKEN_FRAME
        return produced
      }),
    }))
    this.respondWhenDone(timeoutMs)
  }

  #receive(partition: Partition, records: Uint8Array | null, produced: ProducedPartition): void {
    if (records !== null && isMessageSet(records, this.#apiVersion)) {
      // Kafka 3.9 takes an empty set for a success without an offset.
      if (records.length > 0) this.#convertAndAppend(partition, records, produced)
      return
    }
    const batch = records === null ? ErrorCode.INVALID_RECORD : producedBatch(records, this.#apiVersion)
    if (typeof batch === 'number') {
      produced.errorCode = batch
      return
    }
    if (!this.#admit(partition, batch, produced)) return
    const pause = this.#pauseOf(partition)
    const mayWait = pause !== null || this.#context.validations.mayConcern(partition)
    const isValidatedFirst = mayWait || isCompressed(batch)
    // A mirrored log has to refuse the batch now, because its transaction has not been verified.
    if (isValidatedFirst && !isMirrored(partition.log.config)) {
      this.#validateAndAppend(partition, batch, pause, produced)
    } else {
      this.#append(partition, batch, 'client', this.#transactionError(partition), produced)
    }
  }

  /** Charges the batch to the limits on storage. False if one of them refuses it. */
  #admit(partition: Partition, batch: Uint8Array, produced: ProducedPartition): boolean {
    const { storageLimit, queueStorage } = this.#context
    const overLimit = queueStorage?.admit(partition.topic, batch.length) ?? storageLimit?.admit(batch.length) ?? null
    // An error for a batch that is stored would tell its producer that it is not.
    if (overLimit === null || partition.log.isRetry(batch)) return true
    produced.errorCode = ErrorCode.POLICY_VIOLATION
    produced.errorMessage = overLimit
    return false
  }

  #pauseOf(partition: Partition): Promise<void> | null {
    return (this.acks === 1 ? partition.leader?.pause : null) ?? partition.pause?.ended ?? null
  }

  #convertAndAppend(partition: Partition, messages: Uint8Array, produced: ProducedPartition): void {
    const convert = async (): Promise<Acceptance> => {
      const converted = await this.upConvert(messages, partition.log.config)
      await this.#pauseOf(partition)
      return converted
    }
    const append = (acceptance: Acceptance): void => {
      if (acceptance instanceof Uint8Array && !this.#admit(partition, acceptance, produced)) return
      this.#append(partition, acceptance, 'validated-client', null, produced)
    }
    const sender = this.#senderOf(produced)
    const appendLater = (later: Acceptance) => void this.resume(produced, () => append(later))
    const acceptance = this.#context.validations.acceptConverted(partition, messages, convert, appendLater, sender)
    if (acceptance === null) this.#awaitValidation(partition, produced, sender)
    else append(acceptance)
  }

  #senderOf(produced: ProducedPartition): Sender {
    return { canRetry: this.acks !== 0, isWaiting: () => produced.errorCode !== ErrorCode.REQUEST_TIMED_OUT }
  }

  #awaitValidation(partition: Partition, produced: ProducedPartition, sender: Sender): void {
    this.postpone(produced)
    if (this.#context.validations.isCrowded(partition, sender)) this.onCrowded()
  }

  #validateAndAppend(
    partition: Partition,
    batch: Uint8Array,
    pause: Promise<void> | null,
    produced: ProducedPartition,
  ): void {
    const transactionEndedError = transactionGuard(partition, batch)
    const append = (acceptance: Acceptance, refused: PartitionError | null): void => {
      // A batch may have been stored before its schema was deleted, and the log responds to its retry with the offset.
      const isRefused = acceptance !== batch && isSchemaRefusal(acceptance)
      const isStored = isRefused && partition.log.isRetry(batch)
      this.#append(partition, isStored ? batch : acceptance, 'validated-client', refused, produced)
      // The producer's batches that are in flight behind this one must not be appended before it is sent again.
      const isSentAgain = produced.errorCode === ErrorCode.KAFKA_STORAGE_ERROR || (isRefused && isUnchecked(acceptance))
      if (isSentAgain) partition.log.producers.refused(batch)
    }
    const isOverdue = isCompressed(batch) && this.#isOverdue()
    const { config } = partition.log
    const appendLater = (later: Acceptance): void => {
      const isAwaited = this.resume(produced, () =>
        append(later, this.#transactionError(partition) ?? transactionEndedError()),
      )
      // The request has timed out, so the producer's later batches must wait for this one to be sent again.
      if (!isAwaited) partition.log.producers.refused(batch)
    }
    const sender = this.#senderOf(produced)
    const acceptance = this.#context.validations.accept(partition, config, batch, isOverdue, pause, appendLater, sender)
    if (acceptance === null) this.#awaitValidation(partition, produced, sender)
    else append(acceptance, this.#transactionError(partition))
  }

  /** Whether decompressing the request's earlier batches has used up the turn. */
  #isOverdue(): boolean {
    if (this.#hasDecompressed) return this.#context.host.timers.scheduler.isOver(DECOMPRESSING)
    this.#hasDecompressed = true
    return false
  }

  #append(
    partition: Partition,
    batch: Acceptance,
    origin: AppendOrigin,
    refused: PartitionError | null,
    produced: ProducedPartition,
  ): void {
    const { acks } = this
    produced.errorCode = refused?.errorCode ?? this.#requestError(partition)
    produced.errorMessage = refused?.message ?? null
    const { log } = partition
    if (refused?.includesLogStart) produced.logStartOffset = log.earliestOffset
    if (produced.errorCode !== ErrorCode.NONE) return
    const result = batch instanceof Uint8Array ? partition.appendAsLeader(batch, origin, acks) : batch
    produced.errorCode = result.errorCode
    produced.errorMessage = result.errorMessage
    if (!WITHOUT_LOG_START.has(result.errorCode)) produced.logStartOffset = log.earliestOffset
    if (result.errorCode === ErrorCode.NONE) {
      produced.baseOffset = result.baseOffset
      produced.logAppendTimeMs = result.logAppendTimeMs
      if (acks !== 0) this.awaitAppend(partition, result.lastOffset + 1, acks, produced)
      return
    }
    if (isSchemaRefusal(result)) this.onSchemaRefusal(partition.topic, result.schemaReason)
    if (result.recordErrors.length > 0) {
      produced.recordErrors = result.recordErrors.map(({ batchIndex, message }) => ({
        batchIndex,
        batchIndexErrorMessage: message,
      }))
    }
  }

  /** Checks a well-framed batch against the rules of the request. The log validates the batch's content. */
  #requestError(partition: Partition): number {
    if (this.acks < ACKS_ALL || this.acks > 1) return ErrorCode.INVALID_REQUIRED_ACKS
    if (!isInternalTopic(partition.topic)) return ErrorCode.NONE
    return this.mayWriteInternal(partition.topic) ? ErrorCode.NONE : ErrorCode.INVALID_TOPIC_EXCEPTION
  }
}
