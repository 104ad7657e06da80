// Cancels messages by their ids, at the leader of a queue's partition or of its inlet. That leader decides for all
// groups in one step, so a message is cancelled for all of them or for none.
//
// A message that was redriven has several records, perhaps in several partitions. Once one of them is cancelled, a
// second call with `includesEnded` cancels those that have ended too, because a reset would deliver them again.

import { within } from '../../../host/scheduling/sleep.ts'
import { lastPassing } from '../../../protocol/binary-search.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { normalPartitionOf } from '../../../protocol/priorities.ts'
import { storedDueTime } from '../../../protocol/records/delay-headers.ts'
import { isNextHeader, skipHeader } from '../../../protocol/records/headers.ts'
import { ONLY_GROUP_HEADER, SENT_AT_HEADER } from '../../../protocol/records/queue-headers.ts'
import type { RecordReader } from '../../../protocol/records/varint.ts'
import { array, bool, bytes, int16, string, versions } from '../../../protocol/schema.ts'
import { owningGroup } from '../../../protocol/subscribers.ts'
import { DELAY_TARGET_ID } from '../../metadata/derived-topics.ts'
import { RESOURCE, type TopicImage } from '../../metadata/image.ts'
import { type Body, privateCall, UNKNOWN_CALL } from '../../network/peers/private-calls.ts'
import type { Partition } from '../../replication/partition.ts'
import { FreeIds } from '../deduplication/calls.ts'
import { readSignedId } from '../deduplication/signed-id.ts'
import { offsetAt } from '../jobs/id-search.ts'
import {
  CALL_TIMEOUT_MS,
  type JobParts,
  ledPartition,
  place,
  placeOf,
  searchFailure,
  whenAllCommitted,
} from '../jobs/leader.ts'
import { MAX_CLOCK_SKEW_MS, timeOfId } from '../jobs/message-id.ts'
import type { RecordFilter } from '../share/selection.ts'
import type { CancelledRecords } from './cancelled-records.ts'
import { allowsCancelling } from './configs.ts'

/** A search begins this far before the slowest group, so that it recognizes the messages that have ended lately. */
const RECENT_OFFSETS = 100_000
/** A record with one of these headers has come back from the dead letters. */
const REDRIVEN_HEADERS = [ONLY_GROUP_HEADER, SENT_AT_HEADER].map((name) => Buffer.from(name))

const V0 = versions(0, 0, { flexible: 0 })
const request = { ...place, groupIds: array(string()), ids: array(string()), includesEnded: bool({ tag: 0 }) }
const result = {
  errorCode: int16(),
  errorMessage: string(),
  cancelled: array(string()),
  tooLate: array(string()),
  /** Ids that may have earlier records, which the search has not reached. */
  redriven: array(string(), { tag: 0 }),
}
type CancelRequest = Body<typeof request>
type CancelResult = Body<typeof result>

/** It can be repeated: `cancelled` includes the ids that were cancelled before. */
const CancelRecords = privateCall('CancelRecords', V0, request, result)
/** `offsets` holds big-endian doubles, in ascending order. */
const ListCancelled = privateCall('ListCancelled', V0, place, { errorCode: int16(), offsets: bytes() })

const failed = (errorCode: number, errorMessage = ''): CancelResult => ({
  errorCode,
  errorMessage,
  cancelled: [],
  tooLate: [],
  redriven: [],
})
const NOT_LEADER = failed(ErrorCode.NOT_LEADER_OR_FOLLOWER)
const TIMED_OUT = failed(ErrorCode.REQUEST_TIMED_OUT)
const NOT_ENABLED = failed(ErrorCode.INVALID_CONFIG, 'the topic lacks the config milena.cancel.enable')
const full = ({ limits }: CancelledRecords) =>
  failed(
    ErrorCode.POLICY_VIOLATION,
    `a partition holds at most ${limits.maxCount} cancelled messages, and fewer while its broker's memory is full`,
  )

interface Opened {
  readonly partition: Partition
  readonly cancelled: CancelledRecords
}

interface Found {
  readonly id: string
  readonly offset: number
  readonly signedId: string | null
}

/** A result that is not saved yet, with the records that it is about. */
type Decided = CancelResult & { readonly found?: readonly Found[] }

