// Subscribed topics that the leader of a classic group may not have seen when it assigned.
//
// A leader whose Metadata request creates a topic is told that the topic is unknown, and assigns none of it. Some
// clients then watch the partition count from their next Metadata response, which already has the topic, and so never
// rejoin. Unlike Kafka's, this coordinator rebalances such a group. It does so once for each topic, because a leader
// may have its reasons to leave a topic out.

import { MalformedRequest } from '../../../../protocol/errors.ts'
import { ConsumerProtocolAssignment } from '../../../../protocol/messages/groups/consumer-protocol.ts'
import type { TopicLookup } from '../model/topic-lookup.ts'
import type { ClassicMember } from './classic-member.ts'

const VERSION_SIZE = 2

export class LateTopics {
  /** The names are always a subset of the group's subscription. */
  #names: string[] = []
  /** False while none of the names can have appeared since the last check, which keeps heartbeats cheap. */
  #isCheckDue = false

  /** Keeps the topics that are still subscribed, and adds those for which `isLate` holds. */
  update(subscribed: ReadonlySet<string> | null, isLate: (name: string) => boolean): void {
    const before = new Set(this.#names)
    this.#names = [...(subscribed ?? [])].filter((name) => before.has(name) || isLate(name))
    this.#isCheckDue = this.#names.length > 0
  }

  onTopicsChanged(): void {
    this.#isCheckDue = this.#names.length > 0
  }

  /** Forgets the topics that exist by now, and returns one of them of which no member has a partition. */
  takeUnassigned(topics: TopicLookup, members: ReadonlyMap<string, ClassicMember>): string | undefined {
    if (!this.#isCheckDue) return undefined
    this.#isCheckDue = false
    const existing = this.#names.filter((name) => topics.partitionCount(name) > 0)
    if (existing.length === 0) return undefined
    this.#names = this.#names.filter((name) => topics.partitionCount(name) === 0)
    const assigned = assignedTopics(members.values())
    return assigned === null ? undefined : existing.find((name) => !assigned.has(name))
  }
}

/** Returns null if an assignment is not in the consumer protocol. Every version of that can be read as version 0. */
function assignedTopics(members: Iterable<ClassicMember>): Set<string> | null {
  const names = new Set<string>()
  try {
    for (const { assignment } of members) {
      if (assignment.length === 0) continue
      const { assignedPartitions } = ConsumerProtocolAssignment.decode(assignment.subarray(VERSION_SIZE), 0)
      for (const { topic, partitions } of assignedPartitions) if (partitions.length > 0) names.add(topic)
    }
  } catch (error) {
    if (error instanceof MalformedRequest) return null
    throw error
  }
  return names
}
