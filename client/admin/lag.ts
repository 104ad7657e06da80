// How far groups are behind, in offsets and in seconds.
//
// The lag in seconds is the age of the oldest record that the group has yet to read, by the timestamp of its batch.
// It costs a Fetch or a few for each partition that lags, and needs permission to read the topic.

import { ClientError } from '../errors.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { byTopic, comparePartitions, partitionKey, type TopicPartition } from '../partitions.ts'
import { mapConcurrently } from './batches.ts'
import { type GroupOffset, type GroupRef, groupOffsets } from './group-offsets.ts'
import { findGroup, type GroupMember } from './groups.ts'
import { type NextRecord, nextRecord } from './next-record.ts'
import { type OffsetRange, offsetRanges } from './offsets.ts'
import { findTopics } from './topics.ts'

export interface PartitionLag extends TopicPartition {
  /** The committed offset, or a share group's start offset; null if the group has none yet. */
  readonly offset: bigint | null
  readonly start: bigint | null
  readonly end: bigint | null
  /** The offsets from the group's to the end, less those that are deleted. null if either is unknown. */
  readonly lag: bigint | null
  /** null if it was not asked for, or cannot be read. */
  readonly lagSeconds: number | null
  /** What the group would read next. It comes with `lagSeconds`, and is null without a lag. */
  readonly next: NextRecord | null
  /** Those to which the partition is assigned: several only in a share group. */
  readonly members: readonly GroupMember[]
  /** Why `start` and `end` are unknown. */
  readonly error: ClientError | null
}

export interface TotalLag {
  /** The sum over the partitions whose lag is known; null if there is none, or if it is 0 while a lag is unknown. */
  readonly lag: bigint | null
  /** The greatest of any partition. */
  readonly lagSeconds: number | null
  /** false: records may wait that `lag` does not count, so both figures are lower bounds. */
  readonly lagComplete: boolean
}

export interface GroupLag extends TotalLag {
  readonly id: string
  readonly partitions: readonly PartitionLag[]
  /** The group's topics that may have records in a partition which it has neither committed nor been assigned. */
  readonly partlyReadTopics: ReadonlySet<string>
  /** Why the group's offsets could not be read. */
  readonly error: ClientError | null
}

/** Assigned partitions without an offset are listed too. Without `members` that takes a request, unless it is empty. */
export type LagGroup = GroupRef & { readonly state?: string; readonly members?: readonly GroupMember[] }

export interface LagOptions {
  /** A function chooses the topics, so that those which the caller may not read cause no denials. */
  readonly inSeconds?: boolean | ((topic: string) => boolean) | undefined
  /** Bounds the Fetch requests for `inSeconds`. The partitions with the greatest lag come first. */
  readonly maxTimedPartitions?: number | undefined
  /** Leaves out the partitions of other topics. */
  readonly topics?: ReadonlySet<string> | undefined
}

const MAX_TIMED_PARTITIONS = 1000

/** Rejects if the group's offsets cannot be read. */
export async function groupLag(client: KafkaClient, group: LagGroup, options?: LagOptions): Promise<GroupLag> {
  const [lag] = await groupLags(client, [group], options)
  if (lag!.error !== null) throw lag!.error
  return lag!
}

/** In the order of `groups`. The ends of the partitions are read once for all groups. */
export async function groupLags(
  client: KafkaClient,
  groups: readonly LagGroup[],
  { inSeconds = false, maxTimedPartitions = MAX_TIMED_PARTITIONS, topics }: LagOptions = {},
): Promise<GroupLag[]> {
  const read = await mapConcurrently(groups, async (group) => {
    const { positions, error } = await readPositions(client, group)
    return { positions: positions.filter(({ topic }) => topics?.has(topic) ?? true), error }
  })
  const listed = read.flatMap(({ positions }) => positions)
  const names = [...new Set(listed.map(({ topic }) => topic))]
  const siblings = names.length === 0 ? [] : (await findTopics(client, names)).flatMap(({ partitions }) => partitions)
  // A partition that no group has is not waited for while it is offline.
  const wanted: TopicPartition[] = [...siblings.filter(({ leader }) => leader !== null), ...listed]
  const distinct = new Map(wanted.map((one) => [partitionKey(one), one]))
  const ranges = new Map((await offsetRanges(client, [...distinct.values()])).map((one) => [partitionKey(one), one]))
  const filled = Map.groupBy(
    siblings.filter((one) => !isEmpty(ranges.get(partitionKey(one)))),
    ({ topic }) => topic,
  )
  const rows = read.map(({ positions }) => positions.map((one) => lagOf(one, ranges.get(partitionKey(one))!)))
  const timed = rows.flat().filter(({ topic }) => (typeof inSeconds === 'function' ? inSeconds(topic) : inSeconds))
  const found = await nextRecords(client, timed, maxTimedPartitions)
  return rows.map((own, index) => {
    const partitions = own.map((row) => {
      const next = found.get(row)
      return next === undefined ? row : { ...row, next, lagSeconds: ageOf(next, client.host.clock.now()) }
    })
    const keys = new Set(own.map(partitionKey))
    const isPartlyRead = (topic: string) => filled.get(topic)?.some((one) => !keys.has(partitionKey(one)))
    const partlyReadTopics = new Set([...new Set(own.map(({ topic }) => topic))].filter(isPartlyRead))
    const { error } = read[index]!
    const total = totalLag(partitions, error !== null || partlyReadTopics.size > 0)
    return { id: groups[index]!.id, partitions, partlyReadTopics, ...total, error }
  })
}

