// What a fetch has read and asks for, and what it acquires.

/** The offsets of the batches that were read, in order. Entries from `count` on are unused. */
export interface FetchedBatches {
  readonly count: number
  readonly bases: readonly number[]
  readonly lasts: readonly number[]
}

export interface Acquisition {
  readonly memberId: string
  /** KIP-1206: not a record more than `maxRecords`; otherwise whole batches. */
  readonly isRecordLimit: boolean
  readonly batchSize: number
  readonly maxRecords: number
  /** Where the batches were read from. */
  readonly fetchOffset: number
  readonly nowMs: number
  /** Replaces the group's lock duration. */
  readonly lockDurationMs?: number | undefined
  /** The next leader restores the lock, whoever holds it. */
  readonly isLockKept?: boolean
}

export type Lock = Pick<Acquisition, 'memberId' | 'nowMs' | 'lockDurationMs' | 'isLockKept'>

/** The offsets from the fetch offset to `lastOffset` are for the group, except for `skipped`. */
export interface Selection {
  readonly lastOffset: number
  readonly skipped: FetchedBatches
}

/** Fields as in ShareFetchResponse. */
export interface AcquiredRecords {
  readonly firstOffset: number
  lastOffset: number
  readonly deliveryCount: number
}

/** The last offset of the batch that holds `offset`; the offset itself when none does. */
export function endOfBatch(fetched: FetchedBatches, offset: number): number {
  for (let index = 0; index < fetched.count; index++) {
    if (fetched.lasts[index]! < offset) continue
    return fetched.bases[index]! <= offset ? fetched.lasts[index]! : offset
  }
  return offset
}
