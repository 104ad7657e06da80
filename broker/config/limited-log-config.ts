// The log settings of a topic on a broker with milena.limit.storage.bytes, which the topic's own configs cannot undo.

import type { LogConfig } from '../../storage/log/log-config.ts'

const SEGMENTS_PER_LIMIT = 32
const MIN_SEGMENT_SIZE = 1024 * 1024
/** Keeps the indexes, which do not count towards the limit, within 2 % of the records. */
const MIN_INDEX_INTERVAL = 1024

/** The limit frees whole segments, so a large one would take the newest records along with the oldest. */
export const segmentSizeWithin = (limit: number): number =>
  Math.max(MIN_SEGMENT_SIZE, Math.floor(limit / SEGMENTS_PER_LIMIT))

export function limitedLogConfig(config: LogConfig, limit: number, brokerDeleteDelayMs: number): LogConfig {
  return {
    ...config,
    // A segment has to hold the largest batch.
    segmentBytes: Math.min(config.segmentBytes, Math.max(segmentSizeWithin(limit), config.maxMessageBytes)),
    indexIntervalBytes: Math.max(config.indexIntervalBytes, MIN_INDEX_INTERVAL),
    // Deleted segments do not count towards the limit, so a topic must not keep them longer than the broker does.
    fileDeleteDelayMs: Math.min(config.fileDeleteDelayMs, brokerDeleteDelayMs),
  }
}
