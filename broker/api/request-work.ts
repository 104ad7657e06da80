// The scheduler's class for each request, which has to be known before the request is decoded.

import type { Work } from '../../host/scheduling/scheduler.ts'
import type { HandlerRow } from './handlers/handler.ts'

/** A larger request names thousands of partitions, or has more than a few records. */
export const MAX_SMALL_REQUEST_SIZE = 32 * 1024

export const REPLICA_FETCH: Work = { priority: 'cluster', name: 'Fetch of a follower' }
export const UNKNOWN_REQUEST: Work = { priority: 'bulk', name: 'unknown request' }

/** Tools and monitors send these, and a few bytes can ask about everything. Consumers wait for ListOffsets. */
const INSPECTION = /Describe|^List(?!Offsets)/

export function requestWork({ name, isExemptFromQuotas }: HandlerRow<never>): { small: Work; large: Work } {
  const ofClient = name.endsWith('Heartbeat') ? 'cluster' : INSPECTION.test(name) ? 'bulk' : 'request'
  // Producers are slowed where their sockets are read. Records that have been read are best appended at once, while
  // they are in the CPU's cache.
  const ifLarge = name === 'Produce' ? 'request' : 'bulk'
  return {
    small: { priority: isExemptFromQuotas ? 'cluster' : ofClient, name },
    large: { priority: isExemptFromQuotas ? 'cluster' : ifLarge, name: `large ${name}` },
  }
}