export class Cancellation {
  readonly #parts: JobParts

  constructor(parts: JobParts) {
    const { host, calls } = parts
    this.#parts = parts
    calls.serve(CancelRecords, (asked) => within(host.timers, CALL_TIMEOUT_MS, this.#cancelHere(asked), TIMED_OUT))
    calls.serve(ListCancelled, (asked) => this.#listHere(asked))
  }

  /** An inlet leaves out the records that it has released, which are in its topic by then. */
  async cancel(
    topic: TopicImage,
    index: number,
    choice: Omit<CancelRequest, keyof typeof place>,
  ): Promise<CancelResult> {
    const { calls } = this.#parts
    const asked = { ...placeOf(this.#parts, topic, index), ...choice }
    return (await calls.toLeader(topic.name, index, CancelRecords, asked, CALL_TIMEOUT_MS)) ?? NOT_LEADER
  }

  /** Resolves to a test for the cancelled offsets of a partition, or to an error code. */
  async list(topic: TopicImage, index: number): Promise<((offset: number) => boolean) | number> {
    const asked = placeOf(this.#parts, topic, index)
    const response = await this.#parts.calls.toLeader(topic.name, index, ListCancelled, asked)
    if (response?.errorCode !== ErrorCode.NONE) return (response ?? NOT_LEADER).errorCode
    const offsets = Buffer.from(response.offsets)
    return (offset) => {
      const index = lastPassing(offsets.length / 8, (at) => offsets.readDoubleBE(8 * at) <= offset)
      return index >= 0 && offsets.readDoubleBE(8 * index) === offset
    }
  }

  async #listHere(asked: Body<typeof place>) {
    const opened = await this.#open(asked)
    if (typeof opened === 'number') return { errorCode: opened, offsets: new Uint8Array(0) }
    const offsets = Buffer.alloc(8 * opened.cancelled.offsets.length)
    for (const [at, offset] of opened.cancelled.offsets.entries()) offsets.writeDoubleBE(offset, 8 * at)
    return { errorCode: ErrorCode.NONE, offsets }
  }

  async #open(asked: Body<typeof place>): Promise<Opened | number> {
    const partition = await ledPartition(this.#parts, asked)
    if (typeof partition === 'number') return partition
    const cancelled = this.#parts.shares.cancelledIn(partition)
    return (await cancelled.load()) || { partition, cancelled }
  }

  async #cancelHere(asked: CancelRequest): Promise<CancelResult> {
    const { metadata } = this.#parts
    const opened = await this.#open(asked)
    if (typeof opened === 'number') return failed(opened)
    const { partition, cancelled } = opened
    // Without the config, the next leader would not load the cancellations.
    if (!allowsCancelling(metadata.image, partition.topic)) return NOT_ENABLED
    const errorCode = await whenAllCommitted(partition)
    if (errorCode !== ErrorCode.NONE) return failed(errorCode)
    const targetId = metadata.image.configs.of(RESOURCE.topic, partition.topic).get(DELAY_TARGET_ID)
    try {
      const { found = [], ...decided } = await (targetId ? this.#inInlet(opened, asked) : this.#inTopic(opened, asked))
      if ((await cancelled.whenSaved) === false) return NOT_LEADER
      const signedIds = found.flatMap(({ offset, signedId }) => (cancelled.has(offset) && signedId) || [])
      const deciding = normalPartitionOf(partition.log.config, asked.index)
      return (await this.#freeIds(targetId ?? asked.topicId, deciding, signedIds)) ? decided : NOT_LEADER
    } catch (error) {
      return failed(searchFailure(this.#parts, partition, error))
    }
  }

  /** A later leader, and one that loads its de-duplication ids later, finds the cancellations by itself. */
  async #freeIds(topicId: string, index: number, signedIds: string[]): Promise<boolean> {
    if (signedIds.length === 0) return true
    const { metadata, calls } = this.#parts
    const leaderId = metadata.image.topics.byId(topicId)?.partitions[index]?.leader ?? -1
    const response = await calls.attempt(leaderId, FreeIds, { topicId, index, signedIds })
    return response === UNKNOWN_CALL || response?.errorCode === ErrorCode.NONE
  }

  async #inInlet({ partition, cancelled }: Opened, { topicId, index, ids }: CancelRequest): Promise<Decided> {
    const found: (Found & { readonly due: number })[] = []
    const range = { from: 0, end: Infinity }
    const { search } = this.#parts
    const isComplete = await search.find(partition, range, new Set(ids), (id, { offset, timestamp }, headers) => {
      found.push({ id, offset, signedId: readSignedId(headers), due: storedDueTime(headers, timestamp) })
    })
    if (!isComplete) return TIMED_OUT
    const open = found.filter(({ offset }) => !cancelled.has(offset))
    if (open.length > cancelled.room) return full(cancelled)
    const forwarder = this.#parts.delay.forwarders?.inletForwarder(topicId, index)
    if (open.length > 0 && !(forwarder?.leaderEpoch === cancelled.leaderEpoch && forwarder.cancel(open)))
      return TIMED_OUT
    return { ...resultOf(found, cancelled), tooLate: [], found }
  }

  async #inTopic({ partition, cancelled }: Opened, asked: CancelRequest): Promise<Decided> {
    const { topicId, index, groupIds, ids, includesEnded } = asked
    const { partitions, shares, search } = this.#parts
    const opened = await Promise.all(groupIds.map((groupId) => partitions.open({ groupId, topicId }, index)))
    const groups = opened.filter((share) => typeof share !== 'number')
    if (groups.length < opened.length) return failed(opened.find((share) => typeof share === 'number')!)
    const starts = groups.map(({ records }) => records?.startOffset ?? 0)
    const recent = starts.length === 0 ? 0 : Math.min(...starts) - RECENT_OFFSETS
    const sentAtMs = Math.min(...ids.map((id) => timeOfId(id) ?? 0))
    const from = includesEnded ? Math.min(recent, await offsetAt(partition, sentAtMs - MAX_CLOCK_SKEW_MS)) : recent
    const found: (Found & { readonly receiverIds: readonly string[] })[] = []
    const redriven = new Set<string>()
    const isComplete = await search.find(
      partition,
      { from, end: Infinity },
      new Set(ids),
      (id, { offset }, headers) => {
        const receiverIds = groupIds.filter((groupId) => matches(shares.settingsOf(groupId).filter, headers))
        found.push({ id, offset, signedId: readSignedId(headers), receiverIds })
        if (isRedriven(headers)) redriven.add(id)
      },
    )
    if (!isComplete) return TIMED_OUT
    const isCurrent = groups.every(
      ({ records, leaderEpoch }) => records !== null && leaderEpoch === cancelled.leaderEpoch,
    )
    if (!isCurrent) return NOT_LEADER
    const loaded = shares.loadedIn(partition).filter(({ settings }) => settings.isQueue)
    const mayCancel = ({ offset, receiverIds }: (typeof found)[number]) =>
      loaded
        .filter(({ key }) => receiverIds.includes(owningGroup(key.groupId)))
        .every(({ records }) => records!.isWaiting(offset) || (includesEnded && records!.hasEnded(offset)))
    const offsets = found.filter((one) => !cancelled.has(one.offset) && mayCancel(one)).map(({ offset }) => offset)
    if (offsets.length > cancelled.room) return full(cancelled)
    cancelled.add(offsets)
    for (const { records } of loaded) records!.dropCancelled(offsets)
    for (const share of loaded) share.wake()
    const decided = { ...resultOf(found, cancelled), redriven: [...redriven], found }
    if (decided.cancelled.length === 0) return decided
    // These writes lower the groups' lag, and wait until no earlier leader can deliver the records.
    const codes = await Promise.all(groups.map((share) => share.saveEnded(offsets)))
    return codes.every((code) => code === ErrorCode.NONE) ? decided : NOT_LEADER
  }
}

function isRedriven(headers: RecordReader): boolean {
  for (let left = headers.varint(); left > 0; left--) {
    if (REDRIVEN_HEADERS.some((name) => isNextHeader(headers, name))) return true
    skipHeader(headers)
  }
  return false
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
  return { errorCode: ErrorCode.NONE, errorMessage: '', cancelled: idsOf(true), tooLate: idsOf(false), redriven: [] }
}
