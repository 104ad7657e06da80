// Receives from a share group and acknowledges by handles. A queue's messages and a group's dead letters differ only in
// their subscription.

import {
  type LockedRecord,
  OUTCOME,
  type ReceiveOptions,
  type Settlement,
  type Subscription,
} from '../../broker/delivery/sessionless/calls.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { MAX_DELAY_MS } from '../../protocol/records/queue-headers.ts'
import { MAX_LOCK_DURATION_MS } from '../../protocol/share-record-state.ts'
import { MAX_SUBSCRIBER_NAME_LENGTH, owningGroup, subscriberId } from '../../protocol/subscribers.ts'
import type { ProjectCaller } from '../caller.ts'
import { CommonError, unavailable } from '../errors.ts'
import type { GroupIds, QueueGroup } from './access.ts'
import { type QueueContext, topicImage } from './context.ts'
import { judgeLateDeletions } from './dead-letter-search.ts'
import { type Group, type LabelRule, type Queue, topicOf } from './definition.ts'
import { kafkaFailure, QueueError } from './errors.ts'
import { decodeHandle, encodeHandle, HANDLE_KEY, type Handle } from './handles.ts'
import { useLabelRule } from './labels.ts'
import { settingsOf } from './settings.ts'

/** Of the messages in one request, and in one response. */
export const MAX_PAYLOAD_SIZE = 512 * 1024
/** In bytes. A longer reason is cut, because refusing it would lose the failure. */
export const MAX_REASON_SIZE = 1000

export function messagesOf(context: QueueContext, { queue, group }: QueueGroup): Subscription {
  return { groupId: group.id, topicId: topicImage(context, topicOf(queue)).id }
}

export function deadLettersOf(context: QueueContext, { group }: QueueGroup): Subscription {
  if (group.deadLetters === null) throw new QueueError('dead-letters-disabled')
  return { groupId: group.deadLetters, topicId: topicImage(context, group.deadLetters).id }
}

export interface Poll extends Pick<ReceiveOptions, 'maxRecords' | 'signal' | 'mayOverrun'> {
  /** Both are the queue's settings by default. */
  readonly waitMs?: number | undefined
  readonly lockDurationMs?: number | undefined
  readonly maxPayloadSize?: number
}

export interface Selection {
  /** The first receive fixes the rule of the group. */
  readonly labelRule: LabelRule
  /** A broadcast group needs it, and others ignore it. */
  readonly subscriber?: string | undefined
}

export interface Received {
  readonly record: LockedRecord
  /** Acknowledges the message at any node. */
  readonly handle: string
}

/** Locks messages, and waits for them if there are none. */
export async function receive(
  context: QueueContext,
  caller: ProjectCaller,
  ids: GroupIds,
  poll: Poll,
  { labelRule, subscriber }: Selection,
): Promise<Received[]> {
  const found = await context.access.group(caller.confirm(), 'ConsumeMessages', ids)
  const groupId = receiverId(found.group, subscriber)
  await useLabelRule(context, found, labelRule)
  return lock(context, caller, { ...messagesOf(context, found), groupId }, optionsOf(found.queue, poll))
}

export async function receiveDeadLetters(
  context: QueueContext,
  caller: ProjectCaller,
  ids: GroupIds,
  poll: Poll,
): Promise<Received[]> {
  const found = await context.access.group(caller.confirm(), 'ConsumeDeadLetters', ids)
  await context.access.whenReady(found.queue, found.group)
  return lock(context, caller, deadLettersOf(context, found), optionsOf(found.queue, poll))
}

function optionsOf(queue: Queue, poll: Poll): ReceiveOptions {
  const settings = settingsOf(queue)
  const { waitMs = settings.waitMs, lockDurationMs = settings.lockDurationMs, maxPayloadSize = MAX_PAYLOAD_SIZE } = poll
  checkDuration('A lock', lockDurationMs, MAX_LOCK_DURATION_MS)
  return { ...poll, waitMs, lockDurationMs, maxPayloadSize }
}

