// The state of a classic group. Its members agree on a generation, and one of them, the leader, assigns the partitions
// (KIP-62; static members, KIP-345; member ids, KIP-394; cooperative rebalancing, KIP-429). The transitions are in
// rebalance.ts and in the files for each request.
//
//              a member joins                       all have joined, or the rebalance timeout
//      Empty ────────────────▶ PreparingRebalance ────────────────▶ CompletingRebalance
//        ▲                        ▲   │ ▲                                 │     │
//        └──── no member left ────┼───┘ └──── joined, left, expired ──────┘     │ the leader's assignment
//                                 └───────────────────────────── Stable ◀───────┘ is in the log
//
//      Dead: the group does not exist.
//
// Only the states Empty and Stable are in the log, as one record for the whole group. If the broker stops during a
// rebalance, the members find their generation unknown, and rejoin.
//
// Invariants: every value of `staticMembers` is a key of `members`. `leaderId` is a member's id or null.
// `awaitingJoinCount`, `joinedSize` and `#protocolCounts` are sums over the members. `pendingJoin`, which has the
// member ids that were issued but not used yet, is disjoint from `members`. `pendingSync` is a subset of `members`.

import { heapSizeOf, textSize } from '../../../../host/memory/heap-size.ts'
import type { ApiError } from '../../../../protocol/api-error.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { MalformedRequest } from '../../../../protocol/errors.ts'
import type { GroupMetadataValue } from '../../../../protocol/messages/group-state/classic-groups.ts'
import { ConsumerProtocolSubscription } from '../../../../protocol/messages/groups/consumer-protocol.ts'
import { Reader } from '../../../../protocol/reader.ts'
import type { CommitRequest } from '../model/commit-request.ts'
import type { Group } from '../model/group.ts'
import type { GroupMachine } from '../model/group-machine.ts'
import { type GroupRecord, groupTombstone } from '../model/group-records.ts'
import type { CommittedOffset } from '../model/offset-store.ts'
import { ClassicMember, type JoinReply, type MemberProtocol } from './classic-member.ts'
import { LateTopics } from './late-topics.ts'

export type ClassicGroupState = 'Empty' | 'PreparingRebalance' | 'CompletingRebalance' | 'Stable'

const PREVIOUS_STATES: Readonly<Record<ClassicGroupState, readonly ClassicGroupState[]>> = {
  Empty: ['PreparingRebalance'],
  PreparingRebalance: ['Stable', 'CompletingRebalance', 'Empty'],
  CompletingRebalance: ['PreparingRebalance'],
  Stable: ['CompletingRebalance'],
}

/** The coordinator can parse the members' metadata only for this protocol type. */
const CONSUMER_PROTOCOL_TYPE = 'consumer'
/**
 * The names are decoded from bytes that were admitted earlier, and take far more memory than those. Beyond either
 * limit the subscriptions count as unknown. The record of such a group would exceed the default batch size.
 */
const MAX_SUBSCRIBED_TOPICS = 100_000
const MAX_SUBSCRIBED_SIZE = 8 * 1024 * 1024

export class ClassicGroup implements Group {
  readonly groupId: string
  readonly type = 'classic'
  readonly shouldExpire = true
  state: ClassicGroupState = 'Empty'
  previousState: ClassicGroupState = 'Empty'
  /** When the state last changed, in ms; -1 if the group was loaded from an old record version without this field. */
  stateTimestamp: number
  generationId = 0
  /** This is null if the group has never had members, as with consumers that assign partitions manually. */
  protocolType: string | null = null
  protocolName: string | null = null
  leaderId: string | null = null
  readonly members = new Map<string, ClassicMember>()
  /** Member id by group instance id. */
  readonly staticMembers = new Map<string, string>()
  readonly pendingJoin = new Set<string>()
  readonly pendingSync = new Set<string>()
  /** Whether a member has joined during the initial rebalance delay, which is then extended. */
  newMemberAdded = false
  /** This is null if the subscriptions are unknown, as when the members do not use the consumer protocol type. */
  subscribedTopics: ReadonlySet<string> | null = null
  subscribedSize = 0
  readonly lateTopics = new LateTopics()
  awaitingJoinCount = 0
  joinedSize = 0
  readonly #protocolCounts = new Map<string, number>()

  constructor(groupId: string, stateTimestamp: number) {
    this.groupId = groupId
    this.stateTimestamp = stateTimestamp
  }

  get stateName(): string {
    return this.state
  }

