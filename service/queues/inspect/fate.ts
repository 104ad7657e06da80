// What has become of one message in a group. The delivery state forgets how a message was completed, so an
// acknowledgement is what remains after the group's label rule, its removals and a search of its dead letters.
// A result or a dead letter counts only if no reset has brought the message back since.

import { ClientError } from '../../../client/errors.ts'
import type { ConsumedRecord } from '../../../client/records/record.ts'
import { RESETS_HEADER } from '../../../protocol/records/queue-headers.ts'
import {
  decodeRemovals,
  isResetSince,
  MAX_RESET_COUNT,
  type RemovalCause,
  type Removals,
} from '../../../protocol/share-removals.ts'
import { ServiceError } from '../../errors.ts'
import type { QueueGroup } from '../access.ts'
import { cancelledTest } from '../cancel.ts'
import type { QueueContext } from '../context.ts'
import { findDeadLetters } from '../dead-letter-search.ts'
import { deadLettersOf } from '../delivery.ts'
import {
  CANCELLED,
  DONE,
  type JobState,
  type JobStatus,
  letterStatus,
  openStatus,
  unknownStatus,
} from '../jobs/states.ts'
import { headerText, originOf } from '../message-format.ts'
import { lettersExpiredUntilMs } from '../reconcile/resources.ts'
import { expiryMsOf } from '../settings.ts'
import { type Delivery, deliveryOf, groupState, isOpen, runAt, shareState, skipReason } from './delivery-state.ts'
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

const FATE_OF: Readonly<Record<JobState, (typeof FATES)[number]>> = {
  delayed: 'waiting',
  waiting: 'waiting',
  running: 'locked',
  retrying: 'waiting',
  done: 'acknowledged',
  cancelled: 'skipped',
  expired: 'expired',
  dead: 'dead_letter',
  skipped: 'skipped',
  unknown: 'unknown',
}

const REMOVED: Readonly<Record<Exclude<RemovalCause, 'unknown'>, JobStatus>> = {
  expired: { state: 'expired', detail: 'Its retention ended before a worker had acknowledged it.' },
  reset: { state: 'skipped', detail: 'The group was set to a position after it.' },
  rejected: { state: 'dead', detail: 'It has failed for good, and the group had no dead letters.' },
  moved: { state: 'skipped', detail: 'A move task has taken it to another queue.' },
}

const FILTERED: Readonly<Record<'other group' | 'labels', JobStatus>> = {
  'other group': { state: 'skipped', detail: "It is another group's redriven dead letter." },
  labels: { state: 'skipped', detail: "Its labels do not match the group's rule." },
}

export const LETTERS_CUT_SHORT = unknownStatus('There are too many dead letters to search them all for it.')

const UNRECORDED = unknownStatus('The group is done with it, but has no record of how it has ended.')

const isFiltered = (status: JobStatus): boolean => Object.values(FILTERED).includes(status)

/** The result of a search for one record's dead letter; null if the caller may not read the dead letters. */
export type Letters = { readonly letter: ConsumedRecord | undefined; readonly isComplete: boolean } | null

interface Evidence {
  /** With `isFresh`, the result must not be older than this call. */
  isCancelled(isFresh: boolean): Promise<boolean>
  findLetter(isWanted: (letter: ConsumedRecord) => boolean): Promise<Letters>
  findResult?(): Promise<{ readonly status: JobStatus; readonly resetCount: number } | undefined>
}

/** The record's status under the names of fates. `maySeeLetters`: the caller may read the group's dead letters. */
export async function fateOf(
  context: QueueContext,
  target: QueueGroup,
  record: ConsumedRecord,
  maySeeLetters: boolean,
) {
  const findLetter: Evidence['findLetter'] = async (isWanted) => {
    if (!maySeeLetters) return null
    const position = { partition: record.partition, offset: Number(record.offset) }
    const topic = deadLettersOf(context, target).groupId
    const sinceMs = Number(record.timestamp)
    const { letters, isComplete } = await findDeadLetters(context, topic, [position], sinceMs, isWanted)
    return { letter: letters[0], isComplete }
  }
  const isCancelled = async () => (await cancelledTest(context, target.queue))(record)
  try {
    return asFate(await statusOfRecord(context, target, record, { isCancelled, findLetter }))
  } catch (error) {
    if (!(error instanceof ServiceError || error instanceof ClientError)) throw error
    return asFate(unknownStatus(error.message))
  }
}

function asFate(status: JobStatus) {
  const { state, detail, attempts, holder, next_at, deadletter_offset } = status
  let fate = status === REMOVED.rejected ? 'skipped' : FATE_OF[state]
  if (isFiltered(status)) fate = 'filtered'
  const lockedUntil = state === 'running' ? next_at : undefined
  return { state: fate, detail, holder, locked_until: lockedUntil, delivery_count: attempts, deadletter_offset }
}

