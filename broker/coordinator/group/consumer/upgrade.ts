// Online upgrade: a classic group of consumers becomes a consumer group when the first consumer protocol member joins.
// The existing members keep their protocol and partitions and are asked to rejoin; classic-members.ts serves them from
// then on. group.consumer.migration.policy can forbid the upgrade.

import type { ApiError } from '../../../../protocol/api-error.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import type { ClassicGroup } from '../classic/classic-group.ts'
import { type ClassicMember, EMPTY_BYTES } from '../classic/classic-member.ts'
import { joinError } from '../classic/join.ts'
import type { GroupMachine } from '../model/group-machine.ts'
import type { ConsumerRecord } from '../model/group-records.ts'
import type { TopicLookup } from '../model/topic-lookup.ts'
import { type TopicPartitions, toAssignment } from '../modern/assignment.ts'
import { targetEpochRecord } from '../modern/common-records.ts'
import type { Draft } from '../modern/draft.ts'
import { metadataHash } from '../modern/metadata-hash.ts'
import { ConsumerGroup } from './consumer-group.ts'
import { type ConsumerMember, newMember } from './consumer-member.ts'
import { currentAssignmentRecord, groupEpochRecord, memberRecord, targetRecord } from './consumer-records.ts'
import { readAssignment, readSubscription, withIds } from './embedded-protocol.ts'
import { mayMigrate } from './migration-policy.ts'
import { applyRecord } from './replay.ts'
import { extendSession } from './timers.ts'

/** Adds the records of the upgrade to the draft, and returns the consumer group that they produce. */
export function upgrade(machine: GroupMachine, classic: ClassicGroup, draft: Draft): ConsumerGroup | ApiError {
  const { groupId } = classic
  // The generation becomes the group epoch. That must not be 0, which is the epoch of a member that joins.
  const epoch = Math.max(1, classic.generationId)
  const obstacle = upgradeObstacle(machine, classic)
  if (obstacle !== null) return refuse(machine, groupId, obstacle)
  const all: Converted[] = []
  // During a rebalance, members that have rejoined may no longer support the previous generation's protocol.
  const protocolName = classic.selectProtocol()
  for (const member of classic.members.values()) {
    const converted = convert(machine, epoch, member, protocolName)
    if (typeof converted === 'string') return refuse(machine, groupId, converted)
    all.push(converted)
  }
  const owners = new Owners(machine.topics, epoch)
  for (const { member, assigned } of all) owners.give(member, assigned)
  // A cooperative member may still read a partition that the leader has revoked, until it rejoins without it.
  for (const { member, owned } of all) owners.give(member, owned)
  const members = all.map(({ member }) => member)
  const names = new Set(members.flatMap(({ subscribedTopicNames }) => [...subscribedTopicNames]))
  // If partitions are unassigned, a hash of 0 forces a new epoch, which replacing a static member alone would not.
  const hash = owners.haveAllOf(names) ? metadataHash(machine.topics, names) : 0n
  const records: ConsumerRecord[] = [
    ...members.map((member) => memberRecord(groupId, member)),
    groupEpochRecord(groupId, epoch, hash),
    ...members.map((member) => targetRecord(groupId, member.memberId, partitionsOf(member))),
    targetEpochRecord('consumer', groupId, epoch, 0),
    ...members.map((member) => currentAssignmentRecord(groupId, member)),
  ]
  const group = new ConsumerGroup(groupId)
  for (const record of records) applyRecord(group, record)
  draft.records.push(...classic.tombstones(), ...records)
  draft.whenApplied.push(() => {
    refuseParked(classic)
    machine.forgetTimers(classic)
    for (const member of members) extendSession(machine, groupId, member)
    machine.host.logger.info('group: a classic group becomes a consumer group', { group: groupId })
  })
  return group
}

function refuse(machine: GroupMachine, group: string, reason: string): ApiError {
  machine.host.logger.info('group: a classic group cannot become a consumer group', { group, reason })
  const errorMessage = `Cannot upgrade classic group ${group} to consumer group because ${reason}.`
  return { errorCode: ErrorCode.GROUP_ID_NOT_FOUND, errorMessage }
}

