// Computes a consumer group's target assignment with its assignor, and writes records for the members whose target has
// changed.

import { isDeepStrictEqual } from 'node:util'
import type { GroupMachine } from '../model/group-machine.ts'
import { type Assignment, NO_PARTITIONS } from '../modern/assignment.ts'
import { type Assign, type AssignedMember, draftOf, take } from '../modern/assignor.ts'
import { targetEpochRecord } from '../modern/common-records.ts'
import type { Draft } from '../modern/draft.ts'
import { assignRange } from './assignors/range.ts'
import { assignUniform } from './assignors/uniform.ts'
import type { Subscription } from './consumer-group.ts'
import { type ConsumerMember, regexOf } from './consumer-member.ts'
import { targetRecord } from './consumer-records.ts'
import { type MemberUpdate, preferredAssignor, type Subscribed } from './member-update.ts'

export const ASSIGNORS: Readonly<Record<string, Assign>> = { uniform: assignUniform, range: assignRange }

/** Whether all members subscribe to the same topics. `regexes` counts the members of each regular expression. */
export function isHomogeneous(
  subscriptions: ReadonlyMap<string, Subscription>,
  regexes: ReadonlyMap<string, number>,
  memberCount: number,
): boolean {
  const counts = [...subscriptions.values()]
  if (regexes.size === 0) return counts.every(({ byName }) => byName === memberCount)
  if (regexes.values().next().value !== memberCount) return false
  return counts.every(({ byName, byRegex }) => byRegex === 1 && byName <= 0)
}

/** Returns the new target assignments by member id. */
export function retarget(
  machine: GroupMachine,
  update: MemberUpdate,
  subscribed: Subscribed,
  { records }: Draft,
): ReadonlyMap<string, Assignment> {
  const { group, after, replaces } = update
  const { groupId } = group
  const members = assignedMembers(machine, update)
  const assign = ASSIGNORS[preferredAssignor(machine, update)] ?? assignUniform
  const partitionCount = (topicId: string) => machine.topics.partitionCount(machine.topics.nameOf(topicId) ?? '')
  const targets = assign({
    members: withoutNonsense(members, partitionCount),
    isHomogeneous: subscribed.isHomogeneous(),
    partitionCount,
  })
  for (const { memberId } of members) {
    // An earlier record of this request has copied a replaced static member's target to its new member id.
    const old =
      memberId === after.memberId && replaces !== null
        ? group.targetOf(replaces.memberId)
        : group.targetAssignment.get(memberId)
    const target = targets.get(memberId) ?? NO_PARTITIONS
    if (old === undefined || !isDeepStrictEqual(target, old)) records.push(targetRecord(groupId, memberId, target))
  }
  records.push(targetEpochRecord('consumer', groupId, subscribed.groupEpoch, machine.now()))
  return targets
}

/**
 * Removes partitions that do not exist, or that two members have, from the previous targets. The assignors assume that
 * there are none, but an upgraded group's first target is whatever its classic leader assigned.
 */
function withoutNonsense(
  members: readonly AssignedMember[],
  partitionCount: (topicId: string) => number,
): readonly AssignedMember[] {
  const claimed = new Map<string, { readonly count: number; readonly partitions: Set<number> }>()
  return members.map((member) => {
    const nonsense: { topicId: string; partition: number }[] = []
    for (const [topicId, partitions] of member.target) {
      const known = claimed.get(topicId) ?? { count: partitionCount(topicId), partitions: new Set() }
      claimed.set(topicId, known)
      for (const partition of partitions) {
        const isSound = partition >= 0 && partition < known.count && !known.partitions.has(partition)
        if (isSound) known.partitions.add(partition)
        else nonsense.push({ topicId, partition })
      }
    }
    if (nonsense.length === 0) return member
    const target = draftOf(member.target)
    for (const { topicId, partition } of nonsense) take(target, topicId, partition)
    return { ...member, target }
  })
}

function assignedMembers(machine: GroupMachine, { group, after, replaces }: MemberUpdate): AssignedMember[] {
  const ids = new Map<string, string | undefined>()
  const idOf = (name: string): string | undefined => {
    if (!ids.has(name)) ids.set(name, machine.topics.idOf(name))
    return ids.get(name)
  }
  /** Members with equal subscriptions share one set, since each of a thousand members may match ten thousand topics. */
  const bySubscription = new Map<string, ReadonlySet<string>>()
  const topicIdsOf = ({ subscribedTopicNames }: ConsumerMember, regex: string): ReadonlySet<string> => {
    const subscription = JSON.stringify([regex, ...subscribedTopicNames])
    let topicIds = bySubscription.get(subscription)
    if (topicIds === undefined) {
      const matched = group.resolvedRegexes.get(regex)?.topics ?? []
      const names = [...new Set([...subscribedTopicNames, ...matched])].sort()
      topicIds = new Set(names.flatMap((name) => idOf(name) ?? []))
      bySubscription.set(subscription, topicIds)
    }
    return topicIds
  }
  const assigned = (member: ConsumerMember, target: Assignment): AssignedMember => {
    const topicIds = topicIdsOf(member, regexOf(member) ?? '')
    return { memberId: member.memberId, instanceId: member.instanceId, topicIds, target }
  }
  const members: AssignedMember[] = []
  let isKnown = false
  for (const member of group.members.values()) {
    const speaks = member.memberId === (replaces ?? after).memberId
    // A static member that rejoins with the id of another member replaces that member too.
    if (!speaks && member.memberId === after.memberId) continue
    if (speaks) isKnown = true
    members.push(assigned(speaks ? after : member, group.targetOf(member.memberId)))
  }
  if (!isKnown) members.push(assigned(after, group.targetOf(after.memberId)))
  return members
}
