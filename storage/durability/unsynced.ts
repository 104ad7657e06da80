// What an fsync of a log's own files must cover. The log collects it, a run takes it, and a retry merges it back.

import { join, PARTITION_METADATA, parentOf } from '../file-names.ts'
import type { Segment } from '../segment/segment.ts'

/** Shared, because most logs have nothing to fsync. */
const NONE: readonly never[] = []

export class Unsynced {
  readonly directory: string
  /** The segments written or rolled since their last fsync, oldest first. */
  segments: readonly Segment[] = NONE
  /** The bytes written to them. */
  size = 0
  /** partition.metadata has been written. */
  hasTopicId = false
  /** 1: a crash could lose the directory entries of the log's files. 2: that of its directory as well. */
  directoryCount = 0

  constructor(directory: string) {
    this.directory = directory
  }

  addSegment(segment: Segment): void {
    if (!this.segments.includes(segment)) this.segments = [...this.segments, segment]
  }

  /** Files were created in the log's directory. `isNew`: the directory itself is new too. */
  addEntries(isNew: boolean): void {
    this.directoryCount = Math.max(this.directoryCount, isNew ? 2 : 1)
  }

  /** The last `size` bytes, which are in `segment`, are left to the `later` fsync. */
  leave(segment: Segment, size: number, later: Unsynced): void {
    this.size -= size
    later.size += size
    later.addSegment(segment)
  }

  /** Drops the segments that have left the log. */
  retain(segments: readonly Segment[]): void {
    this.segments = this.segments.filter((segment) => segments.includes(segment))
  }

  /** Everything but the segments has been fsynced. */
  clearNames(): void {
    this.hasTopicId = false
    this.directoryCount = 0
  }

  mergedWith(later: Unsynced): Unsynced {
    const all = new Unsynced(this.directory)
    all.segments = [...new Set([...this.segments, ...later.segments])]
    all.size = this.size + later.size
    all.hasTopicId = this.hasTopicId || later.hasTopicId
    all.directoryCount = Math.max(this.directoryCount, later.directoryCount)
    return all
  }

  /** One fsync of `segment` covers everything. */
  isOnly(segment: Segment): boolean {
    return this.syncCount === 1 && this.segments[0] === segment
  }

  get syncCount(): number {
    return this.segments.length + (this.hasTopicId ? 1 : 0) + this.directoryCount
  }

  /** The files that belong to no segment. */
  get paths(): readonly string[] {
    return this.hasTopicId ? [join(this.directory, PARTITION_METADATA)] : NONE
  }

  get directories(): readonly string[] {
    const { directory, directoryCount } = this
    return directoryCount === 0 ? NONE : [parentOf(directory), directory].slice(-directoryCount)
  }
}
