// What has become of one message in a group. The delivery state forgets how a message was completed, so that is
// inferred: from the group's label rule, and from a search of its dead letters.

import { ClientError } from '../../../client/errors.ts'
import type { ConsumedRecord } from '../../../client/records/record.ts'
import { ServiceError } from '../../errors.ts'
import type { QueueGroup } from '../access.ts'
import type { QueueContext } from '../context.ts'
import { findDeadLetters } from '../dead-letter-search.ts'
import { deadLettersOf } from '../delivery.ts'
import { deliveryOf, groupState, isOpen, shareState, skipReason } from './delivery-state.ts'
import { holderNames } from './locks.ts'

export const FATES = ['waiting', 'locked', 'acknowledged', 'filtered', 'dead_letter', 'unknown'] as const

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
  const { group } = target
  const { state, run } = deliveryOf(await groupState(context, target, record.partition), Number(record.offset))
  const count = run?.deliveryCount ?? 0
  if (state === 'locked' && run !== undefined) {
    const holder = (await holderNames(context, group.id))(run.memberId)
    const lock = { holder, locked_until: run.expiresAtMs, delivery_count: count }
    return fate('locked', `Held by ${holder}, on attempt ${count}.`, lock)
  }
  if (state === 'dying') return fate('dead_letter', 'Its dead letter is being written.', { delivery_count: count })
  if (state === 'acknowledged') return fate('acknowledged', 'A worker has acknowledged it.')
  const skipped = skipReason(group, record)
  if (skipped === 'other group') return fate('filtered', "It is another group's redriven dead letter.")
  if (skipped === 'labels') return fate('filtered', "Its labels do not match the group's rule.")
  if (state === 'waiting' && !group.isBroadcast) {
    const detail = count === 0 ? 'Not delivered yet.' : `It comes again; attempts so far: ${count}.`
    return fate('waiting', detail, { delivery_count: count })
  }
  if (group.deadLetters !== null) {
    if (!maySeeLetters) return fate('unknown', "You may not search the group's dead letters for it.")
    const found = await amongDeadLetters(context, target, record)
    if (found !== null) return found
  }
  if (group.isBroadcast) return fate('unknown', 'Each subscriber of a broadcast group has a position of its own.')
  return fate('acknowledged', 'Acknowledged, unless a reset has skipped it.')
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