function checkDuration(what: string, durationMs: number | undefined, maxMs: number): void {
  if (durationMs === undefined || (Number.isInteger(durationMs) && durationMs >= 0 && durationMs <= maxMs)) return
  throw new CommonError('invalid', `${what} must last from 0 to ${maxMs} ms.`)
}

function receiverId({ id, isBroadcast }: Group, subscriber: string | undefined): string {
  if (!isBroadcast) return id
  if (subscriber === undefined || Buffer.byteLength(subscriber) > MAX_SUBSCRIBER_NAME_LENGTH) {
    throw new QueueError('subscriber-name')
  }
  return subscriberId(id, subscriber)
}

/** The caller is confirmed after the wait, because the group may have been deleted or the right or token revoked. */
async function lock(
  { services: { sessionless }, signingKeys }: QueueContext,
  caller: ProjectCaller,
  subscription: Subscription,
  poll: ReceiveOptions,
): Promise<Received[]> {
  const options = { ...poll, holder: `${caller.user.name} at ${caller.clientHost}` }
  const { errorCode, records } = await sessionless.receive(subscription, options)
  try {
    caller.confirm()
  } catch (error) {
    await sessionless.giveBack(subscription, records)
    throw error
  }
  if (records.length > 0 || errorCode === ErrorCode.NONE) {
    const key = signingKeys.signing(HANDLE_KEY)
    return records.map((record) => ({
      record,
      handle: encodeHandle(key, subscription, record, poll.lockDurationMs),
    }))
  }
  if (errorCode === ErrorCode.GROUP_MAX_SIZE_REACHED) throw new QueueError('too-many-subscribers')
  throw kafkaFailure('Messages cannot be read', errorCode)
}

export type Acknowledgement = {
  readonly handle: string
  /** Unless the queue is FIFO, the handle stays valid when the message is received again. For `acknowledgeEach`. */
  readonly followsMessage?: boolean
} & (
  | { readonly status: 'success' }
  /** Without `delayMs` the queue's back-off applies. */
  | { readonly status: 'fail'; readonly delayMs?: number | undefined; readonly reason?: string | undefined }
  /** The lock then ends after this time, by default that of the receive. The handle stays valid. */
  | { readonly status: 'renew'; readonly lockDurationMs?: number | undefined }
)

/**
 * `not-in-flight`: the message was acknowledged or received again, or the group was reset. `invalid-handle`: the group
 * has not issued the handle. After `unavailable`, the entry may or may not have been applied. With `followsMessage`,
 * `not-in-flight` means that the message is gone, and `expired` that it is in the queue or may be a dead letter.
 */
export type AcknowledgementOutcome = 'done' | 'not-in-flight' | 'expired' | 'invalid-handle' | 'unavailable'

/** Resolves to the number of leading entries that are confirmed. A bad first entry is an error and changes nothing. */
export async function acknowledge(
  context: QueueContext,
  caller: ProjectCaller,
  ids: GroupIds,
  action: 'AckMessages' | 'AckDeadLetters',
  entries: readonly Acknowledgement[],
): Promise<number> {
  const found = await context.access.readyGroup(caller, action, ids)
  caller.confirm()
  const expected = action === 'AckMessages' ? messagesOf(context, found) : deadLettersOf(context, found)
  const handles = handlesOf(context, entries)
  const first = handles[0]
  if (first == null) throw new QueueError('invalid-handle')
  if (!isOf(expected, first)) throw new QueueError('foreign-handle')
  const { subscription } = first
  // No state has the epoch -1, so the leader treats a forged or foreign handle like an outdated one.
  const outdated = { ...first, lock: { ...first.lock, offset: -1, stateEpoch: -1 } }
  const settlements = handles.map((handle, at) => {
    const { groupId, topicId } = handle?.subscription ?? {}
    const isOwn = handle !== null && groupId === subscription.groupId && topicId === subscription.topicId
    return settlementOf(found.queue, isOwn ? handle : outdated, entries[at]!)
  })
  const outcomes = await context.services.sessionless.acknowledge(subscription, settlements)
  if (outcomes[0] === OUTCOME.INVALID) throw new QueueError('invalid-handle')
  if (outcomes[0] === OUTCOME.UNAVAILABLE) {
    throw unavailable('The acknowledgement may not be stored. If it is not, the messages are delivered again.')
  }
  const stop = outcomes.findIndex((outcome) => outcome !== OUTCOME.CONFIRMED)
  return stop < 0 ? entries.length : stop
}

