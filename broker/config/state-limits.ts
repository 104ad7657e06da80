// The limits on what clients make a broker keep in its heap. Unless its property sets one, it follows the heap's size.

import type { Host } from '../../host/host.ts'
import type { BrokerConfig } from './broker-config.ts'

/** What a broker needs for its code and its requests. A tiny heap still leaves a quarter to the limits. */
const BASE_SIZE = 48 * 1024 * 1024
/** The bytes of the remaining heap for each unit of a limit. */
const HEAP_SIZE_PER_UNIT = {
  // An entry takes about 500 bytes, so the producers get a quarter.
  'milena.max.producer.ids': 2048,
  'milena.max.coordinator.bytes': 2.5,
  // An idle partition takes about 9 KB.
  'milena.max.partitions.for.auto.create': 24 * 1024,
} as const

type StateLimitName = keyof typeof HEAP_SIZE_PER_UNIT

/** null on a host without a heap of its own, as in a simulation. */
export function stateLimitOf(name: StateLimitName, config: BrokerConfig, { heap }: Host): number | null {
  const given = config.get(name)
  if (given !== null || heap === undefined) return given
  const size = heap.maxSize()
  return Math.floor(Math.max(size - BASE_SIZE, size / 4) / HEAP_SIZE_PER_UNIT[name])
}
