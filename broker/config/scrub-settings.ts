// What milena.scrub.* says to the scrub.

import type { ScrubSettings } from '../../storage/scrub/scrubber.ts'
import type { BrokerConfig } from './broker-config.ts'
import { CONSTANTS } from './constants.ts'

export function scrubSettings(config: BrokerConfig): ScrubSettings {
  return {
    startDelayMs: CONSTANTS.scrubStartDelayMs,
    periodMs: config.get('milena.scrub.period.ms'),
    maxBytesPerSecond: config.get('milena.scrub.max.bytes.per.second'),
  }
}
