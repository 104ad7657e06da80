// One partition of a fetch: its request and its response, in one object that lives as long as its session. A partition
// that is fetched again and has no new records causes no allocation.

import { type Chunk, dropChunks } from '../../../host/file-part.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { Partition } from '../../replication/partition.ts'
import type { PartitionWatcher } from '../../replication/waiting/watchers.ts'

/** As in the protocol: by name (topicId is zero) or, from Fetch v13, by topicId (topic is empty). */
export interface AskedTopic {
  readonly topic: string
  readonly topicId: string
  readonly partitions: readonly AskedPartition[]
}

export interface AskedPartition {
  readonly partition: number
  readonly currentLeaderEpoch: number
  readonly fetchOffset: bigint
  readonly receivedOffset?: bigint
  readonly lastFetchedEpoch: number
  readonly logStartOffset?: bigint
  readonly partitionMaxBytes: number
}

export const NO_RECORDS: readonly Chunk[] = []

/** The response reports such a partition, but that does not end the wait for the others. */
export function isUnknownOrDenied(errorCode: number): boolean {
  return (
    errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION ||
    errorCode === ErrorCode.UNKNOWN_TOPIC_ID ||
    errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED
  )
}

/** The waiting fetch to notify (delayed-fetch.ts). */
interface WaitingFetch {
  onProgress(target: FetchTarget): void
}

export class FetchTarget implements PartitionWatcher {
  readonly topic: string
  readonly topicId: string
  readonly partitionIndex: number
  currentLeaderEpoch = -1
  /** Where the read begins. */
  fetchOffset = 0
  /** What a follower has fsynced. It is below the fetch offset if the follower fetches during an fsync. */
  acknowledgedOffset = 0
  /** The end of what such a follower has; otherwise -1. Like Kafka, this broker ignores it in a consumer's fetch. */
  receivedOffset = -1
  lastFetchedEpoch = -1
  /** The log start offset of a follower; -1 for consumers. */
  readerLogStartOffset = -1
  maxSize = 0

  /** Null when the partition is not here; errorCode says why. */
  partition: Partition | null = null
  /** The partition's epoch when this fetch was checked against it. */
  leaderEpoch = -1
  /** A replication throttle holds the records back from this fetch. */
  isThrottled = false

  // The response; fields as in FetchResponse.
  errorCode: number = ErrorCode.NONE
  highWatermark = -1
  lastStableOffset = -1
  logStartOffset = -1
  abortedTransactions: readonly { producerId: bigint; firstOffset: number }[] | null = null
  /** Retained until they are handed to the response or dropped. */
  records: readonly Chunk[] = NO_RECORDS
  recordsSize = 0
  /** Set when lastFetchedEpoch diverges from our history (KIP-595). */
  divergingEpoch: { epoch: number; endOffset: number } | undefined = undefined
  currentLeader: { leaderId: number; leaderEpoch: number } | undefined = undefined
  /** The follower that the consumer is sent to, instead of getting records (KIP-392); -1 if none. */
  preferredReadReplica = -1

  // What the session last sent to the client. -1: nothing yet, or an error has to be repeated.
  sentHighWatermark = -1
  sentLogStartOffset = -1
  /** The last known name of the topic with this id; '' if the id was never resolved. */
  knownName = ''
  /** The session reads its targets in the order of their ranks. */
  rank = 0
  /** The current request lists the partition. */
  isListed = false
  /** The session, while its fetches skip this target (session-targets.ts). */
  idleIn: { wake(target: FetchTarget): void } | null = null

  // Set while the fetch waits.
  fetch: WaitingFetch | null = null
  waitIndex = -1
  hasChanged = false
  /** The fetch offset, or the end of the fillers that begin there. */
  readOffset = 0
  /** `isRemote`: the read offset lies in the bucket. `isCold`: those records are also not in memory yet. */
  isRemote = false
  isCold = false
  /** How far the partition had grown when this fetch last looked; see `progressOf` in fetch-read.ts. */
  seenProgress = 0

  constructor(topic: string, topicId: string, partitionIndex: number) {
    this.topic = topic
    this.topicId = topicId
    this.partitionIndex = partitionIndex
  }

  ask(asked: AskedPartition): void {
    this.isListed = true
    this.currentLeaderEpoch = asked.currentLeaderEpoch
    this.fetchOffset = Number(asked.fetchOffset)
    this.acknowledgedOffset = this.fetchOffset
    this.receivedOffset = Number(asked.receivedOffset ?? -1)
    this.lastFetchedEpoch = asked.lastFetchedEpoch
    this.readerLogStartOffset = Number(asked.logStartOffset ?? -1)
    this.maxSize = asked.partitionMaxBytes
  }

  /** Keeps the error code, which is set before anything is read. */
  resetResponse(): void {
    this.highWatermark = -1
    this.lastStableOffset = -1
    this.logStartOffset = -1
    this.abortedTransactions = null
    this.divergingEpoch = undefined
    this.currentLeader = undefined
    this.preferredReadReplica = -1
    this.isThrottled = false
  }

  /** Sets a result that the response leaves out, because a target that wakes late in a fetch is not read. */
  setUnchanged(): void {
    this.highWatermark = this.sentHighWatermark
    this.lastStableOffset = this.sentHighWatermark
    this.logStartOffset = this.sentLogStartOffset
    this.recordsSize = 0
    this.isCold = false
  }

  /** A target with the same request fields, for an independent fetch. */
  copy(): FetchTarget {
    const copy = new FetchTarget(this.topic, this.topicId, this.partitionIndex)
    copy.currentLeaderEpoch = this.currentLeaderEpoch
    copy.fetchOffset = this.fetchOffset
    copy.acknowledgedOffset = this.acknowledgedOffset
    copy.receivedOffset = this.receivedOffset
    copy.lastFetchedEpoch = this.lastFetchedEpoch
    copy.readerLogStartOffset = this.readerLogStartOffset
    copy.maxSize = this.maxSize
    copy.partition = this.partition
    copy.sentHighWatermark = this.sentHighWatermark
    copy.sentLogStartOffset = this.sentLogStartOffset
    copy.knownName = this.knownName
    return copy
  }

  /** Sets an error. An error response carries no offsets. */
  fail(errorCode: number): void {
    this.errorCode = errorCode
    this.preferredReadReplica = -1
    this.highWatermark = -1
    this.lastStableOffset = -1
    this.logStartOffset = -1
  }

  /** The reader may not read this partition. A later fetch of the session looks it up again. */
  deny(): void {
    this.partition = null
    this.resetResponse()
    this.errorCode = ErrorCode.TOPIC_AUTHORIZATION_FAILED
  }

  onProgress(): void {
    if (this.idleIn !== null) this.idleIn.wake(this)
    else this.fetch?.onProgress(this)
  }
}

/** Releases records that the response will not carry. */
export function dropRecords(target: FetchTarget): void {
  dropChunks(target.records)
  target.records = NO_RECORDS
  target.recordsSize = 0
}
