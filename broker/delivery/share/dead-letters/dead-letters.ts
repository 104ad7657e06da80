// Dead letters (KIP-1191): records that were rejected, or delivered too often, are written to the topic that the group
// names, with headers that say where they come from and why; with their keys, values and headers when the group
// wants that. The topic must allow it, and is created when the cluster allows that.
//
// Unlike in Kafka, which gives up after five attempts, a dead letter is never dropped. The write is retried until it
// succeeds or the group no longer names a dead letter topic; meanwhile its record holds back the group's start offset
// and retention (retention-holds.ts). outbox.ts sees to it that each is written once.
// A record that exceeds the topic's size limits even when compressed is written whole, beyond those limits.
// Where a replica would refuse it, the limits are raised.

import type { Host } from '../../../../host/host.ts'
import { LogRateLimiter } from '../../../../host/logging/log-rate-limiter.ts'
import { Backoff } from '../../../../host/scheduling/backoff.ts'
import { Semaphore } from '../../../../host/scheduling/semaphore.ts'
import { sleep } from '../../../../host/scheduling/sleep.ts'
import type { RequestOf, ResponseInputOf } from '../../../../protocol/apis.ts'
import { ErrorCode, errorName } from '../../../../protocol/error-codes.ts'
import type { OffsetRange } from '../../../../protocol/offset-ranges.ts'
import { BatchBuilder, buildBatchWithin } from '../../../../protocol/records/builder.ts'
import { editHeaders, encodeHeaders } from '../../../../protocol/records/headers.ts'
import {
  CAUSE_HEADER,
  CONTENT_LOST_HEADER,
  DEAD_LETTER_HEADERS,
  RESETS_HEADER,
  TIMESTAMP_HEADER,
} from '../../../../protocol/records/queue-headers.ts'
import type { LogConfig } from '../../../../storage/log/log-config.ts'
import type { NeededSizes, SizeLimit } from '../../../data/produce/size-limits.ts'
import type { Partition } from '../../../replication/partition.ts'
import type { DeadLetterRoute } from '../../../security/acl/dead-letter-access.ts'
import type { CopyResult } from '../../copy/calls.ts'
import type { CopyMemory } from '../../copy/copy-memory.ts'
import type { Copy } from '../../copy/copy-sender.ts'
import type { Ending } from '../in-flight/in-flight-run.ts'
import { SourceRecords } from './source-records.ts'

export interface DeadLetter extends OffsetRange {
  readonly groupId: string
  readonly partition: Partition
  readonly deliveryCount: number
  readonly reason: string
  readonly ending: Ending
  /** As the consumer gave it. May be empty. */
  readonly failureReason: string
  readonly resetCount: number
}

/** What is configured, read at each attempt. */
export interface DeadLetterSettings {
  /** The group's dead letter topic. */
  readonly topic: string
  readonly copiesRecords: boolean
  /** A queue group's letters also say their cause, the time of the original and the number of the group's resets. */
  readonly isQueue: boolean
  /** The prefix that the cluster requires of dead letter topics. */
  readonly prefix: string
  readonly createsTopics: boolean
  /** Whether the topic accepts dead letters; undefined if it does not exist. */
  readonly isAllowedByTopic: boolean | undefined
}

export interface DeadLetterDependencies {
  readonly host: Host
  readonly settings: (groupId: string) => DeadLetterSettings
  /** Why the ACLs forbid copying records on this route; null if they allow it. */
  readonly denial: (route: DeadLetterRoute) => string | null
  readonly partitionCount: (topic: string) => number
  readonly logConfig: (topic: string) => LogConfig
  /** Resolves to whether it has changed the topic's configs. */
  readonly raiseLimits: (topic: string, sizes: NeededSizes) => Promise<boolean>
  /** Resolves once the partition's leader encrypts, if the source topic is encrypted. */
  readonly inheritEncryption: (source: string, topic: string, index: number) => Promise<void>
  readonly memory: CopyMemory
  readonly createTopics: (request: RequestOf<'CreateTopics'>) => Promise<ResponseInputOf<'CreateTopics'>>
}

