// The change that a ConsumerGroupHeartbeat or a JoinGroup makes to one member, before it is written to the log.

import type { GroupMachine } from '../model/group-machine.ts'
import { count } from '../modern/counts.ts'
import { type ConsumerGroup, mostWanted } from './consumer-group.ts'
import type { ConsumerMember } from './consumer-member.ts'

/** The member that sent the request, before and after the request's fields are applied. */
export interface MemberUpdate {
  readonly group: ConsumerGroup
  readonly before: ConsumerMember
  readonly after: ConsumerMember
  /** The static member that this member replaces. */
  readonly replaces: ConsumerMember | null
  /** Whether the member may describe a topic. A classic member lacks this, and resolves no regular expressions. */
  readonly mayDescribe?: (topic: string) => boolean
}

export interface Subscribed {
  readonly groupEpoch: number
  /** This visits every subscribed topic, so it is called only when a target assignment is due. */
  readonly isHomogeneous: () => boolean
  readonly hasSubscriptionChanged: boolean
}

export function defaultAssignor(machine: GroupMachine): string {
  return machine.config.get('group.consumer.assignors')?.[0] ?? 'uniform'
}

/** Returns the assignor that most members ask for once the update is applied. */
export function preferredAssignor(machine: GroupMachine, { group, before, after }: MemberUpdate): string {
  const counts = new Map(group.assignorCounts)
  if (before.serverAssignor !== null) count(counts, before.serverAssignor, -1)
  if (after.serverAssignor !== null) count(counts, after.serverAssignor, 1)
  return mostWanted(counts) ?? defaultAssignor(machine)
}

export function hasAssignorChanged(machine: GroupMachine, update: MemberUpdate): boolean {
  const preferred = update.group.preferredAssignor ?? defaultAssignor(machine)
  return preferred !== preferredAssignor(machine, update)
}
