// Cancels messages by their ids, at the leader of a queue's partition or of its inlet. That leader decides for all
// groups in one step, so a message is cancelled for all of them or for none.

import type { Host } from '../../../host/host.ts'
import { within } from '../../../host/scheduling/sleep.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { storedDueTime } from '../../../protocol/records/delay-headers.ts'
import type { RecordReader } from '../../../protocol/records/varint.ts'
import { array, bytes, float64, int16, int32, string, uuid, versions } from '../../../protocol/schema.ts'
import { owningGroup } from '../../../protocol/subscribers.ts'
import { DELAY_TARGET_ID } from '../../metadata/derived-topics.ts'
import { RESOURCE, type TopicImage } from '../../metadata/image.ts'
import type { MetadataLoader } from '../../metadata/loader.ts'
import { type Body, type PrivateCalls, privateCall } from '../../network/peers/private-calls.ts'
import type { Partition } from '../../replication/partition.ts'
import type { ReplicaManager } from '../../replication/replica-manager.ts'
import type { Delay } from '../delay/delay.ts'
import type { SessionlessPartitions } from '../sessionless/sessionless-partitions.ts'
import { RecordFilter } from '../share/selection.ts'
import type { SharePartitions } from '../share/share-partitions.ts'
import { type CancelledRecords, MAX_CANCELLED } from './cancelled-records.ts'
import { allowsCancelling } from './configs.ts'
import { IdSearch, SEARCH_LIMIT_MS } from './id-search.ts'

const WAIT_MS = 2000
const CALL_TIMEOUT_MS = SEARCH_LIMIT_MS + 2 * WAIT_MS
/** A search begins this far before the slowest group, so that it recognizes the messages that have ended lately. */
const RECENT_OFFSETS = 100_000
/** Refuses only a resent dead letter, which is for one group, while others may have had its original. */
const ANY_GROUP = new RecordFilter('', [], false)

const V0 = versions(0, 0, { flexible: 0 })
/** The leader first applies the metadata up to `metadataOffset`, so that it has the caller's configs. */
const place = { topicId: uuid(), index: int32(), metadataOffset: float64() }
const request = { ...place, groupIds: array(string()), ids: array(string()) }
const result = { errorCode: int16(), errorMessage: string(), cancelled: array(string()), tooLate: array(string()) }
type CancelRequest = Body<typeof request>
type CancelResult = Body<typeof result>

/** It can be repeated: `cancelled` includes the ids that were cancelled before. */
const CancelRecords = privateCall('CancelRecords', V0, request, result)
/** `offsets` holds big-endian doubles. */
const ListCancelled = privateCall('ListCancelled', V0, place, { errorCode: int16(), offsets: bytes() })

const failed = (errorCode: number, errorMessage = ''): CancelResult => ({
  errorCode,
  errorMessage,
  cancelled: [],
  tooLate: [],
})
const NOT_LEADER = failed(ErrorCode.NOT_LEADER_OR_FOLLOWER)
const TIMED_OUT = failed(ErrorCode.REQUEST_TIMED_OUT)
const NOT_ENABLED = failed(ErrorCode.INVALID_CONFIG, 'the topic lacks the config milena.cancel.enable')
const FULL = failed(ErrorCode.POLICY_VIOLATION, `a partition holds at most ${MAX_CANCELLED} cancelled messages`)

export interface CancellationParts {
  readonly host: Host
  readonly metadata: MetadataLoader
  readonly replicas: ReplicaManager
  readonly calls: PrivateCalls
  readonly shares: SharePartitions
  readonly partitions: SessionlessPartitions
  readonly delay: Delay
}

interface Opened {
  readonly partition: Partition
  readonly cancelled: CancelledRecords
}

interface Found {
  readonly id: string
  readonly offset: number
}

export class Cancellation {
  readonly #parts: CancellationParts
  readonly #search: IdSearch

