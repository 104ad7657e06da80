// The limits on what clients make a broker keep in its heap. Unless a property sets one, it follows the heap's size.

import type { Host } from '../../host/host.ts'
import type { BrokerConfig } from './broker-config.ts'

/** An entry takes about 500 bytes, so the producers get a quarter of the heap. */
const HEAP_SIZE_PER_PRODUCER = 2048

/** null on a host without a heap of its own, as in a simulation. */
export function maxProducerIds(config: BrokerConfig, { heap }: Host): number | null {
  const byHeap = heap === undefined ? null : Math.floor(heap.maxSize() / HEAP_SIZE_PER_PRODUCER)
  return config.get('milena.max.producer.ids') ?? byHeap
}
