// Reads topics without joining a group or committing anything. Each partition is read in order; partitions interleave.
//
//   for await (const record of readRecords(client, 'orders', { from: { timeMs }, until: 'never', signal })) …
//
//   const ranges = await resolveRanges(client, 'orders', { from: { last: 10n } })        for progress, or a cursor
//   for await (const { partition, records, nextOffset } of readChunks(client, 'orders', ranges)) …
//
// One Fetch is in flight per leader, and the next is sent when its records have been taken, which bounds the memory.

import { TimeBudget } from '../../host/scheduling/coroutines.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { CodecUnavailable, CorruptBatch } from '../../protocol/records/errors.ts'
import { ZERO_UUID } from '../../protocol/wire.ts'
import { ClientError, type Coded, checked, hasCode, responseError } from '../errors.ts'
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

export interface TopicRanges {
  readonly topic: string
  readonly ranges: readonly PartitionRange[]
}

export interface TopicsReadOptions extends ReadOptions {
  /** Asked every few seconds for more topics to follow. With it, the deletion of a topic does not end the read. */
  readonly discover?: ((known: ReadonlySet<string>) => Promise<readonly TopicRanges[]>) | undefined
}

export interface TopicChunk extends RecordChunk {
  readonly topic: string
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
export function readChunks(
  client: KafkaClient,
  topic: string,
  ranges: readonly PartitionRange[],
  options: ReadOptions = {},
): AsyncGenerator<RecordChunk> {
  return readTopics(client, [{ topic, ranges }], options)
}

/** As `readChunks`. The topics share their Fetch requests, so one that is idle does not delay the others. */
export function readTopics(
  client: KafkaClient,
  topics: readonly TopicRanges[],
  options: TopicsReadOptions = {},
): AsyncGenerator<TopicChunk> {
  return new Read(client, options).chunks(topics)
}

interface Topic {
  readonly name: string
  metadata: TopicLeaders
  /** Later partitions have been added since the read began. */
  partitionCount: number
}

interface Cursor {
  readonly topic: Topic
  readonly partition: number
  offset: bigint
  readonly endOffset: bigint | null
  isFetching: boolean
  /** Monotonic; null while the partition is readable. */
  failingSinceMs: number | null
}

/** A finished Fetch: the data by cursor, or what it was rejected with. */
interface Arrival {
  readonly leaderId: number
  readonly cursors: readonly Cursor[]
  readonly data: ReadonlyMap<Cursor, FetchedPartition & Coded> | null
  readonly error: unknown
}

const placeOf = ({ topic, partition }: Cursor) => ({ topic: topic.name, partition })

class Read {
  readonly #client: KafkaClient
  readonly #options: TopicsReadOptions
  readonly #topics = new Map<string, Topic>()
  /** The partitions that have not reached their end. Those that were served last come last in the next Fetch. */
  readonly #cursors = new Set<Cursor>()
  readonly #busyLeaders = new Set<number>()
  readonly #arrivals: Arrival[] = []
  readonly #nextTurn = () => new TimeBudget(this.#client.host, 'bulk', 'decoding records').next()
  #onArrival = () => {}
  #refreshAtMs: number

  constructor(client: KafkaClient, options: TopicsReadOptions) {
    this.#client = client
    this.#options = options
    this.#refreshAtMs = client.host.clock.monotonic() + METADATA_MAX_AGE_MS
  }

