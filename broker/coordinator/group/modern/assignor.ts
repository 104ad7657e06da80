// The input and output of a server-side assignor. The order of members and topics breaks ties. Source: GroupSpec,
// SubscribedTopicDescriber of Apache Kafka.

import type { Assignment } from './assignment.ts'

export interface AssignedMember {
  readonly memberId: string
  readonly instanceId: string | null
  /** The subscribed topics that exist. */
  readonly topicIds: ReadonlySet<string>
  /** The member's previous target assignment. */
  readonly target: Assignment
}

export interface AssignorInput {
  readonly members: readonly AssignedMember[]
  /** Whether all members subscribe to the same topics. */
  readonly isHomogeneous: boolean
  partitionCount(topicId: string): number
}

/** Returns the new target assignments by member id. A member without an entry gets no partitions. */
export type Assign = (input: AssignorInput) => ReadonlyMap<string, Assignment>

/** A mutable target assignment, for use inside an assignor. */
export type Draft = Map<string, Set<number>>

export function draftOf(assignment: Assignment): Draft {
  return new Map([...assignment].map(([topicId, partitions]) => [topicId, new Set(partitions)]))
}

export function give(draft: Draft, topicId: string, partition: number): void {
  const partitions = draft.get(topicId)
  if (partitions === undefined) draft.set(topicId, new Set([partition]))
  else partitions.add(partition)
}

export function take(draft: Map<string, Set<number> | Map<number, number>>, topicId: string, partition: number): void {
  const partitions = draft.get(topicId)
  partitions?.delete(partition)
  if (partitions?.size === 0) draft.delete(topicId)
}
