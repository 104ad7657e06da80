// An idempotent producer for one topic, with acks=all.
//
//   const producer = await Producer.open(client, 'orders')
//   for (const record of records) await producer.send(record)        waits while the buffer is full
//   await producer.flush()                                           every record is acknowledged
//
// One request is in flight per leader, and the records that arrive meanwhile form the next batches. The first record
// that cannot be stored ends the producer: earlier records are still sent, later ones are dropped.

import { ErrorCode } from '../../protocol/error-codes.ts'
import { CodecUnavailable } from '../../protocol/records/errors.ts'
import { encodeHeaders } from '../../protocol/records/headers.ts'
import type { Codec } from '../../protocol/records/layout.ts'
import { asClientError, ClientError, checked, hasCode, invalidArgument, responseError } from '../errors.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { subjectOf } from '../leaders.ts'
import { Retries } from '../retries.ts'
import { PartitionQueue, type ProducerId } from './partition-queue.ts'
import { partitionOfKey } from './partitioner.ts'
import type { OutgoingRecord } from './record.ts'
import { checkPartition, isRetriable, refreshedLeaders, type TopicLeaders, topicLeaders } from './topic-leaders.ts'

export interface StoredRecord {
  readonly partition: number
  /** -1 if the broker recognized a resent batch without saying where it is. */
  readonly offset: bigint
}

export interface ProducerOptions {
  readonly compression?: Codec | undefined
  /** Lets the broker create a missing topic, if its auto.create.topics.enable allows that. */
  readonly createsTopic?: boolean | undefined
  /** How long a batch is retried. The default is 30 seconds. */
  readonly retryForMs?: number | undefined
  readonly onStored?: ((stored: StoredRecord, tag: number) => void) | undefined
}

/** Every record before the one with `tag` was acknowledged. Later ones of other partitions may have been. */
export class ProduceError extends ClientError {
  readonly tag: number
  /** The record and the rest of its batch got no response, and may be in the log. */
  readonly mayBeStored: boolean
  /** Whether that holds for a batch of any partition. Otherwise exactly the acknowledged records are stored. */
  hasUnknownOutcome = false

  constructor(error: ClientError, tag: number, mayBeStored: boolean) {
    super(error.errorCode, error.message, { ...error, cause: error.cause })
    this.tag = tag
    this.mayBeStored = mayBeStored
  }
}

const MAX_BUFFERED_SIZE = 16 * 1024 * 1024
/** Roughly what the objects of a queued record take. */
const RECORD_OVERHEAD = 200
const MAX_REQUEST_SIZE = 4 * 1024 * 1024
/** Records without a key go to one partition until they make up this much, so a small input keeps its order. */
const STICKY_SIZE = 1024 * 1024
const RETRY_FOR_MS = 30_000
const RETRY_DELAY_MS = 100
const REPLICATION_TIMEOUT_MS = 25_000
/** Kafka gives the same response for a topic that it is creating and for one that it will not create. */
const CREATION_WAIT_MS = 3000

export class Producer {
  acknowledgedCount = 0
  readonly #client: KafkaClient
  readonly #topic: string
  readonly #options: ProducerOptions
  readonly #id: ProducerId
  /** By partition. Partitions that the topic gains later are not used, so that no key moves. */
  readonly #queues: readonly PartitionQueue[]
  readonly #busyLeaders = new Set<number>()
  #metadata: TopicLeaders
  #sentCount = 0
  #bufferedSize = 0
  #sticky = { partition: -1, size: STICKY_SIZE }
  #isDrainScheduled = false
  /** Resolved and replaced whenever a request ends. */
  #change = Promise.withResolvers<void>()
  /** The failure of the earliest record, or a bug. */
  #failure: { readonly error: unknown; readonly tag: number } | null = null
  readonly #failed = Promise.withResolvers<void>()

  static async open(client: KafkaClient, topic: string, options: ProducerOptions = {}): Promise<Producer> {
    const { createsTopic = false } = options
    const lookUp = () => topicLeaders(client, topic, { createsTopic })
    const metadata = await retried(client, createsTopic ? CREATION_WAIT_MS : 0, lookUp)
    return new Producer(client, topic, metadata, await newProducerId(client, topic), options)
  }

  constructor(client: KafkaClient, topic: string, metadata: TopicLeaders, id: ProducerId, options: ProducerOptions) {
    this.#client = client
    this.#topic = topic
    this.#metadata = metadata
    this.#id = id
    this.#options = options
    this.#queues = metadata.leaders.map((_, partition) => new PartitionQueue(partition, this.#id))
  }

  get partitionCount(): number {
    return this.#queues.length
  }

  /** Resolves as soon as a record has failed, for a caller that waits for input. `flush` then gives the error. */
  get failed(): Promise<void> {
    return this.#failed.promise
  }

