// Ends or renews the locks of a group's messages or dead letters, by their handles.

import { encodeResult, type JobResult } from '../../broker/api/service-port.ts'
import { OUTCOME, type Settlement, type Subscription } from '../../broker/delivery/sessionless/calls.ts'
import { MAX_RETRY_DELAY_MS } from '../../protocol/records/queue-headers.ts'
import { MAX_LOCK_DURATION_MS } from '../../protocol/share-record-state.ts'
import { owningGroup } from '../../protocol/subscribers.ts'
import type { ProjectCaller } from '../caller.ts'
import { invalid, unavailable } from '../errors.ts'
import type { GroupIds, QueueGroup } from './access.ts'
import type { QueueContext } from './context.ts'
import { judgeLateDeletions } from './dead-letter-search.ts'
import type { Queue } from './definition.ts'
import { checkDuration, deadLettersOf, messagesOf } from './delivery.ts'
import { QueueError } from './errors.ts'
import { decodeHandles, HANDLE_KEY, type Handle } from './handles.ts'
import { outlastingRetention } from './postponements.ts'
import { admitReports, hasReport, withinQuota } from './results/admission.ts'
import { resultIndexOf } from './results/read.ts'
import { settingsOf } from './settings.ts'

/** In bytes. A longer reason is cut, because refusing it would lose the failure. */
export const MAX_REASON_SIZE = 1000

export type Acknowledgement = {
  readonly handle: string
  /** Unless the queue is FIFO, the handle stays valid when the message is received again. For `acknowledgeEach`. */
  readonly followsMessage?: boolean
  /** With `renew` and `release`: the job has not started, so a rate limit does not count it. */
  readonly isUnstarted?: boolean
} & (
  | { readonly status: 'success'; readonly result?: JobResult | undefined }
  /** Without `delayMs` the queue's back-off applies. */
  | { readonly status: 'fail'; readonly delayMs?: number | undefined; readonly reason?: string | undefined }
  /** The lock then ends after this time, by default that of the receive. The handle stays valid. */
  | { readonly status: 'renew'; readonly lockDurationMs?: number | undefined; readonly progress?: string | undefined }
  /** The message becomes a dead letter, whatever attempts it has left. */
  | { readonly status: 'reject'; readonly reason?: string | undefined }
  /** The message is available again, at once or after `delayMs`, and has not used an attempt. */
  | { readonly status: 'release'; readonly delayMs?: number | undefined }
)

/**
 * `not-in-flight`: the message was acknowledged or received again, or the group was reset. `invalid-handle`: the group
 * has not issued the handle. After `unavailable`, the entry may or may not have been applied. With `followsMessage`,
 * `not-in-flight` means that the message is gone, and `expired` that it is in the queue or may be a dead letter.
 */
export type AcknowledgementOutcome = 'done' | 'not-in-flight' | 'expired' | 'invalid-handle' | 'unavailable'

export interface Acknowledged {
  readonly confirmedCount: number
  /** The renewals, rejections and releases that are not confirmed, with their places in the request. */
  readonly unconfirmed: { readonly index: number; readonly outcome: AcknowledgementOutcome }[]
}

/** A request's entry, or null for one whose handle the group has not issued. */
type Resolved = { readonly groupId: string; readonly settlement: Settlement } | null

const isOrdered = ({ status }: Acknowledgement): boolean => status === 'success' || status === 'fail'

/**
 * Successes and failures apply in their order, and the successes before the first failure or bad handle among them are
 * confirmed. Every other entry stands for itself. It is an error if no entry applies.
 */
export async function acknowledge(
  context: QueueContext,
  caller: ProjectCaller,
  ids: GroupIds,
  action: 'AckMessages' | 'AckDeadLetters',
  entries: readonly Acknowledgement[],
): Promise<Acknowledged> {
  const found = await context.access.readyGroup(caller, action, ids)
  caller.confirm()
  const expected = action === 'AckMessages' ? messagesOf(context, found) : deadLettersOf(context, found)
  const refused = await refusedPostponements(context, found, entries)
  if (refused.length > 0) {
    throw invalid('The message would expire while it is postponed, and the queue has no dead letters to keep it.')
  }
  if (entries.some(({ status }) => status === 'reject')) {
    if (action === 'AckDeadLetters') throw invalid('A dead letter cannot be rejected.')
    if (found.queue.maxConsumeCount === null) throw new QueueError('dead-letters-disabled')
  }
  if (action === 'AckDeadLetters' && entries.some(hasReport)) throw invalid('A dead letter has no result or progress.')
  const refusal = await admitReports(context, found, entries)
  if (refusal !== null) throw invalid(refusal)
  const handles = handlesOf(context, entries)
  const resolved = resolve(found.queue, expected, handles, withinQuota(context, found.queue, entries))
  const places = [...entries.keys()]
  const single = places.filter((at) => !isOrdered(entries[at]!))
  const singleOutcomes =
    single.length === 0
      ? []
      : await settleEach(
          context,
          expected,
          single.map((at) => resolved[at]!),
        )
  const ordered = resolved.filter((_entry, at) => isOrdered(entries[at]!))
  const orderedOutcomes = await settleInOrder(context, expected, ordered, isOrdered(entries[0]!))
  if (orderedOutcomes[0] === OUTCOME.UNAVAILABLE) throw refusalOf(['unavailable'])
  const outcomes = [...singleOutcomes, ...orderedOutcomes.map(outcomeOf)]
  if (!outcomes.includes('done')) {
    throw resolved[0] === null && handles[0] !== null ? new QueueError('foreign-handle') : refusalOf(outcomes)
  }
  const stop = orderedOutcomes.findIndex((outcome) => outcome !== OUTCOME.CONFIRMED)
  const unconfirmed = singleOutcomes.flatMap((outcome, at) =>
    outcome === 'done' ? [] : { index: single[at]!, outcome },
  )
  return { confirmedCount: (stop < 0 ? ordered.length : stop) + single.length - unconfirmed.length, unconfirmed }
}

