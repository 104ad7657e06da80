// Moves locked records into a queue. Resends, move tasks and dead letter queues all do it this way. This file makes the
// copies, and the records' leader stores each once (broker/delivery/share/dead-letters/outbox.ts).

import { messageIdOf, storedId } from '../../../broker/api/service-port.ts'
import { type LockedRecord, OUTCOME, type Subscription } from '../../../broker/delivery/sessionless/calls.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { PRIORITIES } from '../../../protocol/priorities.ts'
import { buildBatchWithin } from '../../../protocol/records/builder.ts'
import { contentSizeOf, editHeaders, encodeHeaders } from '../../../protocol/records/headers.ts'
import {
  DEAD_LETTER_HEADERS,
  ID_HEADER,
  ONLY_GROUP_HEADER,
  SENT_AT_HEADER,
} from '../../../protocol/records/queue-headers.ts'
import { cancelledTest } from '../cancel.ts'
import type { QueueNode } from '../context.ts'
import type { Queue } from '../definition.ts'
import { kafkaFailure } from '../errors.ts'
import { lastValue, originOf, textHeader } from '../message-format.ts'
import { Placement, priorityOf } from '../priorities.ts'
import { signedHeaders } from './signature.ts'
import { sentAtMsOf, sourceOf } from './source.ts'

export const MAX_RECORDS_PER_STEP = 500
/** A leader of release 0.8 locks the records that are chosen by offset whatever their sizes. */
export const MAX_CHOSEN_PER_STEP = 10
/** Records of this size together fit into one batch of any queue. */
const MAX_STEP_SIZE = 512 * 1024
/** Bounds the time and memory that go into compressing one record. */
const MAX_RECORD_SIZE = 24 * 1024 * 1024
/** Outlasts the attempts to reach a target. After a crash, a FIFO queue's locked records wait this long. */
export const LOCK_DURATION_MS = 25_000
const STEPS_PER_SECOND = 10

export interface Destination {
  readonly queue: Queue
  /** The only group that gets the records. null: all groups do. */
  readonly groupId: string | null
  /** With this, the records keep the headers that say where they became dead letters and why, and are signed. */
  readonly signingSecret?: string
}

export interface Transfer {
  readonly from: Subscription
  /** Is called before each append, and throws if the record may not be moved. */
  readonly destinationOf: (record: LockedRecord) => Destination
  readonly onMoved?: (count: number) => void
  /** Throws if the records behind this one may not overtake it. */
  readonly onTooLarge?: (record: LockedRecord) => void
}

/** `rate` is in records per second. */
export const stepSizeAt = (rate: number): number => Math.min(MAX_RECORDS_PER_STEP, Math.ceil(rate / STEPS_PER_SECOND))

export async function lockRecords(
  { services }: QueueNode,
  from: Subscription,
  poll: { readonly maxRecords: number; readonly waitMs: number; readonly signal?: AbortSignal },
): Promise<LockedRecord[]> {
  const options = { ...poll, maxPayloadSize: MAX_STEP_SIZE, lockDurationMs: LOCK_DURATION_MS }
  const { errorCode, records } = await services.sessionless.receive(from, { ...options, ignoresPause: true })
  if (errorCode !== ErrorCode.NONE) throw kafkaFailure('The messages cannot be read', errorCode)
  return records
}

/**
 * Resolves to the records that are too large for their destination, which are still locked. After a failure all records
 * that were not moved are unlocked, so that others need not wait for them.
 */
export async function transfer(node: QueueNode, how: Transfer, records: readonly LockedRecord[]) {
  let left = [...records]
  const tooLarge: LockedRecord[] = []
  let maxCount = left.length
  try {
    left = await withoutCancelled(node, how, left)
    // An append takes one priority, so mixed records would otherwise move one by one.
    if (left.length > 0 && how.destinationOf(left[0]!).queue.mode === 'NORMAL') left.sort(byPriority)
    while (left.length > 0) {
      const destination = how.destinationOf(left[0]!)
      const count = Math.min(maxCount, countForOneAppend(how, destination, left))
      if (await moveBatch(node, how.from, destination, left.slice(0, count))) {
        left.splice(0, count)
        how.onMoved?.(count)
      } else if (count > 1) maxCount = 1
      else {
        how.onTooLarge?.(left[0]!)
        tooLarge.push(...left.splice(0, 1))
      }
    }
  } catch (error) {
    await node.services.sessionless.giveBack(how.from, [...tooLarge, ...left])
    throw error
  }
  return tooLarge
}

