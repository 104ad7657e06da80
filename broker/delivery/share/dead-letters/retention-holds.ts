// Keeps retention and compaction from removing a record that is yet to be copied into its dead letter.
//
// A leader knows the waiting letters of the groups that it has loaded. The share coordinators know all, so each replica
// asks them regularly, and removes nothing in a leader epoch before they have responded. The leader also loads the
// groups that they name, so that their letters are written although nobody consumes.

import { isInternalTopic } from '../../../../protocol/internal-topics.ts'
import type { OffsetRange } from '../../../../protocol/offset-ranges.ts'
import { array, float64, int32, string, uuid, versions } from '../../../../protocol/schema.ts'
import { ARCHIVING } from '../../../../protocol/share-record-state.ts'
import { owningGroup } from '../../../../protocol/subscribers.ts'
import type { LogPlace } from '../../../../storage/environment.ts'
import { copiesDeadLetters } from '../../../config/group-configs.ts'
import { coordinatorKey } from '../../../coordinator/share/share-coordinator.ts'
import { isQueueGroup, isQueueTopic } from '../../../metadata/derived-topics.ts'
import { RESOURCE, type TopicsImage } from '../../../metadata/image.ts'
import { type Body, privateCall } from '../../../network/peers/private-calls.ts'
import type { Partition } from '../../../replication/partition.ts'
import { CALL_TIMEOUT_MS, GroupWatch, INTERVAL_MS, NO_HOLD, type WatchParts } from '../group-watch.ts'
import type { SharePartitions } from '../share-partitions.ts'

const WAITING = {
  /** The asked partitions of `__share_group_state` that are not loaded at this broker. */
  unknown: array(int32()),
  letters: array({
    groupId: string(),
    topicId: uuid(),
    partition: int32(),
    firstOffset: float64(),
    lastOffset: float64(),
  }),
}
/** The span of each group's waiting dead letters, in each partition of which `brokerId` has a replica. */
const ListWaitingLetters = privateCall(
  'ListWaitingLetters',
  versions(0, 0, { flexible: 0 }),
  { brokerId: int32(), indexes: array(int32()) },
  WAITING,
)

interface Hold {
  readonly leaderEpoch: number
  readonly spans: OffsetRange[]
}

export class RetentionHolds {
  /** Set once they exist. Retention begins before that. */
  shares: SharePartitions | null = null
  readonly #parts: WatchParts
  readonly #stored = new WeakMap<Partition, Hold>()
  /** The replicas whose holds have spans, or that lack a hold of their leader epoch. */
  readonly #watched = new Set<Partition>()
  /** The topics when all replicas were last visited. While they stay the same, no leader epoch begins. */
  #topics: TopicsImage | null = null
  readonly #watch: GroupWatch

  constructor(parts: WatchParts) {
    this.#parts = parts
    this.#watch = new GroupWatch(parts, {
      job: 'listing the dead letters that wait',
      isWatched: (_groupId, configs) => !!configs.get('errors.deadletterqueue.topic.name'),
      round: () => this.#refresh(),
    })
    parts.calls.serve(ListWaitingLetters, ({ brokerId, indexes }) => this.#list(brokerId, indexes))
  }

  stop(): void {
    this.#watch.task.stop()
  }

  /** The records of the log from this offset on have to stay. */
  heldOffset({ topic, partition: index }: LogPlace): number {
    if (this.#watch.groupIds.size === 0 || isInternalTopic(topic)) return NO_HOLD
    const partition = this.#parts.replicas.partition(topic, index)
    if (partition === undefined) return 0
    const stored = this.#stored.get(partition)
    if (stored?.leaderEpoch !== partition.leaderEpoch) {
      this.#watched.add(partition)
      return 0
    }
    // A letter whose record has been deleted or purged can stay in the state for long, and has nothing left to keep.
    const { earliestOffset } = partition.log
    return stored.spans.reduce(
      (held, { firstOffset, lastOffset }) => (lastOffset < earliestOffset ? held : Math.min(held, firstOffset)),
      this.shares?.firstUncopiedOffset(partition) ?? NO_HOLD,
    )
  }

  #copiesRecords(groupId: string): boolean {
    return copiesDeadLetters(this.#parts.metadata.image.configs.of(RESOURCE.group, owningGroup(groupId)))
  }

  async #refresh(): Promise<number | null> {
    const { metadata, replicas, shareCoordinator, calls, nodeId: brokerId } = this.#parts
    if (this.#watch.groupIds.size === 0) return null
    if (this.#topics !== metadata.image.topics) for (const one of replicas.partitions()) this.#watched.add(one)
    this.#topics = metadata.image.topics
    const holds = new Map<Partition, Hold>(
      [...this.#watched].map((one) => [one, { leaderEpoch: one.leaderEpoch, spans: [] }]),
    )
    // Kafka cannot be asked. Of its groups, only the loaded ones hold records.
    const { responses, unknown } = await this.#watch.askCoordinators((leaderId, indexes) =>
      calls.toBroker(leaderId, ListWaitingLetters, { brokerId, indexes }, CALL_TIMEOUT_MS),
    )
    if (this.#watch.task.isStopped) return null
    for (const { groupId, topicId, partition: index, ...span } of responses.flatMap(({ letters }) => letters)) {
      const partition = replicas.partitionById(topicId, index)
      if (partition !== undefined && this.#copiesRecords(groupId)) {
        const hold = holds.get(partition) ?? this.#stored.get(partition)
        hold?.spans.push(span)
        this.#watched.add(partition)
      }
      if (partition?.isLeader) this.shares?.resume(groupId, partition)
    }
    const copying = unknown.size === 0 ? [] : [...this.#watch.groupIds].filter((id) => this.#copiesRecords(id))
    const ofAnyTopic = copying.filter((id) => !isQueueGroup(id))
    for (const [partition, hold] of holds) {
      const groupIds = isQueueTopic(partition.topic) ? copying : ofAnyTopic
      const keyOf = (groupId: string) =>
        coordinatorKey({ groupId, topicId: partition.topicId, partition: partition.index })
      if (groupIds.some((id) => unknown.has(shareCoordinator.partitionOf(keyOf(id))))) continue
      this.#stored.set(partition, hold)
      if (hold.spans.length === 0) this.#watched.delete(partition)
    }
    return INTERVAL_MS
  }

  #list(brokerId: number, indexes: readonly number[]): Body<typeof WAITING> {
    const { metadata } = this.#parts
    const { states, unknown } = this.#watch.localStates(indexes)
    const letters = states.flatMap(({ key, state }) => {
      const replicas = metadata.image.topics.byId(key.topicId)?.partitions[key.partition]?.replicas
      if (!replicas?.includes(brokerId)) return []
      const waiting = state.batches.filter((one) => one.deliveryState === ARCHIVING)
      return waiting[0] ? { ...key, firstOffset: waiting[0].firstOffset, lastOffset: waiting.at(-1)!.lastOffset } : []
    })
    return { unknown, letters }
  }
}
