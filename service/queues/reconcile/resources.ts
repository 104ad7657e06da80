// The topics and the group configs that a queue's definition stands for.

import { LIMIT_NAMES, LIMITS } from '../../../protocol/group-limits.ts'
import { PRIORITIES } from '../../../protocol/priorities.ts'
import { isKafkaMode } from '../../../protocol/queue-settings.ts'
import { forwardsDeadLetters, type Group, type Queue, RETENTION_HOURS, resultsOf, topicOf } from '../definition.ts'
import { wantsFairness } from '../fairness.ts'
import { HOUR_MS, hasLargeBatches, MAX_MESSAGE_SIZE, settingsOf } from '../settings.ts'

/** A null value deletes the config. */
export type Configs = Readonly<Record<string, string | null>>

export interface WantedTopic {
  readonly name: string
  readonly partitionCount: number
  /** A topic with fewer partitions gets more. */
  readonly minPartitionCount?: number
  /** Restored whenever they differ. Other configs are the operator's. */
  readonly configs: Configs
}

/** Retention deletes whole segments, so a message outlives its retention time by up to this share of it. */
export const SEGMENTS_PER_RETENTION = 12
/** Kafka's default, which holds the largest request over REST twice. */
const MAX_BATCH_SIZE = 1_048_588
/** Holds the largest message with all its headers. */
const MAX_LARGE_BATCH_SIZE = 2 * MAX_MESSAGE_SIZE
/** A dead letter is the message, uncompressed, with more headers. */
const MAX_DEAD_LETTER_SIZE = 8 * MAX_BATCH_SIZE
const NO_LIMIT = -1

/** Unless messages expire, the log deletes nothing by itself, and ../retention/trimmer.ts deletes the finished ones. */
function topicConfigs(retentionMs: number, expires: boolean, maxBatchSize: number, isFsynced: boolean): Configs {
  return {
    'cleanup.policy': 'delete',
    'retention.ms': String(expires ? retentionMs : NO_LIMIT),
    'retention.bytes': String(NO_LIMIT),
    'segment.ms': String(Math.ceil(retentionMs / SEGMENTS_PER_RETENTION)),
    // Retention goes by timestamps, so a producer's clock must not set them.
    'message.timestamp.type': 'LogAppendTime',
    'max.message.bytes': String(maxBatchSize),
    'milena.flush.on.acks.all': String(isFsynced),
    'unclean.leader.election.enable': 'false',
  }
}

/**
 * `canBeTiered`: the cluster has tiered storage, so messages may leave the disk before they expire.
 * `mayEndStandstill`: see standstill.ts.
 */
export function wantedTopics(queue: Queue, canBeTiered = false, mayEndStandstill = false): WantedTopic[] {
  const isFair = wantsFairness(queue)
  const maxBatchSize = hasLargeBatches(queue) ? MAX_LARGE_BATCH_SIZE : MAX_BATCH_SIZE
  const { retentionMs, expires, deduplicationWindowMs, hasPriorities } = settingsOf(queue)
  const { partitionsPerPriority = 0 } = queue
  const configs = {
    ...topicConfigs(retentionMs, expires, maxBatchSize, queue.mode !== 'KAFKA_HT'),
    ...(queue.mode === 'KAFKA_HT' && mayEndStandstill && { 'unclean.leader.election.enable': 'true' }),
    // A new leader reads the de-duplication ids from its disk.
    'milena.retention.min.ms':
      canBeTiered || queue.hasCancellations || deduplicationWindowMs > retentionMs
        ? String(deduplicationWindowMs)
        : null,
    ...(!isKafkaMode(queue.mode) && { 'milena.delay.enable': 'true' }),
    ...(settingsOf(queue).isEncrypted && { 'milena.encryption.enable': 'true' }),
    ...(queue.hasCancellations && { 'milena.cancel.enable': 'true' }),
    ...(partitionsPerPriority > 0 && {
      'milena.priority.enable': String(hasPriorities),
      'milena.priority.partitions': String(partitionsPerPriority),
    }),
    ...(isFair !== null && { 'milena.fair.enable': isFair ? 'true' : null }),
  }
  const partitionCount = PRIORITIES.length * partitionsPerPriority || queue.partitionCount
  return [
    { name: topicOf(queue), partitionCount, minPartitionCount: hasPriorities ? partitionCount : 0, configs },
    ...queue.groups.flatMap((group) => groupTopics(queue, group)),
  ]
}

