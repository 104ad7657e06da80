// Changes a share group's list of partitions with state, while the share coordinator holds the state itself. Each
// change is recorded here before and after the share coordinator makes it. So a change that a crash interrupts is
// known, and a repeated request completes it. Source: GroupMetadataManager and the handling of share group offsets in
// GroupCoordinatorService of Apache Kafka.

import type { ApiError } from '../../../../protocol/api-error.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import type { Reply } from '../../runtime/reply.ts'
import type { GroupMachine, GroupOutcome } from '../model/group-machine.ts'
import { groupNotFound } from '../model/group-not-found.ts'
import type { GroupRecord } from '../model/group-records.ts'
import { newShareGroup, type ShareGroup, shareGroup } from './share-group.ts'
import { groupEpochRecord, stateRecord } from './share-records.ts'
import {
  type StatePartitions,
  type StateTopic,
  type StateTopics,
  withoutPartitions,
  withPartitions,
} from './state-topics.ts'

/** `done` are those of the `asked` partitions that the share coordinator has initialized. They become assignable. */
export function stateInitialized(
  machine: GroupMachine,
  groupId: string,
  asked: readonly StatePartitions[],
  done: readonly StatePartitions[],
  reply: Reply<number>,
): GroupOutcome {
  const group = shareGroup(machine, groupId)
  if (group === undefined) return reply.only(ErrorCode.GROUP_ID_NOT_FOUND)
  const { state } = group
  // The next heartbeat asks again for the partitions that have failed.
  const initializing = withoutPartitions(state.initializing, asked)
  return change(group, { ...state, initializing, initialized: withPartitions(state.initialized, done) }, reply)
}

function change(group: ShareGroup, state: StateTopics, reply: Reply<number>): GroupOutcome {
  return {
    records: [stateRecord(group.groupId, state)],
    applied: () => reply.send(ErrorCode.NONE),
    refused: (errorCode) => reply.sendError(errorCode),
  }
}

/** The topics for which the group has state, by id (empty if the group does not exist), or an error. */
export type KnownState = { readonly topics: ReadonlyMap<string, StateTopic>; readonly refusal: ApiError | null }

export function knownState(machine: GroupMachine, groupId: string, reply: Reply<KnownState>): GroupOutcome {
  return reply.only({ topics: shareGroup(machine, groupId)?.state.initialized ?? new Map(), refusal: null })
}

/** `stateEpoch` is the epoch for the new start offsets of an empty group. Setting offsets may create the group. */
export interface Alteration {
  readonly refusal: ApiError | null
  readonly stateEpoch: number
}

export function beginAlteration(
  machine: GroupMachine,
  groupId: string,
  topics: readonly StatePartitions[],
  reply: Reply<Alteration>,
): GroupOutcome {
  const group = shareGroup(machine, groupId) ?? newShareGroup(machine, groupId)
  const fault = emptyProblem(machine, groupId, group)
  if (group === undefined || fault !== null) return reply.only({ refusal: fault, stateEpoch: -1 })
  if (topics.length === 0) return reply.only({ refusal: null, stateEpoch: group.groupEpoch })
  const stateEpoch = group.groupEpoch + 1
  const { state } = group
  const initializing = withPartitions(state.initializing, topics)
  return {
    records: [
      groupEpochRecord(groupId, stateEpoch, group.metadataHash),
      stateRecord(groupId, { ...state, initializing }),
    ],
    applied: () => {
      // This keeps a member that joins meanwhile from initializing the same partitions.
      const altered = shareGroup(machine, groupId)
      if (altered !== undefined) altered.initializingSince = machine.host.clock.monotonic()
      reply.send({ refusal: null, stateEpoch })
    },
    refused: (errorCode) => reply.sendError(errorCode),
  }
}

export interface Deletion {
  readonly refusal: ApiError | null
  /** The topics whose state is to be deleted. */
  readonly topics: ReadonlyMap<string, StateTopic>
  /** State initialized for a member that joins meanwhile has a later epoch than this. */
  readonly groupEpoch: number
}