  /**
   * Queues the record, whose bytes must not change until it is acknowledged. `tag` names it in ProduceError and
   * `onStored`, and must increase; by default records are counted from 0. Rejects as `flush` does.
   */
  async send(record: OutgoingRecord, tag = this.#sentCount): Promise<void> {
    if (this.#failure !== null) return await this.flush()
    const { key = null, value, headers = [], timestamp = BigInt(this.#client.host.clock.now()) } = record
    const encodedHeaders = record.encodedHeaders ?? encodeHeaders(headers)
    const dataSize = (key?.length ?? 0) + (value?.length ?? 0) + encodedHeaders.length
    const partition =
      record.partition ?? (key ? partitionOfKey(key, this.partitionCount) : this.#anyPartition(dataSize))
    checkPartition(this.#topic, partition, this.partitionCount)
    const size = dataSize + RECORD_OVERHEAD
    this.#queues[partition]!.records.push({ key, value, encodedHeaders, timestamp, tag, size })
    this.#sentCount++
    this.#bufferedSize += size
    if (!this.#isDrainScheduled) this.#client.host.timers.endOfTurn(() => this.#drain())
    this.#isDrainScheduled = true
    while (this.#bufferedSize > MAX_BUFFERED_SIZE && this.#failure === null) await this.#change.promise
  }

  /** Resolves when every record is acknowledged. Rejects with ProduceError, once no request is in flight. */
  async flush(): Promise<void> {
    while (this.#queues.some(({ records }) => records.length > 0)) await this.#change.promise
    if (this.#failure === null) return
    const { error } = this.#failure
    if (error instanceof ProduceError) error.hasUnknownOutcome = this.#queues.some(({ mayBeStored }) => mayBeStored)
    throw error
  }

  #anyPartition(size: number): number {
    if (this.#sticky.size >= STICKY_SIZE) {
      const others = this.#queues.filter(({ partition }) => partition !== this.#sticky.partition)
      const online = others.filter(({ partition }) => this.#leaderOf(partition) >= 0)
      const next = online[this.#client.host.random.below(Math.max(1, online.length))]
      this.#sticky = { partition: next?.partition ?? Math.max(0, this.#sticky.partition), size: 0 }
    }
    this.#sticky.size += size
    return this.#sticky.partition
  }

  #leaderOf(partition: number): number {
    return this.#metadata.leaders[partition] ?? -1
  }

  #drain(): void {
    this.#isDrainScheduled = false
    const waiting = this.#queues.filter(({ records, isInFlight }) => records.length > 0 && !isInFlight)
    waiting.sort((a, b) => a.records[0]!.tag - b.records[0]!.tag)
    for (const [leaderId, queues] of Map.groupBy(waiting, ({ partition }) => this.#leaderOf(partition))) {
      if (!this.#busyLeaders.has(leaderId)) void this.#sendTo(leaderId, queues)
    }
  }

  /** Never rejects. */
  async #sendTo(leaderId: number, queues: readonly PartitionQueue[]): Promise<void> {
    this.#busyLeaders.add(leaderId)
    for (const queue of queues) queue.isInFlight = true
    try {
      await this.#produce(leaderId, queues)
      if (queues.some(({ failingSinceMs, records }) => failingSinceMs !== null && records.length > 0)) {
        await this.#client.sleep(RETRY_DELAY_MS)
        this.#metadata = await refreshedLeaders(this.#client, this.#topic, this.#metadata)
      }
    } catch (error) {
      const reported = error instanceof CodecUnavailable ? invalidArgument(error.message) : error
      for (const queue of queues) this.#fail(queue, reported)
    }
    this.#busyLeaders.delete(leaderId)
    for (const queue of queues) queue.isInFlight = false
    if (this.#failure !== null) for (const queue of this.#queues) queue.dropFrom(this.#failure.tag)
    this.#drain()
    this.#change.resolve()
    this.#change = Promise.withResolvers()
  }

  async #produce(leaderId: number, queues: readonly PartitionQueue[]): Promise<void> {
    const topic = this.#topic
    const partitionData: { index: number; records: Uint8Array }[] = []
    let size = 0
    for (const queue of queues) {
      if (size >= MAX_REQUEST_SIZE) break
      const records = queue.batch(this.#options.compression ?? 'none')
      partitionData.push({ index: queue.partition, records })
      size += records.length
    }
    const topicData = [{ name: topic, topicId: this.#metadata.topicId, partitionData }]
    const request = { acks: -1, timeoutMs: REPLICATION_TIMEOUT_MS, topicData }
    const sent = queues.slice(0, partitionData.length)
    const noLeader = { errorCode: ErrorCode.LEADER_NOT_AVAILABLE }
    const response = await (leaderId < 0
      ? responseError(noLeader, subjectOf({ topic, partition: sent[0]!.partition }))
      : this.#client.toBroker(leaderId, 'Produce', request).catch(asClientError))
    if (response instanceof ClientError) {
      for (const queue of sent) await this.#onError(queue, response)
      return
    }
    const results = new Map(response.responses[0]?.partitionResponses.map((one) => [one.index, one]))
    for (const queue of sent) {
      const result = results.get(queue.partition)
      const errorCode = result?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
      if (errorCode === ErrorCode.NONE) this.#onStored(queue, result!.baseOffset)
      else if (errorCode === ErrorCode.DUPLICATE_SEQUENCE_NUMBER) this.#onStored(queue, -1n)
      else {
        const errorMessage = result?.recordErrors[0]?.batchIndexErrorMessage ?? result?.errorMessage ?? null
        const subject = subjectOf({ topic, partition: queue.partition })
        await this.#onError(queue, responseError({ errorCode, errorMessage }, subject))
      }
    }
  }

  #onStored(queue: PartitionQueue, baseOffset: bigint): void {
    const { partition } = queue
    for (const [index, { size, tag }] of queue.acknowledge().entries()) {
      this.#bufferedSize -= size
      this.acknowledgedCount++
      this.#options.onStored?.({ partition, offset: baseOffset < 0n ? -1n : baseOffset + BigInt(index) }, tag)
    }
  }

  async #onError(queue: PartitionQueue, error: ClientError): Promise<void> {
    if (queue.split(error)) return
    const isForgotten: boolean = hasCode(error, ErrorCode.UNKNOWN_PRODUCER_ID, ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)
    if (isForgotten && queue.hasStoredRecords && !queue.mayBeStored) {
      return queue.restart(await newProducerId(this.#client, this.#topic))
    }
    // A leader that is deposed, or loses its followers or its disk, reports that after the append too.
    const { NOT_LEADER_OR_FOLLOWER, NOT_ENOUGH_REPLICAS_AFTER_APPEND, KAFKA_STORAGE_ERROR } = ErrorCode
    const mayFollowAppend: boolean = hasCode(
      error,
      NOT_LEADER_OR_FOLLOWER,
      NOT_ENOUGH_REPLICAS_AFTER_APPEND,
      KAFKA_STORAGE_ERROR,
    )
    queue.mayBeStored ||= error.mayHaveTakenEffect || mayFollowAppend
    const nowMs = this.#client.host.clock.monotonic()
    queue.failingSinceMs ??= nowMs
    const hasTime = nowMs - queue.failingSinceMs < (this.#options.retryForMs ?? RETRY_FOR_MS)
    if (!hasTime || !isRetriable(error)) this.#fail(queue, error)
  }

  #fail(queue: PartitionQueue, error: unknown): void {
    const tag = queue.records[0]?.tag
    queue.records.length = 0
    if (tag === undefined || (this.#failure !== null && this.#failure.tag < tag)) return
    this.#failure = {
      error: error instanceof ClientError ? new ProduceError(error, tag, queue.mayBeStored) : error,
      tag,
    }
    this.#failed.resolve()
  }
}

/** Stores a few records, and resolves to where each one is. Rejects with ProduceError, whose tag is an index. */
export async function produceRecords(
  client: KafkaClient,
  topic: string,
  records: readonly OutgoingRecord[],
  options: Omit<ProducerOptions, 'onStored'> = {},
): Promise<StoredRecord[]> {
  const results = new Array<StoredRecord>(records.length)
  const onStored = (stored: StoredRecord, index: number) => {
    results[index] = stored
  }
  const producer = await Producer.open(client, topic, { ...options, onStored })
  for (const { partition = 0 } of records) checkPartition(topic, partition, producer.partitionCount)
  for (const record of records) await producer.send(record)
  await producer.flush()
  return results
}

function newProducerId(client: KafkaClient, topic: string): Promise<ProducerId> {
  return retried(client, RETRY_FOR_MS, async () => {
    const response = await client.send('InitProducerId', { transactionalId: null, transactionTimeoutMs: -1 })
    // The broker gives an id to whoever may write to any topic.
    const isDenied = response.errorCode === ErrorCode.CLUSTER_AUTHORIZATION_FAILED
    const errorMessage = 'not authorized for the topic or, before Kafka 2.8, for IdempotentWrite on the cluster'
    const outcome = isDenied ? { ...response, errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED, errorMessage } : response
    const { producerId, producerEpoch } = checked(outcome, `writing to topic ${topic}`)
    return { producerId, producerEpoch }
  })
}

/** Repeats `attempt` while the broker responds that it is not ready. */
async function retried<T>(client: KafkaClient, forMs: number, attempt: () => Promise<T>): Promise<T> {
  return await new Retries(client.host, forMs).run((error) => isRetriable(error) && !error.isConnectionLoss, attempt)
}