  get listedProtocolType(): string {
    return this.protocolType ?? ''
  }

  /** A simple group has only offsets, from consumers that assign partitions manually. */
  get isSimple(): boolean {
    return this.protocolType === null && this.isEmpty
  }

  get isEmpty(): boolean {
    return this.state === 'Empty' && this.pendingJoin.size === 0
  }

  get usesConsumerProtocol(): boolean {
    return this.protocolType === CONSUMER_PROTOCOL_TYPE
  }

  get canRebalance(): boolean {
    return PREVIOUS_STATES.PreparingRebalance.includes(this.state)
  }

  get hasAllMembersJoined(): boolean {
    return this.members.size === this.awaitingJoinCount && this.pendingJoin.size === 0
  }

  /** The group's rebalance timeout is the longest among its members. */
  get rebalanceTimeoutMs(): number {
    let longest = 0
    for (const member of this.members.values()) longest = Math.max(longest, member.rebalanceTimeoutMs)
    return longest
  }

  transitionTo(state: ClassicGroupState, now: number): void {
    if (!PREVIOUS_STATES[state].includes(this.state)) {
      throw new Error(`assertion: group ${this.groupId} goes from ${this.state} to ${state}`)
    }
    this.previousState = this.state
    this.state = state
    this.stateTimestamp = now
  }

  add(member: ClassicMember, protocolType: string, join: JoinReply | null): void {
    const { memberId, groupInstanceId } = member
    if (this.members.has(memberId)) throw new Error(`assertion: ${memberId} joins ${this.groupId} twice`)
    if (groupInstanceId !== null) this.staticMembers.set(groupInstanceId, memberId)
    if (this.members.size === 0) this.protocolType = protocolType
    this.leaderId ??= memberId
    this.members.set(memberId, member)
    this.#count(member, 1)
    this.park(member, join)
    this.pendingJoin.delete(memberId)
  }

  remove(memberId: string): void {
    const member = this.members.get(memberId)
    this.pendingJoin.delete(memberId)
    this.pendingSync.delete(memberId)
    if (member === undefined) return
    this.members.delete(memberId)
    this.#count(member, -1)
    if (member.join !== null) this.awaitingJoinCount--
    if (member.groupInstanceId !== null) this.staticMembers.delete(member.groupInstanceId)
    if (this.leaderId === memberId) this.leaderId = this.members.keys().next().value ?? null
  }

  update(member: ClassicMember, protocols: readonly MemberProtocol[]): void {
    this.#count(member, -1)
    member.protocols = protocols
    this.#count(member, 1)
  }

  /** Parks a member's join, or clears it (null) once it has its response. */
  park(member: ClassicMember, join: JoinReply | null): void {
    if (member.join !== null) this.awaitingJoinCount--
    member.join = join
    if (member.join !== null) this.awaitingJoinCount++
  }

  /** Moves a static member to a new member id. It keeps its assignment, and the leadership if it has that. */
  replaceStatic(member: ClassicMember, newMemberId: string): ClassicMember {
    const { memberId, groupInstanceId } = member
    if (groupInstanceId === null) throw new Error(`assertion: ${memberId} of ${this.groupId} is no static member`)
    if (member.join !== null) throw new Error(`assertion: ${memberId} is replaced while its join is parked`)
    const replacement = new ClassicMember({ ...member, memberId: newMemberId, groupInstanceId })
    replacement.assignment = member.assignment
    this.members.delete(memberId)
    this.members.set(newMemberId, replacement)
    this.pendingSync.delete(memberId)
    this.staticMembers.set(groupInstanceId, newMemberId)
    if (this.leaderId === memberId) this.leaderId = newMemberId
    return replacement
  }

