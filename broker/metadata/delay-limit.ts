// The longest delay that the cluster accepts. A leader of release 0.8 refuses more than seven days, so the limit would
// otherwise depend on which node leads the inlet.

import { MAX_DELAY_MS } from '../../protocol/records/queue-headers.ts'
import { awaitsUpgrade } from './features.ts'
import type { MetadataImage } from './image.ts'

export interface DelayLimit {
  readonly maxMs: number
  /** Why a longer delay is refused, as a clause. */
  readonly refusal: string
}

export const FULL_DELAY_LIMIT: DelayLimit = {
  maxMs: MAX_DELAY_MS,
  refusal: `a delay can be at most ${MAX_DELAY_MS} ms (366 days)`,
}

const LIMIT_OF_0_8: DelayLimit = {
  maxMs: 7 * 86_400_000,
  refusal: 'a delay of more than 7 days needs all nodes to be upgraded',
}

export const delayLimitOf = ({ brokers }: MetadataImage): DelayLimit =>
  awaitsUpgrade(brokers, 'longDelays') ? LIMIT_OF_0_8 : FULL_DELAY_LIMIT
