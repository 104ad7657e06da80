// Who holds which messages of a group, until when and on which attempt; which wait for a retry; and what stops further
// deliveries.

import { BROKER, holderOf } from '../../../broker/api/service-port.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { ACQUIRED, ARCHIVING, AVAILABLE, MAX_WAITING_RECORDS } from '../../../protocol/share-record-state.ts'
import { subscriberId } from '../../../protocol/subscribers.ts'
import type { QueueGroup } from '../access.ts'
import { type QueueContext, topicImage } from '../context.ts'
import { topicOf } from '../definition.ts'
import { messagesOf } from '../delivery.ts'
import { kafkaFailure } from '../errors.ts'
import { isFair } from '../fairness.ts'
import { type DeliveryState, groupState, shareState } from './delivery-state.ts'

export const BLOCKERS = ['fifo_order', 'lock_limit', 'dead_letter_write'] as const
/** Of one response. The locks with the lowest offsets are kept, and as many of the retries that are due first. */
export const MAX_LOCKS = 1000

interface Window {
  readonly partition: number
  readonly subscriber: string | undefined
  readonly state: DeliveryState
}

type Run = DeliveryState['runs'][number]

const isWaiting = ({ state, dueAtMs }: Run): boolean => state === AVAILABLE && dueAtMs > 0

export async function describeLocks(context: QueueContext, target: QueueGroup) {
  const { partitions } = topicImage(context, topicOf(target.queue))
  const [windows, nameOf] = await Promise.all([
    Promise.all(partitions.map((_state, index) => windowsOf(context, target, index))).then((all) => all.flat()),
    holderNames(context, target.group.id),
  ])
  const locks = windows.flatMap(({ partition, subscriber, state }) =>
    state.runs
      .filter((run) => run.state === ACQUIRED)
      .map((run) => ({
        partition,
        subscriber,
        first_offset: run.firstOffset,
        last_offset: run.lastOffset,
        holder: nameOf(run.memberId),
        locked_until: run.expiresAtMs,
        delivery_count: run.deliveryCount,
      })),
  )
  const retries = windows.flatMap(({ partition, subscriber, state }) =>
    state.runs.filter(isWaiting).map((run) => ({
      partition,
      subscriber,
      first_offset: run.firstOffset,
      last_offset: run.lastOffset,
      due: run.dueAtMs,
      delivery_count: run.deliveryCount,
    })),
  )
  return {
    locks: locks.sort((a, b) => a.first_offset - b.first_offset).slice(0, MAX_LOCKS),
    retries: retries.sort((a, b) => a.due - b.due).slice(0, MAX_LOCKS),
    complete: locks.length <= MAX_LOCKS && retries.length <= MAX_LOCKS,
    partitions: windows.map((window) => summarise(context, target, window)),
  }
}

/** A Kafka member chooses its own id, so the coordinator's list of members has precedence over what an id says. */
export async function holderNames({ localClient }: QueueContext, groupId: string) {
  const request = { groupIds: [groupId], includeAuthorizedOperations: false }
  const described = (await localClient.toGroupCoordinator(BROKER, groupId, 'ShareGroupDescribe', request))?.groups[0]
  const members = new Map(described?.members.map((member) => [member.memberId, member]))
  return (memberId: string): string => {
    const member = members.get(memberId)
    if (member === undefined) return holderOf(memberId) ?? memberId
    return `Kafka client ${member.clientId} at ${member.clientHost.replace(/^\//, '')}`
  }
}

async function windowsOf(context: QueueContext, target: QueueGroup, partition: number): Promise<Window[]> {
  if (!target.group.isBroadcast) {
    return [{ partition, subscriber: undefined, state: await groupState(context, target, partition) }]
  }
  const subscription = messagesOf(context, target)
  const ids = await context.services.sessionless.activeSubscribers(subscription, partition)
  if (ids === null) throw kafkaFailure('The subscribers cannot be listed', ErrorCode.LEADER_NOT_AVAILABLE)
  const prefixLength = subscriberId(target.group.id, '').length
  const windows = ids.map(async (groupId) => {
    const state = await shareState(context, { ...subscription, groupId }, partition)
    return { partition, subscriber: groupId.slice(prefixLength), state }
  })
  return Promise.all(windows)
}

function summarise(context: QueueContext, { queue, group }: QueueGroup, { partition, subscriber, state }: Window) {
  const { isFifo, maxRecordLocks } = context.services.shares.settingsOf(group.id)
  // The state of a FIFO or fair group includes the messages that the broker has only looked at.
  const looksAhead = isFifo || isFair(context, queue)
  const runs = state.runs.filter((run) => !looksAhead || run.state !== AVAILABLE || run.deliveryCount > 0)
  const count = (wanted: number) =>
    runs.reduce((sum, run) => sum + (run.state === wanted ? run.lastOffset - run.firstOffset + 1 : 0), 0)
  const waiting = runs.filter(isWaiting).reduce((sum, run) => sum + run.lastOffset - run.firstOffset + 1, 0)
  const [locked, returned, becomingDeadLetters] = [count(ACQUIRED), count(AVAILABLE) - waiting, count(ARCHIVING)]
  let blocker: (typeof BLOCKERS)[number] | undefined
  if (isFifo && locked + waiting > 0) blocker = 'fifo_order'
  else if (becomingDeadLetters > 0 && (isFifo || becomingDeadLetters >= maxRecordLocks)) blocker = 'dead_letter_write'
  else if (!isFifo && (locked + returned + becomingDeadLetters >= maxRecordLocks || waiting >= MAX_WAITING_RECORDS)) {
    blocker = 'lock_limit'
  }
  return {
    partition,
    subscriber,
    message_offset: state.startOffset,
    next_offset: looksAhead ? (runs.at(-1)?.lastOffset ?? state.startOffset - 1) + 1 : state.nextOffset,
    locked,
    returned,
    waiting,
    max_locks: maxRecordLocks,
    blocked_by: blocker,
  }
}
