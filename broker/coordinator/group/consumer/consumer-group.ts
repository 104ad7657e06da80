// The state of a consumer group (KIP-848). The handling of requests is in the other files of this folder. During an
// upgrade or a downgrade, some members use the classic protocol.
//
//      Empty ──▶ Assigning: the group epoch is ahead of the target ──▶ Reconciling: a member is behind ──▶ Stable
//
// Invariants: `subscriptions`, `regexCounts`, `assignorCounts`, `classicCount` and `classicProtocolCounts` are sums
// over the members and their resolved regular expressions. `#partitionEpochs` has every partition that is assigned or
// pending revocation. Source: ConsumerGroup of Apache Kafka.

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import type { CommitPartitionCheck, CommitRequest } from '../model/commit-request.ts'
import type { Group } from '../model/group.ts'
import type { GroupMachine } from '../model/group-machine.ts'
import type { GroupRecord } from '../model/group-records.ts'
import type { CommittedOffset } from '../model/offset-store.ts'
import { type Assignment, NO_PARTITIONS } from '../modern/assignment.ts'
import { membershipTombstones } from '../modern/common-records.ts'
import { count } from '../modern/counts.ts'
import { MEMBER_EPOCH_SINCE, ModernGroup } from '../modern/modern-group.ts'
import { type ConsumerMember, type EpochAssignment, isReconciledTo, regexOf } from './consumer-member.ts'
import { groupEpochTombstone, partitionMetadataTombstone, regexTombstone } from './consumer-records.ts'
import type { ResolvedRegex } from './resolved-regex.ts'

/** How many members name a topic, and how many regular expressions match it. */
export interface Subscription {
  readonly byName: number
  readonly byRegex: number
}

export class ConsumerGroup extends ModernGroup<ConsumerMember, Assignment> implements Group {
  protected readonly noTarget = NO_PARTITIONS
  readonly type = 'consumer'
  readonly shouldExpire = true
  readonly listedProtocolType = 'consumer'
  readonly subscriptions = new Map<string, Subscription>()
  readonly regexCounts = new Map<string, number>()
  readonly resolvedRegexes = new Map<string, ResolvedRegex>()
  readonly assignorCounts = new Map<string, number>()
  classicCount = 0
  /** How many classic members support each protocol, by protocol name. */
  readonly classicProtocolCounts = new Map<string, number>()
  /** The epoch of each partition's owner, by topic id and partition. No other member gets an owned partition. */
  readonly #partitionEpochs = new Map<string, Map<number, number>>()
  /** Whether the log has the partition metadata of Kafka before 4.1, which the next metadata refresh deletes. */
  hasPartitionMetadata = false
  /** Whether the group's regular expressions are being resolved. Only one resolution runs at a time. */
  isResolving = false
  /** Classic members that were asked to rejoin and have not yet. */
  readonly awaitedJoins = new Set<string>()

  get stateName(): 'Empty' | 'Assigning' | 'Reconciling' | 'Stable' {
    if (this.members.size === 0) return 'Empty'
    if (this.groupEpoch > this.assignmentEpoch) return 'Assigning'
    for (const member of this.members.values()) {
      if (!isReconciledTo(member, this.assignmentEpoch)) return 'Reconciling'
    }
    return 'Stable'
  }

  isSubscribedTo(topic: string): boolean {
    return this.subscriptions.has(topic)
  }

  topicsRead(): Iterable<string> {
    return this.subscriptions.keys()
  }

  onTopicsChanged(names: ReadonlySet<string>): void {
    this.refreshIfSubscribed(this.subscriptions, names)
  }

  /** The assignor that most members ask for, or null if no member names one. */
  get preferredAssignor(): string | null {
    return mostWanted(this.assignorCounts)
  }

  /** The epoch of the partition's owner; -1 if it has none. */
  partitionEpoch(topicId: string, partition: number): number {
    return this.#partitionEpochs.get(topicId)?.get(partition) ?? -1
  }

  /** When the regular expressions were last resolved, in ms, and the offset of the metadata image that was used. */
  get lastResolved(): { readonly timestamp: number; readonly version: number } {
    const { value } = this.resolvedRegexes.values().next()
    return value ?? { timestamp: Number.NEGATIVE_INFINITY, version: 0 }
  }

  resolve(regex: string, resolved: ResolvedRegex | null): void {
    for (const topic of this.resolvedRegexes.get(regex)?.topics ?? []) countTopic(this.subscriptions, topic, 0, -1)
    if (resolved === null) {
      this.resolvedRegexes.delete(regex)
      return
    }
    this.resolvedRegexes.set(regex, resolved)
    for (const topic of resolved.topics) countTopic(this.subscriptions, topic, 0, 1)
  }

  commitError(commit: CommitRequest, isTransactional: boolean): number {
    const { generationId, memberId, groupInstanceId, apiVersion } = commit
    if (generationId < 0 && this.members.size === 0) return ErrorCode.NONE
    if (isTransactional && generationId === -1 && memberId === '' && groupInstanceId === null) return ErrorCode.NONE
    const member = this.members.get(memberId)
    if (member === undefined) return ErrorCode.UNKNOWN_MEMBER_ID
    if (!isTransactional && member.classic === null && apiVersion < MEMBER_EPOCH_SINCE) {
      return ErrorCode.UNSUPPORTED_VERSION
    }
    return generationId > member.memberEpoch ? wrongEpoch(member) : ErrorCode.NONE
  }

