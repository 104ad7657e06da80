// Lets a leader prove that it had no successor with committed records when the check began. A write proves that by
// being committed. A read does not, so a leader that was frozen or cut off would respond from an outdated state.
//
// A successor is an eligible replica. It commits on at least min.insync.replicas replicas, and each of those knows its
// epoch. So the leader asks the other replicas for their epochs, until too few remain to have done that.

import type { Timers } from '../../../host/host.ts'
import { every } from '../../../host/scheduling/every.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { int32, uuid, versions } from '../../../protocol/schema.ts'
import { isEligible } from '../../controller/partitions/partition-change.ts'
import { isMilena } from '../../metadata/features.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { type PrivateCalls, privateCall } from '../../network/peers/private-calls.ts'
import type { Partition } from '../partition.ts'
import type { FollowerProgress } from './isr.ts'

export const ReadLeaderEpoch = privateCall(
  'ReadLeaderEpoch',
  versions(0, 0, { flexible: 0 }),
  { topicId: uuid(), index: int32() },
  { leaderEpoch: int32() },
)

/** Bounds the calls that one request causes. Its client is told to ask again for any further partition. */
const MAX_CONFIRMATIONS = 100
const TIMEOUT_MS = 2000
const POLL_MS = 100

export type UnconfirmedResult = readonly [result: { errorCode: number }, partition: Partition | null]

export class LeadershipCheck {
  readonly #timers: Timers
  readonly #metadata: { readonly image: MetadataImage }
  readonly #calls: PrivateCalls

  constructor(timers: Timers, metadata: { readonly image: MetadataImage }, calls: PrivateCalls) {
    this.#timers = timers
    this.#metadata = metadata
    this.#calls = calls
    calls.serve(ReadLeaderEpoch, ({ topicId, index }) => ({
      leaderEpoch: metadata.image.topics.byId(topicId)?.partitions[index]?.leaderEpoch ?? -1,
    }))
  }

  /** False if a replica knows a later epoch, or too few respond. It is no promise if nobody has to be asked. */
  confirm(partition: Partition): boolean | Promise<boolean> {
    if (partition.leader === null) return false
    // A listed replica that is down would never respond.
    partition.leader.reportAlone()
    const { isr } = partition.leader
    const { replicas, followers } = isr
    const asked = followers.filter(({ brokerId }) => this.#maySucceed(brokerId, partition))
    if (asked.length === 0) return true
    const minimum = Math.min(partition.log.config.minInsyncReplicas, replicas.length)
    let neededCount = Math.min(asked.length, Math.max(1, replicas.length - minimum))
    const { promise, resolve } = Promise.withResolvers<boolean>()
    const questions = asked.map(async (follower) => {
      const agrees = await this.#agreesOrFetches(follower, partition)
      if (agrees === false || (agrees && --neededCount === 0)) resolve(agrees)
    })
    return Promise.race([promise, Promise.all(questions).then(() => false)])
  }

  /** Gives a retriable error to each result whose leader is not confirmed. Returns null if nobody has to be asked. */
  confirmEach(results: readonly UnconfirmedResult[]): Promise<unknown> | null {
    const confirmations: Promise<void>[] = []
    for (const [result, partition] of results) {
      const take = (isLeader: boolean): void => {
        if (!isLeader) result.errorCode = ErrorCode.NOT_LEADER_OR_FOLLOWER
      }
      const isLeader = partition !== null && confirmations.length < MAX_CONFIRMATIONS && this.confirm(partition)
      if (typeof isLeader === 'boolean') take(isLeader)
      else confirmations.push(isLeader.then(take))
    }
    return confirmations.length === 0 ? null : Promise.all(confirmations)
  }

  #maySucceed(brokerId: number, { leader, topicId, index }: Partition): boolean {
    const state = this.#metadata.image.topics.byId(topicId)?.partitions[index]
    return leader?.isr.isAwaited(brokerId) === true || (state !== undefined && isEligible(state, brokerId))
  }

  /** Undefined: the broker has not responded. Kafka cannot be asked, and counts as agreeing. */
  async #agrees(brokerId: number, { topicId, index, leaderEpoch }: Partition): Promise<boolean | undefined> {
    const broker = this.#metadata.image.brokers.get(brokerId)
    if (broker !== undefined && !isMilena(broker)) return true
    const response = await this.#calls.toBroker(brokerId, ReadLeaderEpoch, { topicId, index }, TIMEOUT_MS)
    return response === null ? undefined : response.leaderEpoch <= leaderEpoch
  }

  /**
   * A follower that this broker cannot call may still fetch from it, and it does so only in the current epoch. The
   * first fetch may have waited in a buffer, but the second was sent after the response to the first. A follower that
   * is down needs no response once the leader is known to be alone.
   */
  async #agreesOrFetches(follower: Readonly<FollowerProgress>, partition: Partition): Promise<boolean | undefined> {
    const { promise, resolve } = Promise.withResolvers<boolean | undefined>()
    const fetchTimes = new Set([follower.lastFetchMs])
    const { leaderEpoch } = partition
    const isAlone = () =>
      partition.leaderEpoch === leaderEpoch &&
      partition.leader?.isr.followers.every(({ brokerId }) => !this.#maySucceed(brokerId, partition)) === true
    let waitedMs = 0
    const timer = every(this.#timers, POLL_MS, () => {
      waitedMs += POLL_MS
      if (fetchTimes.add(follower.lastFetchMs).size > 2 || isAlone()) resolve(true)
      else if (waitedMs >= TIMEOUT_MS) resolve(undefined)
    })
    const response = this.#agrees(follower.brokerId, partition).then((agrees) => agrees ?? promise)
    return await Promise.race([promise, response]).finally(() => timer.cancel())
  }
}
