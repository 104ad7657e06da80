// What has become of one message in a group. The delivery state forgets how a message was completed, so an
// acknowledgement is what remains after the group's label rule, its removals and a search of its dead letters.

import { ClientError } from '../../../client/errors.ts'
import type { ConsumedRecord } from '../../../client/records/record.ts'
import { decodeRemovals, type RemovalCause } from '../../../protocol/share-removals.ts'
import { ServiceError } from '../../errors.ts'
import type { QueueGroup } from '../access.ts'
import { cancelledTest } from '../cancel.ts'
import type { QueueContext } from '../context.ts'
import { findDeadLetters } from '../dead-letter-search.ts'
import { deadLettersOf } from '../delivery.ts'
import { settingsOf } from '../settings.ts'
import { deliveryOf, groupState, isOpen, shareState, skipReason } from './delivery-state.ts'
import { holderNames } from './locks.ts'

export const FATES = [
  'waiting',
  'locked',
  'acknowledged',
  'filtered',
  'dead_letter',
  'expired',
  'skipped',
  'unknown',
] as const

const REMOVED: Readonly<Record<RemovalCause, Fate>> = {
  expired: { state: 'expired', detail: 'Its retention ended before a worker had acknowledged it.' },
  reset: { state: 'skipped', detail: 'The group was set to a position after it.' },
  rejected: { state: 'skipped', detail: 'It has failed for good, and the group had no dead letters.' },
  moved: { state: 'skipped', detail: 'A move task has taken it to another queue.' },
}

export interface Fate {
  readonly state: (typeof FATES)[number]
  /** For people. */
  readonly detail: string
  readonly delivery_count?: number
  readonly holder?: string
  readonly locked_until?: number
  /** Only while the dead letter can be resent. */
  readonly deadletter_offset?: number
}

/** `maySeeLetters`: whether the caller may read the group's dead letters. */
export async function fateOf(
  context: QueueContext,
  target: QueueGroup,
  record: ConsumedRecord,
  maySeeLetters: boolean,
): Promise<Fate> {
  try {
    return await findFate(context, target, record, maySeeLetters)
  } catch (error) {
    if (!(error instanceof ServiceError || error instanceof ClientError)) throw error
    return { state: 'unknown', detail: error.message }
  }
}

async function findFate(context: QueueContext, target: QueueGroup, record: ConsumedRecord, maySeeLetters: boolean) {
  const { queue, group } = target
  const offset = Number(record.offset)
  const isCancelled = await cancelledTest(context, queue)
  if (isCancelled(record)) return fate('skipped', 'It was cancelled.')
  const deliveries = await groupState(context, target, record.partition)
  const { state, run } = deliveryOf(deliveries, offset)
  const count = run?.deliveryCount ?? 0
  if (state === 'locked' && run !== undefined) {
    const holder = (await holderNames(context, group.id))(run.memberId)
    const lock = { holder, locked_until: run.expiresAtMs, delivery_count: count }
    return fate('locked', `Held by ${holder}, on attempt ${count}.`, lock)
  }
  if (state === 'dying') return fate('dead_letter', 'Its dead letter is being written.', { delivery_count: count })
  const skipped = skipReason(group, record)
  if (skipped === 'other group') return fate('filtered', "It is another group's redriven dead letter.")
  if (skipped === 'labels') return fate('filtered', "Its labels do not match the group's rule.")
  if (state === 'waiting' && !group.isBroadcast) {
    const detail = count === 0 ? 'Not delivered yet.' : `It comes again; attempts so far: ${count}.`
    return fate('waiting', detail, { delivery_count: count })
  }
  const removals = decodeRemovals(deliveries.removals)
  const removed = removals?.ranges.find(({ firstOffset, lastOffset }) => firstOffset <= offset && offset <= lastOffset)
  if (removed !== undefined) return REMOVED[removed.cause]
  if (state !== 'acknowledged' && group.deadLetters !== null) {
    if (!maySeeLetters) return fate('unknown', "You may not search the group's dead letters for it.")
    const found = await amongDeadLetters(context, target, record)
    if (found !== null) return found
  }
  if (group.isBroadcast) return fate('unknown', 'Each subscriber of a broadcast group has a position of its own.')
  const unrecorded = fate('unknown', 'The group is done with it, but has no record of how it has ended.')
  if (removals !== undefined) {
    return offset < removals.knownOffset ? unrecorded : fate('acknowledged', 'A worker has acknowledged it.')
  }
  // An ordinary consumer group and a leader on release 0.5 keep no removals.
  const mayHaveExpired = context.services.host.clock.now() - Number(record.timestamp) >= settingsOf(queue).retentionMs
  return mayHaveExpired ? unrecorded : fate('acknowledged', 'Acknowledged, unless a reset has skipped it.')
}

/** null if the message has certainly not become a dead letter. */
async function amongDeadLetters(context: QueueContext, target: QueueGroup, record: ConsumedRecord) {
  const letters = deadLettersOf(context, target)
  const position = { partition: record.partition, offset: Number(record.offset) }
  const found = await findDeadLetters(context, letters.groupId, [position], Number(record.timestamp))
  const [letter] = found.letters
  if (letter === undefined) {
    return found.isComplete ? null : fate('unknown', 'There are too many dead letters to search them all for it.')
  }
  const { cause, delivery_count: count, offset } = letter
  const history = `Cause: ${cause}, on attempt ${count}.`
  return isOpen(deliveryOf(await shareState(context, letters, 0), offset))
    ? fate('dead_letter', history, { delivery_count: count, deadletter_offset: offset })
    : fate('dead_letter', `${history} Since redriven as a new message, or discarded.`, { delivery_count: count })
}

const fate = (state: Fate['state'], detail: string, more: Partial<Fate> = {}): Fate => ({ state, detail, ...more })