/**
 * Marks topics as being deleted. `topicIds` is null for all topics, when the group itself is to be deleted. A refusal
 * for any topic leaves all of them.
 */
export function beginDeletion(
  machine: GroupMachine,
  groupId: string,
  topicIds: readonly string[] | null,
  refusalOf: (topicName: string) => ApiError | null,
  reply: Reply<Deletion>,
): GroupOutcome {
  const group = shareGroup(machine, groupId)
  const fault = emptyProblem(machine, groupId, group)
  if (group === undefined || fault !== null) return reply.only({ refusal: fault, topics: new Map(), groupEpoch: -1 })
  const { state, groupEpoch } = group
  const all = [...state.initialized.keys(), ...state.initializing.keys(), ...state.deleting.keys()]
  const topics = new Map<string, StateTopic>()
  for (const topicId of new Set(topicIds ?? all)) {
    const [initialized, initializing] = [state.initialized.get(topicId), state.initializing.get(topicId)]
    // After a crash during a deletion, it is unknown which partitions were deleted.
    const interrupted = state.deleting.get(topicId)
    const name = initialized?.name ?? initializing?.name ?? interrupted
    if (name === undefined) continue
    const refusal = refusalOf(name)
    if (refusal !== null) return reply.only({ refusal, topics: new Map(), groupEpoch: -1 })
    const partitions = new Set([...(initialized?.partitions ?? []), ...(initializing?.partitions ?? [])])
    const count = interrupted === undefined ? 0 : machine.topics.partitionCount(name)
    for (let index = 0; index < count; index++) partitions.add(index)
    topics.set(topicId, { name, partitions })
  }
  if (topics.size === 0) return reply.only({ refusal: null, topics, groupEpoch })
  const deleting = new Map(state.deleting)
  for (const [topicId, { name }] of topics) deleting.set(topicId, name)
  const kept = (of: StateTopics['initialized']) => new Map([...of].filter(([topicId]) => !topics.has(topicId)))
  const next = { initializing: kept(state.initializing), initialized: kept(state.initialized), deleting }
  return {
    records: [stateRecord(groupId, next)],
    applied: () => reply.send({ refusal: null, topics, groupEpoch }),
    refused: (errorCode) => reply.sendError(errorCode),
  }
}

export function endDeletion(
  machine: GroupMachine,
  groupId: string,
  topicIds: readonly string[],
  reply: Reply<number>,
): GroupOutcome {
  const group = shareGroup(machine, groupId)
  if (group === undefined) return reply.only(ErrorCode.GROUP_ID_NOT_FOUND)
  const deleting = new Map([...group.state.deleting].filter(([topicId]) => !topicIds.includes(topicId)))
  return change(group, { ...group.state, deleting }, reply)
}

function emptyProblem(machine: GroupMachine, groupId: string, group: ShareGroup | undefined): ApiError | null {
  if (group === undefined) return groupNotFound(machine, groupId, 'share')
  const fault = group.deleteError()
  return fault && { ...fault, errorMessage: 'The group is not empty.' }
}

/** Drops deleted topics from the group's list. The share coordinator deletes their state by itself. */
export function forgetTopics(group: ShareGroup, names: ReadonlySet<string>): GroupRecord[] {
  const { initializing, initialized, deleting } = group.state
  const isKept = ([, topic]: [string, StateTopic]) => !names.has(topic.name)
  const next = {
    initializing: new Map([...initializing].filter(isKept)),
    initialized: new Map([...initialized].filter(isKept)),
    deleting: new Map([...deleting].filter(([, name]) => !names.has(name))),
  }
  const size = (of: StateTopics) => of.initializing.size + of.initialized.size + of.deleting.size
  return size(next) === size(group.state) ? [] : [stateRecord(group.groupId, next)]
}
