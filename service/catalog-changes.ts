// Read-modify-write of the catalog, for route handlers.

import type { Catalog } from '../broker/api/service-port.ts'
import { CatalogUnavailable, type Change } from '../broker/coordinator/catalog/entries.ts'
import { unavailable } from './errors.ts'

interface ConflictLimit {
  readonly maxAttempts: number
  /** Replaces the general message when all attempts have met a conflict. */
  readonly problem?: string
}

const DEFAULT_LIMIT: ConflictLimit = { maxAttempts: 20 }

/**
 * Writes the changes, if any, that `plan` derives from this node's view, and plans again after a conflicting write.
 * Resolves to the last plan.
 */
export async function changeCatalog<Plan extends { readonly changes: readonly Change[] | null }>(
  catalog: Catalog,
  plan: () => Plan,
  { maxAttempts, problem } = DEFAULT_LIMIT,
): Promise<Plan> {
  for (let attempt = 0; attempt < maxAttempts; attempt++) {
    const planned = plan()
    if (planned.changes === null || (await catalog.write(planned.changes))) return planned
  }
  throw problem === undefined ? unavailable('Too many concurrent changes; try again.') : new CatalogUnavailable(problem)
}
