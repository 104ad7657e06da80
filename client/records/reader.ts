// Reads a topic without joining a group or committing anything. Each partition is read in order; partitions interleave.
//
//   for await (const record of readRecords(client, 'orders', { from: { timeMs }, until: 'never', signal })) …
//
//   const ranges = await resolveRanges(client, 'orders', { from: { last: 10n } })        for progress, or a cursor
//   for await (const { partition, records, nextOffset } of readChunks(client, 'orders', ranges)) …
//
// One Fetch is in flight per leader, and the next is sent when its records have been taken, which bounds the memory.

import { ErrorCode } from '../../protocol/error-codes.ts'
import { CodecUnavailable, CorruptBatch } from '../../protocol/records/errors.ts'
import { ClientError, type Coded, checked, responseError } from '../errors.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { subjectOf } from '../leaders.ts'
import { RETRY_FOR_MS } from '../retries.ts'
import { decodeChunks, type FetchedPartition, type RecordChunk } from './decode.ts'
import { offsetsAt, type PartitionRange, type RangeOptions, resolveRanges } from './ranges.ts'
import type { ConsumedRecord } from './record.ts'
import { checkPartition, isRetriable, refreshedLeaders, type TopicLeaders, topicLeaders } from './topic-leaders.ts'

export interface ReadOptions extends RangeOptions {
  /** How long a partition may stay unreadable before the read fails. The default is 10 seconds. */
  readonly retryForMs?: number | undefined
  /** The size limit of one response, which has at least one batch nevertheless. The default is 4 MiB. */
  readonly maxBytes?: number | undefined
  /** Told when a partition becomes unreadable, and when records are deleted before they were read. */
  readonly onWarning?: ((text: string) => void) | undefined
}

const MAX_BYTES = 4 * 1024 * 1024
const MAX_PARTITION_BYTES = 1024 * 1024
const MAX_WAIT_MS = 500
const RETRY_DELAY_MS = 200
/** How soon a read that follows a whole topic finds its new partitions. */
const METADATA_MAX_AGE_MS = 5000

/** Rejects with ClientError, or with the reason of the signal. */
export async function* readRecords(
  client: KafkaClient,
  topic: string,
  options: ReadOptions = {},
): AsyncGenerator<ConsumedRecord> {
  const ranges = await resolveRanges(client, topic, options)
  for await (const { records } of readChunks(client, topic, ranges, options)) yield* records
}

/** With `until: 'never'` and no `partitions`, partitions that are added later are read too. */
export async function* readChunks(
  client: KafkaClient,
  topic: string,
  ranges: readonly PartitionRange[],
  options: ReadOptions = {},
): AsyncGenerator<RecordChunk> {
  const leaders = await topicLeaders(client, topic, { signal: options.signal })
  for (const { partition } of ranges) checkPartition(topic, partition, leaders.leaders.length)
  yield* new TopicRead(client, topic, leaders, ranges, options).chunks()
}

interface Cursor {
  readonly partition: number
  offset: bigint
  readonly endOffset: bigint | null
  isFetching: boolean
  /** Monotonic; null while the partition is readable. */
  failingSinceMs: number | null
}

/** A finished Fetch: the data by partition, or what it was rejected with. */
interface Arrival {
  readonly leaderId: number
  readonly cursors: readonly Cursor[]
  readonly data: ReadonlyMap<number, FetchedPartition & Coded> | null
  readonly error: unknown
}

class TopicRead {
  readonly #client: KafkaClient
  readonly #topic: string
  readonly #options: ReadOptions
  /** The partitions that have not reached their end. Those that were served last come last in the next Fetch. */
  readonly #cursors = new Set<Cursor>()
  readonly #busyLeaders = new Set<number>()
  readonly #arrivals: Arrival[] = []
  readonly #nextTurn = () => new Promise<void>((resolve) => this.#client.host.timers.endOfTurn(resolve))
  #onArrival = () => {}
  #metadata: TopicLeaders
  #partitionCount: number
  #refreshAtMs: number

  constructor(
    client: KafkaClient,
    topic: string,
    metadata: TopicLeaders,
    ranges: readonly PartitionRange[],
    options: ReadOptions,
  ) {
    this.#client = client
    this.#topic = topic
    this.#options = options
    this.#metadata = metadata
    this.#partitionCount = ranges.reduce((count, { partition }) => Math.max(count, partition + 1), 0)
    this.#refreshAtMs = client.host.clock.monotonic() + METADATA_MAX_AGE_MS
    for (const range of ranges) if (range.endOffset === null || range.offset < range.endOffset) this.#add(range)
  }

  async *chunks(): AsyncGenerator<RecordChunk> {
    while (this.#cursors.size > 0) {
      this.#options.signal?.throwIfAborted()
      if (this.#client.host.clock.monotonic() >= this.#refreshAtMs) await this.#refresh()
      this.#startFetches()
      if (this.#arrivals.length === 0) {
        await new Promise<void>((resolve) => {
          this.#onArrival = resolve
        })
      }
      const arrival = this.#arrivals.shift()!
      for (const cursor of arrival.cursors) yield* this.#take(cursor, arrival)
      this.#busyLeaders.delete(arrival.leaderId)
    }
  }

  #add({ partition, offset, endOffset }: PartitionRange): void {
    this.#cursors.add({ partition, offset, endOffset, isFetching: false, failingSinceMs: null })
  }

