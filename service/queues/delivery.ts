// Receives from a share group. A queue's messages and a group's dead letters differ only in their subscription.

import { messageIdOf } from '../../broker/api/service-port.ts'
import type { LockedRecord, ReceiveOptions, Subscription } from '../../broker/delivery/sessionless/calls.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { MAX_LOCK_DURATION_MS } from '../../protocol/share-record-state.ts'
import { MAX_SUBSCRIBER_NAME_LENGTH, subscriberId } from '../../protocol/subscribers.ts'
import type { ProjectCaller } from '../caller.ts'
import { CommonError } from '../errors.ts'
import type { GroupIds, QueueGroup } from './access.ts'
import { type QueueContext, topicImage } from './context.ts'
import { type Group, type LabelRule, type Queue, topicOf } from './definition.ts'
import { kafkaFailure, QueueError } from './errors.ts'
import { encodeSharingHandles, HANDLE_KEY } from './handles.ts'
import { useLabelRule } from './labels.ts'
import { settingsOf } from './settings.ts'

/** Of the messages in one request, and in one response. */
export const MAX_PAYLOAD_SIZE = 512 * 1024

export function messagesOf(context: QueueContext, { queue, group }: QueueGroup): Subscription {
  return { groupId: group.id, topicId: topicImage(context, topicOf(queue)).id }
}

export function deadLettersOf(context: QueueContext, { group }: QueueGroup): Subscription {
  if (group.deadLetters === null) throw new QueueError('dead-letters-disabled')
  return { groupId: group.deadLetters, topicId: topicImage(context, group.deadLetters).id }
}

export interface Poll
  extends Pick<ReceiveOptions, 'maxRecords' | 'signal' | 'keepsExpiredLastAttempt' | 'confirmsStarts'> {
  /** Both are the queue's settings by default. */
  readonly waitMs?: number | undefined
  readonly lockDurationMs?: number | undefined
  readonly maxPayloadSize?: number
  /** Resolves to true if the client has left before the response was sent. Its messages are then given back. */
  readonly isResponseLost?: () => Promise<boolean>
}

export interface Selection {
  readonly labelRule: LabelRule
  /** Not even a group that waits for the rule of its first receive gets labels from this one. */
  readonly keepsLabels?: boolean | undefined
  /** A broadcast group needs it, and others ignore it. */
  readonly subscriber?: string | undefined
}

export interface Received {
  readonly record: LockedRecord
  readonly id: string
  /** Acknowledges the message at any node. */
  readonly handle: string
  /** The receiver has offered to confirm the job's start, and a rate limit waits for that. */
  readonly awaitsStart: boolean
}

/** Locks messages, and waits for them if there are none. */
export async function receive(
  context: QueueContext,
  caller: ProjectCaller,
  ids: GroupIds,
  poll: Poll,
  { labelRule, keepsLabels, subscriber }: Selection,
): Promise<Received[]> {
  const found = await context.access.group(caller.confirm(), 'ConsumeMessages', ids)
  const groupId = receiverId(found.group, subscriber)
  await useLabelRule(context, found, labelRule, keepsLabels)
  const { rate, key_rate: keyRate } = found.group.limits ?? {}
  const options = optionsOf(found.queue, poll)
  options.confirmsStarts &&= (rate ?? keyRate) !== undefined
  return lock(context, caller, { ...messagesOf(context, found), groupId }, options)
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

function optionsOf(queue: Queue, poll: Poll) {
  const settings = settingsOf(queue)
  const { waitMs = settings.waitMs, lockDurationMs = settings.lockDurationMs, maxPayloadSize = MAX_PAYLOAD_SIZE } = poll
  checkDuration('A lock', lockDurationMs, MAX_LOCK_DURATION_MS)
  return { ...poll, waitMs, lockDurationMs, maxPayloadSize }
}

export function checkDuration(what: string, durationMs: number | undefined, maxMs: number): void {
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
  { services: { sessionless, metadata }, signingKeys }: QueueContext,
  caller: ProjectCaller,
  subscription: Subscription,
  poll: ReceiveOptions & Poll,
): Promise<Received[]> {
  const options = { ...poll, holder: `${caller.user.name} at ${caller.clientHost}` }
  const { errorCode, records } = await sessionless.receive(subscription, options)
  try {
    caller.confirm()
  } catch (error) {
    await sessionless.giveBack(subscription, records)
    throw error
  }
  if (records.length > 0) {
    void poll.isResponseLost?.().then((isLost) => (isLost ? sessionless.giveBack(subscription, records) : undefined))
  }
  if (records.length > 0 || errorCode === ErrorCode.NONE) {
    const key = signingKeys.signing(HANDLE_KEY)
    const handles = encodeSharingHandles(key, subscription, records, poll.lockDurationMs)
    const topic = metadata.image.topics.byId(subscription.topicId)?.name ?? ''
    const awaitsStart = poll.confirmsStarts === true
    return records.map((record, at) => ({ record, id: messageIdOf(topic, record), handle: handles[at]!, awaitsStart }))
  }
  if (errorCode === ErrorCode.GROUP_MAX_SIZE_REACHED) throw new QueueError('too-many-subscribers')
  throw kafkaFailure('Messages cannot be read', errorCode)
}
