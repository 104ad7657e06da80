// A schedule's message: how the catalog keeps it, and the record that it becomes at a due time.

import { readSecret, type ServicePort, storeSecret } from '../../../broker/api/service-port.ts'
import { CommonError } from '../../errors.ts'
import type { Queue } from '../definition.ts'
import { type MessageRecord, payloadSize, toRecord } from '../message-format.ts'
import { settingsOf } from '../settings.ts'
import { SCHEDULES, type ScheduledMessage } from './entries.ts'

/** Every node has all schedules in memory. */
const MAX_MESSAGE_SIZE = 8 * 1024

/** Every message gets these attributes, with the schedule's name and the due time. */
export const ADDED_ATTRIBUTES = ['schedule', 'scheduled_at'] as const

const contextOf = (key: string): string => `${SCHEDULES.name}/${key}`

/** Seals the message wherever there is a master key, because its queue may be encrypted later. */
export const storeMessage = (services: ServicePort, key: string, message: ScheduledMessage): Promise<string> =>
  storeSecret(services, JSON.stringify(message), contextOf(key))

/** Rejects with KeyUnavailable. */
export const readMessage = async (services: ServicePort, key: string, stored: string): Promise<ScheduledMessage> =>
  JSON.parse(await readSecret(services, stored, contextOf(key)))

export function recordOf(message: ScheduledMessage, name: string, dueMs: number, id: string | null): MessageRecord {
  const [nameAttribute, timeAttribute] = ADDED_ATTRIBUTES
  const added = JSON.stringify({ [nameAttribute]: name, [timeAttribute]: new Date(dueMs).toISOString() })
  // The user's attributes stay text, so that their numbers keep every digit.
  const own = message.attributes?.trim().slice(1, -1).trim()
  return toRecord({ ...message, id, attributes: own ? `{${own},${added.slice(1)}` : added })
}

export function sizeRefusal(queue: Queue, record: MessageRecord): CommonError | null {
  const [size, limit] = [payloadSize(record), Math.min(MAX_MESSAGE_SIZE, settingsOf(queue).maxMessageSize)]
  if (size <= limit) return null
  return new CommonError('too-large', `The message has ${size} bytes; the limit for this schedule is ${limit}.`)
}
