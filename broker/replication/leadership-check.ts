// Lets a leader prove that it had no successor with committed records when the check began. A write proves that by
// being committed. A read does not, so a leader that was frozen or cut off would respond from an outdated state.
//
// A successor commits on all in-sync replicas, and at least on min.insync.replicas of them, and each of those knows its
// epoch. So the leader asks the other replicas for their epochs, until too few remain to have done that.

import { int32, uuid, versions } from '../../protocol/schema.ts'
import { isMilena } from '../metadata/features.ts'
import type { MetadataImage } from '../metadata/image.ts'
import { type PrivateCalls, privateCall, UNKNOWN_CALL } from '../network/peers/private-calls.ts'
import type { Partition } from './partition.ts'

const ReadLeaderEpoch = privateCall(
  'ReadLeaderEpoch',
  versions(0, 0, { flexible: 0 }),
  { topicId: uuid(), index: int32() },
  { leaderEpoch: int32() },
)

const TIMEOUT_MS = 2000

export class LeadershipCheck {
  readonly #metadata: { readonly image: MetadataImage }
  readonly #calls: PrivateCalls

  constructor(metadata: { readonly image: MetadataImage }, calls: PrivateCalls) {
    this.#metadata = metadata
    this.#calls = calls
    calls.serve(ReadLeaderEpoch, ({ topicId, index }) => ({
      leaderEpoch: metadata.image.topics.byId(topicId)?.partitions[index]?.leaderEpoch ?? -1,
    }))
  }

  /** False if a replica knows a later epoch, or too few respond. It is no promise if nobody has to be asked. */
  confirm(partition: Partition): boolean | Promise<boolean> {
    if (partition.leader === null) return false
    const { members, replicas, followers } = partition.leader.isr
    const asked = followers.map(({ brokerId }) => brokerId).filter((id) => members.includes(id))
    if (asked.length === 0) return true
    const minimum = Math.min(partition.log.config.minInsyncReplicas, replicas.length)
    let neededCount = Math.min(asked.length, Math.max(1, replicas.length - minimum))
    const { promise, resolve } = Promise.withResolvers<boolean>()
    const questions = asked.map(async (id) => {
      const agrees = await this.#agrees(id, partition)
      if (agrees === false || (agrees && --neededCount === 0)) resolve(agrees)
    })
    return Promise.race([promise, Promise.all(questions).then(() => false)])
  }

  /** Undefined: the broker has not responded. Kafka and earlier releases cannot be asked, and count as agreeing. */
  async #agrees(brokerId: number, { topicId, index, leaderEpoch }: Partition): Promise<boolean | undefined> {
    const broker = this.#metadata.image.brokers.get(brokerId)
    if (broker !== undefined && !isMilena(broker)) return true
    const response = await this.#calls.attempt(brokerId, ReadLeaderEpoch, { topicId, index }, TIMEOUT_MS)
    return response === null ? undefined : response === UNKNOWN_CALL || response.leaderEpoch <= leaderEpoch
  }
}
