// The transaction coordinator as its callers see it: finds the shard of a transactional id, runs the request on it and
// maps the errors. Source: TransactionCoordinator, KafkaApis.

import type { Host } from '../../../host/host.ts'
import { within } from '../../../host/scheduling/sleep.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { TRANSACTION_TOPIC } from '../../../protocol/internal-topics.ts'
import type { CreatingClient } from '../../network/clients/creators.ts'
import type { LimitedState, StateLimit } from '../../network/clients/state-limit.ts'
import { coordinatorErrorOf } from '../runtime/coordinator-errors.ts'
import { ADDS_STATE, CoordinatorRuntime, type RunOptions } from '../runtime/coordinator-runtime.ts'
import type { Reply } from '../runtime/reply.ts'
import { type AddRequest, addPartitions, type VerifyRequest, verifyPartition } from './add-partitions.ts'
import {
  AWAITS_PRODUCER_ID,
  type AwaitsProducerId,
  type EndRequest,
  endTransaction,
  failed,
  type ProducerResponse,
} from './end-transaction.ts'
import { type InitRequest, initProducerId } from './init-producer-id.ts'
import {
  type DescribedTransaction,
  describeError,
  describeTransaction,
  type ListedTransaction,
  type ListFilter,
  listTransactions,
} from './listing.ts'
import type { MarkerSender } from './marker-sender.ts'
import type { ProducerIds } from './producer-ids.ts'
import {
  EPOCH_BUMP_VERSION,
  idSize,
  includesAll,
  isDeciding,
  partitionsSize,
  type TopicPartitions,
} from './transaction.ts'
import type { TransactionConfig } from './transaction-config.ts'
import type { TransactionMachine, TransactionOutcome } from './transaction-machine.ts'
import { type TransactionRecord, transactionRecordFormat } from './transaction-records.ts'
import { TransactionStateMachine } from './transaction-state-machine.ts'

export interface TransactionCoordinatorOptions {
  readonly host: Host
  readonly config: TransactionConfig
  readonly producerIds: ProducerIds
  readonly markers: Pick<MarkerSender, 'writeAll'>
  readonly stateLimit?: StateLimit
  /** 0 while `__transaction_state` does not exist. */
  readonly partitionCount: () => number
}

/**
 * A client that adds partitions itself waits this much longer than a leader that holds a batch meanwhile. Its retry
 * would only come too late to share the fsync of the Complete record.
 */
const CLIENT_WAIT_FACTOR = 5
/** A transaction whose partitions take no more bytes than this may begin however full the broker is. */
const ORDINARY_PARTITIONS_SIZE = 1024

export class TransactionCoordinator extends CoordinatorRuntime<TransactionStateMachine, TransactionRecord> {
  readonly #options: TransactionCoordinatorOptions
  readonly #ids: LimitedState | undefined

  constructor(options: TransactionCoordinatorOptions) {
    const { host, config, producerIds, markers, partitionCount } = options
    const dependencies = {
      host,
      config,
      takeProducerId: () => takeProducerId(host, producerIds),
      writeMarker: (marker: Parameters<MarkerSender['writeAll']>[0], partitions: TopicPartitions) =>
        markers.writeAll(marker, partitions),
    }
    super({
      host,
      topic: TRANSACTION_TOPIC,
      format: transactionRecordFormat(() => config.transactionVersion),
      createMachine: (timers) => new TransactionStateMachine(dependencies, timers),
      partitionCount,
      commitTimeoutMs: () => config.get('request.timeout.ms'),
      compression: () => 'none',
    })
    this.#options = options
    const size = () => this.sumOfShards(({ heapSize }) => heapSize)
    this.#ids = options.stateLimit?.add({ name: 'transactional ids', size })
  }

  get config(): TransactionConfig {
    return this.#options.config
  }

