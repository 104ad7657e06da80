// Lists, describes and deletes groups of all four types.

import { ErrorCode } from '../../protocol/error-codes.ts'
import { MalformedRequest } from '../../protocol/errors.ts'
import type { GroupType } from '../../protocol/group-types.ts'
import { GROUP_TYPES } from '../../protocol/group-types.ts'
import { ConsumerProtocolAssignment } from '../../protocol/messages/groups/consumer-protocol.ts'
import { Reader } from '../../protocol/reader.ts'
import { checked, hasCode, invalidArgument, responseError } from '../errors.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { comparePartitions, compareText, type TopicPartition } from '../partitions.ts'
import { COORDINATOR_ERRORS, COORDINATOR_LOAD_MS, Retries } from '../retries.ts'
import { batchesOf } from './batches.ts'
import { type BrokerFailure, fromBrokers, liveBrokerIds } from './cluster.ts'

export interface GroupListing {
  readonly id: string
  readonly type: GroupType
  /** As the broker names it: Empty, Stable, PreparingRebalance, Reconciling and so on. */
  readonly state: string
  /** `consumer`, `connect`, `share` and so on; '' for a group that only stores offsets. */
  readonly protocolType: string
  readonly coordinator: number
}

export interface GroupMember {
  readonly id: string
  readonly instanceId: string | null
  readonly clientId: string
  readonly host: string
  readonly assignment: readonly TopicPartition[]
}

export interface GroupDescription {
  readonly id: string
  readonly type: GroupType
  readonly state: string
  readonly assignor: string | null
  readonly members: readonly GroupMember[]
}

/** Sorted by id. The groups of the brokers in `failures` are missing. Rejects if every broker failed. */
export async function listGroups(client: KafkaClient): Promise<{ groups: GroupListing[]; failures: BrokerFailure[] }> {
  const brokerIds = await liveBrokerIds(client)
  const { results, failures } = await fromBrokers(brokerIds, async (coordinator) => {
    const retries = new Retries(client.host, COORDINATOR_LOAD_MS)
    let response = await client.toBroker(coordinator, 'ListGroups', {})
    while (COORDINATOR_ERRORS.includes(response.errorCode) && (await retries.wait())) {
      response = await client.toBroker(coordinator, 'ListGroups', {})
    }
    const { groups } = checked(response, `the groups of broker ${coordinator}`)
    const stateless = groups.filter(({ groupState }) => groupState === '').map(({ groupId }) => groupId)
    const states = await statesOf(client, coordinator, stateless)
    return groups.map((group) => ({
      id: group.groupId,
      type: GROUP_TYPES.find((type) => type === group.groupType.toLowerCase()) ?? 'classic',
      state: group.groupState || states.get(group.groupId) || 'Unknown',
      protocolType: group.protocolType,
      coordinator,
    }))
  })
  if (failures.length > 0 && failures.length === brokerIds.length) throw failures[0]!.error
  // Two brokers list a group while it moves between them.
  const groups = [...new Map(results.map((group) => [group.id, group])).values()]
  return { groups: groups.sort((a, b) => compareText(a.id, b.id)), failures }
}

/** Kafka before 2.6 lists groups without their states. A group that the caller may not describe has an empty one. */
async function statesOf(client: KafkaClient, coordinator: number, ids: readonly string[]) {
  const states = new Map<string, string>()
  for (const groups of batchesOf(ids)) {
    const response = await client.toBroker(coordinator, 'DescribeGroups', { groups })
    for (const { groupId, groupState } of response.groups) states.set(groupId, groupState)
  }
  return states
}

/** Rejects with GROUP_ID_NOT_FOUND. */
export async function describeGroup(client: KafkaClient, id: string) {
  const group = await findGroup(client, id)
  if (group === null) throw responseError({ errorCode: ErrorCode.GROUP_ID_NOT_FOUND }, `group ${id}`)
  return group
}

/** null if there is no such group. `likelyType`, as from a listing, saves requests. */
export async function findGroup(
  client: KafkaClient,
  id: string,
  likelyType: GroupType = 'classic',
): Promise<GroupDescription | null> {
  if (id === '') throw invalidArgument('a group id must not be empty')
  for (const type of new Set([likelyType, ...GROUP_TYPES])) {
    try {
      const { state, assignor, members } = await describers[type](client, id)
      if (state === 'Dead') continue
      return { id, type, state, assignor: assignor || null, members: members.sort((a, b) => compareText(a.id, b.id)) }
    } catch (error) {
      if (!hasCode(error, ErrorCode.GROUP_ID_NOT_FOUND, ErrorCode.UNSUPPORTED_VERSION)) throw error
    }
  }
  return null
}

