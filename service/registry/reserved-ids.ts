// Records and clients keep their schemas' ids also if the registry's topic is deleted. The catalog therefore holds a
// bound on the ids in use, and a topic that replaces the deleted one issues only ids above it.

import type { ServicePort } from '../../broker/api/service-port.ts'
import { ABSENT, CatalogUnavailable, catalogKind, put } from '../../broker/coordinator/catalog/entries.ts'
import { unavailable } from '../errors.ts'

/** The catalog is written once for this many ids. */
const BLOCK_SIZE = 1000
const TIMEOUT_MS = 3_000

interface Reservation {
  readonly format: 1
  readonly topicId: string
  /** No earlier topic of this name had a higher id. */
  readonly floor: number
  /** No topic of this name has a higher id. */
  readonly ceiling: number
}

/** By the topic's name. */
const RESERVATIONS = catalogKind<Reservation>('schema-ids')

/** Reserves the next id, and resolves to the one before it. Rejects with the CommonError `unavailable`. */
export async function reserveIds({ catalog }: ServicePort, topic: string, topicId: string, highestId: number) {
  const entry = catalog.get(RESERVATIONS, topic)
  const held = entry?.value
  const floor = (held?.topicId === topicId ? held.floor : held?.ceiling) ?? 0
  const lastId = Math.max(highestId, floor)
  if (held !== undefined && lastId < held.ceiling) return lastId
  const next = { format: 1, topicId, floor, ceiling: lastId + BLOCK_SIZE } as const
  try {
    if (await catalog.write([put(RESERVATIONS, topic, next, entry?.revision ?? ABSENT)], TIMEOUT_MS)) return lastId
  } catch (error) {
    throw error instanceof CatalogUnavailable ? unavailable(`No ids can be reserved, because ${error.message}.`) : error
  }
  throw unavailable('Another node is reserving ids.')
}