  async initProducerId(request: InitRequest, client?: CreatingClient): Promise<ProducerResponse> {
    const { transactionalId, timeoutMs } = request
    if (transactionalId === '') return failed(ErrorCode.INVALID_REQUEST)
    if (timeoutMs <= 0 || timeoutMs > this.config.get('transaction.max.timeout.ms'))
      return failed(ErrorCode.INVALID_TRANSACTION_TIMEOUT)
    return this.#withProducerIds(
      transactionalId,
      (machine, reply) => {
        const refusal = machine.get(transactionalId) ? null : this.#ids?.admit(idSize(transactionalId), client)
        return refusal ? reply.only(failed(ErrorCode.POLICY_VIOLATION)) : initProducerId(machine, request, reply)
      },
      ADDS_STATE,
    )
  }

  async endTransaction(request: EndRequest): Promise<ProducerResponse> {
    const { transactionalId } = request
    if (transactionalId === '') return failed(ErrorCode.INVALID_REQUEST)
    return this.#withProducerIds(transactionalId, (machine, reply) => endTransaction(machine, request, reply))
  }

  /** Runs an event that may need a producer id, and runs it again after allocating a block if none was left. */
  async #withProducerIds(
    transactionalId: string,
    event: (machine: TransactionMachine, reply: Reply<ProducerResponse | AwaitsProducerId>) => TransactionOutcome,
    options?: RunOptions,
  ): Promise<ProducerResponse> {
    for (;;) {
      const response = await this.#run<ProducerResponse | AwaitsProducerId>(transactionalId, event, failed, options)
      if (response !== AWAITS_PRODUCER_ID) return response
      const errorCode = await this.#options.producerIds.replenish()
      // Kafka hides the controller's reason: the coordinator is loading, try again.
      if (errorCode !== ErrorCode.NONE) return failed(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
    }
  }

  addPartitions(request: AddRequest): Promise<number> {
    if (request.transactionalId === '') return Promise.resolve(ErrorCode.INVALID_REQUEST)
    return this.#run<number>(
      request.transactionalId,
      (machine, reply) =>
        // Transactions end by themselves, so the error is one that producers retry.
        this.#hasRoom(machine, request)
          ? addPartitions(machine, request, reply)
          : reply.only(ErrorCode.COORDINATOR_NOT_AVAILABLE),
      (errorCode) => errorCode,
      ADDS_STATE,
    )
  }

  #hasRoom(machine: TransactionMachine, { transactionalId, partitions }: AddRequest): boolean {
    const known = machine.get(transactionalId)?.partitions
    if (known === undefined || includesAll(known, partitions)) return true
    const size = partitionsSize(partitions)
    return partitionsSize(known) + size <= ORDINARY_PARTITIONS_SIZE || !this.#ids?.admitGrowth(size)
  }

  /** The error code of each partition, by topic and partition. */
  verifyPartitions(request: VerifyRequest): Promise<(topic: string, index: number) => number> {
    if (request.transactionalId === '') return Promise.resolve(() => ErrorCode.INVALID_REQUEST)
    return this.#run<(topic: string, index: number) => number>(
      request.transactionalId,
      (machine, reply) => {
        const codes = new Map<string, Map<number, number>>()
        for (const [topic, indexes] of request.partitions) {
          codes.set(
            topic,
            new Map(Array.from(indexes, (index) => [index, verifyPartition(machine, request, topic, index)])),
          )
        }
        return reply.only((topic, index) => codes.get(topic)?.get(index) ?? ErrorCode.UNKNOWN_SERVER_ERROR)
      },
      (errorCode) => () => errorCode,
    )
  }

  /**
   * Like addPartitions, but waits a while for the previous transaction to complete. Its markers take one fsync after
   * the EndTxn response, whereas a client that is asked to retry backs off for 20 ms or more.
   *
   * The Ongoing record is appended in the same turn as the Complete record, and shares its fsync. It follows Complete
   * in one log, so every coordinator that finds it knows that the markers are committed, and sends none of them again.
   * If both are lost, the markers are sent again, and end nothing: no response has let the next transaction write.
   */
  async addPartitionsWhenIdle(request: AddRequest): Promise<number> {
    const { transactionalId } = request
    const machine = this.#machineOf(transactionalId)
    const transaction = machine?.get(transactionalId)
    if (machine !== undefined && transaction !== undefined && isDeciding(transaction)) {
      const { promise: idle, resolve } = Promise.withResolvers<void>()
      const forget = machine.whenIdle(transactionalId, resolve)
      const configuredMs = this.config.get('add.partitions.to.txn.retry.backoff.max.ms')
      const maxWaitMs = request.clientVersion >= EPOCH_BUMP_VERSION ? configuredMs : CLIENT_WAIT_FACTOR * configuredMs
      await within(this.#options.host.timers, maxWaitMs, idle, undefined)
      forget()
    }
    return this.addPartitions(request)
  }

  async list(filter: ListFilter): Promise<{ errorCode: number; transactions: readonly ListedTransaction[] }> {
    const { errorCode, items } = await this.listAll((machine) => listTransactions(machine, filter))
    return { errorCode, transactions: items }
  }

  describe(transactionalId: string): Promise<DescribedTransaction> {
    if (transactionalId === '') return Promise.resolve(describeError(transactionalId, ErrorCode.INVALID_REQUEST))
    return this.#run<DescribedTransaction>(
      transactionalId,
      (machine, reply) => reply.only(describeTransaction(machine, transactionalId)),
      (errorCode) => describeError(transactionalId, errorCode),
    )
  }

  #machineOf(transactionalId: string): TransactionMachine | undefined {
    const partition = this.partitionOf(transactionalId)
    return partition === undefined ? undefined : this.shard(partition)?.machine
  }

  #run<T>(
    transactionalId: string,
    event: (machine: TransactionMachine, reply: Reply<T>) => TransactionOutcome,
    onError: (errorCode: number) => T,
    options?: RunOptions,
  ): Promise<T> {
    return this.runAt(
      this.partitionOf(transactionalId),
      event,
      (errorCode) => onError(coordinatorErrorOf(errorCode)),
      options,
      (machine) => machine.get(transactionalId) !== undefined,
    )
  }
}

/** The client's transaction version, from its EndTxn version. */
export function clientVersionOfEnd(apiVersion: number): number {
  return apiVersion >= 5 ? EPOCH_BUMP_VERSION : 0
}

/** The client's transaction version, from its AddPartitionsToTxn version. */
export function clientVersionOfAdd(apiVersion: number): number {
  return apiVersion >= 4 ? EPOCH_BUMP_VERSION : 0
}

function takeProducerId(host: Host, producerIds: ProducerIds): bigint | undefined {
  const id = producerIds.take()
  if (id !== undefined) return id
  producerIds.replenish().catch((error: unknown) => {
    host.logger.error('transaction: cannot allocate producer ids', { error: String(error) })
  })
  return undefined
}
