// The waiting records of one inlet partition, by due time: the newest in a heap, the others in sorted runs on disk.
//
//   offsets   ├── run ──┼── run ──┼── heap ──┤
//                                #heapStart  end of what was added
//
// The runs lie in the partition's directory, so they are deleted with it. Kafka ignores files with their suffix.

import { DiskError } from '../../../host/disk.ts'
import type { Host } from '../../../host/host.ts'
import { TimeBudget } from '../../../host/scheduling/coroutines.ts'
import { join } from '../../../storage/file-names.ts'
import type { Cursor } from '../../coordinator/moves/progress.ts'
import type { Partition } from '../../replication/partition.ts'
import type { CancelledRecords } from '../cancel/cancelled-records.ts'
import { type DueEntry, DueHeap, isBefore } from './due-heap.ts'
import { DamagedRun, RunReader, writeRun } from './run-file.ts'

export const MINUTE_MS = 60_000
/** 768 KiB of heap, which is sorted and written in under 10 ms. */
export const RUN_ENTRIES = 32_768
const RUN_NAME = /^due-(\d+)\.run$/

export class DueIndex {
  /** Neither count includes the cancelled entries, which stay in the index until they are due. */
  count = 0
  /** By due time, in minutes since the Unix epoch. */
  readonly countsByMinute = new Map<number, number>()
  readonly #host: Host
  readonly #partition: Partition
  readonly #cancelled: CancelledRecords
  readonly #heap = new DueHeap()
  #runs: RunReader[] = []
  #heapStart = 0

  constructor(host: Host, partition: Partition, cancelled: CancelledRecords) {
    this.#host = host
    this.#partition = partition
    this.#cancelled = cancelled
  }

  /** Keeps the sound runs that cover the offsets from the cursor's floor on, and resolves to where they end. */
  async open(cursor: Cursor, isStopped: () => boolean): Promise<number> {
    const { disk, timers } = this.#host
    const { directory } = this.#partition.log
    const names = disk.exists(directory) ? disk.list(directory).map(({ name }) => name) : []
    const starts = names.flatMap((name) => RUN_NAME.exec(name)?.[1] ?? []).map(Number)
    this.#heapStart = cursor.floor
    for (const start of starts.sort((a, b) => a - b)) {
      const follows = this.#runs.length === 0 ? start <= this.#heapStart : start === this.#heapStart
      if (!follows || !this.#adopt(this.#pathOf(start), cursor)) disk.remove(this.#pathOf(start))
      await new TimeBudget({ timers }, 'bulk', 'delayed messages').next()
      if (isStopped()) break
    }
    return this.#heapStart
  }

  get isFull(): boolean {
    return this.#heap.count >= RUN_ENTRIES
  }

  get isEmpty(): boolean {
    return this.#heap.count === 0 && this.#runs.every(({ first }) => first === null)
  }

  onCancelled(due: number): void {
    this.#tally(due, -1)
  }

  add(due: number, offset: number, size: number): void {
    this.#heap.push(due, offset, size)
    if (!this.#cancelled.has(offset)) this.#tally(due, 1)
  }

  /** Removes the entries that `accept` takes, earliest first. Returns the first one that is left. */
  takeWhile(accept: (entry: DueEntry) => boolean): DueEntry | null {
    for (;;) {
      let source: DueHeap | RunReader = this.#heap
      let { first } = source
      for (const run of this.#runs) {
        if (run.first === null || (first !== null && !isBefore(run.first, first))) continue
        source = run
        first = run.first
      }
      if (first === null || !accept(first)) return first
      source.removeFirst()
      if (!this.#cancelled.has(first.offset)) this.#tally(first.due, -1)
    }
  }

  /** Infinity if nothing waits. */
  get lowestOffset(): number {
    return this.#runs.reduce((lowest, run) => Math.min(lowest, run.lowestOffset), this.#heap.lowestOffset)
  }

  /** Writes the heap as a run. Every record below `endOffset` that is not in the index must be released durably. */
  spill(endOffset: number): void {
    const path = this.#pathOf(this.#heapStart)
    writeRun(this.#host.disk, path, this.#heap, endOffset, this.#partition.log.epochForOffset(endOffset - 1))
    this.#runs.push(new RunReader(this.#host.disk, path))
    this.#heapStart = endOffset
  }

  dropRunsBelow(floor: number): void {
    while (this.#runs.length > 0 && this.#runs[0]!.endOffset <= floor) this.#host.disk.remove(this.#runs.shift()!.path)
  }

  /** Reads the whole run, to check it and to count what still waits. */
  #adopt(path: string, cursor: Cursor): boolean {
    const { disk, logger } = this.#host
    const isWaiting = (entry: DueEntry): boolean => entry.offset >= cursor.floor && isBefore(cursor, entry)
    try {
      const run = new RunReader(disk, path)
      const { endOffset } = run
      // Another epoch means that the log was truncated after an unclean election.
      const isCurrent = endOffset > cursor.floor && this.#partition.log.epochForOffset(endOffset - 1) === run.epoch
      if (!isCurrent || endOffset > cursor.seen) return false
      const waiting: Pick<DueEntry, 'due' | 'offset'>[] = []
      for (const all = new RunReader(disk, path); all.first !== null; all.removeFirst()) {
        if (isWaiting(all.first)) waiting.push({ ...all.first })
        // After the cursor's pair was reset, released entries can lie behind waiting ones.
        else if (waiting.length > 0) return false
      }
      while (run.first !== null && !isWaiting(run.first)) run.removeFirst()
      for (const { due, offset } of waiting) if (!this.#cancelled.has(offset)) this.#tally(due, 1)
      this.#runs.push(run)
      this.#heapStart = endOffset
      return true
    } catch (error) {
      if (!(error instanceof DamagedRun || error instanceof DiskError)) throw error
      logger.info('delay: a run of the index is built again', { reason: error.message })
      return false
    }
  }

  #tally(due: number, change: 1 | -1): void {
    const minute = Math.floor(due / MINUTE_MS)
    const count = (this.countsByMinute.get(minute) ?? 0) + change
    if (count === 0) this.countsByMinute.delete(minute)
    else this.countsByMinute.set(minute, count)
    this.count += change
  }

  #pathOf(startOffset: number): string {
    return join(this.#partition.log.directory, `due-${startOffset}.run`)
  }
}
