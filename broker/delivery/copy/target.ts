// The target's side of a copy. An idempotency token is good for one append, only at the leader that issued it, and only
// until it is closed. So once that leader or a later one has closed it, its batch is committed or never will be.
//
// A token is a producer id and a sequence. The id is used again only after its batch is committed, so the log has a
// token's batch exactly if it has that sequence or a later one. If the producer's state has expired, the log is read.

import { DiskError } from '../../../host/disk.ts'
import type { Host } from '../../../host/host.ts'
import { within } from '../../../host/scheduling/sleep.ts'
import { type CopyToken, formatToken, parseToken } from '../../../protocol/copy-token.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { batchBaseSequence, batchProducerId, setProducer } from '../../../protocol/records/batch.ts'
import { eachBatch } from '../../../protocol/records/cursor.ts'
import type { Acceptance } from '../../../storage/log/append/append-validator.ts'
import { UNLIMITED } from '../../../storage/log/log-config.ts'
import type { ReadDone } from '../../../storage/log/read/log-reader.ts'
import { readOnce } from '../../../storage/log/read/read-once.ts'
import { lastSequence } from '../../../storage/producers/producer-entry.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { ProducerIds } from '../../coordinator/transaction/producer-ids.ts'
import type { ProduceRoute } from '../../data/produce/produce-to-leader.ts'
import type { MetadataLoader } from '../../metadata/loader.ts'
import type { PrivateCalls } from '../../network/peers/private-calls.ts'
import type { Partition } from '../../replication/partition.ts'
import { AppendCopy, CloseToken, type CopyResult, copyResult, IssueToken, SEARCH_ENDED } from './calls.ts'

/**
 * For a dead letter, whose record the cluster has accepted under the limits of another topic. `segment.bytes` still
 * applies, because a follower that runs Kafka refuses a larger batch.
 */
const NO_MESSAGE_LIMITS = { maxMessageBytes: UNLIMITED, maxDecompressedMessageBytes: UNLIMITED }

export interface CopyParts extends ProduceRoute {
  readonly config: BrokerConfig
  readonly metadata: Pick<MetadataLoader, 'image' | 'catchUp'>
  readonly calls: PrivateCalls
  readonly producerIds: ProducerIds
}

export const WAIT_MS = 5000
/** A token lapses when the log has grown by this many offsets, which bounds the search for its batch. */
export const MAX_SPAN = 1_000_000
/** Per partition. Beyond it the oldest lapses, which is usually one whose holder has failed. */
const MAX_OPEN_TOKENS = 1000
/** A new producer id is taken before the sequence could wrap. */
const MAX_SEQUENCE = 2 ** 30
const READ_SIZE = 1024 * 1024
const NOT_LEADER = ErrorCode.NOT_LEADER_OR_FOLLOWER

/** Of one partition in one leader epoch. */
interface IssuedTokens {
  readonly leaderEpoch: number
  readonly open: Set<string>
  readonly idleProducers: Pick<CopyToken, 'producerId' | 'sequence'>[]
}

export type Sought = Pick<CopyToken, 'producerId' | 'sequence' | 'offset'>

export const searched = (errorCode: number, isStored = false, next = SEARCH_ENDED) => ({ errorCode, isStored, next })

export function failedSearch(error: unknown) {
  if (error instanceof DiskError) return searched(ErrorCode.KAFKA_STORAGE_ERROR)
  throw error
}

export class CopyTarget {
  readonly #parts: CopyParts
  readonly #tokens = new WeakMap<Partition, IssuedTokens>()

