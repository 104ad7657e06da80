// The uniform assignor, which is Kafka's default. The members' partition counts differ by at most one, and each member
// keeps as many of its partitions as that allows. Groups with different subscriptions use heterogeneous.ts. Source:
// UniformAssignor and UniformHomogeneousAssignmentBuilder of Apache Kafka.

import type { Assignment } from '../../modern/assignment.ts'
import {
  type Assign,
  type AssignedMember,
  type AssignorInput,
  type Draft,
  draftOf,
  give,
} from '../../modern/assignor.ts'
import { assignHeterogeneous } from './heterogeneous.ts'

interface Partition {
  readonly topicId: string
  readonly partition: number
}

export const assignUniform: Assign = (input) => {
  if (input.members.length === 0) return new Map()
  return input.isHomogeneous ? assignHomogeneous(input) : assignHeterogeneous(input)
}

function assignHomogeneous({ members, partitionCount }: AssignorInput): ReadonlyMap<string, Assignment> {
  const topicIds = members[0]!.topicIds
  if (topicIds.size === 0) return new Map()
  const { unassigned, total } = unassignedPartitions(members, topicIds, partitionCount)
  const quotas = new Quotas(total, members.length)
  const targets = new Map<string, Assignment>()
  const unfilled: { memberId: string; draft: Draft; room: number }[] = []
  for (const [index, { memberId, target }] of members.entries()) {
    const draft = draftOf(target)
    const room = quotas.settle(revokeSurplus(draft, topicIds, quotas.next, unassigned), members.length - index)
    if (room > 0) unfilled.push({ memberId, draft, room })
    targets.set(memberId, draft)
  }
  let next = 0
  for (const { draft, room } of unfilled) {
    for (let filled = 0; filled < room && next < unassigned.length; filled++) {
      const { topicId, partition } = unassigned[next++]!
      give(draft, topicId, partition)
    }
  }
  if (next < unassigned.length) throw new Error(`assertion: ${unassigned.length - next} partitions are left unassigned`)
  return targets
}

/** Each member's quota. If the partitions do not divide evenly, some members get one extra partition. */
class Quotas {
  readonly #least: number
  #extraCount: number

  constructor(partitionCount: number, memberCount: number) {
    this.#least = Math.floor(partitionCount / memberCount)
    this.#extraCount = partitionCount % memberCount
  }

  /** How many partitions the next member may keep. */
  get next(): number {
    return this.#extraCount > 0 ? this.#least + 1 : this.#least
  }

  /**
   * Returns how many partitions the member must still get. If it does not own an extra partition already, it leaves
   * that to a later member, as long as enough members remain.
   */
  settle(room: number, membersLeft: number): number {
    if (this.#extraCount === 0) return room
    if (room > 0 && membersLeft > this.#extraCount) return room - 1
    this.#extraCount--
    return room
  }
}

/** Removes the partitions that the member may not keep, and returns how far it is below its quota. */
function revokeSurplus(draft: Draft, topicIds: ReadonlySet<string>, quota: number, unassigned: Partition[]): number {
  let room = quota
  for (const [topicId, partitions] of [...draft]) {
    if (!topicIds.has(topicId)) {
      draft.delete(topicId)
      continue
    }
    for (const partition of [...partitions].sort((a, b) => a - b)) {
      if (room > 0) {
        room--
        continue
      }
      partitions.delete(partition)
      unassigned.push({ topicId, partition })
    }
    if (partitions.size === 0) draft.delete(topicId)
  }
  return room
}

function unassignedPartitions(
  members: readonly AssignedMember[],
  topicIds: ReadonlySet<string>,
  partitionCount: (topicId: string) => number,
): { unassigned: Partition[]; total: number } {
  const assigned = new Map<string, Set<number>>([...topicIds].map((topicId) => [topicId, new Set()]))
  for (const { target } of members) {
    for (const [topicId, partitions] of target) {
      for (const partition of partitions) assigned.get(topicId)?.add(partition)
    }
  }
  const unassigned: Partition[] = []
  let total = 0
  for (const topicId of topicIds) {
    const count = partitionCount(topicId)
    total += count
    for (let partition = 0; partition < count; partition++) {
      if (!assigned.get(topicId)!.has(partition)) unassigned.push({ topicId, partition })
    }
  }
  return { unassigned, total }
}
