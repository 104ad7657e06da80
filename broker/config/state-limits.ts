// The limits on what clients make a broker keep in its heap. Unless its property sets one, it follows the heap's size.

import type { Host } from '../../host/host.ts'
import type { BrokerConfig } from './broker-config.ts'

/** The bytes of heap for each unit of a limit. */
const HEAP_SIZE_PER_UNIT = {
  // An entry takes about 500 bytes, so the producers get a quarter of the heap.
  'milena.max.producer.ids': 2048,
  'milena.max.coordinator.bytes': 2.5,
  // An idle partition takes about 9 KB.
  'milena.max.partitions.for.auto.create': 24 * 1024,
} as const

type StateLimitName = keyof typeof HEAP_SIZE_PER_UNIT

/** null on a host without a heap of its own, as in a simulation. */
export function stateLimitOf(name: StateLimitName, config: BrokerConfig, { heap }: Host): number | null {
  return config.get(name) ?? (heap === undefined ? null : Math.floor(heap.maxSize() / HEAP_SIZE_PER_UNIT[name]))
}
