// Moves a group's offsets in two steps: a plan, which is the preview and changes nothing, and its application.

import { ErrorCode } from '../../protocol/error-codes.ts'
import type { GroupType } from '../../protocol/group-types.ts'
import { invalidArgument, responseError } from '../errors.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { comparePartitions, partitionKey, type TopicPartition } from '../partitions.ts'
import { groupOffsets, setGroupOffsets } from './group-offsets.ts'
import { findGroup } from './groups.ts'
import { clamp } from './lag.ts'
import { listOffsets, requireRanges } from './offsets.ts'
import { describeTopics, findTopics, selectPartitions } from './topics.ts'

/** A target outside a partition's log becomes the nearer end. */
export type ResetTarget =
  | { readonly to: 'earliest' | 'latest' }
  | { readonly to: 'time'; readonly timestamp: number }
  | { readonly to: 'offset'; readonly offset: bigint }
  | { readonly to: 'shift'; readonly by: bigint }

export interface ResetScope {
  /** Absent: every partition of the topics in which the group has offsets. */
  readonly topics?: readonly { readonly topic: string; readonly partitions?: readonly number[] | undefined }[]
  /** Lets the reset create a group of this type. Absent: the group must exist. */
  readonly createAs?: GroupType | undefined
}

export interface PlannedOffset extends TopicPartition {
  readonly current: bigint | null
  readonly target: bigint
  readonly start: bigint
  readonly end: bigint
}

export interface ResetPlan {
  readonly groupId: string
  readonly type: GroupType
  readonly exists: boolean
  /** The plan cannot be applied while the group has members. */
  readonly memberCount: number
  readonly partitions: readonly PlannedOffset[]
}

export async function planReset(
  client: KafkaClient,
  groupId: string,
  target: ResetTarget,
  scope: ResetScope = {},
): Promise<ResetPlan> {
  const group = await findGroup(client, groupId)
  const type = group?.type ?? scope.createAs
  if (type === undefined) throw responseError({ errorCode: ErrorCode.GROUP_ID_NOT_FOUND }, `group ${groupId}`)
  const stored = group === null ? [] : await groupOffsets(client, group)
  const current = new Map(stored.map((one) => [partitionKey(one), one.offset]))
  const inScope = await partitionsIn(client, scope, stored)
  // A shift needs an offset to start from.
  const partitions = target.to === 'shift' ? inScope.filter((one) => current.has(partitionKey(one))) : inScope
  if (partitions.length === 0) {
    const advice = target.to === 'shift' ? 'there to shift' : 'yet; name the topics to reset'
    throw invalidArgument(`group ${groupId} has no offsets ${advice}`)
  }
  const ranges = await requireRanges(client, partitions)
  const byTime = target.to === 'time' ? await listOffsets(client, partitions, target.timestamp) : []
  const planned = ranges.map((range, index) => {
    const { start, end } = range
    const from = current.get(partitionKey(range)) ?? null
    const found = byTime[index]
    if (found?.error) throw found.error
    let wanted = target.to === 'earliest' ? start : (found?.offset ?? end)
    if (target.to === 'offset') wanted = target.offset
    if (target.to === 'shift') wanted = from! + target.by
    return { ...range, current: from, target: clamp(wanted, start, end) }
  })
  return { groupId, type, exists: group !== null, memberCount: group?.members.length ?? 0, partitions: planned }
}

/** Rejects with NON_EMPTY_GROUP while the group has members. */
export async function applyReset(client: KafkaClient, plan: Pick<ResetPlan, 'groupId' | 'type' | 'partitions'>) {
  const offsets = plan.partitions.map(({ topic, partition, target }) => ({ topic, partition, offset: target }))
  await setGroupOffsets(client, { id: plan.groupId, type: plan.type }, offsets)
}

async function partitionsIn(client: KafkaClient, { topics }: ResetScope, stored: readonly TopicPartition[]) {
  const names = (topics ?? stored).map(({ topic }) => topic)
  const described = await (topics === undefined ? findTopics : describeTopics)(client, names)
  const selected = described.flatMap((topic, index) => selectPartitions(topic, topics?.[index]?.partitions))
  return [...new Map(selected.map((one) => [partitionKey(one), one])).values()].sort(comparePartitions)
}
