// The batches of the metadata log that etcd holds, in the controller's memory. Snapshots bound its size.

import { batchLeaderEpoch } from '../../../../protocol/records/batch.ts'
import { cursorOver } from '../../../../protocol/records/cursor.ts'
import type { LogPosition } from '../../../metadata/controller-channel.ts'

interface Batch extends LogPosition {
  readonly bytes: Uint8Array
}

export class MemoryLog {
  #startOffset: number
  #batches: Batch[] = []
  /** The offsets at which the committed appends end, which are the only places where etcd's log can be cut. */
  #appendEnds: number[] = []
  /** The bytes of all batches ever added. */
  size = 0

  constructor(startOffset: number) {
    this.#startOffset = startOffset
  }

  get startOffset(): number {
    return this.#startOffset
  }

  get endOffset(): number {
    return this.#batches.at(-1)?.endOffset ?? this.#startOffset
  }

  add(batch: Batch): void {
    this.#batches.push(batch)
    this.size += batch.bytes.length
  }

  onCommitted(endOffset: number): void {
    this.#appendEnds.push(endOffset)
  }

  /** Adds an append as read from etcd. False if it is empty, corrupt, or does not continue the log. */
  addStored(bytes: Uint8Array): boolean {
    const cursor = cursorOver(bytes)
    while (cursor.next()) {
      if (!cursor.verifyCrc() || cursor.baseOffset !== this.endOffset) return false
      const epoch = batchLeaderEpoch(cursor.view, cursor.position)
      this.add({ bytes: cursor.batch, endOffset: cursor.lastOffset + 1, epoch })
    }
    this.onCommitted(this.endOffset)
    return cursor.fault === null && bytes.length > 0
  }

  /** The batches that hold the offsets from `offset` up to `endOffset`; at least one, however large. */
  read(offset: number, endOffset: number, maxSize = Number.POSITIVE_INFINITY): Uint8Array[] {
    const found: Uint8Array[] = []
    let size = 0
    // Nearly all reads are at the end.
    for (let index = this.#batches.findLastIndex((batch) => batch.endOffset <= offset) + 1; ; index++) {
      const batch = this.#batches[index]
      if (batch === undefined || batch.endOffset > endOffset) return found
      size += batch.bytes.length
      if (size > maxSize && found.length > 0) return found
      found.push(batch.bytes)
    }
  }

  /** The highest epoch that is not above `epoch`, and where it ends. */
  endOffsetForEpoch(epoch: number): LogPosition {
    const last = this.#batches.findLast((batch) => batch.epoch <= epoch)
    return { epoch: last?.epoch ?? -1, endOffset: last?.endOffset ?? -1 }
  }

  /** The highest offset, not above `offset`, at which an append begins. */
  appendStartAt(offset: number): number {
    return this.#appendEnds.findLast((end) => end <= offset) ?? this.#startOffset
  }

  deleteBefore(offset: number): void {
    this.#batches = this.#batches.filter(({ endOffset }) => endOffset > offset)
    this.#appendEnds = this.#appendEnds.filter((end) => end > offset)
    this.#startOffset = offset
  }
}
