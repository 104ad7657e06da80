// Receives from a share group and acknowledges by handles. A queue's messages and a group's dead letters differ only in
// their subscription.

import type { ReceiveOptions } from '../../broker/delivery/sessionless/calls.ts'
import { type LeasedRecord, OUTCOME, type Subscription } from '../../broker/delivery/sessionless/calls.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { owningGroup } from '../../protocol/subscribers.ts'
import { unavailable } from '../errors.ts'
import { DMS_ERROR } from '../http/failure.ts'
import type { QueueGroup } from './access.ts'
import { type QueueContext, topicImage } from './context.ts'
import { topicOf } from './definition.ts'
import { badRequest, kafkaFailure, QUEUE_ERROR } from './errors.ts'
import { decodeHandle, HANDLE_KEY } from './handles.ts'

/** Of the messages in one request, and in one response. */
export const MAX_PAYLOAD_SIZE = 512 * 1024

export function messagesOf(context: QueueContext, { queue, group }: QueueGroup): Subscription {
  return { groupId: group.id, topicId: topicImage(context, topicOf(queue)).id }
}

export function deadLettersOf(context: QueueContext, { group }: QueueGroup): Subscription {
  if (group.deadLetters === null) {
    throw badRequest(DMS_ERROR.invalidField, 'The queue has no dead letters, because its redrive_policy is disable.')
  }
  return { groupId: group.deadLetters, topicId: topicImage(context, group.deadLetters).id }
}

/** `authorize` runs again after the wait, because the group may have been deleted or the right or token revoked. */
export async function receive(
  { services: { leases } }: QueueContext,
  subscription: Subscription,
  options: Omit<ReceiveOptions, 'maxPayloadSize'>,
  authorize: () => Promise<unknown>,
): Promise<readonly LeasedRecord[]> {
  const { errorCode, records } = await leases.receive(subscription, { ...options, maxPayloadSize: MAX_PAYLOAD_SIZE })
  try {
    await authorize()
  } catch (error) {
    await leases.giveBack(subscription, records)
    throw error
  }
  if (records.length > 0 || errorCode === ErrorCode.NONE) return records
  if (errorCode === ErrorCode.GROUP_MAX_SIZE_REACHED) {
    throw badRequest(QUEUE_ERROR.consumeFailed, 'The broadcast group has its maximum number of subscribers.')
  }
  throw kafkaFailure('Messages cannot be read', errorCode)
}

export interface Acknowledgement {
  readonly handler: string
  readonly status: string
}

/** Resolves to the number of leading entries that are confirmed. A bad first entry is an error and changes nothing. */
export async function acknowledge(context: QueueContext, expected: Subscription, entries: readonly Acknowledgement[]) {
  const keys = context.signingKeys.accepted(HANDLE_KEY)
  const handles = entries.map(({ handler }) => keys.flatMap(({ key }) => decodeHandle(key, handler) ?? [])[0] ?? null)
  const first = handles[0]
  if (first == null) throw invalidHandle()
  const { subscription } = first
  if (subscription.topicId !== expected.topicId || owningGroup(subscription.groupId) !== expected.groupId) {
    throw badRequest(QUEUE_ERROR.foreignHandle, 'The handler belongs to another queue or consumer group.')
  }
  const leases = handles.map((handle, at) => {
    const { groupId, topicId } = handle?.subscription ?? {}
    const isOwn = handle !== null && groupId === subscription.groupId && topicId === subscription.topicId
    // No state has the epoch -1, so the leader treats a forged or foreign handle like an expired one.
    const lease = isOwn ? handle.lease : { ...first.lease, offset: -1, stateEpoch: -1 }
    return { ...lease, isSuccess: entries[at]!.status === 'success' }
  })
  const outcomes = await context.services.leases.acknowledge(subscription, leases)
  if (outcomes[0] === OUTCOME.INVALID) throw invalidHandle()
  if (outcomes[0] === OUTCOME.UNAVAILABLE) {
    throw unavailable('The acknowledgement may not be stored. If it is not, the messages are delivered again.')
  }
  const stop = outcomes.findIndex((outcome) => outcome !== OUTCOME.CONFIRMED)
  return stop < 0 ? entries.length : stop
}

const invalidHandle = () =>
  badRequest(QUEUE_ERROR.invalidHandle, 'The handler is unknown, has expired or has been acknowledged already.')