export const deadLetterRetentionMs = (queue: Queue): number => Math.max(RETENTION_HOURS, queue.retentionHours) * HOUR_MS

/** Dead letters up to this time may have been deleted. */
export const lettersExpiredUntilMs = (queue: Queue, nowMs: number): number =>
  Math.max(queue.lettersExpiredUntilMs ?? 0, Math.floor(nowMs) - deadLetterRetentionMs(queue))

/** A dead letter must not expire on its way to another queue. */
export const expiresDeadLetters = (queue: Queue): boolean => settingsOf(queue).expires && !forwardsDeadLetters(queue)

export const groupTopics = (queue: Queue, group: Group): WantedTopic[] => [
  ...deadLetterTopics(queue, group),
  ...resultTopics(queue, group),
]

/** A result must not go before its job, so only ../retention/trimmer.ts deletes any. */
function resultTopics(queue: Queue, group: Group): WantedTopic[] {
  const name = resultsOf(group)
  const configs = topicConfigs(settingsOf(queue).retentionMs, false, MAX_LARGE_BATCH_SIZE, true)
  return name === null ? [] : [{ name, partitionCount: queue.partitionCount, configs }]
}

/** One partition, which keeps the order of a FIFO queue. */
function deadLetterTopics(queue: Queue, { deadLetters }: Group): WantedTopic[] {
  const configs = {
    ...topicConfigs(deadLetterRetentionMs(queue), expiresDeadLetters(queue), MAX_DEAD_LETTER_SIZE, true),
    'errors.deadletterqueue.group.enable': 'true',
  }
  return deadLetters === null ? [] : [{ name: deadLetters, partitionCount: 1, configs }]
}

export interface WantedShareGroup {
  readonly groupId: string
  readonly topic: string
  readonly configs: Configs
}

/** The group itself, and the one that reads its dead letters. */
export function shareGroupsOf(queue: Queue, group: Group): WantedShareGroup[] {
  const { id, isBroadcast, labelRule, deadLetters } = group
  const common = {
    'share.auto.offset.reset': 'earliest',
    'share.isolation.level': 'read_committed',
    'milena.delivery.limit': String(NO_LIMIT),
    'milena.fifo.enable': String(queue.mode === 'FIFO'),
  }
  const configs = {
    ...common,
    'milena.delivery.limit': String(queue.maxConsumeCount ?? NO_LIMIT),
    ...retryConfigs(queue),
    'milena.broadcast.enable': String(isBroadcast),
    'milena.pause.enable': group.isPaused ? 'true' : null,
    'milena.pause.until.ms': group.pausedUntilMs?.toString() ?? null,
    ...Object.fromEntries(LIMIT_NAMES.map((name) => [LIMITS[name].config, group.limits?.[name]?.toString() ?? null])),
    ...(labelRule !== null && { 'milena.labels': labelRule.labels.join(), 'milena.labels.match': labelRule.match }),
    ...(deadLetters !== null && { 'errors.deadletterqueue.topic.name': deadLetters }),
  }
  const own = { groupId: id, topic: topicOf(queue), configs }
  return deadLetters === null ? [own] : [own, { groupId: deadLetters, topic: deadLetters, configs: common }]
}

function retryConfigs(queue: Queue): Configs {
  const { backoff } = settingsOf(queue)
  return {
    'milena.retry.delay.ms': backoff && String(backoff.initialDelayMs),
    'milena.retry.factor': backoff && String(backoff.factor),
    'milena.retry.max.delay.ms': backoff && String(backoff.maxDelayMs),
    'milena.retry.jitter': backoff && String(backoff.jitter),
  }
}
