// How long records that were truncated from a log stay on disk. A replica's high watermark lags, so it cannot tell that
// a record was never committed. After an unclean election, it may have the only copy of acknowledged records.

import { isInternalTopic } from '../../protocol/internal-topics.ts'
import { keptMs } from '../../storage/log/removal/retention.ts'
import type { MetadataImage } from '../metadata/image.ts'
import type { BrokerConfig } from './broker-config.ts'

export const SET_ASIDE_RETENTION = 'milena.set.aside.retention.ms'

/** -1 for no limit. */
export function setAsideRetentionMs(config: BrokerConfig, { topics }: MetadataImage, topicId: string): number {
  if (!config.confirmation.mayDelete('set-aside records')) return -1
  const leastMs = config.get(SET_ASIDE_RETENTION)
  const name = topics.byId(topicId)?.name
  // The records of an internal topic cannot be produced again.
  if (config.isSet(SET_ASIDE_RETENTION) || name === undefined || isInternalTopic(name)) return leastMs
  const ofTopic = config.confirmedLogConfigFor(name)
  const retentionMs = ofTopic.cleanupPolicy.includes('delete') ? keptMs(ofTopic) : -1
  return retentionMs < 0 ? -1 : Math.max(leastMs, retentionMs)
}
