// An idempotent producer inside the broker, for records that arrive by other ways than the Kafka protocol. It writes
// with acks=all to any leader. A partition has one batch in flight, and the sends that arrive meanwhile share the next
// one, so they also share its fsync. The caller authorizes.

import { Backoff } from '../../../host/scheduling/backoff.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { BatchBuilder, buildBatchWithin, type RecordInput } from '../../../protocol/records/builder.ts'
import { RECORDS } from '../../../protocol/records/layout.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { ProducerIds } from '../../coordinator/transaction/producer-ids.ts'
import type { MetadataLoader } from '../../metadata/loader.ts'
import { type Appended, appendAtLeader, type ProduceRoute } from './produce-to-leader.ts'

export interface BrokerProducerOptions extends ProduceRoute {
  readonly config: BrokerConfig
  readonly metadata: Pick<MetadataLoader, 'image' | 'subscribe'>
  readonly producerIds: ProducerIds
}

/** On success the records have consecutive offsets from `baseOffset`. */
export interface SendResult extends Appended {
  /** The send failed, but its records may be in the log. */
  readonly mayBeAppended: boolean
}

const DEFAULT_TIMEOUT_MS = 15_000
/** For all sends that are queued or in flight. More are refused with THROTTLING_QUOTA_EXCEEDED. */
const MAX_PENDING_SIZE = 32 * 1024 * 1024
const MAX_BATCH_SIZE = 1024 * 1024
/** In a shared batch, a record's offset delta, timestamp delta and length may take this many more bytes. */
const DELTA_SIZE = 12
const RETRY = { firstMs: 5, maxMs: 250 }
/** A new producer id is taken before the sequence could wrap. */
const MAX_SEQUENCE = 2 ** 30

const RETRIED: ReadonlySet<number> = new Set([
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.UNKNOWN_TOPIC_ID,
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
  ErrorCode.NOT_CONTROLLER,
  ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
])
/** One send may have caused these, so the sends of the batch are repeated one by one. */
const OF_CONTENT: ReadonlySet<number> = new Set([
  ErrorCode.INVALID_RECORD,
  ErrorCode.INVALID_TIMESTAMP,
  ErrorCode.MESSAGE_TOO_LARGE,
  ErrorCode.RECORD_LIST_TOO_LARGE,
])

interface Send {
  readonly records: readonly RecordInput[]
  readonly size: number
  /** On the monotonic clock. */
  readonly startMs: number
  readonly timeoutMs: number
  readonly resolve: (result: SendResult) => void
}

interface PartitionQueue {
  readonly topic: string
  readonly topicId: string
  readonly index: number
  readonly sends: Send[]
  isDraining: boolean
  /** null: the next batch takes a new id. */
  producerId: bigint | null
  sequence: number
  /** When the last batch was committed, on the monotonic clock. */
  committedMs: number
}

export class BrokerProducer {
  readonly #options: BrokerProducerOptions
  /** By topic id, then by partition. */
  readonly #queues = new Map<string, PartitionQueue[]>()
  #pendingSize = 0
  #isClosed = false

  constructor(options: BrokerProducerOptions) {
    this.#options = options
    options.metadata.subscribe((_image, { deletedTopics }) => {
      for (const { id } of deletedTopics) this.#queues.delete(id)
    })
  }

  /**
   * Appends all records or none, after those of earlier calls for the partition. A change of leader is retried until
   * `timeoutMs` has passed, and the last attempt may take as long again. The wait behind earlier sends that
   * succeed does not count. A storage error is returned at once.
   */
  send(topic: string, index: number, records: readonly RecordInput[], timeoutMs = DEFAULT_TIMEOUT_MS) {
    const { host, metadata } = this.#options
    return new Promise<SendResult>((resolve) => {
      const found = metadata.image.topics.byName(topic)
      if (found?.partitions[index] === undefined) return resolve(failure(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, null))
      if (records.length === 0) return resolve(failure(ErrorCode.INVALID_RECORD, 'there are no records'))
      const size = records.reduce((sum, record) => sum + MEASURE.sizeOf(record) + DELTA_SIZE, 0)
      if (this.#pendingSize + size > MAX_PENDING_SIZE) {
        return resolve(failure(ErrorCode.THROTTLING_QUOTA_EXCEEDED, 'too many records wait to be written'))
      }
      this.#pendingSize += size
      const queue = this.#queueOf(topic, found.id, index)
      queue.sends.push({ records, size, startMs: host.clock.monotonic(), timeoutMs, resolve })
      if (queue.isDraining) return
      queue.isDraining = true
      host.timers.endOfTurn(() => void this.#drain(queue))
    })
  }

  close(): void {
    this.#isClosed = true
  }

  #queueOf(topic: string, topicId: string, index: number): PartitionQueue {
    const queues = this.#queues.get(topicId) ?? []
    this.#queues.set(topicId, queues)
    queues[index] ??= {
      topic,
      topicId,
      index,
      sends: [],
      isDraining: false,
      producerId: null,
      sequence: 0,
      committedMs: 0,
    }
    return queues[index]
  }

