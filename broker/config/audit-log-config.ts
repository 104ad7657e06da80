// The log settings of the audit topic. Each broker fixes those that could delete or refuse its records, so that no
// dynamic config, of the topic or of the cluster, has an effect on them.

import { defaultLogConfig, type LogConfig, UNLIMITED } from '../../storage/log/log-config.ts'

export function auditLogConfig(inherited: LogConfig, retentionMs: number): LogConfig {
  const { maxMessageBytes, segmentBytes, segmentMs, segmentIndexBytes } = defaultLogConfig
  return {
    ...inherited,
    cleanupPolicy: ['delete'],
    retentionMs,
    minRetentionMs: 0,
    retentionBytes: -1,
    flushOnAcksAll: true,
    compressionType: 'producer',
    messageTimestampType: 'CreateTime',
    messageTimestampAfterMaxMs: UNLIMITED,
    messageTimestampBeforeMaxMs: UNLIMITED,
    maxMessageBytes,
    segmentBytes,
    segmentMs,
    segmentIndexBytes,
  }
}