/** The share partition whose letters are written. */
export interface LetterSource {
  /** False once it is fenced, or the record has been purged. */
  isWanted(offset: number): boolean
  /** Archives the records if their copy succeeds. */
  copy(ranges: readonly OffsetRange[], copy: Copy): Promise<CopyResult>
  /** Archives the records without a copy. */
  drop(ranges: readonly OffsetRange[]): Promise<void>
}

export const DEAD_LETTER_JOB = 'writing dead letters'
const RETRY = { firstMs: 100, maxMs: 10_000 }
/** A new topic or a change of leader explains shorter failures. */
const LOG_FROM_PAUSE_MS = 1_000
/** A follower that runs Kafka stops at a batch above its segment.bytes, so it has to learn of a new limit first. */
const NEW_LIMITS_PAUSE_MS = 1_000
/** The limit behind each error. */
const EXCEEDED: ReadonlyMap<number, SizeLimit> = new Map([
  [ErrorCode.MESSAGE_TOO_LARGE, 'max.message.bytes'],
  [ErrorCode.RECORD_LIST_TOO_LARGE, 'segment.bytes'],
])
/** No codec makes data grow by more than this factor. */
const MAX_EXPANSION = 1.25
/** The batches that are being built at one time, before their memory can be counted. */
const MAX_BUILDS = 4
const CREATE_TIMEOUT_MS = 30_000
const DEFAULT = -1
const encoder = new TextEncoder()

export class DeadLetters {
  /** The letters that were written without their content, because their record was gone. */
  emptyCount = 0
  readonly #dependencies: DeadLetterDependencies
  readonly #errors: LogRateLimiter
  readonly #builds = new Semaphore(MAX_BUILDS)

  constructor(dependencies: DeadLetterDependencies) {
    this.#dependencies = dependencies
    this.#errors = new LogRateLimiter(dependencies.host.clock)
  }

  /** `letters` are of one group and partition, and ascend. Resolves when they are committed, or one is not wanted. */
  async write(letters: readonly DeadLetter[], outbox: LetterSource): Promise<void> {
    const { timers, logger, failures } = this.#dependencies.host
    const { groupId, partition } = letters[0]!
    const fields = { group: groupId, topic: partition.topic, partition: partition.index }
    const sources = new SourceRecords(partition, letters)
    let next: Position | null = { letter: 0, offset: letters[0]!.firstOffset }
    for (const backoff = new Backoff(RETRY); next !== null && outbox.isWanted(next.offset);) {
      const settings = this.#dependencies.settings(groupId)
      if (settings.topic === '') {
        logger.warn('share: the group no longer has a dead letter topic; records are archived without a copy', fields)
        return await outbox.drop(rangesBetween(letters, next, null))
      }
      const from: Position = next
      try {
        checkSettings(settings)
        const route = { groupId, source: partition.topic, target: settings.topic, prefix: settings.prefix }
        const denial = settings.copiesRecords ? this.#dependencies.denial(route) : null
        if (denial !== null) throw new Error(denial)
        const target = await this.#target(settings.topic, partition.index)
        await this.#dependencies.inheritEncryption(partition.topic, target.topic, target.index)
        const build = () => this.#build(letters, from, settings.copiesRecords ? sources : null, target, settings)
        const { built, reservation } = await this.#withinMemory(build, sources)
        const send = (copy: Copy) => outbox.copy(rangesBetween(letters, from, built.next), copy)
        await this.#produce(target, built, send).finally(reservation.release)
        this.emptyCount += built.emptyCount
        next = built.next
        backoff.reset()
      } catch (error) {
        sources.forget()
        failures?.repeated(DEAD_LETTER_JOB, error, RETRY.maxMs, partition.topic)
        if (backoff.delayMs >= LOG_FROM_PAUSE_MS && this.#errors.take()) {
          const text = error instanceof Error ? error.message : String(error)
          logger.error('share: dead letters cannot be written; retrying', {
            ...fields,
            first: from.offset,
            error: text,
          })
        }
        await sleep(timers, backoff.next())
      }
    }
  }