const byPriority = (a: LockedRecord, b: LockedRecord): number =>
  PRIORITIES.indexOf(priorityOf(a)) - PRIORITIES.indexOf(priorityOf(b))

/** Acknowledges the dead letters that would return to a queue in which their message has been cancelled since. */
async function withoutCancelled(node: QueueNode, how: Transfer, records: readonly LockedRecord[]) {
  const tests = new Map<string, Awaited<ReturnType<typeof cancelledTest>>>()
  const cancelled: LockedRecord[] = []
  for (const record of records) {
    const { queue: known } = how.destinationOf(record)
    // A resend keeps the definition with which it began, and the first cancellation may have come since.
    const queue = node.store.get(known.id) ?? known
    if (!queue.hasCancellations || sourceOf(record)?.queueId !== queue.id) continue
    if (!tests.has(queue.id)) tests.set(queue.id, await cancelledTest(node, queue))
    const { partition, message_offset: offset } = originOf(record)
    if (tests.get(queue.id)!({ partition, offset })) cancelled.push(record)
  }
  if (cancelled.length > 0) await accept(node, how.from, cancelled)
  return records.filter((record) => !cancelled.includes(record))
}

export async function accept({ services }: QueueNode, from: Subscription, records: readonly LockedRecord[]) {
  const accepted = records.map((record) => ({ ...record, status: 'success' as const }))
  if ((await services.sessionless.acknowledge(from, accepted)).some((outcome) => outcome !== OUTCOME.CONFIRMED)) {
    throw kafkaFailure('The messages cannot be acknowledged', ErrorCode.COORDINATOR_NOT_AVAILABLE)
  }
}

/** The number of leading records of one partition and priority that fit into one batch for this destination. */
function countForOneAppend(how: Transfer, { queue, groupId }: Destination, records: readonly LockedRecord[]): number {
  let size = 0
  const end = records.findIndex((record, at) => {
    size += contentSizeOf(record)
    if (at === 0) return false
    if (size > MAX_STEP_SIZE || record.partition !== records[0]!.partition) return true
    if (priorityOf(record) !== priorityOf(records[0]!)) return true
    const other = how.destinationOf(record)
    return other.queue.id !== queue.id || other.groupId !== groupId
  })
  return end < 0 ? records.length : end
}

/** Resolves to true once the records are in the queue with all their headers, and to false if they are too large. */
async function moveBatch(node: QueueNode, from: Subscription, to: Destination, records: readonly LockedRecord[]) {
  if (contentSizeOf(records[0]!) > MAX_RECORD_SIZE) return false
  const { encryption, metadata, config, host, sessionless } = node.services
  const placement = new Placement(node, to.queue)
  const { topic } = placement
  const index = placement.partitionOf(priorityOf(records[0]!))
  const isOwnLetter = to.queue.groups.some(({ deadLetters }) => deadLetters === from.groupId)
  const source = metadata.image.topics.byId(from.topicId)?.name ?? ''
  if (!isOwnLetter) await encryption.inherit(source, topic.name, index)
  const copies = records.map((record) => copyOf(source, record, to))
  const { maxMessageBytes } = config.logConfigFor(topic.name)
  const batch = buildBatchWithin(maxMessageBytes, { records: copies, timestamp: host.clock.now() })
  if (batch.length > maxMessageBytes) return false
  const request = { ...from, partition: records[0]!.partition, locks: [...records], topic: topic.name, index, batch }
  const { errorCode, errorMessage } = await sessionless.move(request)
  if (errorCode === ErrorCode.NONE) return true
  if (errorCode === ErrorCode.MESSAGE_TOO_LARGE) return false
  throw kafkaFailure('The messages cannot be moved', errorCode, errorMessage)
}

function copyOf(topic: string, record: LockedRecord, { queue, groupId, signingSecret }: Destination) {
  const keepsOrigin = signingSecret !== undefined
  const { key, value, headers, encodedHeaders } = record
  const added = groupId === null ? [] : [textHeader(ONLY_GROUP_HEADER, groupId)]
  if (storedId(headers) === undefined) added.push(textHeader(ID_HEADER, messageIdOf(topic, record)))
  if (keepsOrigin && lastValue(headers, SENT_AT_HEADER) === undefined) {
    added.push(textHeader(SENT_AT_HEADER, String(sentAtMsOf(record))))
  }
  const edited = editHeaders(encodedHeaders ?? encodeHeaders(headers), keepsOrigin ? [] : DEAD_LETTER_HEADERS, added)
  const copy = { key, value, headers: [], encodedHeaders: edited }
  return keepsOrigin ? { ...copy, encodedHeaders: signedHeaders(signingSecret, queue.id, copy) } : copy
}
