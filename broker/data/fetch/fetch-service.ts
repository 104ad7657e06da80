// Reads partitions for consumers and followers. It needs no wire request: the caller gives targets and limits and finds
// the results in the targets.
//
//   resolve each target ──▶ a follower's offsets count as its acknowledgements ──▶ DelayedFetch reads, and waits

import { DiskError } from '../../../host/disk.ts'
import type { Host } from '../../../host/host.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import type { Leader } from '../../replication/leader/leader.ts'
import type { LeadershipCheck } from '../../replication/leader/leadership-check.ts'
import { NO_LEADER_EPOCH, type Partition } from '../../replication/partition.ts'
import type { ReplicaManager } from '../../replication/replica-manager.ts'
import { DelayedFetch } from './delayed-fetch.ts'
import type { FetchLimits, FetchMemory } from './fetch-limits.ts'
import type { FetchTarget } from './fetch-target.ts'
import { verifyFetched } from './read-rules.ts'
import type { FollowerIdentity } from './session-reader.ts'

export interface FetchServiceOptions {
  readonly host: Pick<Host, 'clock' | 'verify'>
  readonly replicas: ReplicaManager
  readonly metadata: { readonly image: MetadataImage }
  readonly leadership: LeadershipCheck
  readonly consumerMemory: FetchMemory
  /** Followers have a budget of their own, so that slow consumers cannot push them out of the ISR. */
  readonly followerMemory: FetchMemory
}

export class FetchService {
  readonly #options: FetchServiceOptions

  constructor(options: FetchServiceOptions) {
    this.#options = options
  }

  /** The caller starts the fetch. `done` is called once, and owns the targets' records from then on. */
  prepare(
    targets: readonly FetchTarget[],
    limits: FetchLimits,
    follower: FollowerIdentity | null,
    done: () => void,
    mayRead: ((target: FetchTarget) => boolean) | null = null,
  ): DelayedFetch {
    const { host, replicas, consumerMemory, followerMemory } = this.#options
    const nowMs = follower === null ? 0 : host.clock.monotonic()
    let beyondEnd: FetchTarget[] | null = null
    for (let index = 0; index < targets.length; index++) {
      const target = targets[index]!
      if (mayRead !== null && !mayRead(target)) {
        target.deny()
        continue
      }
      if (follower !== null && target.receivedOffset > target.fetchOffset) target.fetchOffset = target.receivedOffset
      const partition = this.#resolve(target, limits)
      if (!partition?.leader) continue
      if (follower !== null) acknowledge(target, partition, partition.leader, follower, nowMs)
      else if (target.fetchOffset > partition.log.logEndOffset && !limits.readsStored) {
        beyondEnd ??= []
        beyondEnd.push(target)
      }
    }
    if (follower === null) {
      const onDone = host.verify ? this.#verifying(targets, limits, done) : done
      const fetch = new DelayedFetch(targets, limits, replicas.deadlines, consumerMemory, onDone)
      if (beyondEnd !== null) this.#confirmEnds(fetch, beyondEnd)
      return fetch
    }
    const onDone = replicas.leaderThrottle.isActive ? this.#throttle(targets, follower, done) : done
    return new DelayedFetch(targets, limits, replicas.deadlines, followerMemory, onDone)
  }

