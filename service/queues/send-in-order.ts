// Keeps a FIFO queue's messages behind the delayed ones of their key, through broker/delivery/delay/send-order.ts.
// A message whose delay is not the queue's has no part in that order, and takes its place when it is due.

import { ErrorCode } from '../../protocol/error-codes.ts'
import { DELAY_HEADER, DELIVER_AT_HEADER, KEY_HEADER, ORDERED_HEADER } from '../../protocol/records/queue-headers.ts'
import type { QueueNode } from './context.ts'
import { kafkaFailure } from './errors.ts'
import { lastValue, textHeader } from './message-format.ts'
import { isUnique, type Prepared } from './outgoing.ts'

/** `delayMs` is the queue's. */
export async function sendInOrder<Outcomes>(
  { services }: QueueNode,
  topic: string,
  delayMs: number,
  messages: readonly Prepared[],
  store: (messages: readonly Prepared[]) => Promise<Outcomes>,
): Promise<Outcomes> {
  const { order } = services.delay
  if (delayMs === 0 && order.hasLease(topic)) return store(messages)
  const keys = messages.map(({ record }) => lastValue(record.headers, KEY_HEADER) ?? null)
  const { errorCode, dueTimes, nowMs } = await order.before(topic, keys, delayMs)
  if (errorCode !== ErrorCode.NONE) throw kafkaFailure('The messages cannot be stored', errorCode)
  // Messages that share an id (send-unique.ts) are appended together, so if one has to wait, all go to the inlet.
  const staysTogether = delayMs === 0 && dueTimes.some((dueMs) => dueMs > 0) && messages.some(isUnique)
  const placed = messages.map((message, at): Prepared => {
    const dueMs = dueTimes[at] || (staysTogether ? nowMs : 0)
    const hasOwnDelay = message.dueAtMs !== undefined || message.delayMs !== delayMs
    if (hasOwnDelay || (delayMs === 0 && dueMs === 0)) return message
    const headers = message.record.headers.filter(({ key }) => dueMs === 0 || key !== DELAY_HEADER)
    if (dueMs > 0) headers.push(textHeader(DELIVER_AT_HEADER, `${Math.max(dueMs, nowMs + delayMs)}`))
    headers.push(textHeader(ORDERED_HEADER, ''))
    return { ...message, record: { ...message.record, headers }, delayMs: Math.max(1, delayMs) }
  })
  const outcomes = await store(placed)
  if (placed.some((message, at) => message !== messages[at])) await order.after(topic)
  return outcomes
}