  async *chunks(topics: readonly TopicRanges[]): AsyncGenerator<TopicChunk> {
    const { signal, discover } = this.#options
    for (const topic of topics) await this.#addTopic(topic)
    while (this.#cursors.size > 0 || discover !== undefined) {
      signal?.throwIfAborted()
      if (this.#client.host.clock.monotonic() >= this.#refreshAtMs) await this.#refresh()
      if (this.#cursors.size === 0) {
        await this.#client.sleep(RETRY_DELAY_MS, signal)
        continue
      }
      this.#startFetches()
      if (this.#arrivals.length === 0) {
        await new Promise<void>((resolve) => {
          this.#onArrival = resolve
        })
      }
      const arrival = this.#arrivals.shift()!
      for (const cursor of arrival.cursors) if (this.#cursors.has(cursor)) yield* this.#take(cursor, arrival)
      this.#busyLeaders.delete(arrival.leaderId)
    }
  }

  async #addTopic({ topic: name, ranges }: TopicRanges): Promise<void> {
    const metadata = await topicLeaders(this.#client, name, { signal: this.#options.signal })
    for (const { partition } of ranges) checkPartition(name, partition, metadata.leaders.length)
    const partitionCount = ranges.reduce((count, { partition }) => Math.max(count, partition + 1), 0)
    const topic = { name, metadata, partitionCount }
    this.#topics.set(name, topic)
    for (const range of ranges) if (range.endOffset === null || range.offset < range.endOffset) this.#add(topic, range)
  }

  #add(topic: Topic, { partition, offset, endOffset }: PartitionRange): void {
    this.#cursors.add({ topic, partition, offset, endOffset, isFetching: false, failingSinceMs: null })
  }

  async #refresh(): Promise<void> {
    await Promise.all([...this.#topics.values()].map((topic) => this.#refreshTopic(topic)))
    try {
      for (const topic of (await this.#options.discover?.(new Set(this.#topics.keys()))) ?? [])
        await this.#addTopic(topic)
    } catch (error) {
      // The next refresh finds the topics that are still missing.
      if (!isRetriable(error)) throw error
    }
    this.#refreshAtMs = this.#client.host.clock.monotonic() + METADATA_MAX_AGE_MS
  }

  async #refreshTopic(topic: Topic): Promise<void> {
    const { signal, until, partitions, discover, onWarning } = this.#options
    try {
      topic.metadata = await refreshedLeaders(this.#client, topic.name, topic.metadata, signal)
    } catch (error) {
      if (discover === undefined || !hasCode(error, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)) throw error
      onWarning?.(error.message)
      this.#topics.delete(topic.name)
      for (const cursor of this.#cursors) if (cursor.topic === topic) this.#cursors.delete(cursor)
      return
    }
    if (until !== 'never' || partitions !== undefined) return
    while (topic.partitionCount < topic.metadata.leaders.length) {
      this.#add(topic, { partition: topic.partitionCount++, offset: 0n, endOffset: null })
    }
  }

  #startFetches(): void {
    const idle = [...this.#cursors].filter(({ isFetching }) => !isFetching)
    const leaderOf = ({ topic, partition }: Cursor) => topic.metadata.leaders[partition] ?? -1
    for (const [leaderId, cursors] of Map.groupBy(idle, leaderOf)) {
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
    if (cursors.some(({ failingSinceMs }) => failingSinceMs !== null)) await this.#client.sleep(RETRY_DELAY_MS, signal)
    const first = placeOf(cursors[0]!)
    if (leaderId < 0) throw responseError({ errorCode: ErrorCode.LEADER_NOT_AVAILABLE }, subjectOf(first))
    const partitionMaxBytes = Math.min(maxBytes, MAX_PARTITION_BYTES)
    const byTopic = [...Map.groupBy(cursors, ({ topic }) => topic)]
    const request = {
      maxWaitMs: MAX_WAIT_MS,
      minBytes: 1,
      maxBytes,
      isolationLevel: this.#options.isolation === 'read_uncommitted' ? 0 : 1,
      topics: byTopic.map(([{ name, metadata }, own]) => ({
        topic: name,
        topicId: metadata.topicId,
        partitions: own.map(({ partition, offset }) => ({ partition, fetchOffset: offset, partitionMaxBytes })),
      })),
    }
    // A cluster with an old inter.broker.protocol.version has no topic ids, whichever versions it serves.
    const byName = request.topics.some(({ topicId }) => topicId === ZERO_UUID) && { maxVersion: 12 }
    const response = checked(
      await this.#client.toBroker(leaderId, 'Fetch', request, { signal, ...byName }),
      `topic ${first.topic}`,
    )
    // A response names each topic by its name or, from version 13 on, by its id.
    const responses = Map.groupBy(response.responses, ({ topic, topicId }) => topic || topicId)
    const data = byTopic.flatMap(([{ name, metadata }, own]) => {
      const parts = (responses.get(metadata.topicId) ?? responses.get(name) ?? []).flatMap((one) => one.partitions)
      const byIndex = new Map(parts.map((part) => [part.partitionIndex, part]))
      return own.flatMap((cursor) =>
        byIndex.has(cursor.partition) ? [[cursor, byIndex.get(cursor.partition)!] as const] : [],
      )
    })
    // A broker that enforces a quota responds with nothing, and says how long to wait.
    if (data.length === 0) await this.#client.sleep(response.throttleTimeMs || RETRY_DELAY_MS, signal)
    return new Map(data)
  }

  async *#take(cursor: Cursor, { data, error }: Arrival): AsyncGenerator<TopicChunk> {
    const place = placeOf(cursor)
    const fetched = data?.get(cursor)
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
        yield { ...chunk, topic: place.topic }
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

  async *#skipDeleted(cursor: Cursor): AsyncGenerator<TopicChunk> {
    const { offset, endOffset } = cursor
    const { topic, partition } = placeOf(cursor)
    const subject = subjectOf({ topic, partition })
    const [start = 0n] = await offsetsAt(this.#client, topic, [partition], 'earliest', this.#options)
    if (start <= offset) throw responseError({ errorCode: ErrorCode.OFFSET_OUT_OF_RANGE }, `${subject} at ${offset}`)
    this.#options.onWarning?.(`${subject}: offsets ${offset} to ${start - 1n} were deleted before they were read`)
    this.#advance(cursor, endOffset !== null && endOffset < start ? endOffset : start)
    yield { topic, partition, records: [], nextOffset: cursor.offset }
  }
}