/** With its offsets. Rejects with NON_EMPTY_GROUP while it has members. */
export async function deleteGroup(client: KafkaClient, id: string): Promise<void> {
  checked((await client.toGroupCoordinator(id, 'DeleteGroups', { groupsNames: [id] })).results[0], `group ${id}`)
}

/** The topics and partitions of all members of a classic group. Assignments beyond it count as unreadable. */
const MAX_ASSIGNED_ELEMENTS = 200_000

type Describer = (
  client: KafkaClient,
  id: string,
) => Promise<{ state: string; assignor: string | null; members: GroupMember[] }>

const one = (id: string) => ({ groupIds: [id], includeAuthorizedOperations: false })

const describers: Record<GroupType, Describer> = {
  async classic(client, id) {
    const response = await client.toGroupCoordinator(id, 'DescribeGroups', { groups: [id] })
    const group = checked(response.groups[0], `group ${id}`)
    let elementsLeft = MAX_ASSIGNED_ELEMENTS
    const members = group.members.map((member) => {
      const reader = new Reader(member.memberAssignment, elementsLeft)
      const assigned = group.protocolType === 'consumer' ? classicAssignment(reader) : []
      elementsLeft = Math.max(0, reader.elementsLeft)
      return memberOf({ ...member, instanceId: member.groupInstanceId }, assigned)
    })
    return { state: group.groupState, assignor: group.protocolData, members }
  },
  async consumer(client, id) {
    const response = await client.toGroupCoordinator(id, 'ConsumerGroupDescribe', one(id))
    const group = checked(response.groups[0], `group ${id}`)
    const members = group.members.map((member) => memberOf(member, member.assignment.topicPartitions))
    return { state: group.groupState, assignor: group.assignorName, members }
  },
  async share(client, id) {
    const response = await client.toGroupCoordinator(id, 'ShareGroupDescribe', one(id))
    const group = checked(response.groups[0], `group ${id}`)
    const members = group.members.map((member) => memberOf(member, member.assignment.topicPartitions))
    return { state: group.groupState, assignor: group.assignorName, members }
  },
  async streams(client, id) {
    const response = await client.toGroupCoordinator(id, 'StreamsGroupDescribe', one(id))
    const group = checked(response.groups[0], `group ${id}`)
    const topicsOf = (subtopologyId: string) => {
      const found = group.topology?.subtopologies?.find((each) => each.subtopologyId === subtopologyId)
      return found ? [...found.sourceTopics, ...found.repartitionSourceTopics.map(({ name }) => name)] : []
    }
    const members = group.members.map((member) => {
      const assigned = member.assignment.activeTasks.flatMap(({ subtopologyId, partitions }) =>
        topicsOf(subtopologyId).map((topicName) => ({ topicName, partitions })),
      )
      return memberOf(member, assigned)
    })
    return { state: group.groupState, assignor: group.assignorName, members }
  },
}

type Assigned = readonly { readonly topicName: string; readonly partitions: readonly number[] }[]

function memberOf(
  member: { memberId: string; instanceId?: string | null; clientId: string; clientHost: string },
  assigned: Assigned,
): GroupMember {
  const assignment = assigned.flatMap(({ topicName: topic, partitions }) =>
    partitions.map((partition) => ({ topic, partition })),
  )
  return {
    id: member.memberId,
    instanceId: member.instanceId ?? null,
    clientId: member.clientId,
    // Kafka prints a Java InetAddress, which begins with a slash.
    host: member.clientHost.replace(/^\//, ''),
    assignment: assignment.sort(comparePartitions),
  }
}

/** The bytes come from the group's leader, unchecked by the broker. All versions have the same layout. */
function classicAssignment(reader: Reader): Assigned {
  try {
    reader.int16()
    const { assignedPartitions } = ConsumerProtocolAssignment.decode(reader, 0)
    return assignedPartitions.map(({ topic, partitions }) => ({ topicName: topic, partitions }))
  } catch (error) {
    if (!(error instanceof MalformedRequest)) throw error
    return []
  }
}