async function refusedPostponements(context: QueueContext, found: QueueGroup, entries: readonly Acknowledgement[]) {
  const asked = entries.flatMap((entry) =>
    entry.status === 'release' && entry.delayMs ? { entry, delayMs: entry.delayMs } : [],
  )
  if (asked.length === 0 || found.queue.maxConsumeCount !== null) return []
  const handles = handlesOf(
    context,
    asked.map(({ entry }) => entry),
  )
  const postponements = asked.flatMap((one, at) => {
    const handle = handles[at]
    return handle && isOf(messagesOf(context, found), handle) ? { ...one, handle } : []
  })
  const outlasting = await outlastingRetention(context, found.queue, postponements)
  return outlasting.map(({ entry }): Acknowledgement => entry)
}

function refusalOf(outcomes: readonly AcknowledgementOutcome[]): Error {
  if (outcomes.includes('unavailable')) {
    return unavailable('The acknowledgement may not be stored. If it is not, the messages are delivered again.')
  }
  return new QueueError('invalid-handle')
}

/** Resolves to an OUTCOME for each entry. */
function settleInOrder(
  { services }: QueueContext,
  expected: Subscription,
  entries: readonly Resolved[],
  needsValidFirst: boolean,
): Promise<number[]> {
  const valid = needsValidFirst ? entries[0] : entries.find((entry) => entry !== null)
  if (!valid) return Promise.resolve(entries.map(() => OUTCOME.INVALID))
  // No state has the epoch -1, so the leader treats a forged or foreign handle like an outdated one.
  const outdated = { ...valid.settlement, offset: -1, stateEpoch: -1 }
  const settlements = entries.map((entry) => (entry?.groupId === valid.groupId ? entry.settlement : outdated))
  return services.sessionless.acknowledge({ ...expected, groupId: valid.groupId }, settlements, needsValidFirst)
}

async function settleEach({ services }: QueueContext, expected: Subscription, entries: readonly Resolved[]) {
  const outcomes = entries.map((): AcknowledgementOutcome => 'invalid-handle')
  const valid = entries.flatMap((entry, at) => (entry === null ? [] : { ...entry, at }))
  // The subscribers of a broadcast group have a subscription each.
  const bySubscription = Map.groupBy(valid, ({ groupId }) => groupId)
  const calls = Array.from(bySubscription, async ([groupId, members]) => {
    const settlements = members.map(({ settlement }) => settlement)
    const results = await services.sessionless.acknowledgeEach({ ...expected, groupId }, settlements)
    for (const [index, { at }] of members.entries()) outcomes[at] = outcomeOf(results[index]!)
  })
  await Promise.all(calls)
  return outcomes
}

/** Applies entries for a group's messages so that none affects another, and resolves to the outcome of each. */
export async function acknowledgeEach(
  context: QueueContext,
  caller: ProjectCaller,
  ids: GroupIds,
  entries: readonly Acknowledgement[],
): Promise<AcknowledgementOutcome[]> {
  const found = await context.access.readyGroup(caller, 'AckMessages', ids)
  caller.confirm()
  const expected = messagesOf(context, found)
  const handles = handlesOf(context, entries)
  const outcomes = await settleEach(context, expected, resolve(found.queue, expected, handles, entries))
  const late = entries.flatMap(({ followsMessage, status }, at) =>
    outcomes[at] === 'not-in-flight' && followsMessage && status === 'success' ? at : [],
  )
  if (late.length > 0 && found.group.deadLetters !== null) {
    const lateHandles = late.map((at) => handles[at]!)
    const judged = await judgeLateDeletions(context, found.group.deadLetters, lateHandles)
    for (const [index, at] of late.entries()) outcomes[at] = judged[index]!
  }
  return outcomes
}

/**
 * `no-dead-letters` refuses a rejection or a postponement, and `no-results` an entry with a result or progress. The
 * message is then still locked.
 */
