// Receives from a share group and acknowledges by handles. A queue's messages and a group's dead letters differ only in
// their subscription.

import {
  type LockedRecord,
  OUTCOME,
  type ReceiveOptions,
  type Subscription,
} from '../../broker/delivery/sessionless/calls.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { MAX_SUBSCRIBER_NAME_LENGTH, owningGroup, subscriberId } from '../../protocol/subscribers.ts'
import type { ProjectCaller } from '../caller.ts'
import { unavailable } from '../errors.ts'
import type { GroupIds, QueueGroup } from './access.ts'
import { type QueueContext, topicImage } from './context.ts'
import { type Group, type LabelRule, topicOf } from './definition.ts'
import { kafkaFailure, QueueError } from './errors.ts'
import { decodeHandle, encodeHandle, HANDLE_KEY } from './handles.ts'
import { useLabelRule } from './labels.ts'

/** Of the messages in one request, and in one response. */
export const MAX_PAYLOAD_SIZE = 512 * 1024

export function messagesOf(context: QueueContext, { queue, group }: QueueGroup): Subscription {
  return { groupId: group.id, topicId: topicImage(context, topicOf(queue)).id }
}

export function deadLettersOf(context: QueueContext, { group }: QueueGroup): Subscription {
  if (group.deadLetters === null) throw new QueueError('dead-letters-disabled')
  return { groupId: group.deadLetters, topicId: topicImage(context, group.deadLetters).id }
}

export type Poll = Omit<ReceiveOptions, 'maxPayloadSize' | 'holder'>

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
  const authorize = async () => context.access.group(caller.confirm(), 'ConsumeMessages', ids)
  const found = await authorize()
  const groupId = receiverId(found.group, subscriber)
  await useLabelRule(context, found, labelRule)
  return lock(context, caller, { ...messagesOf(context, found), groupId }, poll, authorize)
}

export async function receiveDeadLetters(
  context: QueueContext,
  caller: ProjectCaller,
  ids: GroupIds,
  poll: Poll,
): Promise<Received[]> {
  const authorize = async () => context.access.group(caller.confirm(), 'ConsumeDeadLetters', ids)
  const found = await authorize()
  await context.access.whenReady(found.queue, found.group)
  return lock(context, caller, deadLettersOf(context, found), poll, authorize)
}

function receiverId({ id, isBroadcast }: Group, subscriber: string | undefined): string {
  if (!isBroadcast) return id
  if (subscriber === undefined || Buffer.byteLength(subscriber) > MAX_SUBSCRIBER_NAME_LENGTH) {
    throw new QueueError('subscriber-name')
  }
  return subscriberId(id, subscriber)
}

/** `authorize` runs again after the wait, because the group may have been deleted or the right or token revoked. */
async function lock(
  { services: { sessionless }, signingKeys }: QueueContext,
  { user, clientHost }: ProjectCaller,
  subscription: Subscription,
  poll: Poll,
  authorize: () => Promise<unknown>,
): Promise<Received[]> {
  const options = { ...poll, holder: `${user.name} at ${clientHost}`, maxPayloadSize: MAX_PAYLOAD_SIZE }
  const { errorCode, records } = await sessionless.receive(subscription, options)
  try {
    await authorize()
  } catch (error) {
    await sessionless.giveBack(subscription, records)
    throw error
  }
  if (records.length > 0 || errorCode === ErrorCode.NONE) {
    return records.map((record) => ({
      record,
      handle: encodeHandle(signingKeys.signing(HANDLE_KEY), subscription, record),
    }))
  }
  if (errorCode === ErrorCode.GROUP_MAX_SIZE_REACHED) throw new QueueError('too-many-subscribers')
  throw kafkaFailure('Messages cannot be read', errorCode)
}

export interface Acknowledgement {
  readonly handle: string
  /** false: the attempt has failed. */
  readonly isSuccess: boolean
}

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
  const keys = context.signingKeys.accepted(HANDLE_KEY)
  const handles = entries.map(({ handle }) => keys.flatMap(({ key }) => decodeHandle(key, handle) ?? [])[0] ?? null)
  const first = handles[0]
  if (first == null) throw new QueueError('invalid-handle')
  const { subscription } = first
  if (subscription.topicId !== expected.topicId || owningGroup(subscription.groupId) !== expected.groupId) {
    throw new QueueError('foreign-handle')
  }
  const locks = handles.map((handle, at) => {
    const { groupId, topicId } = handle?.subscription ?? {}
    const isOwn = handle !== null && groupId === subscription.groupId && topicId === subscription.topicId
    // No state has the epoch -1, so the leader treats a forged or foreign handle like an expired one.
    const lock = isOwn ? handle.lock : { ...first.lock, offset: -1, stateEpoch: -1 }
    return { ...lock, isSuccess: entries[at]!.isSuccess }
  })
  const outcomes = await context.services.sessionless.acknowledge(subscription, locks)
  if (outcomes[0] === OUTCOME.INVALID) throw new QueueError('invalid-handle')
  if (outcomes[0] === OUTCOME.UNAVAILABLE) {
    throw unavailable('The acknowledgement may not be stored. If it is not, the messages are delivered again.')
  }
  const stop = outcomes.findIndex((outcome) => outcome !== OUTCOME.CONFIRMED)
  return stop < 0 ? entries.length : stop
}