  async #refresh(): Promise<void> {
    const { signal, until, partitions } = this.#options
    this.#metadata = await refreshedLeaders(this.#client, this.#topic, this.#metadata, signal)
    this.#refreshAtMs = this.#client.host.clock.monotonic() + METADATA_MAX_AGE_MS
    if (until !== 'never' || partitions !== undefined) return
    while (this.#partitionCount < this.#metadata.leaders.length) {
      this.#add({ partition: this.#partitionCount++, offset: 0n, endOffset: null })
    }
  }

  #startFetches(): void {
    const idle = [...this.#cursors].filter(({ isFetching }) => !isFetching)
    for (const [leaderId, cursors] of Map.groupBy(idle, ({ partition }) => this.#metadata.leaders[partition] ?? -1)) {
      if (this.#busyLeaders.has(leaderId)) continue
      this.#busyLeaders.add(leaderId)
      for (const cursor of cursors) cursor.isFetching = true
      const arrive = (data: Arrival['data'], error: unknown) => {
        this.#arrivals.push({ leaderId, cursors, data, error })
        this.#onArrival()
      }
      this.#fetch(leaderId, cursors).then(
        (data) => arrive(data, null),
        (error: unknown) => arrive(null, error),
      )
    }
  }

  async #fetch(leaderId: number, cursors: readonly Cursor[]): Promise<Arrival['data']> {
    const { signal, maxBytes = MAX_BYTES } = this.#options
    const topic = this.#topic
    if (cursors.some(({ failingSinceMs }) => failingSinceMs !== null)) await this.#client.sleep(RETRY_DELAY_MS, signal)
    if (leaderId < 0) {
      const { partition } = cursors[0]!
      throw responseError({ errorCode: ErrorCode.LEADER_NOT_AVAILABLE }, subjectOf({ topic, partition }))
    }
    const partitionMaxBytes = Math.min(maxBytes, MAX_PARTITION_BYTES)
    const partitions = cursors.map(({ partition, offset }) => ({ partition, fetchOffset: offset, partitionMaxBytes }))
    const request = {
      maxWaitMs: MAX_WAIT_MS,
      minBytes: 1,
      maxBytes,
      isolationLevel: this.#options.isolation === 'read_uncommitted' ? 0 : 1,
      topics: [{ topic, topicId: this.#metadata.topicId, partitions }],
    }
    const response = checked(await this.#client.toBroker(leaderId, 'Fetch', request, { signal }), `topic ${topic}`)
    const data = response.responses.flatMap((one) => one.partitions)
    // A broker that enforces a quota responds with nothing, and says how long to wait.
    if (data.length === 0) await this.#client.sleep(response.throttleTimeMs || RETRY_DELAY_MS, signal)
    return new Map(data.map((one) => [one.partitionIndex, one]))
  }

  async *#take(cursor: Cursor, { data, error }: Arrival): AsyncGenerator<RecordChunk> {
    const place = { topic: this.#topic, partition: cursor.partition }
    const fetched = data?.get(cursor.partition)
    cursor.isFetching = false
    if (data === null) return this.#fail(cursor, error)
    if (fetched === undefined) return
    if (fetched.errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) return yield* this.#skipDeleted(cursor)
    if (fetched.errorCode !== ErrorCode.NONE) return this.#fail(cursor, responseError(fetched, subjectOf(place)))
    if (cursor.endOffset !== null && [...data.values()].every(({ records }) => !records?.length)) {
      const message = `${subjectOf(place)}: the broker sends no records from offset ${cursor.offset} on`
      return this.#fail(cursor, new ClientError(ErrorCode.OFFSET_NOT_AVAILABLE, message))
    }
    cursor.failingSinceMs = null
    try {
      for await (const chunk of decodeChunks(place, fetched, cursor.offset, cursor.endOffset, this.#nextTurn)) {
        this.#options.signal?.throwIfAborted()
        this.#advance(cursor, chunk.nextOffset)
        yield chunk
        // The chunks of one response arrive without I/O, and inside a broker other requests must not wait for them all.
        await this.#nextTurn()
      }
    } catch (cause) {
      if (!(cause instanceof CorruptBatch || cause instanceof CodecUnavailable)) throw cause
      const message = `${subjectOf(place)}: the batch at offset ${cursor.offset} cannot be read: ${cause.message}`
      throw new ClientError(ErrorCode.CORRUPT_MESSAGE, message, { cause })
    }
  }

  #advance(cursor: Cursor, offset: bigint): void {
    cursor.offset = offset
    this.#cursors.delete(cursor)
    if (cursor.endOffset === null || offset < cursor.endOffset) this.#cursors.add(cursor)
  }

  /** Throws unless the partition may be tried again. */
  #fail(cursor: Cursor, error: unknown): void {
    const { retryForMs = RETRY_FOR_MS, onWarning } = this.#options
    const nowMs = this.#client.host.clock.monotonic()
    if (!isRetriable(error) || nowMs - (cursor.failingSinceMs ?? nowMs) > retryForMs) throw error
    const isFirst = [...this.#cursors].every(({ failingSinceMs }) => failingSinceMs === null)
    if (isFirst) onWarning?.(`${error.message}; retrying`)
    cursor.failingSinceMs ??= nowMs
    this.#refreshAtMs = 0
  }

  async *#skipDeleted(cursor: Cursor): AsyncGenerator<RecordChunk> {
    const { partition, offset, endOffset } = cursor
    const subject = subjectOf({ topic: this.#topic, partition })
    const [start = 0n] = await offsetsAt(this.#client, this.#topic, [partition], 'earliest', this.#options)
    if (start <= offset) throw responseError({ errorCode: ErrorCode.OFFSET_OUT_OF_RANGE }, `${subject} at ${offset}`)
    this.#options.onWarning?.(`${subject}: offsets ${offset} to ${start - 1n} were deleted before they were read`)
    this.#advance(cursor, endOffset !== null && endOffset < start ? endOffset : start)
    yield { partition, records: [], nextOffset: cursor.offset }
  }
}