  /** A member may commit with an older epoch the partitions that it has owned since then (KIP-1251). */
  commitCheck({ generationId, memberId }: CommitRequest): CommitPartitionCheck | null {
    const member = this.members.get(memberId)
    if (member === undefined || generationId >= member.memberEpoch) return null
    return (topicId, partition) => {
      const assigned = member.assigned.get(topicId)?.get(partition)
      const since = assigned ?? member.pendingRevocation.get(topicId)?.get(partition)
      return since === undefined || generationId < since ? wrongEpoch(member) : ErrorCode.NONE
    }
  }

  fetchError(memberId: string | null, memberEpoch: number): number {
    if (memberId === null && memberEpoch < 0) return ErrorCode.NONE
    const member = this.members.get(memberId ?? '')
    if (member === undefined) return ErrorCode.UNKNOWN_MEMBER_ID
    return memberEpoch === member.memberEpoch ? ErrorCode.NONE : wrongEpoch(member)
  }

  retainedSince(topic: string, offset: CommittedOffset): number | null {
    return this.members.size > 0 && this.isSubscribedTo(topic) ? null : Number(offset.commitTimestamp)
  }

  deleteOffsetsError(): number {
    return ErrorCode.NONE
  }

  /**
   * The tombstones are in the order in which Kafka writes them. `renamed` is for a static member whose records have
   * moved to a new member id earlier in the same batch.
   */
  tombstones(renamed: { readonly from: string; readonly to: string } | null = null): GroupRecord[] {
    const { groupId } = this
    const memberIds = [...this.members.keys()].map((memberId) => (memberId === renamed?.from ? renamed.to : memberId))
    return [
      ...membershipTombstones('consumer', groupId, memberIds),
      ...[...this.resolvedRegexes.keys()].map((regex) => regexTombstone(groupId, regex)),
      partitionMetadataTombstone(groupId),
      groupEpochTombstone(groupId),
    ]
  }

  protected tally(member: ConsumerMember, sign: 1 | -1): void {
    for (const topic of member.subscribedTopicNames) countTopic(this.subscriptions, topic, sign, 0)
    if (member.serverAssignor !== null) count(this.assignorCounts, member.serverAssignor, sign)
    const regex = regexOf(member)
    if (regex !== null) count(this.regexCounts, regex, sign)
    if (member.classic !== null) this.classicCount += sign
    for (const { name } of member.classic?.supportedProtocols ?? []) count(this.classicProtocolCounts, name, sign)
    for (const held of [member.assigned, member.pendingRevocation]) {
      if (sign > 0) this.#occupy(held, member.memberEpoch)
      else this.#vacate(held, member.memberEpoch)
    }
  }

  #occupy(assignment: EpochAssignment, epoch: number): void {
    for (const [topicId, partitions] of assignment) {
      const epochs = this.#partitionEpochs.getOrInsertComputed(topicId, () => new Map())
      // After compaction, a former owner's record may be replayed before its revocation. The newer epoch wins.
      for (const partition of partitions.keys()) {
        epochs.set(partition, Math.max(epoch, epochs.get(partition) ?? epoch))
      }
    }
  }

  #vacate(assignment: EpochAssignment, epoch: number): void {
    for (const [topicId, partitions] of assignment) {
      const epochs = this.#partitionEpochs.get(topicId)
      if (epochs === undefined) continue
      for (const partition of partitions.keys()) if (epochs.get(partition) === epoch) epochs.delete(partition)
      if (epochs.size === 0) this.#partitionEpochs.delete(topicId)
    }
  }
}

const wrongEpoch = ({ classic }: ConsumerMember): number =>
  classic === null ? ErrorCode.STALE_MEMBER_EPOCH : ErrorCode.ILLEGAL_GENERATION

/** The name breaks a tie, because the order of `counts` changes with each heartbeat. */
export function mostWanted(counts: ReadonlyMap<string, number>): string | null {
  let winner: string | null = null
  let most = 0
  for (const [name, wanted] of counts) {
    if (wanted > most || (wanted === most && name > (winner ?? ''))) [winner, most] = [name, wanted]
  }
  return winner
}

/** A topic that loses its last subscriber is removed from `topics`. */
export function countTopic(topics: Map<string, Subscription>, topic: string, byName: number, byRegex: number): void {
  const old = topics.get(topic)
  const next = { byName: (old?.byName ?? 0) + byName, byRegex: (old?.byRegex ?? 0) + byRegex }
  if (next.byName <= 0 && next.byRegex <= 0) topics.delete(topic)
  else topics.set(topic, next)
}

export function consumerGroup(machine: GroupMachine, groupId: string): ConsumerGroup | undefined {
  const group = machine.groups.get(groupId)
  return group instanceof ConsumerGroup ? group : undefined
}
