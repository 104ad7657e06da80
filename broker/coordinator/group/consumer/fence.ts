// Removes members that have left a consumer group or have timed out.

import { NOTHING } from '../../runtime/state-machine.ts'
import type { GroupMachine, GroupOutcome } from '../model/group-machine.ts'
import { forgetMember } from '../model/member-timers.ts'
import { removalRecords, targetEpochRecord } from '../modern/common-records.ts'
import { count } from '../modern/counts.ts'
import { type Draft, runAll } from '../modern/draft.ts'
import { metadataHash } from '../modern/metadata-hash.ts'
import { type ConsumerGroup, consumerGroup, countTopic } from './consumer-group.ts'
import { type ConsumerMember, regexOf } from './consumer-member.ts'
import { groupEpochRecord, regexTombstone } from './consumer-records.ts'
import { canDowngradeWithout, downgrade } from './downgrade.ts'

/**
 * The next target assignment gives the members' partitions to the others. The removal may span several batches, whereas
 * Kafka refuses one that exceeds a batch (about 4,000 members).
 */
export function fenceMembers(
  machine: GroupMachine,
  group: ConsumerGroup,
  members: readonly ConsumerMember[],
): GroupOutcome {
  if (!canDowngradeWithout(machine, group, members)) return removeMembers(machine, group, members)
  const draft: Draft = { records: [], whenApplied: [] }
  downgrade(machine, group, members, null, `the last ${members.length} consumer protocol members left`, draft)
  return {
    records: draft.records,
    applied: () => runAll(draft),
    otherwise: () => {
      const outcome = removeMembers(machine, group, members)
      return {
        ...outcome,
        applied: () => {
          outcome.applied?.()
          machine.timers.post(() => downgradeRest(machine, group.groupId))
        },
      }
    },
  }
}

/**
 * Retries a downgrade that did not fit into one batch, without the members that have left. If it is still too large,
 * the group stays a consumer group.
 */
function downgradeRest(machine: GroupMachine, groupId: string): GroupOutcome {
  const group = consumerGroup(machine, groupId)
  if (group === undefined || !canDowngradeWithout(machine, group, [])) return NOTHING
  const draft: Draft = { records: [], whenApplied: [] }
  downgrade(machine, group, [], null, 'the last consumer protocol members left', draft)
  return { records: draft.records, applied: () => runAll(draft), refused: () => {} }
}

/**
 * The new group epoch is written first, and each member's records stay in one batch. So after a crash at any point, the
 * next target assignment is computed for the members that remain.
 */
function removeMembers(machine: GroupMachine, group: ConsumerGroup, members: readonly ConsumerMember[]): GroupOutcome {
  const { groupId } = group
  const regexes = regexesOfNobodyElse(group, members)
  const groupEpoch = group.groupEpoch + 1
  const hash = metadataHash(machine.topics, topicsWithout(group, members, regexes))
  const records = [
    groupEpochRecord(groupId, groupEpoch, hash),
    ...regexes.map((regex) => regexTombstone(groupId, regex)),
    ...members.flatMap(({ memberId }) => removalRecords('consumer', groupId, memberId)),
  ]
  // The group becomes empty, so it needs no target assignment.
  if (group.members.size === members.length) records.push(targetEpochRecord('consumer', groupId, groupEpoch, 0))
  return {
    records,
    inPieces: true,
    beginsPiece: (record) => record.kind === 'consumer' && !FURTHER_OF_MEMBER.has(record.type),
    applied: () => {
      for (const { memberId } of members) {
        group.awaitedJoins.delete(memberId)
        forgetMember(machine, groupId, memberId)
      }
    },
  }
}

/** The record types that follow the first of a member's `removalRecords`, and so must not begin a batch. */
const FURTHER_OF_MEMBER = new Set(['ConsumerGroupTargetAssignmentMember', 'ConsumerGroupMemberMetadata'])

function regexesOfNobodyElse(group: ConsumerGroup, members: readonly ConsumerMember[]): string[] {
  const counts = new Map<string, number>()
  for (const member of members) {
    const regex = regexOf(member)
    if (regex !== null) count(counts, regex, 1)
  }
  return [...counts].filter(([regex, users]) => group.regexCounts.get(regex) === users).map(([regex]) => regex)
}

function topicsWithout(
  group: ConsumerGroup,
  members: readonly ConsumerMember[],
  regexes: readonly string[],
): Iterable<string> {
  const subscriptions = new Map(group.subscriptions)
  for (const { subscribedTopicNames } of members) {
    for (const topic of subscribedTopicNames) countTopic(subscriptions, topic, -1, 0)
  }
  for (const regex of regexes) {
    for (const topic of group.resolvedRegexes.get(regex)?.topics ?? []) countTopic(subscriptions, topic, 0, -1)
  }
  return subscriptions.keys()
}
