// The limits on what clients make a broker keep in its heap. Unless its property sets one, it follows the heap's size.

import type { Host } from '../../host/host.ts'
import { partOfHeap } from '../../host/memory/heap-size.ts'
import type { BrokerConfig } from './broker-config.ts'

/** The bytes of the heap for each unit of a limit. */
const HEAP_SIZE_PER_UNIT = {
  // An entry takes about 500 bytes, so the producers get a quarter.
  'milena.max.producer.ids': 2048,
  'milena.max.coordinator.bytes': 2.5,
  // An idle partition takes about 9 KB.
  'milena.max.partitions.for.auto.create': 24 * 1024,
} as const

type StateLimitName = keyof typeof HEAP_SIZE_PER_UNIT

/** The limits without a property, as parts of the heap. They are rarely reached together, so their sum exceeds 1. */
const PARTS_OF_HEAP = {
  // While it is handled, a request can take more than twice its decoded size.
  decodedRequest: 1 / 5,
  waitingRequests: 1 / 8,
  fetchSessions: 1 / 8,
  shareSessions: 1 / 16,
  deliveries: 1 / 4,
  // The indexes and keys of delayed records.
  delays: 1 / 8,
  telemetry: 1 / 16,
  // ACLs, users, quotas, tokens and configs, unless milena.limit.metadata.bytes is set.
  metadata: 1 / 8,
  // Unless milena.limit.partitions is set.
  replicas: 1 / 2,
  // Unless milena.registry.max.bytes is set. A schema can take more than twice the size with which it counts.
  schemas: 1 / 8,
  // Unless max.connections is set.
  connections: 1 / 2,
} as const

/** In bytes. Infinity on a host without a heap of its own. */
export const heapLimit = (host: Pick<Host, 'heap'>, use: keyof typeof PARTS_OF_HEAP): number =>
  partOfHeap(host, PARTS_OF_HEAP[use])

/** The size up to which the schema registry takes new schemas, in bytes. */
export function registryLimit({ config, host }: { config: Pick<BrokerConfig, 'get' | 'isSet'>; host: Host }): number {
  const limit = config.get('milena.registry.max.bytes')
  return config.isSet('milena.registry.max.bytes') ? limit : Math.min(limit, heapLimit(host, 'schemas'))
}

/** null on a host without a heap of its own, as in a simulation. */
export function stateLimitOf(name: StateLimitName, config: BrokerConfig, host: Host): number | null {
  const given = config.get(name)
  return given !== null || host.heap === undefined ? given : partOfHeap(host, 1 / HEAP_SIZE_PER_UNIT[name])
}
