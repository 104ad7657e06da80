// A member of a streams group is one stream thread of one process. The log has its metadata and its current assignment.
// The object is immutable. Source: StreamsGroupMember of Apache Kafka.

import { isDeepStrictEqual } from 'node:util'
import { type ModernMember, NEW_MEMBER } from '../modern/modern-group.ts'
import { type HeldTasks, NONE_HELD } from './tasks.ts'

/**
 * The states of a member's reconciliation with its target assignment:
 *
 *   stable ──▶ unrevoked: has tasks to give up, and says when it has ──▶ unreleased: waits for tasks that others
 *     ▲                                                               │  have yet to give up
 *     └───────────────────────────────────────────────────────────────┴──────────────┘
 */
export const MEMBER_STATE = { stable: 1, unrevokedTasks: 2, unreleasedTasks: 3, unknown: 127 } as const
export type MemberState = (typeof MEMBER_STATE)[keyof typeof MEMBER_STATE]

/** Where the process serves interactive queries. */
export interface Endpoint {
  readonly host: string
  readonly port: number
}

export interface StreamsMember extends ModernMember {
  readonly rebalanceTimeoutMs: number
  readonly topologyEpoch: number
  /** The threads of a process share its state on disk, so no two of them may own the same task. */
  readonly processId: string
  readonly userEndpoint: Endpoint | null
  readonly clientTags: ReadonlyMap<string, string>
  readonly state: MemberState
  readonly assigned: HeldTasks
  readonly pendingRevocation: HeldTasks
}

export function newMember(memberId: string): StreamsMember {
  return {
    ...NEW_MEMBER,
    memberId,
    previousMemberEpoch: 0,
    rebalanceTimeoutMs: -1,
    topologyEpoch: -1,
    processId: '',
    userEndpoint: null,
    clientTags: new Map(),
    state: MEMBER_STATE.stable,
    assigned: NONE_HELD,
    pendingRevocation: NONE_HELD,
  }
}

export function isReconciledTo(member: StreamsMember, epoch: number): boolean {
  return member.state === MEMBER_STATE.stable && member.memberEpoch === epoch
}

/** Whether both members would have the same metadata record. */
export function equalMetadata(a: StreamsMember, b: StreamsMember): boolean {
  return (
    a.instanceId === b.instanceId &&
    a.clientId === b.clientId &&
    a.clientHost === b.clientHost &&
    a.rebalanceTimeoutMs === b.rebalanceTimeoutMs &&
    equalEndpoints(a.userEndpoint, b.userEndpoint) &&
    equalPlace(a, b)
  )
}

/** Whether the members agree in every field whose change requires a new target assignment. */
export function equalPlace(a: StreamsMember, b: StreamsMember): boolean {
  return (
    a.topologyEpoch === b.topologyEpoch &&
    a.rackId === b.rackId &&
    a.processId === b.processId &&
    isDeepStrictEqual(a.clientTags, b.clientTags)
  )
}

export function equalEndpoints(a: Endpoint | null, b: Endpoint | null): boolean {
  return a?.host === b?.host && a?.port === b?.port
}