/** Throws ServiceError or ClientError. */
export async function statusOfRecord(
  context: QueueContext,
  target: QueueGroup,
  record: ConsumedRecord,
  { isCancelled, findLetter, findResult }: Evidence,
): Promise<JobStatus> {
  const { group } = target
  const offset = Number(record.offset)
  const deliveries = await groupState(context, target, record.partition, runAt(offset))
  const { state, run } = deliveryOf(deliveries, offset)
  // A cancellation completes a record too, so it is looked for after the delivery state has been read.
  if (await isCancelled(state === 'completed')) return CANCELLED
  const progress = deliveries.progress || undefined
  if (state === 'locked') return { ...openStatus(run, await holderNames(context, group.id)), progress }
  if (state === 'becoming-dead-letter') {
    const history = { attempts: run!.deliveryCount, last_error: run!.reason || undefined }
    return { state: 'dead', detail: 'Its dead letter is being written.', ...history }
  }
  const skipped = skipReason(group, record)
  if (skipped !== null) return FILTERED[skipped]
  if (state === 'waiting' && !group.isBroadcast) return openStatus(run, String)
  const removals = decodeRemovals(deliveries.removals)
  const status = await endOf(context, target, record, { state, removals, findLetter })
  // A job's end is stored a moment after its result, and a reset in between takes the job for skipped.
  const mayHaveResult = status.state === 'done' || status.state === 'unknown' || status === REMOVED.reset
  const result = mayHaveResult && deliveries.hasResults ? await findResult?.() : undefined
  return result === undefined || isResetSince(removals, offset, result.resetCount) ? status : result.status
}

interface Ended extends Pick<Evidence, 'findLetter'>, Pick<Delivery, 'state'> {
  readonly removals: Removals | undefined
}

/** How a record has ended, as far as that is known without its result. */
async function endOf(
  context: QueueContext,
  target: QueueGroup,
  record: ConsumedRecord,
  { state, removals, findLetter }: Ended,
): Promise<JobStatus> {
  const { queue, group } = target
  const offset = Number(record.offset)
  const removed = removals?.ranges.find(({ firstOffset, lastOffset }) => firstOffset <= offset && offset <= lastOffset)
  if (removed !== undefined && removed.cause !== 'unknown') return REMOVED[removed.cause]
  const [nowMs, appendedAtMs] = [context.services.host.clock.now(), Number(record.timestamp)]
  if (state !== 'acknowledged' && group.deadLetters !== null) {
    const found = await findLetter((letter) => isOfLastRun(letter, offset, removals))
    if (found === null) return unknownStatus("You may not search the group's dead letters for it.")
    if (found.letter !== undefined) return await statusOfLetter(context, target, found.letter)
    if (!found.isComplete) return LETTERS_CUT_SHORT
    // Logs are deleted in segments, so a dead letter can go before its original.
    if (appendedAtMs <= lettersExpiredUntilMs(queue, nowMs)) return UNRECORDED
  }
  if (group.isBroadcast) return unknownStatus('Each subscriber of a broadcast group has a position of its own.')
  if (removals !== undefined) return removed || offset < removals.knownOffset ? UNRECORDED : DONE
  // An ordinary consumer group keeps no removals.
  const mayHaveExpired = nowMs - appendedAtMs >= expiryMsOf(queue)
  return mayHaveExpired ? UNRECORDED : { state: 'done', detail: 'Acknowledged, unless a reset has skipped it.' }
}

/** A letter of release 0.7 has no count of resets. */
const isOfLastRun = ({ headers }: ConsumedRecord, offset: number, removals: Removals | undefined): boolean =>
  !isResetSince(removals, offset, Number(headerText(headers, RESETS_HEADER) ?? MAX_RESET_COUNT))

/** The status of a job whose record has been deleted, by its last dead letter. */
export async function statusWithoutRecord(context: QueueContext, target: QueueGroup, letter: ConsumedRecord) {
  const { partition, message_offset: offset } = originOf(letter)
  const removals = partition < 0 ? undefined : decodeRemovals((await groupState(context, target, partition)).removals)
  return isOfLastRun(letter, offset, removals) ? await statusOfLetter(context, target, letter) : UNRECORDED
}

async function statusOfLetter(context: QueueContext, target: QueueGroup, letter: ConsumedRecord) {
  const offset = Number(letter.offset)
  const deliveries = await shareState(context, deadLettersOf(context, target), 0, runAt(offset))
  return letterStatus(letter, isOpen(deliveryOf(deliveries, offset)) ? offset : null)
}

/**
 * Whether a cancellation can succeed for a job with these states in its groups (broker/delivery/cancel). Other groups
 * may be done with a job that was redriven, because they do not get its copy.
 */
export function isCancellable(statuses: readonly JobStatus[], isRedriven: boolean): boolean {
  const states = statuses.filter((status) => !isFiltered(status)).map(({ state }) => state)
  const mayWait = (state: JobState) => ['delayed', 'waiting', 'retrying', 'unknown'].includes(state)
  return isRedriven ? states.some(mayWait) && !states.includes('running') : states.every(mayWait)
}