  /**
   * An offset beyond the end of the log may be one that a successor has served. OFFSET_OUT_OF_RANGE from the replaced
   * leader would make the consumer reset its position, and so skip records or read all of them again.
   */
  #confirmEnds(fetch: DelayedFetch, targets: readonly FetchTarget[]): void {
    const confirming = this.#options.leadership.confirmEach(targets.map((target) => [target, target.partition]))
    if (confirming !== null) fetch.holdUntil(confirming)
  }

  #verifying(targets: readonly FetchTarget[], { readCommitted }: FetchLimits, done: () => void): () => void {
    return () => {
      this.#options.host.verify?.(() => verifyFetched(targets, readCommitted))
      done()
    }
  }

  /** Holds back records from a follower that is catching up. Returns `done`, extended to count what is sent. */
  #throttle(targets: readonly FetchTarget[], { replicaId }: FollowerIdentity, done: () => void): () => void {
    const throttle = this.#options.replicas.leaderThrottle
    for (const target of throttle.delayMs > 0 ? targets : []) {
      const leader = target.partition?.leader
      if (leader && throttle.holdsBack(leader, replicaId)) target.isThrottled = !leader.isr.isAwaited(replicaId)
    }
    return () => {
      for (const { partition, recordsSize } of targets) {
        if (partition !== null) throttle.record(partition, recordsSize, replicaId)
      }
      done()
    }
  }

  /** The target's partition, if it may be read. Otherwise the target has an error code or a diverging epoch. */
  #resolve(target: FetchTarget, { reader, readsStored }: FetchLimits): Partition | null {
    const { replicas, metadata } = this.#options
    if (target.partition === null || target.partition.isClosed) {
      const found = replicas.find(target.topic, target.topicId, target.partitionIndex)
      target.partition = typeof found === 'number' ? null : found
      target.errorCode = typeof found === 'number' ? found : ErrorCode.NONE
      if (target.errorCode === ErrorCode.UNKNOWN_TOPIC_ID) target.errorCode = this.#goneError(target)
      else target.knownName = metadata.image.topics.byId(target.topicId)?.name ?? ''
    }
    target.resetResponse()
    const { partition, currentLeaderEpoch, lastFetchedEpoch } = target
    if (partition === null) return null
    target.leaderEpoch = partition.leaderEpoch
    target.errorCode = partition.accessError(Math.max(currentLeaderEpoch, NO_LEADER_EPOCH), reader === 'any-replica')
    // Without an authorizer anybody can claim to repair, which must not open what only replicas may read.
    if (readsStored && partition.leader?.isr.replicas.length === 1) target.errorCode = ErrorCode.NOT_LEADER_OR_FOLLOWER
    if (target.errorCode === ErrorCode.NONE && lastFetchedEpoch >= 0) checkDivergence(target, partition)
    return target.errorCode === ErrorCode.NONE && target.divergingEpoch === undefined ? partition : null
  }

  /** A session remembers the name that went with a topic id, so its client learns whether the topic was recreated. */
  #goneError({ knownName, partitionIndex }: FetchTarget): number {
    if (knownName === '') return ErrorCode.UNKNOWN_TOPIC_ID
    return this.#options.replicas.partition(knownName, partitionIndex) === undefined
      ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
      : ErrorCode.INCONSISTENT_TOPIC_ID
  }
}

/** Compares the epoch of the reader's last record with this log's history (KIP-595). */
function checkDivergence(target: FetchTarget, { log }: Partition): void {
  try {
    const { epoch, endOffset } = log.endOffsetForEpoch(target.lastFetchedEpoch)
    // The reader's epoch is later than any of this log, so there is no telling where the histories part.
    if (endOffset < 0) target.errorCode = ErrorCode.OFFSET_OUT_OF_RANGE
    else if (epoch < target.lastFetchedEpoch || endOffset < target.fetchOffset) {
      target.divergingEpoch = { epoch, endOffset }
    }
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    target.errorCode = ErrorCode.KAFKA_STORAGE_ERROR
  }
}

/** A fetch that fails or diverges acknowledges nothing (KAFKA-13141). */
function acknowledge(target: FetchTarget, { log }: Partition, leader: Leader, from: FollowerIdentity, nowMs: number) {
  const { replicaId: brokerId, replicaEpoch: brokerEpoch } = from
  const { fetchOffset, acknowledgedOffset, readerLogStartOffset: logStartOffset } = target
  if (!leader.isr.accepts(brokerId, brokerEpoch)) {
    // With a leader epoch, the follower may have seen a reassignment that this broker has not.
    const hasEpoch = target.currentLeaderEpoch >= 0
    target.errorCode = hasEpoch ? ErrorCode.UNKNOWN_LEADER_EPOCH : ErrorCode.NOT_LEADER_OR_FOLLOWER
  } else if (leader.mustCopyAnew(brokerId, fetchOffset, logStartOffset)) {
    // Every kind of follower truncates its whole log at this response.
    target.divergingEpoch = { epoch: target.leaderEpoch, endOffset: 0 }
  } else if (target.lastFetchedEpoch >= 0 && leader.lacksEpochBefore(brokerId, fetchOffset)) {
    // The follower drops its last epoch. A response cannot name the one before 0.
    const epoch = target.lastFetchedEpoch - 1
    target.divergingEpoch = epoch < 0 ? { epoch: 0, endOffset: log.logStartOffset } : { epoch, endOffset: fetchOffset }
  } else if (fetchOffset < log.logStartOffset || fetchOffset > log.writtenEndOffset) {
    target.errorCode = ErrorCode.OFFSET_OUT_OF_RANGE
  } else {
    leader.onFollowerFetch(
      { brokerId, brokerEpoch, fetchOffset: acknowledgedOffset, receivedOffset: fetchOffset, logStartOffset },
      nowMs,
    )
  }
}