  /** A member may join only if it offers a protocol that all present members support. */
  supportsProtocols(protocolType: string, protocols: readonly MemberProtocol[]): boolean {
    if (this.state === 'Empty') return protocolType !== '' && protocols.length > 0
    if (this.protocolType !== protocolType) return false
    return protocols.some(({ name }) => this.#isSupportedByAll(name))
  }

  /** Returns the protocol that most members prefer among those that all support. The current protocol wins a tie. */
  selectProtocol(): string {
    const votes = new Map<string, number>()
    for (const member of this.members.values()) {
      const vote = member.protocols.find(({ name }) => this.#isSupportedByAll(name))
      if (vote === undefined) throw new Error(`assertion: the members of ${this.groupId} have no protocol in common`)
      votes.set(vote.name, (votes.get(vote.name) ?? 0) + 1)
    }
    let winner = ''
    let most = 0
    for (const [name, count] of votes) {
      if (count > most || (count === most && name === this.protocolName)) [winner, most] = [name, count]
    }
    return winner
  }

  /** Replaces a leader that has not rejoined with a member that has. Returns false if no member has rejoined. */
  electJoinedLeader(): boolean {
    const leader = this.leaderId === null ? undefined : this.members.get(this.leaderId)
    if (leader !== undefined && leader.join !== null) return true
    for (const member of this.members.values()) {
      if (member.join === null) continue
      this.leaderId = member.memberId
      return true
    }
    return false
  }

  startGeneration(now: number): void {
    this.generationId++
    this.pendingSync.clear()
    this.protocolName = this.members.size === 0 ? null : this.selectProtocol()
    this.#subscribe()
    this.transitionTo(this.members.size === 0 ? 'Empty' : 'CompletingRebalance', now)
  }

  /** A group of consumers whose subscriptions are unknown counts as subscribed to every topic. */
  isSubscribedTo(topic: string): boolean {
    return this.subscribedTopics?.has(topic) ?? this.usesConsumerProtocol
  }

  topicsRead(): Iterable<string> {
    return this.subscribedTopics ?? []
  }

  /** A topic that changes while the leader assigns may have been deleted, and be created again by the leader. */
  onTopicsChanged(names: ReadonlySet<string>): void {
    if (this.state === 'CompletingRebalance') this.lateTopics.update(this.subscribedTopics, (name) => names.has(name))
    else this.lateTopics.onTopicsChanged()
  }

  /** Returns NONE, UNKNOWN_MEMBER_ID, or FENCED_INSTANCE_ID if the instance id now belongs to another member id. */
  memberError(memberId: string, groupInstanceId: string | null): number {
    if (groupInstanceId !== null) {
      const current = this.staticMembers.get(groupInstanceId)
      if (current === undefined) return ErrorCode.UNKNOWN_MEMBER_ID
      if (current !== memberId) return ErrorCode.FENCED_INSTANCE_ID
    }
    return this.members.has(memberId) ? ErrorCode.NONE : ErrorCode.UNKNOWN_MEMBER_ID
  }

  commitError({ generationId, memberId, groupInstanceId }: CommitRequest, isTransactional = false): number {
    if (generationId < 0 && this.state === 'Empty') return ErrorCode.NONE
    if (generationId < 0 && memberId === '' && groupInstanceId === null) {
      // Before KIP-447, a transactional producer named no member. Its transaction coordinator fences it instead.
      return isTransactional ? ErrorCode.NONE : ErrorCode.UNKNOWN_MEMBER_ID
    }
    const errorCode = this.memberError(memberId, groupInstanceId)
    if (errorCode !== ErrorCode.NONE) return errorCode
    if (generationId !== this.generationId) return ErrorCode.ILLEGAL_GENERATION
    // The member has not got this generation's assignment yet, so it may no longer own the partitions that it commits.
    const isTooEarly = this.state === 'CompletingRebalance' && !isTransactional
    return isTooEarly ? ErrorCode.REBALANCE_IN_PROGRESS : ErrorCode.NONE
  }

  commitCheck(): null {
    return null
  }

  /** A classic member's OffsetFetch carries no member id, so there is nothing to check. */
  fetchError(): number {
    return ErrorCode.NONE
  }

  retainedSince(topic: string, offset: CommittedOffset): number | null {
    const committedAt = Number(offset.commitTimestamp)
    if (this.protocolType === null) return committedAt
    // An offset may have been committed after the group became empty, and then its retention starts later.
    if (this.state === 'Empty') return Math.max(this.stateTimestamp, committedAt)
    const isKnown = this.usesConsumerProtocol && this.subscribedTopics !== null
    return isKnown && this.state === 'Stable' && !this.isSubscribedTo(topic) ? committedAt : null
  }

  /** As in Kafka 4.4, the error has no message, although DeleteGroups v3 has a field for one. */
  deleteError(): ApiError | null {
    return this.state === 'Empty' ? null : { errorCode: ErrorCode.NON_EMPTY_GROUP, errorMessage: null }
  }

  deleteOffsetsError(): number {
    // Members of another protocol type may subscribe to any topic, because their metadata cannot be parsed.
    return this.state === 'Empty' || this.usesConsumerProtocol ? ErrorCode.NONE : ErrorCode.NON_EMPTY_GROUP
  }

  tombstones(): GroupRecord[] {
    return [groupTombstone(this.groupId)]
  }

  /** Applies a group record. A member that the record names keeps its state that is not in the log. */
  restore(value: GroupMetadataValue): void {
    const named = new Set(value.members.map(({ memberId }) => memberId))
    for (const memberId of [...this.members.keys()]) {
      if (!named.has(memberId)) this.remove(memberId)
    }
    for (const stored of value.members) this.#restoreMember(stored, value.protocol ?? '', value.protocolType)
    this.generationId = value.generation
    this.protocolType = value.protocolType === '' ? null : value.protocolType
    this.protocolName = value.protocol
    this.leaderId = value.leader
    this.stateTimestamp = Number(value.currentStateTimestamp)
    const state = this.members.size === 0 ? 'Empty' : 'Stable'
    if (state !== this.state) this.previousState = this.state
    this.state = state
    this.#subscribe()
  }

  #restoreMember(stored: GroupMetadataValue['members'][number], protocolName: string, protocolType: string): void {
    const protocols = [{ name: protocolName, metadata: stored.subscription }]
    let member = this.members.get(stored.memberId)
    if (member === undefined) {
      member = new ClassicMember({
        memberId: stored.memberId,
        groupInstanceId: stored.groupInstanceId,
        clientId: stored.clientId,
        clientHost: stored.clientHost,
        rebalanceTimeoutMs: stored.rebalanceTimeout,
        sessionTimeoutMs: stored.sessionTimeout,
        protocols,
      })
      // If an earlier record had this instance id under another member id, `restore` has removed that member.
      this.add(member, protocolType, null)
    } else if (
      !member.supports(protocolName) ||
      Buffer.compare(member.metadata(protocolName), stored.subscription) !== 0
    ) {
      this.update(member, protocols)
    }
    member.sessionTimeoutMs = stored.sessionTimeout
    // Brokers before Kafka 0.10.1 stored only the session timeout.
    member.rebalanceTimeoutMs = stored.rebalanceTimeout === -1 ? stored.sessionTimeout : stored.rebalanceTimeout
    member.assignment = stored.assignment
  }

  #isSupportedByAll(protocolName: string): boolean {
    return (this.#protocolCounts.get(protocolName) ?? 0) === this.members.size
  }

  #count(member: ClassicMember, difference: 1 | -1): void {
    this.joinedSize += difference * member.joinedSize
    for (const { name } of member.protocols) {
      const count = (this.#protocolCounts.get(name) ?? 0) + difference
      if (count === 0) this.#protocolCounts.delete(name)
      else this.#protocolCounts.set(name, count)
    }
  }

  #subscribe(): void {
    this.subscribedTopics = this.#subscriptions()
    this.subscribedSize = heapSizeOf(this.subscribedTopics)
  }

