// The settings of one log: Kafka's topic configs in camelCase, with Kafka's defaults. The config module fills it from
// topic and broker settings; storage reads it afresh on every use, so that Log.config can be replaced while the log
// runs.

import type { PriorityLayout } from '../../protocol/priorities.ts'
import { type Codec, MAX_DECOMPRESSED_SIZE } from '../../protocol/records/layout.ts'
import type { RecordCheck } from '../../protocol/records/record-validator.ts'
import type { SchemaRule } from '../../protocol/records/schema-rule.ts'
import type { Hold } from './removal/holds.ts'

export interface LogConfig extends PriorityLayout {
  readonly cleanupPolicy: readonly ('delete' | 'compact')[]
  /** 'producer': as the producer sent it. */
  readonly compressionType: Codec | 'producer'
  readonly compressionGzipLevel: number
  readonly compressionLz4Level: number
  readonly compressionZstdLevel: number
  readonly deleteRetentionMs: number
  readonly fileDeleteDelayMs: number
  /** With UNLIMITED, only acks=all and rolling cause an fsync. */
  readonly flushMessages: number
  readonly flushMs: number
  /** The topic's milena.flush.on.acks.all. */
  readonly flushOnAcksAll: boolean
  readonly indexIntervalBytes: number
  /** On all logs of the topic. `withHold` adds one. */
  readonly holds: readonly Hold[]
  /** What the config asks for. A topic that has keys is encrypted without it: see Log.cipher. */
  readonly isEncrypted: boolean
  /** The topic's milena.fair.enable. */
  readonly isFair: boolean
  /** The topic's remote.storage.enable. */
  readonly isTiered: boolean
  readonly keyRotationMs: number
  /** What a tiered log keeps on disk; -1: no limit. */
  readonly localRetentionBytes: number
  readonly localRetentionMs: number
  readonly minKeyVersion: number
  readonly maxCompactionLagMs: number
  /** The limit for all records of a compressed batch that a client sends. */
  readonly maxDecompressedBatchBytes: number
  /** The limit for one record of a compressed batch. */
  readonly maxDecompressedMessageBytes: number
  readonly maxMessageBytes: number
  /** Whether consumers may fetch in message formats 0 and 1. */
  readonly messageDownConversionEnable: boolean
  readonly messageTimestampAfterMaxMs: number
  readonly messageTimestampBeforeMaxMs: number
  readonly messageTimestampType: 'CreateTime' | 'LogAppendTime'
  readonly minCleanableDirtyRatio: number
  readonly minCompactionLagMs: number
  readonly minInsyncReplicas: number
  /** Segments are kept for this long even if `retentionMs` is less. */
  readonly minRetentionMs: number
  readonly preallocate: boolean
  /** -1: no limit. */
  readonly retentionBytes: number
  /** -1: no limit. */
  readonly retentionMs: number
  readonly segmentBytes: number
  readonly segmentIndexBytes: number
  readonly segmentJitterMs: number
  readonly segmentMs: number
  readonly uncleanLeaderElectionEnable: boolean
  /** A further rule for produced records. */
  readonly checkRecord: RecordCheck | null
  /** The broker applies it before a produced batch comes to the log. */
  readonly schemaRule: SchemaRule | null
  /** The log holds delayed records. Its compaction removes the released ones, and ignores keys. */
  readonly isInlet: boolean
  readonly quota: LogQuota | null
  /** The log is encrypted if the topic with this id is. */
  readonly encryptedWithTopicId: string | null
  readonly mirror: LogMirror | null
}

/** The part of a topic's link to its source that a log acts on. broker/metadata/mirrored-topics.ts explains it. */
export interface LogMirror {
  readonly name: string
  readonly state: 'mirroring' | 'draining' | 'stopped' | 'promoted'
  readonly version: number
  readonly firstEpoch: number
  readonly promotionOffsets: readonly number[]
}

/** The size from which a log refuses producers, and the config that sets it. */
export interface LogQuota {
  readonly name: string
  readonly size: number
}

/** What Kafka writes as 9223372036854775807. Any value from 2^53 on means the same: settings are only compared. */
export const UNLIMITED = Number.POSITIVE_INFINITY

export const defaultLogConfig: LogConfig = {
  cleanupPolicy: ['delete'],
  compressionType: 'producer',
  compressionGzipLevel: -1,
  compressionLz4Level: 9,
  compressionZstdLevel: 3,
  deleteRetentionMs: 86_400_000,
  fileDeleteDelayMs: 60_000,
  flushMessages: UNLIMITED,
  flushMs: UNLIMITED,
  flushOnAcksAll: true,
  indexIntervalBytes: 4096,
  holds: [],
  isEncrypted: false,
  isFair: false,
  hasPriorities: false,
  partitionsPerPriority: 0,
  isTiered: false,
  keyRotationMs: 7_776_000_000,
  localRetentionBytes: -1,
  localRetentionMs: 604_800_000,
  minKeyVersion: 1,
  maxCompactionLagMs: UNLIMITED,
  maxDecompressedBatchBytes: MAX_DECOMPRESSED_SIZE,
  maxDecompressedMessageBytes: UNLIMITED,
  maxMessageBytes: 1_048_588,
  messageDownConversionEnable: true,
  messageTimestampAfterMaxMs: 3_600_000,
  messageTimestampBeforeMaxMs: UNLIMITED,
  messageTimestampType: 'CreateTime',
  minCleanableDirtyRatio: 0.5,
  minCompactionLagMs: 0,
  minInsyncReplicas: 1,
  minRetentionMs: 0,
  preallocate: false,
  retentionBytes: -1,
  retentionMs: 604_800_000,
  segmentBytes: 1_073_741_824,
  segmentIndexBytes: 10_485_760,
  segmentJitterMs: 0,
  segmentMs: 604_800_000,
  uncleanLeaderElectionEnable: false,
  checkRecord: null,
  schemaRule: null,
  isInlet: false,
  quota: null,
  encryptedWithTopicId: null,
  mirror: null,
}

/** Holds all records of a topic. Without limits, no segment rolls for its age, and no message of a queue expires. */
export function withHold(config: LogConfig, hold: Pick<Hold, 'reason' | 'compaction'>): LogConfig {
  return { ...config, holds: [...config.holds, { ...hold, retention: 0 }], retentionMs: -1, retentionBytes: -1 }
}

/** Whether a log that ends below its checkpointed high watermark has lost records that another replica has fsynced. */
export const isHighWatermarkDurable = ({ flushOnAcksAll, minInsyncReplicas }: LogConfig): boolean =>
  flushOnAcksAll && minInsyncReplicas > 1