export type RepeatableOutcome = AcknowledgementOutcome | 'no-dead-letters' | 'no-results'

/**
 * As `acknowledgeEach`, for a worker that repeats an entry whose response was lost. A success is `done` whenever its
 * message is done, whichever attempt or worker has achieved that.
 */
export async function acknowledgeRepeatably(
  context: QueueContext,
  caller: ProjectCaller,
  ids: GroupIds,
  entries: readonly Acknowledgement[],
): Promise<RepeatableOutcome[]> {
  const found = await context.access.readyGroup(caller, 'AckMessages', ids)
  const refused = await refusedPostponements(context, found, entries)
  const isRefused = (entry: Acknowledgement) =>
    refused.includes(entry) || (entry.status === 'reject' && found.queue.maxConsumeCount === null)
  const refusesReports = (await admitReports(context, found, entries)) !== null
  const allowed = entries
    .filter((entry) => !isRefused(entry) && !(refusesReports && hasReport(entry)))
    .map((entry) =>
      entry.status === 'success'
        ? { handle: entry.handle, status: entry.status, result: entry.result, followsMessage: true }
        : entry,
    )
  const outcomes = (await acknowledgeEach(context, caller, ids, withinQuota(context, found.queue, allowed))).values()
  return entries.map((entry) => {
    if (isRefused(entry)) return 'no-dead-letters'
    if (refusesReports && hasReport(entry)) return 'no-results'
    const outcome = outcomes.next().value!
    return outcome === 'not-in-flight' && entry.status === 'success' ? 'done' : outcome
  })
}

function handlesOf({ signingKeys }: QueueContext, entries: readonly Acknowledgement[]): (Handle | null)[] {
  const keys = signingKeys.accepted(HANDLE_KEY).map(({ key }) => key)
  return decodeHandles(
    keys,
    entries.map(({ handle }) => handle),
  )
}

function resolve(
  queue: Queue,
  expected: Subscription,
  handles: readonly (Handle | null)[],
  entries: readonly Acknowledgement[],
): Resolved[] {
  return handles.map((handle, at) =>
    handle !== null && isOf(expected, handle)
      ? { groupId: handle.subscription.groupId, settlement: settlementOf(queue, handle, entries[at]!) }
      : null,
  )
}

function isOf(expected: Subscription, { subscription }: Handle): boolean {
  return subscription.topicId === expected.topicId && owningGroup(subscription.groupId) === expected.groupId
}

function settlementOf(queue: Queue, { lock, lockDurationMs }: Handle, entry: Acknowledgement): Settlement {
  const followsRecord = entry.followsMessage
  switch (entry.status) {
    case 'success': {
      if (entry.result !== undefined) {
        const result = { result: encodeResult(entry.result), resultIndex: resultIndexOf(queue, lock.partition) }
        return { ...lock, ...result, followsRecord, status: 'success' }
      }
      // Spreading the lock would cost several times as much, for each message.
      const { partition, offset, memberId, stateEpoch, leaderEpoch, expiresAtMs } = lock
      return { partition, offset, memberId, stateEpoch, leaderEpoch, expiresAtMs, followsRecord, status: 'success' }
    }
    case 'renew': {
      const renewalMs = entry.lockDurationMs ?? lockDurationMs ?? settingsOf(queue).lockDurationMs
      checkDuration('A lock', renewalMs, MAX_LOCK_DURATION_MS)
      return {
        ...lock,
        followsRecord,
        isUnstarted: entry.isUnstarted,
        status: 'renew',
        renewalMs,
        progress: entry.progress,
      }
    }
    case 'release':
      checkDuration('A postponement', entry.delayMs, MAX_RETRY_DELAY_MS)
      return { ...lock, followsRecord, isUnstarted: entry.isUnstarted, status: 'release', delayMs: entry.delayMs }
    case 'reject':
      return { ...lock, followsRecord, status: 'reject', reason: cutReason(entry.reason ?? '') }
    case 'fail':
      checkDuration('A retry delay', entry.delayMs, MAX_RETRY_DELAY_MS)
      return { ...lock, followsRecord, status: 'fail', delayMs: entry.delayMs, reason: cutReason(entry.reason ?? '') }
  }
}

/** Cuts between characters, and marks the cut. */
function cutReason(reason: string): string {
  if (Buffer.byteLength(reason) <= MAX_REASON_SIZE) return reason.toWellFormed()
  const { read } = new TextEncoder().encodeInto(reason, new Uint8Array(MAX_REASON_SIZE - Buffer.byteLength('…')))
  return `${reason.slice(0, read).toWellFormed()}…`
}

function outcomeOf(outcome: number): AcknowledgementOutcome {
  if (outcome === OUTCOME.UNAVAILABLE) return 'unavailable'
  if (outcome === OUTCOME.EXPIRED) return 'expired'
  return outcome === OUTCOME.INVALID ? 'not-in-flight' : 'done'
}
