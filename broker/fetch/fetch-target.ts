// One partition of a fetch: what is asked, what was found, and its answer, in one object that lives as long as the
// session that it is in. Nothing is made for a partition that is fetched again and has nothing new.

import type { Chunk } from '../../host/file-part.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import type { Partition } from '../replication/partition.ts'
import type { PartitionWatcher } from '../replication/watchers.ts'

/** As the protocol has it: by topic (then topicId is zero) or, from Fetch v13 on, by topicId (then topic is empty). */
export interface AskedTopic {
  readonly topic: string
  readonly topicId: string
  readonly partitions: readonly AskedPartition[]
}

export interface AskedPartition {
  readonly partition: number
  readonly currentLeaderEpoch: number
  readonly fetchOffset: bigint
  readonly lastFetchedEpoch: number
  readonly logStartOffset?: bigint
  readonly partitionMaxBytes: number
}

export const NO_RECORDS: readonly Chunk[] = []

/** The topic or its partition is not there: that is told when the fetch ends, and ends none that waits for others. */
export function isUnknownPartition(errorCode: number): boolean {
  return errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION || errorCode === ErrorCode.UNKNOWN_TOPIC_ID
}

/** The fetch that waits, and wants to know (delayed-fetch.ts). */
interface WaitingFetch {
  onProgress(target: FetchTarget): void
}

export class FetchTarget implements PartitionWatcher {
  readonly topic: string
  readonly topicId: string
  readonly partitionIndex: number
  currentLeaderEpoch = -1
  fetchOffset = 0
  lastFetchedEpoch = -1
  /** Where the log of a follower begins; -1 for consumers. */
  readerLogStartOffset = -1
  maxSize = 0

  /** Null when the partition is not here; errorCode says why. */
  partition: Partition | null = null
  /** The partition's epoch when this fetch was checked against it. */
  leaderEpoch = -1

  // The answer; fields as in FetchResponse.
  errorCode: number = ErrorCode.NONE
  highWatermark = -1
  lastStableOffset = -1
  logStartOffset = -1
  abortedTransactions: readonly { producerId: bigint; firstOffset: number }[] | null = null
  /** Held for the answer, until it is given away or they are dropped. */
  records: readonly Chunk[] = NO_RECORDS
  recordsSize = 0
  /** Set when lastFetchedEpoch diverges from our history (KIP-595). */
  divergingEpoch: { epoch: number; endOffset: number } | undefined = undefined
  currentLeader: { leaderId: number; leaderEpoch: number } | undefined = undefined

  // Of its session: what the client was last told. -1: never, or an error must be told again.
  sentHighWatermark = -1
  sentLogStartOffset = -1
  /** What the topic of this id was called when it was there; '' as long as it never was. */
  knownName = ''

  // While its fetch waits.
  fetch: WaitingFetch | null = null
  waitIndex = -1
  hasChanged = false
  /** How far the partition had grown when this fetch last looked; see `progressOf` in delayed-fetch.ts. */
  seenProgress = 0

  constructor(topic: string, topicId: string, partitionIndex: number) {
    this.topic = topic
    this.topicId = topicId
    this.partitionIndex = partitionIndex
  }

  ask(asked: AskedPartition): void {
    this.currentLeaderEpoch = asked.currentLeaderEpoch
    this.fetchOffset = Number(asked.fetchOffset)
    this.lastFetchedEpoch = asked.lastFetchedEpoch
    this.readerLogStartOffset = Number(asked.logStartOffset ?? -1)
    this.maxSize = asked.partitionMaxBytes
  }

  /** But for the error code, which is known before anything is read. */
  resetResponse(): void {
    this.highWatermark = -1
    this.lastStableOffset = -1
    this.logStartOffset = -1
    this.abortedTransactions = null
    this.divergingEpoch = undefined
    this.currentLeader = undefined
  }

  /** The same question, of a fetch that goes its own way. */
  copy(): FetchTarget {
    const copy = new FetchTarget(this.topic, this.topicId, this.partitionIndex)
    copy.currentLeaderEpoch = this.currentLeaderEpoch
    copy.fetchOffset = this.fetchOffset
    copy.lastFetchedEpoch = this.lastFetchedEpoch
    copy.readerLogStartOffset = this.readerLogStartOffset
    copy.maxSize = this.maxSize
    copy.partition = this.partition
    copy.sentHighWatermark = this.sentHighWatermark
    copy.sentLogStartOffset = this.sentLogStartOffset
    copy.knownName = this.knownName
    return copy
  }

  /** Refused: no offsets go with the error. */
  fail(errorCode: number): void {
    this.errorCode = errorCode
    this.highWatermark = -1
    this.lastStableOffset = -1
    this.logStartOffset = -1
  }

  onProgress(): void {
    this.fetch?.onProgress(this)
  }
}
