// The waiting records of one inlet partition, by due time: the newest in a heap, the others in sorted runs on disk.
//
//   offsets   ├── run ──┼── run ──┼── heap ──┤
//                                #heapStart  end of what was added
//
// The runs lie in the partition's directory, so they are deleted with it. Kafka ignores files with their suffix.
//
// All inlets of a broker share a pool of memory. An index that has no room there writes its heap early, and joins it
// with the last run, so that it gets no more runs than one that has room. Neighbours are joined too once their entries
// fit into one run, because a long delay would otherwise keep a run for all that has passed since.

import { DiskError } from '../../../host/disk.ts'
import type { Host } from '../../../host/host.ts'
import type { PoolHolder } from '../../../host/memory/memory-pool.ts'
import { TimeBudget } from '../../../host/scheduling/coroutines.ts'
import { join } from '../../../storage/file-names.ts'
import type { Cursor } from '../../coordinator/moves/progress.ts'
import type { Partition } from '../../replication/partition.ts'
import type { CancelledRecords } from '../cancel/cancelled-records.ts'
import { type DueEntry, DueHeap, isBefore } from './due-heap.ts'
import { DamagedRun, READER_SIZE, RunReader, writeRun } from './run-file.ts'

export const MINUTE_MS = 60_000
/** 768 KiB of heap, which is sorted and written in under 10 ms. */
export const RUN_ENTRIES = 32_768
/** So many entries, 12 KiB, fit into the heap however little memory there is. */
const MIN_HEAP_ENTRIES = 512
/** What an entry of `countsByMinute` takes in memory, in bytes. */
const MINUTE_SIZE = 56
/** Without room for its minute, a record counts in the first one of its period of this length. */
const COARSE_MINUTES = 180
const RUN_NAME = /^due-(\d+)\.run$/

export class DueIndex {
  /** Neither count includes the cancelled entries, which stay in the index until they are due. */
  count = 0
  /** By due time, in minutes since the Unix epoch. */
  readonly countsByMinute = new Map<number, number>()
  readonly #host: Host
  readonly #partition: Partition
  readonly #cancelled: CancelledRecords
  readonly #memory: PoolHolder
  readonly #onCancelledEntry: (offset: number) => void
  readonly #heap = new DueHeap()
  /** Only `add` changes it, so a run always ends beyond the cursor that was stored before its last entry was added. */
  #maxHeapCount = RUN_ENTRIES
  #runs: RunReader[] = []
  #heapStart = 0

  constructor(
    host: Host,
    partition: Partition,
    cancelled: CancelledRecords,
    memory: PoolHolder,
    onCancelledEntry: (offset: number) => void,
  ) {
    this.#onCancelledEntry = onCancelledEntry
    this.#host = host
    this.#partition = partition
    this.#cancelled = cancelled
    this.#memory = memory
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
    return this.#heap.count >= this.#maxHeapCount
  }

  get isEmpty(): boolean {
    return this.#heap.count === 0 && this.#runs.every(({ first }) => first === null)
  }

  onCancelled(due: number): void {
    this.#tally(due, -1)
  }

  add(due: number, offset: number, size: number): void {
    const heap = this.#heap
    heap.push(due, offset, size)
    const lacksRoom = heap.isAtCapacity && heap.count >= MIN_HEAP_ENTRIES && this.#room() < heap.size
    this.#maxHeapCount = lacksRoom ? heap.count : RUN_ENTRIES
    this.#enter(due, offset)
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
    const last = this.#runs.at(-1)
    const joinsLast = last !== undefined && last.maxCount + this.#heap.count <= RUN_ENTRIES
    const path = joinsLast ? last.path : this.#pathOf(this.#heapStart)
    if (joinsLast) this.#runs.pop()!.emptyInto(this.#heap)
    writeRun(this.#host.disk, path, this.#heap, endOffset, this.#partition.log.epochForOffset(endOffset - 1))
    this.#runs.push(new RunReader(this.#host.disk, path))
    this.#heapStart = endOffset
    this.#releaseMemory()
  }

  /** Every entry that was taken must be released durably. It rewrites at most one run. */
  shrinkRuns(floor: number): void {
    const runs = this.#runs
    while (runs.length > 0 && runs[0]!.endOffset <= floor) this.#host.disk.remove(runs.shift()!.path)
    const fitsWithNext = ({ maxCount }: RunReader, at: number) =>
      maxCount > 0 && maxCount + (runs[at + 1]?.maxCount ?? Infinity) <= Math.max(maxCount, RUN_ENTRIES)
    const start = runs.findIndex(fitsWithNext)
    if (start >= 0) this.#join(start)
    this.#releaseMemory()
  }

  /** Joins a run with as many of the next as fit. */
  #join(start: number): void {
    const { disk } = this.#host
    const heap = new DueHeap()
    const parts: RunReader[] = []
    for (const run of this.#runs.slice(start)) {
      if (heap.count > 0 && run.maxCount > 0 && heap.count + run.maxCount > RUN_ENTRIES) break
      run.emptyInto(heap)
      parts.push(run)
    }
    const [{ path }, { endOffset, epoch }] = [parts[0]!, parts.at(-1)!]
    // They go first, so that a full disk has room. After a crash, the index is built again from the log.
    for (const part of parts) disk.remove(part.path)
    writeRun(disk, path, heap, endOffset, epoch)
    this.#runs.splice(start, parts.length, new RunReader(disk, path))
  }

  #releaseMemory(): void {
    this.#heap.shrink()
    this.#room()
  }

  /** Tells the pool what the index takes, and returns by how many bytes it may grow. */
  #room(): number {
    return this.#memory.roomAt(
      this.#heap.size + this.#runs.length * READER_SIZE + this.countsByMinute.size * MINUTE_SIZE,
    )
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
      for (const { due, offset } of waiting) this.#enter(due, offset)
      this.#runs.push(run)
      this.#heapStart = endOffset
      return true
    } catch (error) {
      if (!(error instanceof DamagedRun || error instanceof DiskError)) throw error
      logger.info('delay: a run of the index is built again', { reason: error.message })
      return false
    }
  }

  #enter(due: number, offset: number): void {
    if (this.#cancelled.has(offset)) this.#onCancelledEntry(offset)
    else this.#tally(due, 1)
  }

  #tally(due: number, change: 1 | -1): void {
    let minute = Math.floor(due / MINUTE_MS)
    if (!this.countsByMinute.has(minute) && (change < 0 || this.#room() < MINUTE_SIZE))
      minute -= minute % COARSE_MINUTES
    const count = (this.countsByMinute.get(minute) ?? 0) + change
    if (count === 0) this.countsByMinute.delete(minute)
    else this.countsByMinute.set(minute, count)
    this.count += change
  }

  #pathOf(startOffset: number): string {
    return join(this.#partition.log.directory, `due-${startOffset}.run`)
  }
}