function upgradeObstacle({ config }: GroupMachine, classic: ClassicGroup): string | null {
  if (!mayMigrate(config, 'upgrade')) return 'online upgrade is disabled'
  if (!classic.usesConsumerProtocol) return 'the group does not use the consumer embedded protocol'
  if (classic.members.size > config.get('group.consumer.max.size')) {
    return 'the group size exceeds the consumer group maximum size'
  }
  return null
}

interface Converted {
  readonly member: Omit<ConsumerMember, 'assigned'> & { readonly assigned: Map<string, Map<number, number>> }
  /** The partitions from the leader's last assignment. The list is empty while the next assignment is awaited. */
  readonly assigned: readonly TopicPartitions[]
  /** The partitions that the member reported as owned in its last JoinGroup. Only a cooperative member reports any. */
  readonly owned: readonly TopicPartitions[]
}

/** Returns the reason as a string if the member cannot be converted. */
function convert(
  machine: GroupMachine,
  epoch: number,
  member: ClassicMember,
  protocolName: string,
): Converted | string {
  const subscription = readSubscription(member.metadata(protocolName))
  const nothing = { assignedPartitions: [], userData: null }
  const assignment = member.assignment.length === 0 ? nothing : readAssignment(member.assignment)
  if (subscription === null || assignment === null) return 'the embedded consumer protocol is malformed'
  if ((assignment.userData?.length ?? 0) > 0) {
    return (
      'an unsupported custom assignor is in use. Please refer to the documentation or switch to a default assignor ' +
      'before re-attempting the upgrade'
    )
  }
  const converted = {
    ...newMember(member.memberId),
    memberEpoch: epoch,
    previousMemberEpoch: epoch,
    instanceId: member.groupInstanceId,
    rackId: subscription.rackId === '' ? null : subscription.rackId,
    rebalanceTimeoutMs: member.rebalanceTimeoutMs,
    clientId: member.clientId,
    clientHost: member.clientHost,
    subscribedTopicNames: new Set(subscription.topics),
    assigned: new Map<string, Map<number, number>>(),
    classic: {
      sessionTimeoutMs: member.sessionTimeoutMs,
      supportedProtocols: member.protocols.map(({ name, metadata }) => ({ name, metadata })),
    },
  }
  return {
    member: converted,
    assigned: withIds(machine.topics, assignment.assignedPartitions),
    owned: withIds(machine.topics, subscription.ownedPartitions),
  }
}

/** Gives each partition one owner. A leader may have assigned it twice, and Kafka cannot load a log with two owners. */
class Owners {
  readonly #topics: TopicLookup
  readonly #epoch: number
  readonly #taken = new Map<string, Set<number>>()

  constructor(topics: TopicLookup, epoch: number) {
    this.#topics = topics
    this.#epoch = epoch
  }

  /** Assigns only the partitions that exist and have no owner. */
  give({ assigned }: Converted['member'], topics: readonly TopicPartitions[]): void {
    for (const { topicId, partitions } of topics) {
      const taken = this.#taken.get(topicId) ?? new Set()
      const count = this.#topics.partitionCount(this.#topics.nameOf(topicId) ?? '')
      const free = partitions.filter((partition) => partition >= 0 && partition < count && !taken.has(partition))
      if (free.length === 0) continue
      const own = assigned.get(topicId) ?? new Map<number, number>()
      for (const partition of free) {
        taken.add(partition)
        own.set(partition, this.#epoch)
      }
      this.#taken.set(topicId, taken)
      assigned.set(topicId, own)
    }
  }

  haveAllOf(names: Iterable<string>): boolean {
    for (const name of names) {
      const taken = this.#taken.get(this.#topics.idOf(name) ?? '')?.size ?? 0
      if (taken < this.#topics.partitionCount(name)) return false
    }
    return true
  }
}

function partitionsOf({ assigned }: ConsumerMember) {
  return toAssignment([...assigned].map(([topicId, epochs]) => ({ topicId, partitions: [...epochs.keys()] })))
}

function refuseParked(classic: ClassicGroup): void {
  for (const member of classic.members.values()) {
    member.join?.send(joinError(ErrorCode.REBALANCE_IN_PROGRESS, member.memberId))
    member.sync?.send({ errorCode: ErrorCode.REBALANCE_IN_PROGRESS, assignment: EMPTY_BYTES })
    member.join = null
    member.sync = null
  }
}
