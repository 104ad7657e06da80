// Online downgrade: a consumer group becomes a classic group when its last consumer protocol member leaves. The others
// keep their target assignment and must rejoin, since none of them knows that it is the leader. The record names no
// leader, so a broker that loads the group triggers that rebalance too. group.consumer.migration.policy can forbid the
// downgrade.

import { ClassicGroup, classicGroup } from '../classic/classic-group.ts'
import { ClassicMember } from '../classic/classic-member.ts'
import { extendSession, groupRecord, prepareRebalance } from '../classic/rebalance.ts'
import type { GroupMachine } from '../model/group-machine.ts'
import { forgetMembers } from '../model/member-timers.ts'
import type { Draft } from '../modern/draft.ts'
import type { ConsumerGroup } from './consumer-group.ts'
import type { ConsumerMember } from './consumer-member.ts'
import { CONSUMER_PROTOCOL, writeAssignment } from './embedded-protocol.ts'
import { mayMigrate } from './migration-policy.ts'

export interface Replacement {
  /** A static member that uses the consumer protocol. */
  readonly leaving: ConsumerMember
  /** The classic member that takes over the instance id of `leaving`. */
  readonly joining: ConsumerMember
}

export function canDowngradeWithout(
  { config }: GroupMachine,
  group: ConsumerGroup,
  leaving: readonly ConsumerMember[],
): boolean {
  const leavingClassic = leaving.filter(({ classic }) => classic !== null).length
  const left = group.members.size - leaving.length
  if (left === 0 || group.classicCount - leavingClassic !== left) return false
  return mayMigrate(config, 'downgrade') && left <= config.get('group.max.size')
}

export function canDowngradeReplacing(
  { config }: GroupMachine,
  group: ConsumerGroup,
  leaving: ConsumerMember,
): boolean {
  if (leaving.classic !== null || group.classicCount !== group.members.size - 1) return false
  return mayMigrate(config, 'downgrade') && group.members.size <= config.get('group.max.size')
}

/** `reason` is logged for the rebalance that follows. */
export function downgrade(
  machine: GroupMachine,
  group: ConsumerGroup,
  leaving: readonly ConsumerMember[],
  replacement: Replacement | null,
  reason: string,
  draft: Draft,
): void {
  const { groupId } = group
  const classic = toClassic(machine, group, new Set(leaving), replacement)
  const memberIds = [...group.members.keys()]
  const renamed = replacement && { from: replacement.leaving.memberId, to: replacement.joining.memberId }
  draft.records.push(...group.tombstones(renamed), groupRecord(classic))
  draft.whenApplied.push(() => {
    forgetMembers(machine, groupId, memberIds)
    const restored = classicGroup(machine, groupId)
    if (restored === undefined) throw new Error(`assertion: ${groupId} is not there after it became a classic group`)
    for (const member of classic.members.values()) {
      // The record has only the selected protocol, so each member's other protocols are restored here.
      const known = restored.members.get(member.memberId)
      if (known !== undefined) restored.update(known, member.protocols)
      extendSession(machine, restored, member.memberId)
    }
    machine.host.logger.info('group: a consumer group becomes a classic group', { group: groupId })
    prepareRebalance(machine, restored, reason)
  })
}

function toClassic(
  machine: GroupMachine,
  group: ConsumerGroup,
  leaving: ReadonlySet<ConsumerMember>,
  replacement: Replacement | null,
): ClassicGroup {
  const classic = new ClassicGroup(group.groupId, machine.now())
  const add = (member: ConsumerMember): void => {
    if (member.classic === null) throw new Error(`assertion: ${member.memberId} does not speak the classic protocol`)
    const { memberId, instanceId, clientId, clientHost, rebalanceTimeoutMs } = member
    const { sessionTimeoutMs, supportedProtocols: protocols } = member.classic
    const input = { memberId, groupInstanceId: instanceId, clientId, clientHost, rebalanceTimeoutMs, sessionTimeoutMs }
    classic.add(new ClassicMember({ ...input, protocols }), CONSUMER_PROTOCOL, null)
  }
  for (const member of group.members.values()) {
    if (!leaving.has(member) && member !== replacement?.leaving) add(member)
  }
  if (replacement !== null) add(replacement.joining)
  classic.generationId = group.groupEpoch
  classic.protocolName = classic.selectProtocol()
  classic.leaderId = null
  for (const member of classic.members.values()) {
    const isReplacement = member.memberId === replacement?.joining.memberId
    const target = group.targetOf(isReplacement ? replacement.leaving.memberId : member.memberId)
    member.assignment = writeAssignment(machine.topics, target, member.metadata(classic.protocolName))
  }
  return classic
}
