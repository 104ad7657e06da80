// The log settings of a topic that is mirrored, or was (metadata/mirrored-topics.ts).

import { type LogConfig, withHold } from '../../storage/log/log-config.ts'
import { linkIn, promotionOffsetsIn } from '../metadata/mirrored-topics.ts'

/** Returns `config` itself for an ordinary topic. */
export function mirroredLogConfig(config: LogConfig, own: ReadonlyMap<string, string>): LogConfig {
  const link = linkIn(own)
  if (link === null) return config
  const { mirror: name, state, version, firstEpoch } = link
  const mirror = { name, state, version, firstEpoch, promotionOffsets: promotionOffsetsIn(own) }
  // The mirror deletes what the source has deleted and nothing else, because its copy may be the only one.
  return state === 'promoted' ? { ...config, mirror } : withHold({ ...config, mirror }, { reason: 'mirror' })
}