  constructor(parts: CancellationParts) {
    const { host, calls } = parts
    this.#parts = parts
    this.#search = new IdSearch(host)
    calls.serve(CancelRecords, (asked) => within(host.timers, CALL_TIMEOUT_MS, this.#cancelHere(asked), TIMED_OUT))
    calls.serve(ListCancelled, (asked) => this.#listHere(asked))
  }

  /** An inlet leaves out the records that it has released, which are in its topic by then. */
  async cancel(topic: TopicImage, index: number, groupIds: string[], ids: string[]): Promise<CancelResult> {
    const { calls, metadata } = this.#parts
    const asked = { topicId: topic.id, index, metadataOffset: metadata.image.offset, groupIds, ids }
    return (await calls.toLeader(topic.name, index, CancelRecords, asked, CALL_TIMEOUT_MS)) ?? NOT_LEADER
  }

  /** Resolves to the cancelled offsets of a partition, or to an error code. */
  async list(topic: TopicImage, index: number): Promise<Set<number> | number> {
    const { calls, metadata } = this.#parts
    const asked = { topicId: topic.id, index, metadataOffset: metadata.image.offset }
    const response = await calls.toLeader(topic.name, index, ListCancelled, asked)
    if (response?.errorCode !== ErrorCode.NONE) return (response ?? NOT_LEADER).errorCode
    const offsets = Buffer.from(response.offsets)
    return new Set(Array.from({ length: offsets.length / 8 }, (_, at) => offsets.readDoubleBE(8 * at)))
  }

  async #listHere(asked: Body<typeof place>) {
    const opened = await this.#open(asked)
    if (typeof opened === 'number') return { errorCode: opened, offsets: new Uint8Array(0) }
    const offsets = Buffer.alloc(8 * opened.cancelled.offsets.length)
    for (const [at, offset] of opened.cancelled.offsets.entries()) offsets.writeDoubleBE(offset, 8 * at)
    return { errorCode: ErrorCode.NONE, offsets }
  }

  async #open({ topicId, index, metadataOffset }: Body<typeof place>): Promise<Opened | number> {
    const { metadata, replicas, shares } = this.#parts
    if (!(await metadata.whenApplied(metadataOffset, WAIT_MS))) return ErrorCode.REQUEST_TIMED_OUT
    const partition = replicas.find('', topicId, index)
    if (typeof partition === 'number') return partition
    if (!partition.isLeader) return ErrorCode.NOT_LEADER_OR_FOLLOWER
    const cancelled = shares.cancelledIn(partition)
    return (await cancelled.load()) || { partition, cancelled }
  }

  async #cancelHere(asked: CancelRequest): Promise<CancelResult> {
    const { host, metadata } = this.#parts
    const opened = await this.#open(asked)
    if (typeof opened === 'number') return failed(opened)
    const { partition, cancelled } = opened
    // Without the config, the next leader would not load the cancellations.
    if (!allowsCancelling(metadata.image, partition.topic)) return NOT_ENABLED
    const errorCode = await whenAllCommitted(partition)
    if (errorCode !== ErrorCode.NONE) return failed(errorCode)
    const isInlet = metadata.image.configs.of(RESOURCE.topic, partition.topic).has(DELAY_TARGET_ID)
    try {
      const decided = await (isInlet ? this.#inInlet(opened, asked) : this.#inTopic(opened, asked))
      return (await cancelled.whenSaved) === false ? NOT_LEADER : decided
    } catch (error) {
      const fields = { topic: partition.topic, partition: partition.index, error: String(error) }
      host.logger.warn('share: messages cannot be cancelled', fields)
      return failed(ErrorCode.UNKNOWN_SERVER_ERROR)
    }
  }

  async #inInlet({ partition, cancelled }: Opened, { topicId, index, ids }: CancelRequest): Promise<CancelResult> {
    const found: (Found & { readonly due: number })[] = []
    const isComplete = await this.#search.find(partition, 0, new Set(ids), (id, { offset, timestamp }, headers) => {
      found.push({ id, offset, due: storedDueTime(headers, timestamp) })
    })
    if (!isComplete) return TIMED_OUT
    const open = found.filter(({ offset }) => !cancelled.has(offset))
    if (open.length > cancelled.room) return FULL
    const forwarder = this.#parts.delay.forwarders?.inletForwarder(topicId, index)
    if (open.length > 0 && !(forwarder?.leaderEpoch === cancelled.leaderEpoch && forwarder.cancel(open)))
      return TIMED_OUT
    return { ...resultOf(found, cancelled), tooLate: [] }
  }

  async #inTopic({ partition, cancelled }: Opened, asked: CancelRequest): Promise<CancelResult> {
    const { topicId, index, groupIds, ids } = asked
    const { partitions, shares } = this.#parts
    const opened = await Promise.all(groupIds.map((groupId) => partitions.open({ groupId, topicId }, index)))
    const groups = opened.filter((share) => typeof share !== 'number')
    if (groups.length < opened.length) return failed(opened.find((share) => typeof share === 'number')!)
    const starts = groups.map(({ records }) => records?.startOffset ?? 0)
    const from = starts.length === 0 ? 0 : Math.min(...starts) - RECENT_OFFSETS
    const found: (Found & { readonly isResent: boolean; readonly receiverIds: readonly string[] })[] = []
    const isComplete = await this.#search.find(partition, from, new Set(ids), (id, { offset }, headers) => {
      const receiverIds = groupIds.filter((groupId) => matches(shares.settingsOf(groupId).filter, headers))
      found.push({ id, offset, isResent: !matches(ANY_GROUP, headers), receiverIds })
    })
    if (!isComplete) return TIMED_OUT
    const isCurrent = groups.every(
      ({ records, leaderEpoch }) => records !== null && leaderEpoch === cancelled.leaderEpoch,
    )
    if (!isCurrent) return NOT_LEADER
    const loaded = shares.loadedIn(partition).filter(({ settings }) => settings.isQueue)
    const isWaiting = ({ offset, isResent, receiverIds }: (typeof found)[number]) =>
      !isResent &&
      loaded.every(({ key, records }) => !receiverIds.includes(owningGroup(key.groupId)) || records!.isWaiting(offset))
    const offsets = found.filter((one) => !cancelled.has(one.offset) && isWaiting(one)).map(({ offset }) => offset)
    if (offsets.length > cancelled.room) return FULL
    cancelled.add(offsets)
    for (const { records } of loaded) records!.dropCancelled(offsets)
    for (const share of loaded) share.wake()
    const decided = resultOf(found, cancelled)
    if (decided.cancelled.length === 0) return decided
    // These writes lower the groups' lag, and wait until no earlier leader can deliver the records.
    const codes = await Promise.all(groups.map((share) => share.saveEnded(offsets)))
    return codes.every((code) => code === ErrorCode.NONE) ? decided : NOT_LEADER
  }
}

/** A new leader has yet to commit records whose sends its predecessor has confirmed. Resolves to an error code. */
async function whenAllCommitted(partition: Partition): Promise<number> {
  const { logEndOffset } = partition.log
  if (!partition.isLeader) return ErrorCode.NOT_LEADER_OR_FOLLOWER
  if (partition.committedOffset >= logEndOffset) return ErrorCode.NONE
  return await new Promise<number>((onOffset) => {
    partition.whenCommitted(logEndOffset, { onOffset })
    partition.requestSync()
  })
}

function matches(filter: RecordFilter, headers: RecordReader): boolean {
  const { position } = headers
  const isAccepted = filter.accepts(headers)
  headers.position = position
  return isAccepted
}

function resultOf(found: readonly Found[], cancelled: CancelledRecords): CancelResult {
  const idsOf = (isCancelled: boolean) => [
    ...new Set(found.filter(({ offset }) => cancelled.has(offset) === isCancelled).map(({ id }) => id)),
  ]
  return { errorCode: ErrorCode.NONE, errorMessage: '', cancelled: idsOf(true), tooLate: idsOf(false) }
}
