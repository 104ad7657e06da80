// The latest results, in the memory of their jobs' leader, for a watch that comes just after its job has ended.
// Searching the logs for that job and its result costs several times as much as the rest of the request.
//
// A result is kept for its share partition, so it is forgotten with a reset and with a change of the leader.

import type { JobParts } from '../jobs/leader.ts'
import type { SharePartition } from '../share/share-partition.ts'
import type { StoredResult, StoredResults } from './result-writer.ts'

/** Of each of two generations, for all groups of a broker: about 10,000 results of 100 bytes. */
const MAX_SIZE = 4 * 1024 * 1024
const ENTRY_OVERHEAD = 300
/** An operator may delete the stored result alone. */
const MAX_AGE_MS = 60_000

/** The inner key is the job's offset. */
type Generation = WeakMap<SharePartition, Map<number, StoredResult & { readonly addedAtMs: number }>>

export class RecentResults {
  readonly #parts: JobParts
  #newer: Generation = new WeakMap()
  #older: Generation = new WeakMap()
  #newerSize = 0

  constructor(parts: JobParts) {
    this.#parts = parts
  }

  add(share: SharePartition, results: StoredResults): void {
    if (this.#newerSize >= MAX_SIZE) [this.#older, this.#newer, this.#newerSize] = [this.#newer, new WeakMap(), 0]
    const byOffset = this.#newer.getOrInsertComputed(share, () => new Map())
    const addedAtMs = this.#parts.host.clock.monotonic()
    for (const [offset, { id, value }] of results) {
      byOffset.set(offset, { id, value, addedAtMs })
      this.#newerSize += ENTRY_OVERHEAD + id.length + value.length
    }
  }

  /** Undefined says nothing about the job. */
  async find(share: SharePartition, offset: number): Promise<StoredResult | undefined> {
    const { host, shares } = this.#parts
    const { partition, records } = share
    const found = this.#newer.get(share)?.get(offset) ?? this.#older.get(share)?.get(offset)
    if (!found || records === null || host.clock.monotonic() - found.addedAtMs > MAX_AGE_MS) return undefined
    // A replaced leader may have missed a reset or a purge.
    if (share.mayBeReplaced(offset) && !(await share.verifyLeadership(records))) return undefined
    return offset < partition.log.earliestOffset || shares.cancelledIn(partition).has(offset) ? undefined : found
  }
}