/** Acknowledges a group's messages so that no entry affects another, and resolves to the outcome of each. */
export async function acknowledgeEach(
  context: QueueContext,
  caller: ProjectCaller,
  ids: GroupIds,
  entries: readonly Acknowledgement[],
): Promise<AcknowledgementOutcome[]> {
  const found = await context.access.readyGroup(caller, 'AckMessages', ids)
  caller.confirm()
  const expected = messagesOf(context, found)
  const valid: { at: number; groupId: string; settlement: Settlement }[] = []
  const handles = handlesOf(context, entries)
  for (const [at, handle] of handles.entries()) {
    if (handle === null || !isOf(expected, handle)) continue
    valid.push({
      at,
      groupId: handle.subscription.groupId,
      settlement: settlementOf(found.queue, handle, entries[at]!),
    })
  }
  const outcomes = entries.map((): AcknowledgementOutcome => 'invalid-handle')
  // The subscribers of a broadcast group have a subscription each.
  const bySubscription = Map.groupBy(valid, ({ groupId }) => groupId)
  const calls = Array.from(bySubscription, async ([groupId, members]) => {
    const settlements = members.map(({ settlement }) => settlement)
    const results = await context.services.sessionless.acknowledgeEach({ ...expected, groupId }, settlements)
    for (const [index, { at }] of members.entries()) outcomes[at] = outcomeOf(results[index]!)
  })
  await Promise.all(calls)
  const late = valid.filter(
    ({ at, settlement }) =>
      outcomes[at] === 'not-in-flight' && settlement.followsRecord && settlement.status === 'success',
  )
  if (late.length > 0 && found.group.deadLetters !== null) {
    const lateHandles = late.map(({ at }) => handles[at]!)
    const judged = await judgeLateDeletions(context, found.group.deadLetters, lateHandles)
    for (const [index, { at }] of late.entries()) outcomes[at] = judged[index]!
  }
  return outcomes
}

function handlesOf({ signingKeys }: QueueContext, entries: readonly Acknowledgement[]): (Handle | null)[] {
  const keys = signingKeys.accepted(HANDLE_KEY)
  return entries.map(({ handle }) =>
    keys.reduce<Handle | null>((found, { key }) => found ?? decodeHandle(key, handle), null),
  )
}

function isOf(expected: Subscription, { subscription }: Handle): boolean {
  return subscription.topicId === expected.topicId && owningGroup(subscription.groupId) === expected.groupId
}

function settlementOf(queue: Queue, { lock, lockDurationMs }: Handle, entry: Acknowledgement): Settlement {
  const followsRecord = entry.followsMessage
  switch (entry.status) {
    case 'success':
      return { ...lock, followsRecord, status: 'success' }
    case 'renew': {
      const renewalMs = entry.lockDurationMs ?? lockDurationMs ?? settingsOf(queue).lockDurationMs
      checkDuration('A lock', renewalMs, MAX_LOCK_DURATION_MS)
      return { ...lock, followsRecord, status: 'renew', renewalMs }
    }
    case 'fail':
      checkDuration('A retry delay', entry.delayMs, MAX_DELAY_MS)
      return { ...lock, followsRecord, status: 'fail', delayMs: entry.delayMs, reason: cutReason(entry.reason ?? '') }
  }
}

/** Cuts between characters. */
function cutReason(reason: string): string {
  const { read } = new TextEncoder().encodeInto(reason, new Uint8Array(MAX_REASON_SIZE))
  return reason.slice(0, read).toWellFormed()
}

function outcomeOf(outcome: number): AcknowledgementOutcome {
  if (outcome === OUTCOME.UNAVAILABLE) return 'unavailable'
  if (outcome === OUTCOME.EXPIRED) return 'expired'
  return outcome === OUTCOME.INVALID ? 'not-in-flight' : 'done'
}