export function lagByTopic({ partitions, partlyReadTopics }: GroupLag) {
  return byTopic(partitions).map(([topic, own]) => ({ topic, own, ...totalLag(own, partlyReadTopics.has(topic)) }))
}

const isEmpty = (range: Pick<OffsetRange, 'start' | 'end'> | undefined): boolean =>
  range !== undefined && range.end !== null && range.start === range.end

/** Nothing waits in an empty partition, wherever a group without an offset would start. */
export const isUncounted = (partition: PartitionLag): boolean => partition.lag === null && !isEmpty(partition)

/** Whether the whole lag consists of offsets that hold nothing to read. It must have been read `inSeconds`. */
export const isCaughtUp = ({ partitions, lagComplete }: GroupLag): boolean =>
  lagComplete && partitions.every(({ lag, next }) => !lag || next?.kind === 'none')

function totalLag(partitions: readonly PartitionLag[], isPartial: boolean): TotalLag {
  const lags = partitions.flatMap(({ lag }) => lag ?? [])
  const seconds = partitions.flatMap(({ lagSeconds }) => lagSeconds ?? [])
  const sum = lags.reduce((total, one) => total + one, 0n)
  const hasUncounted = partitions.some(isUncounted)
  const lag = lags.length === 0 || (hasUncounted && sum === 0n) ? null : sum
  // The zeros of the partitions with nothing to read say nothing about one whose age is unknown.
  const isAgeKnown =
    partitions.some((one) => one.next?.timestamp !== undefined) || (lag !== null && seconds.length === lags.length)
  const lagSeconds = isAgeKnown ? seconds.reduce((most, one) => Math.max(most, one)) : null
  return { lag, lagSeconds, lagComplete: !hasUncounted && !isPartial }
}

interface Position extends TopicPartition {
  readonly stored: GroupOffset | null
  readonly members: GroupMember[]
}

async function readPositions(client: KafkaClient, group: LagGroup) {
  const positions = new Map<string, Position>()
  let { members } = group
  try {
    if (group.state !== 'Empty') members ??= (await findGroup(client, group.id, group.type))?.members
    for (const stored of await groupOffsets(client, group)) {
      positions.set(partitionKey(stored), { topic: stored.topic, partition: stored.partition, stored, members: [] })
    }
  } catch (error) {
    if (!(error instanceof ClientError)) throw error
    return { positions: [], error }
  }
  for (const member of members ?? []) {
    for (const assigned of member.assignment) {
      const position = positions.get(partitionKey(assigned)) ?? { ...assigned, stored: null, members: [] }
      position.members.push(member)
      positions.set(partitionKey(assigned), position)
    }
  }
  return { positions: [...positions.values()].sort(comparePartitions), error: null }
}

function lagOf({ topic, partition, stored, members }: Position, { start, end, error }: OffsetRange): PartitionLag {
  const row = {
    topic,
    partition,
    offset: stored?.offset ?? null,
    start,
    end,
    lagSeconds: null,
    next: null,
    members,
    error,
  }
  if (stored === null || start === null || end === null) return { ...row, lag: null }
  const remaining = end - clamp(stored.offset, start, end)
  return { ...row, lag: clamp(stored.shareLag ?? remaining, 0n, remaining) }
}

export const clamp = (value: bigint, least: bigint, most: bigint): bigint =>
  value < least ? least : value > most ? most : value

async function nextRecords(client: KafkaClient, rows: readonly PartitionLag[], maxCount: number) {
  const result = new Map<PartitionLag, NextRecord | null>(
    rows.filter(({ lag }) => lag === 0n).map((row) => [row, null]),
  )
  const lagging = rows.filter(({ lag }) => lag !== null && lag > 0n).sort((a, b) => Number(b.lag! - a.lag!))
  const timed = lagging.slice(0, maxCount)
  if (timed.length === 0) return result
  const names = timed.map(({ topic }) => topic)
  const topics = new Map((await findTopics(client, names)).map((topic) => [topic.name, topic]))
  await mapConcurrently(timed, async (row) => {
    const leader = topics.get(row.topic)?.partitions[row.partition]?.leader ?? null
    if (leader !== null)
      result.set(row, await nextRecord(client, leader, row, clamp(row.offset!, row.start!, row.end!)))
  })
  return result
}

function ageOf(next: NextRecord | null, nowMs: number): number | null {
  if (next === null || next.kind === 'none') return 0
  return next.timestamp === undefined ? null : Math.max(0, Math.round((nowMs - next.timestamp) / 1000))
}
