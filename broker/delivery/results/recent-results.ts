// The latest results, in the memory of their jobs' leader. Most waits are for a job that has just ended, and searching
// the logs for that job and its result costs several times as much as the rest of the request.
//
// A result is kept for its share partition, so it is forgotten with a reset and with a change of the leader.

import { bytes, string, uuid, versions } from '../../../protocol/schema.ts'
import { type Body, privateCall } from '../../network/peers/private-calls.ts'
import type { JobParts } from '../jobs/leader.ts'
import { timeOfId } from '../jobs/message-id.ts'
import type { SharePartition } from '../share/share-partition.ts'
import type { StoredResult, StoredResults } from './result-writer.ts'

/** Of each of two generations, for all groups of a broker: about 10,000 results of 100 bytes. */
const MAX_SIZE = 4 * 1024 * 1024
const ENTRY_OVERHEAD = 300
/** A search looks this near to an id's time first. A record further away may be a later one with the same id. */
const MAX_SEND_MS = 20
/** An operator may delete the stored result alone. */
const MAX_AGE_MS = 60_000

const request = { groupId: string(), topicId: uuid(), id: string() }
const response = { result: bytes({ nullable: true }) }
export const ReadRecentResult = privateCall('ReadRecentResult', versions(0, 0, { flexible: 0 }), request, response)

/** The inner key is the job's id. */
type Generation = WeakMap<SharePartition, Map<string, StoredResult & { readonly addedAtMs: number }>>

export class RecentResults {
  readonly #parts: JobParts
  #newer: Generation = new WeakMap()
  #older: Generation = new WeakMap()
  #newerSize = 0

  constructor(parts: JobParts) {
    this.#parts = parts
    parts.calls.serve(ReadRecentResult, async (asked) => ({ result: await this.#find(asked) }))
  }

  add(share: SharePartition, results: StoredResults): void {
    if (this.#newerSize >= MAX_SIZE) [this.#older, this.#newer, this.#newerSize] = [this.#newer, new WeakMap(), 0]
    const byId = this.#newer.getOrInsertComputed(share, () => new Map())
    const addedAtMs = this.#parts.host.clock.monotonic()
    for (const { offset, id, timestamp, value } of results.values()) {
      if (Math.abs(timestamp - (timeOfId(id) ?? Infinity)) > MAX_SEND_MS) continue
      byId.set(id, { offset, id, timestamp, value, addedAtMs })
      this.#newerSize += ENTRY_OVERHEAD + id.length + value.length
    }
  }

  async #find({ groupId, topicId, id }: Body<typeof request>): Promise<Uint8Array | null> {
    const { host, metadata, replicas, shares } = this.#parts
    for (const index of metadata.image.topics.byId(topicId)?.partitions.keys() ?? []) {
      const partition = replicas.partitionById(topicId, index)
      const share = partition?.isLeader && shares.loadedIn(partition).find(({ key }) => key.groupId === groupId)
      const found = share && (this.#newer.get(share)?.get(id) ?? this.#older.get(share)?.get(id))
      if (!found || share.records === null || host.clock.monotonic() - found.addedAtMs > MAX_AGE_MS) continue
      const { offset, value } = found
      // A replaced leader may have missed a reset or a purge.
      if (share.mayBeReplaced(offset) && !(await share.verifyLeadership(share.records))) return null
      const isGone = offset < partition.log.earliestOffset || shares.cancelledIn(partition).has(offset)
      return isGone ? null : value
    }
    return null
  }
}
