// The settings of a share group: its overrides on top of the broker's defaults, cached until either changes.

import type { BrokerConfig } from '../../config/broker-config.ts'
import { type ConfigTable, configFault, parseConfig, splitList } from '../../config/config-row.ts'
import { copiesDeadLetters, groupConfigs, groupText, hasQueueSettings } from '../../config/group-configs.ts'
import { type Limits, limitsOf } from '../limits/limits.ts'
import type { DeliverySettings } from './in-flight/in-flight-records.ts'
import { RecordFilter } from './selection.ts'

export interface ShareGroupSettings extends DeliverySettings {
  /** Aborted transactions are not delivered, and undecided ones not yet. */
  readonly readCommitted: boolean
  /** latest, earliest or by_duration:…, for a group that has no offsets yet. */
  readonly autoOffsetReset: string
  /** Empty: there is none. */
  readonly deadLetterTopic: string
  readonly copiesDeadLetters: boolean
  /** key-order.ts chooses the records to acquire. */
  readonly isFifo: boolean
  readonly isBroadcast: boolean
  readonly isPaused: boolean
  /** The end of a pause for a time, on the wall clock. These settings are outdated from then on. 0 without one. */
  readonly pausedUntilMs: number
  readonly limits: Limits | null
  readonly filter: RecordFilter
}

type Name = keyof typeof groupConfigs
/** The default of a queue group, per partition. Its state grows only with the records that are not completed. */
const QUEUE_RECORD_LOCKS = 120_000
const table: ConfigTable = groupConfigs

export function shareGroupSettings(
  config: BrokerConfig,
  own: ReadonlyMap<string, string>,
  hasDeadLetters: boolean,
  groupId: string,
  nowMs: number,
  queueLockMs?: number,
): ShareGroupSettings {
  const text = (name: Name): string => groupText(own, name)
  // An override outside the broker's bounds is clamped to them.
  const bounded = (name: Name, server: number, min: number, max: number): number => {
    const value = own.get(name)
    const row = table[name]!
    const parsed = value !== undefined && configFault(name, row, value) === null ? parseConfig(row, value) : undefined
    return typeof parsed === 'number' ? Math.min(max, Math.max(min, parsed)) : server
  }
  const deadLetterTopic = text('errors.deadletterqueue.topic.name')
  const limit = text('milena.delivery.limit')
  const labels = splitList(text('milena.labels'))
  const isFifo = text('milena.fifo.enable') === 'true'
  const isBroadcast = text('milena.broadcast.enable') === 'true'
  const queueLimit = limit === '' ? null : limit === '-1' ? Number.POSITIVE_INFINITY : Number(limit)
  const retryPolicy = {
    initialDelayMs: Number(text('milena.retry.delay.ms')),
    factor: Number(text('milena.retry.factor')),
    maxDelayMs: Number(text('milena.retry.max.delay.ms')),
    jitter: Number(text('milena.retry.jitter')),
  }
  const hasBackoff = retryPolicy.initialDelayMs > 0
  const isQueue = hasQueueSettings(own)
  const pauseEndMs = Number(text('milena.pause.until.ms'))
  const hasOwnDefault = isQueue && !config.isGiven('group.share.partition.max.record.locks')
  return {
    isQueue,
    retryPolicy: hasBackoff ? retryPolicy : null,
    isFifo,
    isBroadcast,
    isPaused: text('milena.pause.enable') === 'true' || pauseEndMs > nowMs,
    pausedUntilMs: pauseEndMs > nowMs ? pauseEndMs : 0,
    limits: limitsOf(own, isFifo),
    filter: new RecordFilter(groupId, labels, text('milena.labels.match') === 'and'),
    maxDeliveryCount:
      queueLimit ??
      bounded(
        'share.delivery.count.limit',
        config.get('group.share.delivery.count.limit'),
        config.get('group.share.min.delivery.count.limit'),
        config.get('group.share.max.delivery.count.limit'),
      ),
    maxRecordLocks: bounded(
      'share.partition.max.record.locks',
      hasOwnDefault ? QUEUE_RECORD_LOCKS : config.get('group.share.partition.max.record.locks'),
      config.get('group.share.min.partition.max.record.locks'),
      config.get('group.share.max.partition.max.record.locks'),
    ),
    lockDurationMs: bounded(
      'share.record.lock.duration.ms',
      queueLockMs ?? config.get('group.share.record.lock.duration.ms'),
      config.get('group.share.min.record.lock.duration.ms'),
      config.get('group.share.max.record.lock.duration.ms'),
    ),
    mayRenew: text('share.renew.acknowledge.enable') === 'true',
    // A queue has promised its dead letters, whatever the level of share.version.
    hasDeadLetters: (hasDeadLetters || isQueue) && deadLetterTopic !== '',
    readCommitted: text('share.isolation.level') === 'read_committed',
    autoOffsetReset: text('share.auto.offset.reset'),
    deadLetterTopic,
    copiesDeadLetters: copiesDeadLetters(own),
  }
}
