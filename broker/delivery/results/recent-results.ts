// The latest results, in the memory of their jobs' leader. Most waits are for a job that has just ended, and searching
// the logs for that job and its result costs several times as much as the rest of the request.
//
// A result is kept for its share partition, so it is forgotten with a reset and with a change of the leader.

import { bytes, string, uuid, versions } from '../../../protocol/schema.ts'
import { type Body, privateCall } from '../../network/peers/private-calls.ts'
import type { JobParts } from '../jobs/leader.ts'
import type { SharePartition } from '../share/share-partition.ts'
import type { StoredResult, StoredResults } from './result-writer.ts'

/** Of each of two generations, for all groups of a broker: about 10,000 results of 100 bytes. */
const MAX_SIZE = 4 * 1024 * 1024
const ENTRY_OVERHEAD = 300

const request = { groupId: string(), topicId: uuid(), id: string() }
const response = { result: bytes({ nullable: true }) }
export const ReadRecentResult = privateCall('ReadRecentResult', versions(0, 0, { flexible: 0 }), request, response)

/** The inner key is the job's id. */
type Generation = WeakMap<SharePartition, Map<string, StoredResult>>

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
    for (const result of results.values()) {
      byId.set(result.id, result)
      this.#newerSize += ENTRY_OVERHEAD + result.id.length + result.value.length
    }
  }

  async #find({ groupId, topicId, id }: Body<typeof request>): Promise<Uint8Array | null> {
    const { metadata, replicas, shares } = this.#parts
    for (const index of metadata.image.topics.byId(topicId)?.partitions.keys() ?? []) {
      const partition = replicas.partitionById(topicId, index)
      const share = partition?.isLeader && shares.loadedIn(partition).find(({ key }) => key.groupId === groupId)
      const found = share && (this.#newer.get(share)?.get(id) ?? this.#older.get(share)?.get(id))
      if (!found || share.records === null) continue
      const { offset, value } = found
      // A replaced leader may have missed a reset or a purge.
      if (share.mayBeReplaced(offset) && !(await share.verifyLeadership(share.records))) return null
      const isGone = offset < partition.log.earliestOffset || shares.cancelledIn(partition).has(offset)
      return isGone ? null : value
    }
    return null
  }
}