  /** The size of a batch is known only once it is built. One that finds no room is dropped, and built again later. */
  async #withinMemory(build: () => Promise<Built>, sources: SourceRecords) {
    const { memory } = this.#dependencies
    const first = await this.#builds.run(async () => {
      const built = await build()
      const size = built.batch.length + sources.size
      const reservation = memory.tryReserve(size)
      if (reservation !== null) return { built, reservation }
      sources.forget()
      return size
    })
    if (typeof first !== 'number') return first
    const reservation = await memory.reserve(first)
    try {
      return { built: await build(), reservation }
    } catch (error) {
      reservation.release()
      throw error
    }
  }

  /** The partition with the source's index, modulo the number of partitions. */
  async #target(topic: string, sourceIndex: number): Promise<Target> {
    const { partitionCount } = this.#dependencies
    if (partitionCount(topic) === 0) await this.#create(topic)
    const count = partitionCount(topic)
    if (count === 0) throw new Error(`the topic ${topic} is not in this broker's metadata yet`)
    return { topic, index: sourceIndex % count }
  }

  async #create(name: string): Promise<void> {
    const configs = [
      { name: 'errors.deadletterqueue.group.enable', value: 'true' },
      { name: 'message.timestamp.type', value: 'CreateTime' },
    ]
    const topic = { name, numPartitions: DEFAULT, replicationFactor: DEFAULT, assignments: [], configs }
    const { topics } = await this.#dependencies.createTopics({
      topics: [topic],
      timeoutMs: CREATE_TIMEOUT_MS,
      validateOnly: false,
    })
    const errorCode = topics[0]?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
    if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.TOPIC_ALREADY_EXISTS) return
    throw new Error(`the topic ${name} cannot be created: ${errorName(errorCode)}`)
  }

  /** One batch, as large as the topic allows. */
  async #build(
    letters: readonly DeadLetter[],
    from: Position,
    sources: SourceRecords | null,
    target: Target,
    { isQueue }: DeadLetterSettings,
  ): Promise<Built> {
    const timestamp = this.#dependencies.host.clock.now()
    const builder = new BatchBuilder({ timestamp })
    const config = this.#dependencies.logConfig(target.topic)
    const maxSize = Math.min(config.maxMessageBytes, config.segmentBytes) / expansionIn(config)
    let batch: Uint8Array | null = null
    let recordSize = 0
    let emptyCount = 0
    let next: Position | null = from
    while (next !== null && batch === null) {
      const { offset } = next
      if (sources?.has(offset) === false) await sources.read(offset)
      const source = sources?.get(offset)
      const letter = letters[next.letter]!
      const isLost = sources !== null && source === undefined
      const whole = recordOf(letter, offset, source, { isLost, isQueue })
      if (builder.size + builder.sizeOf(whole) <= maxSize) builder.append(whole)
      else if (builder.count > 0) break
      else {
        batch = buildBatchWithin(maxSize, { records: [whole], timestamp })
        recordSize = builder.sizeOf(whole)
      }
      emptyCount += Number(isLost)
      next = after(letters, next)
    }
    return { batch: batch ?? builder.build(), recordSize, emptyCount, next }
  }

  /** Rejects unless the batch is committed. */
  async #produce({ topic, index }: Target, { batch, recordSize }: Built, send: (copy: Copy) => Promise<CopyResult>) {
    const { host, logConfig, raiseLimits } = this.#dependencies
    const config = logConfig(topic)
    const fits = batch.length <= config.maxMessageBytes && recordSize <= config.maxDecompressedMessageBytes
    const { errorCode } = await send({ topic, index, batch, isOversized: !fits })
    if (errorCode === ErrorCode.NONE) return
    const pinned = EXCEEDED.get(errorCode)
    if (pinned !== undefined) {
      const expansion = expansionIn(config)
      const batchSize = expansion === 1 ? batch.length : Math.ceil(Math.max(batch.length, recordSize) * expansion)
      if (await raiseLimits(topic, { batchSize, recordSize, pinned })) await sleep(host.timers, NEW_LIMITS_PAUSE_MS)
    }
    throw new Error(`${topic}-${index}: ${errorName(errorCode)}`)
  }
}

