// The counters of queues and groups, derived from offsets and the durable delivery state. They are the same at every
// node and survive restarts. docs/reference/queues.md says when they are bounds.

import { NOT_GIVEN } from '../../broker/delivery/sessionless/calls.ts'
import { Backoff } from '../../host/scheduling/backoff.ts'
import { sleep, within } from '../../host/scheduling/sleep.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { type Priority, type PriorityLayout, priorityOfPartition } from '../../protocol/priorities.ts'
import { shareLag } from '../../protocol/share-record-state.ts'
import { sum } from '../../protocol/sum.ts'
import type { ProjectCaller } from '../caller.ts'
import { ServiceError } from '../errors.ts'
import type { QueueGroup } from './access.ts'
import { cancelledCount } from './cancel.ts'
import { committedOffsets } from './consumer-groups.ts'
import { type QueueContext, topicImage } from './context.ts'
import { deadLetterQueueOf } from './dead-letter-queues.ts'
import { forwardsDeadLetters, type Group, type Queue, topicOf } from './definition.ts'
import { kafkaFailure } from './errors.ts'
import { barePosition, isUnused } from './inspect/delivery-state.ts'
import { END, type Extent, extentOf, offsetsAt, unexpiredExtentOf } from './offsets.ts'

const TIME_LIMIT_MS = 5000
/** The other counters do not wait longer for a leader that loads a group. */
const EXPIRED_LIMIT_MS = 2500
const FORWARDING = { firstMs: 5, maxMs: 100, limitMs: 1000 }

export interface QueueCounters {
  readonly produced: number
  /** undefined while a leader of the delayed messages does not respond. */
  readonly delayed: number | undefined
  readonly cancelled: number | undefined
}

export interface GroupCounters {
  readonly produced: number
  readonly consumed: number
  readonly available: number
  /** undefined in a queue without priorities. */
  readonly availableByPriority: Record<Priority, number> | undefined
  readonly producedDeadLetters: number
  readonly availableDeadLetters: number
  /** undefined for a group without delivery state, and if a leader or a coordinator cannot say. */
  readonly expired: number | undefined
  readonly expiredDeadLetters: number | undefined
}

export interface DeliveryCounts {
  readonly available: number
  readonly locked: number
  /** For their retry, or for the dead letter queue. */
  readonly waiting: number
}

/** null while a leader does not respond. */
export function queueCounters(context: QueueContext, queue: Queue): Promise<QueueCounters | null> {
  return ifAvailable(context, async () => {
    const topic = topicImage(context, topicOf(queue))
    const [ends, waiting, cancelled] = await Promise.all([
      offsetsAt(context, topic, END),
      context.services.delay.countWaiting(topic.name),
      cancelledCount(context, queue),
    ])
    return { produced: sum(ends), delayed: waiting.isAnswered ? waiting.count : undefined, cancelled }
  })
}

/** null while a leader or a coordinator does not respond. */
export function groupCounters(context: QueueContext, queue: Queue, group: Group): Promise<GroupCounters | null> {
  return ifAvailable(context, async () => {
    const extent = await unexpiredExtentOf(context, queue)
    const own = await groupStandings(context, { queue, group }, extent)
    const available = sum(own.map(({ lag }) => lag))
    const dead = group.deadLetters === null ? null : await extentOf(context, topicImage(context, group.deadLetters))
    const letters = dead === null ? [] : await shareStandings(context, dead.topic.name, dead)
    const [expired, expiredDeadLetters] = await Promise.all([
      expiredCount(context, group, extent, own),
      dead === null ? 0 : expiredCount(context, { id: dead.topic.name, isBroadcast: false }, dead, letters),
    ])
    const produced = sum(extent.ends)
    const producedDeadLetters = sum(dead?.ends ?? [])
    return {
      produced,
      consumed: Math.max(0, produced - available - producedDeadLetters),
      available,
      availableByPriority: sumsByPriority(context.services.config.logConfigFor(extent.topic.name), own),
      producedDeadLetters,
      availableDeadLetters: sum(letters.map(({ lag }) => lag)),
      expired,
      expiredDeadLetters,
    }
  })
}

function sumsByPriority(layout: PriorityLayout, standings: readonly Standing[]) {
  if (!layout.hasPriorities) return undefined
  const sums = { high: 0, normal: 0, low: 0 }
  for (const [index, { lag }] of standings.entries()) sums[priorityOfPartition(layout, index)] += lag
  return sums
}

/**
 * The age in seconds of the oldest message that waits for a worker. undefined for a broadcast group, for one without
 * delivery state, and if a leader cannot say. A leader is asked only if there is a backlog, as that loads the group.
 */
export async function oldestWaitingSeconds(context: QueueContext, { queue, group }: QueueGroup, backlog: number) {
  if (group.isBroadcast) return undefined
  if (backlog === 0) return 0
  const ask = async () => {
    if ((await barePosition(context, { queue, group }, 0)) !== null) return null
    const { id: topicId, partitions } = topicImage(context, topicOf(queue))
    const of = { groupId: group.id, topicId }
    const ages = await Promise.all(
      partitions.map((_state, index) => context.services.sessionless.oldestAgeMs(of, index)),
    )
    return ages.every((age) => age !== null) ? Math.round(Math.max(...ages)) / 1000 : null
  }
  return (await ifAvailable(context, ask, EXPIRED_LIMIT_MS)) ?? undefined
}

