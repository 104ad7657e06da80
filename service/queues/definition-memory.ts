// Bounds the heap that the queues, schedules and move tasks of all projects take. Every node holds them all, and their
// tags, policies and messages make them far larger than their quotas suggest. The projects share a MemoryPool.

import type { ServicePort } from '../../broker/api/service-port.ts'
import { heapSizeOf, partOfHeap } from '../../host/memory/heap-size.ts'
import { MemoryPool, PoolHolder } from '../../host/memory/memory-pool.ts'
import { CommonError } from '../errors.ts'
import { QUEUES } from './definition.ts'
import { SCHEDULES } from './schedules/entries.ts'
import { MOVE_TASKS } from './transfer/entries.ts'

const PART_OF_HEAP = 1 / 8
/** In bytes. A pause, a purge, a first receive or a deletion adds less, and has to work in a project without room. */
const SMALL_GROWTH = 1024
/** In limits. Here small changes end too, since they could be repeated. */
const CEILING = 1.25

/** The values of the catalog never change. */
const sizes = new WeakMap<object, number>()

/** Throws unless the project may add this entry of the catalog, in place of `replaced`. */
export function checkRoom({ host, catalog }: ServicePort, projectId: string, added: object, replaced?: object): void {
  const pool = new MemoryPool(partOfHeap(host, PART_OF_HEAP))
  const growth = heapSizeOf(added) - heapSizeOf(replaced)
  if (growth <= 0 || pool.limit === Number.POSITIVE_INFINITY) return
  const holders = new Map<string, PoolHolder>()
  const count = (id: string, size: number): number => {
    const holder = holders.getOrInsertComputed(id, () => new PoolHolder(pool))
    return holder.roomAt(holder.size + size)
  }
  const sizeOf = (value: object) => sizes.getOrInsertComputed(value, heapSizeOf)
  for (const { value } of [...catalog.list(QUEUES), ...catalog.list(SCHEDULES)]) count(value.projectId, sizeOf(value))
  for (const { key, value } of catalog.list(MOVE_TASKS)) {
    count(catalog.get(QUEUES, key)?.value.projectId ?? '', sizeOf(value))
  }
  const isSmall = replaced !== undefined && growth <= SMALL_GROWTH && pool.used < CEILING * pool.limit
  if (isSmall || growth <= count(projectId, 0)) return
  const advice = "Delete some, shorten their tags and policies, or have the operator enlarge all nodes' heaps."
  throw new CommonError('quota-exceeded', `The project's queues and schedules fill its part of the memory. ${advice}`)
}