/** A topic with a compression.type of its own converts a batch, which may then be larger than its records. */
const expansionIn = ({ compressionType }: LogConfig): number => (compressionType === 'producer' ? 1 : MAX_EXPANSION)

function checkSettings({ topic, prefix, createsTopics, isAllowedByTopic }: DeadLetterSettings): void {
  if (topic.startsWith('__')) throw new Error(`the dead letter topic ${topic} begins with __`)
  if (isAllowedByTopic === false) throw new Error(`the topic ${topic} is not enabled as a dead letter topic`)
  if (isAllowedByTopic === undefined && !createsTopics) {
    throw new Error(`the dead letter topic ${topic} does not exist and may not be created`)
  }
  if (!topic.startsWith(prefix)) throw new Error(`the dead letter topic ${topic} does not begin with ${prefix}`)
}

interface Target {
  readonly topic: string
  readonly index: number
}

/** One record of one of the letters. */
interface Position {
  readonly letter: number
  readonly offset: number
}

interface Built {
  readonly batch: Uint8Array
  /** That of the only record of a compressed batch, and otherwise 0. */
  readonly recordSize: number
  readonly emptyCount: number
  /** The first record left out. */
  readonly next: Position | null
}

function rangesBetween(letters: readonly DeadLetter[], from: Position, end: Position | null): OffsetRange[] {
  return letters
    .slice(from.letter, (end?.letter ?? letters.length) + 1)
    .map(({ firstOffset, lastOffset }) => ({
      firstOffset: Math.max(firstOffset, from.offset),
      lastOffset: end === null ? lastOffset : Math.min(lastOffset, end.offset - 1),
    }))
    .filter(({ firstOffset, lastOffset }) => firstOffset <= lastOffset)
}

function after(letters: readonly DeadLetter[], { letter, offset }: Position): Position | null {
  if (offset < letters[letter]!.lastOffset) return { letter, offset: offset + 1 }
  const following = letters[letter + 1]
  return following === undefined ? null : { letter: letter + 1, offset: following.firstOffset }
}

function recordOf(
  letter: DeadLetter,
  offset: number,
  source: ReturnType<SourceRecords['get']>,
  { isLost, isQueue }: { readonly isLost: boolean; readonly isQueue: boolean },
) {
  const headers = headersOf(letter, offset)
  if (isLost) headers.push({ key: CONTENT_LOST_HEADER, value: encoder.encode('true') })
  if (isQueue) headers.push({ key: CAUSE_HEADER, value: encoder.encode(letter.ending) })
  if (isQueue) headers.push({ key: RESETS_HEADER, value: encoder.encode(`${letter.resetCount}`) })
  if (isQueue && source) headers.push({ key: TIMESTAMP_HEADER, value: encoder.encode(`${source.timestamp}`) })
  const copied = source ? (source.encodedHeaders ?? encodeHeaders(source.headers)) : null
  const encodedHeaders = copied && editHeaders(copied, DEAD_LETTER_HEADERS, headers)
  return { key: source?.key ?? null, value: source?.value ?? null, headers, encodedHeaders }
}

function headersOf({ groupId, partition, deliveryCount, reason, failureReason }: DeadLetter, offset: number) {
  const header = (name: string, value: string) => ({ key: `__dlq.errors.${name}`, value: encoder.encode(value) })
  return [
    header('topic', partition.topic),
    header('partition', String(partition.index)),
    header('offset', String(offset)),
    header('group', groupId),
    header('delivery.count', String(deliveryCount)),
    header('message', reason),
    ...(failureReason ? [header('reason', failureReason)] : []),
  ]
}