  /** Every version of a subscription begins with the fields of version 0, so all are read as that version. */
  #subscriptions(): ReadonlySet<string> | null {
    if (!this.usesConsumerProtocol) return null
    const topics = new Set<string>()
    if (this.members.size === 0) return topics
    if (this.protocolName === null) return null
    let size = 0
    try {
      for (const member of this.members.values()) {
        const metadata = member.metadata(this.protocolName)
        if (metadata.length < 2) return null
        const reader = new Reader(metadata.subarray(2), MAX_SUBSCRIBED_TOPICS)
        for (const topic of ConsumerProtocolSubscription.decode(reader, 0).topics) {
          if (!topics.has(topic)) size += textSize(topic)
          topics.add(topic)
        }
        if (topics.size > MAX_SUBSCRIBED_TOPICS || size > MAX_SUBSCRIBED_SIZE) return null
      }
    } catch (error) {
      // One malformed subscription makes the group's subscriptions unknown.
      if (error instanceof MalformedRequest) return null
      throw error
    }
    return topics
  }
}

/** Members join and leave without a record, so this follows each such change. */
export function countMembers({ sizes }: GroupMachine, group: ClassicGroup): void {
  const { joinedSize, protocolType, subscribedSize } = group
  sizes.setUnlogged(group, 'joined', joinedSize && joinedSize + subscribedSize + textSize(protocolType ?? ''))
}

export function classicGroup(machine: GroupMachine, groupId: string): ClassicGroup | undefined {
  const group = machine.groups.get(groupId)
  return group instanceof ClassicGroup ? group : undefined
}
