// The log settings of inlets, their topics and views (metadata/derived-topics.ts): what producers may append to them.

import { DELAY_FAULT_TEXTS, readDueTime } from '../../protocol/records/delay-headers.ts'
import type { RecordCheck } from '../../protocol/records/record-validator.ts'
import { type LogConfig, UNLIMITED } from '../../storage/log/log-config.ts'
import type { DelayLimit } from '../metadata/delay-limit.ts'
import {
  DELAY_ENABLE,
  DELAY_TARGET_ID,
  delayTargetOf,
  enablesDelay,
  inletName,
  viewSourceOf,
} from '../metadata/derived-topics.ts'
import { type ConfigsImage, RESOURCE } from '../metadata/image.ts'
import { priorityLayoutOf, type TopicConfigValues } from './log-configs.ts'

type ValuesOf = (topic: string) => TopicConfigValues

/** Returns `config` itself for an ordinary topic. */
export function derivedLogConfig(
  config: LogConfig,
  topic: string,
  configs: ConfigsImage,
  valuesOf: ValuesOf,
  delayLimit: () => DelayLimit,
): LogConfig {
  const source = viewSourceOf(configs, topic)
  if (source !== null) return { ...config, checkRecord: () => `${topic} is a view; produce to ${source}` }
  if (enablesDelay(configs.of(RESOURCE.topic, topic).get(DELAY_ENABLE)))
    return { ...config, checkRecord: refuseDelay(topic) }
  const target = delayTargetOf(configs, topic)
  if (target === null) return config
  const values = valuesOf(target)
  const needsKeys = values['cleanup.policy'].includes('compact')
  const checkRecord: RecordCheck = (headers, isKeyNull, now) => {
    if (!values[DELAY_ENABLE]) return `${DELAY_ENABLE} is false on ${target}`
    if (isKeyNull && needsKeys) return `a record without a key for the compacted topic ${target}`
    const { maxMs, refusal } = delayLimit()
    const due = readDueTime(headers, now, maxMs)
    if (typeof due === 'number') return null
    return due === 'too long' ? refusal : DELAY_FAULT_TEXTS[due]
  }
  return {
    ...config,
    ...priorityLayoutOf(values),
    checkRecord,
    isInlet: true,
    // The stored policy stays `delete`, because Kafka would compact by key.
    cleanupPolicy: ['delete', 'compact'],
    deleteRetentionMs: 0,
    minCompactionLagMs: 0,
    maxCompactionLagMs: UNLIMITED,
    // Records are released one by one, and may be stored uncompressed.
    maxDecompressedMessageBytes: config.maxMessageBytes,
    quota: { name: 'milena.delay.max.bytes', size: values['milena.delay.max.bytes'] },
    encryptedWithTopicId: configs.of(RESOURCE.topic, topic).get(DELAY_TARGET_ID) ?? null,
  }
}

function refuseDelay(topic: string): RecordCheck {
  const text = `a record with a delay header must be produced to ${inletName(topic)}`
  return (headers, _isKeyNull, now) => (readDueTime(headers, now) === 'absent' ? null : text)
}
