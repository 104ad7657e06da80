// What producers may append to one partition of a queue. A partition holds one priority (protocol/priorities.ts), and a
// Kafka producer chooses the partition. So a record whose header says otherwise is refused: it would wait behind a
// backlog that it is meant to pass, or hold up the urgent messages. A queue without priorities takes the messages of a
// dead letter queue with any priority, which applies again when they are moved back.

import { isPriority, type Priority, partitionFor, priorityOfPartition } from '../../protocol/priorities.ts'
import { readLastHeader } from '../../protocol/records/headers.ts'
import { PRIORITY_HEADER, SENT_AT_HEADER } from '../../protocol/records/queue-headers.ts'
import type { RecordCheck } from '../../protocol/records/record-validator.ts'
import type { LogConfig } from '../../storage/log/log-config.ts'
import { isQueueInlet, isQueueTopic } from '../metadata/derived-topics.ts'

const NAME = Buffer.from(PRIORITY_HEADER)
const SENT_AT = Buffer.from(SENT_AT_HEADER)
const NORMAL = Buffer.from('normal')

/** `config` is the topic's. It is returned as it is for a topic that is no queue and has no priorities. */
export function partitionLogConfig(config: LogConfig, topic: string, index: number): LogConfig {
  if (!config.hasPriorities && !isQueueTopic(topic) && !isQueueInlet(topic)) return config
  const own = Buffer.from(priorityOfPartition(config, index))
  const checkRecord: RecordCheck = (headers, isKeyNull, now, keyStart) => {
    const given = readLastHeader(headers, NAME) ?? NORMAL
    const isOwn = given.length === own.length && own.every((byte, at) => byte === given[at])
    const fault = isOwn ? null : refusal(config, given, readLastHeader(headers, SENT_AT) !== null)
    return fault ?? config.checkRecord?.(headers, isKeyNull, now, keyStart) ?? null
  }
  return { ...config, checkRecord }
}

/** Why no partition of the topic takes a record with this value of the header, or null. */
export function priorityFault({ hasPriorities }: LogConfig, given: string, isDeadLetter: boolean): string | null {
  if (!isPriority(given)) return `the header ${PRIORITY_HEADER} must be high, normal or low`
  return hasPriorities || isDeadLetter || given === 'normal'
    ? null
    : `the header ${PRIORITY_HEADER} needs a queue with priorities`
}

function refusal(config: LogConfig, value: Uint8Array, isDeadLetter: boolean): string | null {
  const given = Buffer.from(value.subarray(0, NORMAL.length + 1)).toString()
  if (!isPriority(given) || !config.hasPriorities) return priorityFault(config, given, isDeadLetter)
  const what = given === 'normal' ? `without the header ${PRIORITY_HEADER}` : `with ${PRIORITY_HEADER}=${given}`
  return `the queue has priorities, so a record ${what} must be produced to ${partitionsText(config, given)}`
}

function partitionsText(config: LogConfig, priority: Priority): string {
  const [first, last] = [0, config.partitionsPerPriority - 1].map((index) => partitionFor(config, priority, index))
  return first === last ? `partition ${first}` : `one of the partitions ${first} to ${last}`
}