/** null while a counter is unavailable. Counts only the groups that the caller may see. */
export async function backlogOf(context: QueueContext, caller: ProjectCaller, queue: Queue) {
  const visible = queue.groups.filter((group) => context.access.allows(caller, 'GetGroups', queue, group))
  const all = await Promise.all(visible.map((group) => groupCounters(context, queue, group)))
  const known = all.filter((counters) => counters !== null)
  if (known.length === 0 || known.length < all.length) return null
  // A broadcast group's own position does not move when its subscribers acknowledge.
  const backlogs = known.flatMap(({ available }, index) => (visible[index]!.isBroadcast ? [] : available))
  return {
    available: backlogs.length === 0 ? undefined : Math.max(...backlogs),
    availableDeadLetters: known.reduce((sum, { availableDeadLetters }) => sum + availableDeadLetters, 0),
    expired: sum(known.map(({ expired }) => expired ?? 0)),
  }
}

/** A share group's messages that are not acknowledged, as its leaders have them. Throws ServiceError. */
export async function deliveryCounts(context: QueueContext, { queue, group }: QueueGroup): Promise<DeliveryCounts> {
  const letters = forwardsDeadLetters(queue) ? group.deadLetters : null
  // They are counted in the order in which a message passes through them, so that none is missed.
  const { isCopying: _, ...own } = await countsOf(context, group.id, topicOf(queue))
  if (letters === null) return own
  const { available, locked, waiting } = await countsOf(context, letters, letters)
  return { ...own, waiting: own.waiting + available + locked + waiting }
}

/** Waits for a limited time until the group's dead letters are in its queue's dead letter queue, if it has one. */
export async function whenForwarded(context: QueueContext, { queue, group }: QueueGroup): Promise<void> {
  const { clock, timers } = context.services.host
  const letters = group.deadLetters
  if (letters === null || deadLetterQueueOf(context, queue) === undefined) return
  const isUnderWay = async (): Promise<boolean> => {
    if ((await countsOf(context, group.id, topicOf(queue))).isCopying) return true
    const { available, locked } = await countsOf(context, letters, letters)
    return available + locked > 0
  }
  const endMs = clock.monotonic() + FORWARDING.limitMs
  for (const backoff = new Backoff(FORWARDING); clock.monotonic() < endMs; await sleep(timers, backoff.next())) {
    if (!(await ifAvailable(context, isUnderWay, FORWARDING.limitMs))) return
  }
}

async function countsOf(context: QueueContext, groupId: string, topic: string) {
  const { id: topicId, partitions } = topicImage(context, topic)
  const of = { groupId, topicId }
  const all = await Promise.all(partitions.map((_state, index) => context.services.sessionless.count(of, index)))
  const failed = all.find(({ errorCode }) => errorCode !== ErrorCode.NONE)
  if (failed !== undefined) throw kafkaFailure('The messages cannot be counted', failed.errorCode)
  const total = (name: keyof DeliveryCounts) => sum(all.map((counts) => counts[name]))
  const isCopying = all.some((counts) => counts.isCopying)
  return { available: total('available'), locked: total('locked'), waiting: total('waiting'), isCopying }
}

/** Where a group stands in one partition. A consumer group has no summary. */
interface Standing {
  readonly lag: number
  readonly summary?: Awaited<ReturnType<QueueContext['services']['shareState']['summarise']>>
}

/** By partition. Throws ServiceError. */
export async function groupLags(context: QueueContext, target: QueueGroup, extent: Extent): Promise<number[]> {
  return (await groupStandings(context, target, extent)).map(({ lag }) => lag)
}

async function groupStandings(context: QueueContext, target: QueueGroup, extent: Extent): Promise<Standing[]> {
  const committed = await committedOffsets(context, target)
  if (committed === null) return shareStandings(context, target.group.id, extent)
  const { starts, ends } = extent
  return ends.map((end, index) => ({ lag: Math.max(0, end - Math.max(starts[index]!, committed[index] ?? -1)) }))
}

function shareStandings({ services }: QueueContext, groupId: string, { topic, starts, ends }: Extent) {
  const partitions = ends.map(async (end, partition): Promise<Standing> => {
    const summary = await services.shareState.summarise({ groupId, topicId: topic.id, partition })
    if (summary.errorCode !== ErrorCode.NONE) throw kafkaFailure('The position cannot be read', summary.errorCode)
    return { lag: Math.max(0, Math.min(shareLag(end, summary), end - starts[partition]!)), summary }
  })
  return Promise.all(partitions)
}

/** The leader is asked only where the stored count may be behind, because that loads the group. */
async function expiredCount(
  { services }: QueueContext,
  { id: groupId, isBroadcast }: Pick<Group, 'id' | 'isBroadcast'>,
  { topic, starts, ends }: Extent,
  standings: readonly Standing[],
): Promise<number | undefined> {
  const partitions = standings.map(async ({ summary }, index) => {
    if (summary === undefined || isUnused(summary)) return NOT_GIVEN
    const stored = summary.removals?.expiredCount ?? NOT_GIVEN
    const isBehind = Math.max(0, summary.startOffset) < starts[index]! && shareLag(ends[index]!, summary) > 0
    if (isBroadcast || (stored !== NOT_GIVEN && !isBehind)) return stored
    const counting = services.sessionless.count({ groupId, topicId: topic.id }, index)
    const counts = await within(services.host.timers, EXPIRED_LIMIT_MS, counting, null)
    return counts?.errorCode === ErrorCode.NONE ? counts.expired : NOT_GIVEN
  })
  const counts = await Promise.all(partitions)
  return counts.includes(NOT_GIVEN) ? undefined : sum(counts)
}

async function ifAvailable<Counters>(
  { services }: QueueContext,
  count: () => Promise<Counters>,
  limitMs = TIME_LIMIT_MS,
) {
  try {
    return await within(services.host.timers, limitMs, count(), null)
  } catch (error) {
    if (error instanceof ServiceError) return null
    throw error
  }
}
