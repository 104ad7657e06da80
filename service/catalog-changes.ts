// Read-modify-write of the catalog, for route handlers.

import type { Catalog } from '../broker/api/service-port.ts'
import type { Change } from '../broker/coordinator/catalog/entries.ts'
import { unavailable } from './errors.ts'

const MAX_ATTEMPTS = 20

/** Writes the changes that `plan` derives from this node's view, and plans again after a conflicting write. */
export async function changeCatalog(catalog: Catalog, plan: () => readonly Change[]): Promise<void> {
  for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
    if (await catalog.write(plan())) return
  }
  throw unavailable('Too many concurrent changes; try again.')
}