  constructor(parts: CopyParts) {
    this.#parts = parts
    const { calls } = parts
    calls.serve(IssueToken, ({ topicId, index }) => this.#issue(topicId, index))
    // The log keeps the bytes and writes into them.
    calls.serve(AppendCopy, ({ token, batch, isOversized }) => this.#append(token, new Uint8Array(batch), isOversized))
    calls.serve(CloseToken, ({ token, from }) => this.#close(token, from))
  }

  async #issue(topicId: string, index: number) {
    const partition = this.#parts.replicas.partitionById(topicId, index)
    if (!partition?.leader) return { errorCode: NOT_LEADER, token: '' }
    if (partition.leader.isBelowMinIsr) return { errorCode: ErrorCode.NOT_ENOUGH_REPLICAS, token: '' }
    const { leaderEpoch, open, idleProducers } = this.#tokensOf(partition)
    // A failed write takes back what is not committed, so the batch may come to lie below the present end.
    const offset = Math.max(0, partition.committedOffset)
    const { producerId, sequence } = idleProducers.pop() ?? {
      producerId: await this.#parts.producerIds.next(),
      sequence: 0,
    }
    if (typeof producerId === 'number') return { errorCode: producerId, token: '' }
    const token = formatToken({ topicId, index, leaderEpoch, producerId, sequence, offset })
    if (open.add(token).size > MAX_OPEN_TOKENS) open.delete(open.values().next().value!)
    return { errorCode: ErrorCode.NONE, token }
  }

  async #append(text: string, batch: Uint8Array, isOversized: boolean): Promise<CopyResult> {
    const { host, replicas, queueStorage } = this.#parts
    const token = parseToken(text)
    const partition = token && replicas.partitionById(token.topicId, token.index)
    if (token === null || !partition?.isLeader) return copyResult(NOT_LEADER)
    const overQuota = queueStorage?.admit(partition.topic, batch.length) ?? null
    if (overQuota !== null) return { errorCode: ErrorCode.POLICY_VIOLATION, errorMessage: overQuota }
    const { producerId } = token
    setProducer(batch, producerId, token.sequence)
    const accepted = await this.#validate(partition, batch, isOversized)
    if (!(accepted instanceof Uint8Array)) return accepted
    const { open, idleProducers } = this.#tokensOf(partition)
    if (partition.log.logEndOffset >= token.offset + MAX_SPAN || !open.delete(text)) return copyResult(NOT_LEADER)
    const result = partition.appendAsLeader(accepted, 'validated-client')
    if (result.errorCode !== ErrorCode.NONE) return result
    const sequence = token.sequence + result.lastOffset - result.baseOffset + 1
    const errorCode = await whenCommitted(host, partition, result.lastOffset + 1)
    if (errorCode === ErrorCode.NONE && sequence < MAX_SEQUENCE) idleProducers.push({ producerId, sequence })
    return copyResult(errorCode)
  }

  #validate(partition: Partition, batch: Uint8Array, isOversized: boolean): Promise<Acceptance> {
    // The topic's config lacks the check of priorities: a dead letter keeps its own in a queue that has none.
    const config = this.#parts.config.logConfigFor(partition.topic)
    const rules = isOversized ? { ...config, ...NO_MESSAGE_LIMITS } : config
    return new Promise((resolve) => {
      const acceptance = this.#parts.validations.accept(partition, rules, batch, false, null, resolve)
      if (acceptance !== null) resolve(acceptance)
    })
  }

  async #close(text: string, from: number) {
    const { host, replicas, metadata } = this.#parts
    const token = parseToken(text)
    const partition = token && replicas.partitionById(token.topicId, token.index)
    if (token === null || !partition?.isLeader) return searched(NOT_LEADER)
    const { leaderEpoch, open } = this.#tokensOf(partition)
    if (open.delete(text)) return searched(ErrorCode.NONE)
    // Either this leader has been replaced, or the cluster was restored with lower epochs.
    if (leaderEpoch < token.leaderEpoch && !(await metadata.catchUp(WAIT_MS))) return searched(NOT_LEADER)
    const end = partition.log.logEndOffset
    partition.requestSync()
    const errorCode = await whenCommitted(host, partition, end)
    if (errorCode !== ErrorCode.NONE) return searched(errorCode)
    // A follower that has not fetched in this epoch may have the batch beyond this log's end, and may be elected.
    const isAgreed = (partition.leader?.isr.replicatedOffset(end, partition.log.config.minInsyncReplicas) ?? -1) >= end
    if (!isAgreed || partition.leaderEpoch !== leaderEpoch) return searched(NOT_LEADER)
    return await search(partition, token, from, end).catch(failedSearch)
  }

  #tokensOf(partition: Partition): IssuedTokens {
    const { leaderEpoch } = partition
    let tokens = this.#tokens.get(partition)
    if (tokens?.leaderEpoch !== leaderEpoch) tokens = { leaderEpoch, open: new Set(), idleProducers: [] }
    this.#tokens.set(partition, tokens)
    return tokens
  }
}

/** Makes at most one read. */
export async function search({ log }: Partition, token: Sought, from: number, end: number) {
  const producer = log.producers.state.find(token.producerId)
  if (producer !== undefined) return searched(ErrorCode.NONE, lastSequence(producer) >= token.sequence)
  const start = Math.max(from, log.earliestOffset)
  if (start >= Math.min(end, token.offset + MAX_SPAN)) return searched(ErrorCode.NONE)
  const read = (done: ReadDone) => log.read(start, READ_SIZE, end, true, done)
  return await readOnce(read, (errorCode, slices, _size, next) => {
    if (hasBatch(slices, token)) return searched(ErrorCode.NONE, true)
    return searched(errorCode || (next > start ? ErrorCode.NONE : ErrorCode.OFFSET_NOT_AVAILABLE), false, next)
  })
}

function hasBatch(slices: readonly Uint8Array[], { producerId, sequence }: Sought): boolean {
  for (const { view, position } of eachBatch(slices)) {
    if (batchProducerId(view, position) === producerId && batchBaseSequence(view, position) >= sequence) return true
  }
  return false
}

export function whenCommitted({ timers }: Host, partition: Partition, end: number): Promise<number> {
  const committed = new Promise<number>((onOffset) => partition.whenCommitted(end, { onOffset }))
  return within(timers, WAIT_MS, committed, ErrorCode.REQUEST_TIMED_OUT)
}
