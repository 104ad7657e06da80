// A limit for all logs together, which the broker sets and measures (broker/data/produce/storage-limit.ts).

export interface AppendLimit {
  /** Why this topic's logs take no more records, as leaders or as followers; null if they do. */
  refusal(topic: string): string | null
  /**
   * Why the coordinators of this topic must refuse a request that adds to their state; null if they need not. `isNew`:
   * the request would create a group or the like. Those are refused whenever the others are.
   */
  stateRefusal(topic: string, isNew: boolean): string | null
  /** Called for every append. */
  charge(topic: string, size: number): void
}

/** A block of the file system for each of a segment's four files. */
const FILES_SIZE = 16 * 1024

/** What a segment takes besides its records: its files, and a snapshot of the log's producers. */
export const segmentOverhead = (snapshotSize: number): number => FILES_SIZE + snapshotSize
