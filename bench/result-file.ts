// Where the benchmarks save their results.

import { fileURLToPath } from 'node:url'

/** A partial run gets a file of its own, so that it cannot replace the full results that the docs quote. */
export function resultFile(name: string, { isPartial = false } = {}): string {
  return fileURLToPath(new URL(`results/${isPartial ? 'partial-' : ''}${name}`, import.meta.url))
}
