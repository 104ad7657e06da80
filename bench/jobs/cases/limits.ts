// Jobs of 10,000 keys under limits that they hardly reach, so that the cost of counting is measured. BullMQ sells its
// limits for each key. Its nearest free feature is one rate limit for the whole queue.

import type { GroupLimits } from '../../../protocol/group-limits.ts'
import { type Case, throughput } from '../case.ts'

const KEY_COUNT = 10_000
const keyOf = (at: number) => ({ key: `customer-${at % KEY_COUNT}` })

function withLimits(name: string, limits: GroupLimits): Case {
  return {
    name,
    unit: 'jobs/s',
    floor: 1.5,
    measure: throughput,
    limits,
    sendOptions: keyOf,
    sendFields: keyOf,
    bullmq: { workerOptions: { limiter: { max: 1_000_000, duration: 1000 } } },
  }
}

export const keyRate = withLimits('limits', { key_rate: '10/s' })
/** Each of these adds an fsync to a receive. */
export const keyConcurrency = withLimits('limits-concurrency', { key_concurrency: 2 })
export const storedKeyRate = withLimits('limits-minute', { key_rate: '100/m' })
