// A member of a consumer group (KIP-848). The log has its metadata and its current assignment. The object is immutable.
// Only a member that uses the classic protocol has the field `classic`.

import { isDeepStrictEqual } from 'node:util'
import type { ConsumerGroupMemberMetadataValue } from '../../../../protocol/messages/group-state/consumer-groups.ts'
import { type ModernMember, NEW_MEMBER } from '../modern/modern-group.ts'

/**
 * The states of a member's reconciliation with its target assignment:
 *
 *   stable ──▶ unrevoked: has partitions to give up, and says when it has ──▶ unreleased: waits for partitions that
 *     ▲                                                                    │  others have yet to give up
 *     └────────────────────────────────────────────────────────────────────┴──────────────┘
 */
export const MEMBER_STATE = { stable: 0, unrevokedPartitions: 1, unreleasedPartitions: 2, unknown: 127 } as const
export type MemberState = (typeof MEMBER_STATE)[keyof typeof MEMBER_STATE]

/** Assignment epochs by topic id and partition. A commit with an earlier epoch is refused (KIP-1251). */
export type EpochAssignment = ReadonlyMap<string, ReadonlyMap<number, number>>

export const NOTHING_ASSIGNED: EpochAssignment = new Map()

export type ClassicMemberMetadata = NonNullable<ConsumerGroupMemberMetadataValue['classicMemberMetadata']>

export interface ConsumerMember extends ModernMember {
  readonly rebalanceTimeoutMs: number
  readonly subscribedTopicNames: ReadonlySet<string>
  /** Both null and the empty string mean that the member has no regular expression. */
  readonly subscribedTopicRegex: string | null
  readonly serverAssignor: string | null
  readonly classic: ClassicMemberMetadata | null
  readonly state: MemberState
  readonly assigned: EpochAssignment
  readonly pendingRevocation: EpochAssignment
}

export function newMember(memberId: string): ConsumerMember {
  return {
    ...NEW_MEMBER,
    memberId,
    rebalanceTimeoutMs: -1,
    subscribedTopicNames: new Set(),
    subscribedTopicRegex: '',
    serverAssignor: null,
    classic: null,
    state: MEMBER_STATE.stable,
    assigned: NOTHING_ASSIGNED,
    pendingRevocation: NOTHING_ASSIGNED,
  }
}

export function regexOf(member: ConsumerMember | undefined): string | null {
  const regex = member?.subscribedTopicRegex ?? null
  return regex === '' ? null : regex
}

export function isReconciledTo(member: ConsumerMember, epoch: number): boolean {
  return member.state === MEMBER_STATE.stable && member.memberEpoch === epoch
}

/** Whether the members have the same metadata and the same current assignment. */
export function equalMembers(a: ConsumerMember, b: ConsumerMember): boolean {
  return equalClassic(a.classic, b.classic) && isDeepStrictEqual({ ...a, classic: null }, { ...b, classic: null })
}

function equalClassic(a: ClassicMemberMetadata | null, b: ClassicMemberMetadata | null): boolean {
  if (a === b) return true
  if (a === null || b === null || a.sessionTimeoutMs !== b.sessionTimeoutMs) return false
  if (a.supportedProtocols.length !== b.supportedProtocols.length) return false
  return a.supportedProtocols.every(({ name, metadata }, index) => {
    const other = b.supportedProtocols[index]!
    return name === other.name && Buffer.compare(metadata, other.metadata) === 0
  })
}
