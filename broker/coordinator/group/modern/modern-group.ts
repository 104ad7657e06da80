// The base of consumer, share and streams groups. The group epoch grows with every change of members, subscriptions or
// topics. A target assignment is computed for one group epoch, and each member is then reconciled with it and gets that
// epoch.
//
//   group epoch  ≥  assignment epoch  ≥  epoch of every member          (a member that is behind is reconciling)
//
// All fields but `metadataDeadline` are rebuilt by replaying records. Invariant: every value of `staticMembers` is a
// key of `members`. Source: ModernGroup of Apache Kafka.

import type { ApiError } from '../../../../protocol/api-error.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'

/** The first version in which OffsetCommit and OffsetFetch carry a member epoch. */
export const MEMBER_EPOCH_SINCE = 9
/** This interval practically never ends. A change of a subscribed topic triggers the refresh instead. */
export const METADATA_REFRESH_MS = 0x7fffffff
/** A member leaves by sending a heartbeat with this epoch. */
export const LEAVE_EPOCH = -1
/** A static member leaves temporarily with this epoch, and may return within its session timeout. */
export const LEAVE_STATIC_EPOCH = -2

export type GroupKind = 'consumer' | 'share' | 'streams'

export interface ModernMember {
  readonly memberId: string
  /** Only a static member has an instance id. It keeps its assignment if it returns within its session timeout. */
  readonly instanceId: string | null
  readonly rackId: string | null
  readonly clientId: string
  readonly clientHost: string
  readonly memberEpoch: number
  readonly previousMemberEpoch: number
}

export const NEW_MEMBER: Omit<ModernMember, 'memberId'> = {
  instanceId: null,
  rackId: null,
  clientId: '',
  clientHost: '',
  memberEpoch: 0,
  previousMemberEpoch: -1,
}

export abstract class ModernGroup<M extends ModernMember, Target> {
  readonly groupId: string
  /** The target assignment of a member that has none. */
  protected abstract readonly noTarget: Target
  readonly isSimple = false
  /** A group without records has epoch 1; its first change makes it 2. */
  groupEpoch = 1
  /** The hash of the subscribed topics at the group epoch (metadata-hash.ts); 0n if there are none. */
  metadataHash = 0n
  readonly members = new Map<string, M>()
  /** Member id by instance id. */
  readonly staticMembers = new Map<string, string>()
  assignmentEpoch = 1
  /** When the target assignment was computed, in ms since the Unix epoch; 0 if unknown. */
  assignmentTimestamp = 0
  readonly targetAssignment = new Map<string, Target>()
  /** When the metadata hash must be recomputed, in monotonic ms, and the group epoch at which that was set. */
  metadataDeadline = { at: 0, groupEpoch: 0 }

  constructor(groupId: string) {
    this.groupId = groupId
  }

  abstract get stateName(): string

  get isEmpty(): boolean {
    return this.members.size === 0
  }

  /** Returns the error for DeleteGroups, or null if the group may be deleted. */
  deleteError(): ApiError | null {
    return this.isEmpty ? null : { errorCode: ErrorCode.NON_EMPTY_GROUP, errorMessage: null }
  }

  /** The fields that the three Describe responses have in common. */
  described() {
    const { groupId, groupEpoch, assignmentEpoch, stateName: groupState } = this
    return { errorCode: ErrorCode.NONE, errorMessage: null, groupId, groupState, groupEpoch, assignmentEpoch }
  }

  staticMember(instanceId: string): M | undefined {
    const memberId = this.staticMembers.get(instanceId)
    return memberId === undefined ? undefined : this.members.get(memberId)
  }

  targetOf(memberId: string): Target {
    return this.targetAssignment.get(memberId) ?? this.noTarget
  }

  /** Applies the value of a TargetAssignmentMetadata record, which is null for a tombstone. */
  setAssignmentEpoch(stored: { readonly assignmentEpoch: number; readonly assignmentTimestamp: bigint } | null): void {
    this.assignmentEpoch = stored?.assignmentEpoch ?? -1
    this.assignmentTimestamp = Number(stored?.assignmentTimestamp ?? 0n)
  }

  /** A `target` of null is the tombstone of the member's target assignment. */
  setTarget(memberId: string, target: Target | null): void {
    if (target === null) this.targetAssignment.delete(memberId)
    else this.targetAssignment.set(memberId, target)
  }

  /** Whether the target assignment is too recent to recompute. A future timestamp means that the clock was set back. */
  isTargetYoung(now: number, intervalMs: number): boolean {
    const { assignmentTimestamp } = this
    return assignmentTimestamp > 0 && now >= assignmentTimestamp && now < assignmentTimestamp + intervalMs
  }

  /** Makes the next heartbeat recompute the metadata hash, if one of `changed` is among `subscribed`. */
  refreshIfSubscribed(subscribed: ReadonlyMap<string, unknown>, changed: ReadonlySet<string>): void {
    const [fewer, more] = subscribed.size < changed.size ? [subscribed, changed] : [changed, subscribed]
    for (const name of fewer.keys()) {
      if (more.has(name)) this.metadataDeadline = { at: 0, groupEpoch: 0 }
    }
  }

  setMetadataDeadline(at: number): void {
    this.metadataDeadline = { at, groupEpoch: this.groupEpoch }
  }

  hasMetadataExpired(now: number): boolean {
    return now >= this.metadataDeadline.at || this.groupEpoch < this.metadataDeadline.groupEpoch
  }

  /** Adds the member, or replaces the one with its id. */
  update(member: M): void {
    const old = this.members.get(member.memberId)
    if (old !== undefined) this.tally(old, -1)
    if (old !== undefined && old.instanceId !== null && old.instanceId !== member.instanceId)
      this.staticMembers.delete(old.instanceId)
    this.members.set(member.memberId, member)
    if (member.instanceId !== null) this.staticMembers.set(member.instanceId, member.memberId)
    this.tally(member, 1)
  }

  remove(memberId: string): void {
    const member = this.members.get(memberId)
    if (member === undefined) return
    this.tally(member, -1)
    this.members.delete(memberId)
    // The instance id may already belong to the member that has replaced this one.
    const { instanceId } = member
    if (instanceId !== null && this.staticMembers.get(instanceId) === memberId) this.staticMembers.delete(instanceId)
  }

  /** Adds the member to the group's counts and indexes (1), or removes it from them (-1). */
  protected abstract tally(member: M, sign: 1 | -1): void
}
