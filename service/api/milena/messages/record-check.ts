// Foresees why a topic would refuse a record, so that an import can name the line before it sends anything.

import { priorityFault, type ServicePort } from '../../../../broker/api/service-port.ts'
import { delayTargetOf, inletName, isQueueTopic, viewSourceOf } from '../../../../broker/metadata/derived-topics.ts'
import { describeTopic } from '../../../../client/admin/topics.ts'
import type { KafkaClient } from '../../../../client/kafka-client.ts'
import type { OutgoingRecord } from '../../../../client/records/record.ts'
import { BatchBuilder } from '../../../../protocol/records/builder.ts'
import { encodeHeaders } from '../../../../protocol/records/headers.ts'
import { RECORDS } from '../../../../protocol/records/layout.ts'
import {
  DELAY_HEADER,
  DELIVER_AT_HEADER,
  PRIORITY_HEADER,
  SENT_AT_HEADER,
} from '../../../../protocol/records/queue-headers.ts'
import { invalid } from '../../../errors.ts'
import { headerText } from '../../../queues/message-format.ts'
import { isDelayEnabled } from '../topics/describe.ts'

const NO_TIMESTAMP = -1n

/** The check returns the fault as a clause, or null. Rejects if the topic takes no records at all. */
export async function recordCheckOf(services: ServicePort, kafka: KafkaClient, topic: string) {
  const partitionCount = (await describeTopic(kafka, topic)).partitions.length
  const source = viewSourceOf(services.metadata.image.configs, topic)
  if (source !== null) throw invalid(`The topic ${topic} is a view. Send to its source, ${source}.`)
  const target = delayTargetOf(services.metadata.image.configs, topic)
  if (target !== null) throw invalid(`The topic ${topic} is an inlet. Send to ${target}, with a delay.`)
  const config = services.config.logConfigFor(topic)
  const hasDelay = isDelayEnabled(services, topic)
  const nowMs = services.host.clock.now()
  const measure = new BatchBuilder()

  return (record: OutgoingRecord): string | null => {
    const { key = null, value, headers = [], partition = 0, timestamp } = record
    if (partition >= partitionCount) return `the topic has no partition ${partition}; its last is ${partitionCount - 1}`
    if (key === null && config.cleanupPolicy.includes('compact')) return 'a compacted topic needs a key'
    const size =
      RECORDS + measure.sizeOf({ key, value, encodedHeaders: record.encodedHeaders ?? encodeHeaders(headers) })
    if (size > config.maxMessageBytes)
      return `it takes ${size} bytes, and max.message.bytes is ${config.maxMessageBytes}`
    if (hasDelay && headers.some((header) => header.key === DELAY_HEADER || header.key === DELIVER_AT_HEADER)) {
      return `only ${inletName(topic)} takes the headers ${DELAY_HEADER} and ${DELIVER_AT_HEADER}`
    }
    const priority = isQueueTopic(topic) ? headerText(headers, PRIORITY_HEADER) : undefined
    const isDeadLetter = headerText(headers, SENT_AT_HEADER) !== undefined
    const fault = priority === undefined ? null : priorityFault(config, priority, isDeadLetter)
    if (fault !== null) return fault
    if (timestamp === undefined || timestamp === NO_TIMESTAMP || config.messageTimestampType !== 'CreateTime')
      return null
    const aheadMs = Number(timestamp) - nowMs
    if (aheadMs > config.messageTimestampAfterMaxMs) return 'its timestamp is beyond message.timestamp.after.max.ms'
    if (-aheadMs > config.messageTimestampBeforeMaxMs) return 'its timestamp is beyond message.timestamp.before.max.ms'
    return null
  }
}