  async #drain(queue: PartitionQueue): Promise<void> {
    while (queue.sends.length > 0) {
      const sends = this.#takeBatch(queue)
      const result = await this.#write(queue, sends)
      if (sends.length === 1 || result.mayBeAppended || !OF_CONTENT.has(result.errorCode)) this.#finish(sends, result)
      else for (const send of sends) this.#finish([send], await this.#write(queue, [send]))
    }
    queue.isDraining = false
  }

  #takeBatch({ topic, sends }: PartitionQueue): Send[] {
    let left = Math.min(MAX_BATCH_SIZE, this.#options.config.logConfigFor(topic).maxMessageBytes) - RECORDS
    let count = 0
    while (count < sends.length && (count === 0 || sends[count]!.size <= left)) left -= sends[count++]!.size
    return sends.splice(0, count)
  }

  #finish(sends: readonly Send[], result: SendResult): void {
    let { baseOffset } = result
    for (const { records, size, resolve } of sends) {
      this.#pendingSize -= size
      resolve({ ...result, baseOffset })
      if (result.errorCode === ErrorCode.NONE) baseOffset += records.length
    }
  }

  async #write(queue: PartitionQueue, sends: readonly Send[]): Promise<SendResult> {
    const { host, metadata } = this.#options
    // On this hot path a loop is faster than flatMap.
    const records: RecordInput[] = []
    for (const send of sends) for (const record of send.records) records.push(record)
    const deadlineOf = ({ startMs, timeoutMs }: Send): number => Math.max(startMs, queue.committedMs) + timeoutMs
    const deadline = sends.reduce((latest, send) => Math.max(latest, deadlineOf(send)), 0)
    let result: Appended = failure(ErrorCode.REQUEST_TIMED_OUT, null)
    let mayBeAppended = false
    for (const backoff = new Backoff(RETRY); !this.#isClosed;) {
      const leftMs = Math.ceil(deadline - host.clock.monotonic())
      if (leftMs <= 0) break
      result = await this.#attempt(queue, records, leftMs).catch((error: unknown) => this.#onBug(error))
      if (result.errorCode === ErrorCode.NONE) return { ...result, mayBeAppended: false }
      // The log gives a reason when it refuses a batch. Any other error may have come after the append.
      mayBeAppended ||= result.errorMessage === null
      if (!RETRIED.has(result.errorCode) || metadata.image.topics.byId(queue.topicId) === undefined) break
      await sleep(host.timers, backoff.next())
    }
    // Under the same sequence, the next batch could be dropped as a duplicate of this one.
    if (mayBeAppended) queue.producerId = null
    return { ...result, mayBeAppended }
  }

  async #attempt(queue: PartitionQueue, records: readonly RecordInput[], timeoutMs: number): Promise<Appended> {
    if (queue.producerId === null) {
      const id = await this.#options.producerIds.next()
      if (typeof id === 'number') return failure(id, 'the controller has allocated no producer id')
      queue.producerId = id
      queue.sequence = 0
    }
    const { producerId, sequence: baseSequence } = queue
    // Built for each attempt, because a local log keeps the batch and writes into it.
    const timestamp = this.#options.host.clock.now()
    const { maxMessageBytes } = this.#options.config.logConfigFor(queue.topic)
    // One record may be a resent dead letter. Several come from a request, and count with their own size.
    const maxSize = records.length === 1 ? maxMessageBytes : Infinity
    const batch = buildBatchWithin(maxSize, { records, timestamp, producerId, producerEpoch: 0, baseSequence })
    const result = await appendAtLeader(this.#options, queue, batch, timeoutMs)
    if (result.errorCode === ErrorCode.NONE) {
      queue.sequence += records.length
      queue.committedMs = this.#options.host.clock.monotonic()
    }
    // With one batch in flight, a gap means that the log has lost earlier batches and does not hold this one.
    const isGap = result.errorCode === ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
    if (isGap || queue.sequence > MAX_SEQUENCE) queue.producerId = null
    return result
  }

  #onBug(error: unknown): Appended {
    const stack = error instanceof Error ? error.stack : String(error)
    this.#options.host.logger.error("a batch of the broker's own producer failed", { error: stack })
    return failure(ErrorCode.UNKNOWN_SERVER_ERROR, null)
  }
}

/** Never appended to. */
const MEASURE = new BatchBuilder()

function failure(errorCode: number, errorMessage: string | null): SendResult {
  return { errorCode, errorMessage, baseOffset: -1, mayBeAppended: false }
}
