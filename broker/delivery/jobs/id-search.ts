// Finds records by their message ids. Whoever has read a block of offsets writes a page with the hashes of its ids
// (id-pages.ts), and later searches read only the blocks whose pages match. Where compaction has left little of an
// inlet, the records are read instead, so that one long delay does not keep pages for all that was sent since.

import { asDiskError } from '../../../host/disk.ts'
import type { Host } from '../../../host/host.ts'
import { TimeBudget } from '../../../host/scheduling/coroutines.ts'
import { Semaphore } from '../../../host/scheduling/semaphore.ts'
import type { VisitedRecord } from '../../../protocol/records/log-record.ts'
import type { RecordReader } from '../../../protocol/records/varint.ts'
import type { Partition } from '../../replication/partition.ts'
import { scan } from '../delay/source-log.ts'
import { BLOCK_OFFSETS, FILE_OFFSETS, hasFile, hashOfId, readPages, writePage } from './id-pages.ts'
import { readDerivedId, readStoredId } from './message-id.ts'

/** The reads of one partition at a time. Each holds a buffer, and searches come by the hundred. */
const MAX_READS = 2
/** A search that is repeated after this time goes on after the blocks whose pages it has written. */
export const SEARCH_LIMIT_MS = 10_000

/** `headers` is positioned at the record's header count. */
type OnFound = (id: string, record: VisitedRecord, headers: RecordReader) => void

/** The offsets from `from` to before `end`. */
export interface SearchRange {
  readonly from: number
  readonly end: number
  /** Lets the search leave out parts of the range. */
  readonly isWanted?: (from: number, end: number) => boolean
}

type Span = Pick<SearchRange, 'from' | 'end'>

/** The hashes of consecutive offsets in a block that has no page. */
interface Run {
  readonly leaderEpoch: number
  readonly from: number
  readonly hashes: number[]
}

/** Most hashes are ruled out by their low bits, which is several times faster than asking a Set. */
class WantedHashes {
  readonly #hashes: ReadonlySet<number>
  readonly #lowBits = new Uint8Array(0x4000)

  constructor(ids: ReadonlySet<string>) {
    this.#hashes = new Set(Array.from(ids, (id) => hashOfId(Buffer.from(id))))
    for (const hash of this.#hashes) this.#lowBits[hash & 0x3fff] = 1
  }

  has(hash: number): boolean {
    return this.#lowBits[hash & 0x3fff] === 1 && this.#hashes.has(hash)
  }

  /** The offsets from the first match to the last, if `hashes` are those of consecutive offsets from `from` on. */
  spanIn(hashes: ArrayLike<number>, from: number): Span | null {
    let [first, end] = [0, hashes.length]
    while (first < end && !this.has(hashes[first]!)) first++
    while (first < end && !this.has(hashes[end - 1]!)) end--
    return first < end ? { from: from + first, end: from + end } : null
  }
}

export class IdSearch {
  readonly #host: Host
  readonly #reads = new WeakMap<Partition, Semaphore>()
  /** The last that was read. The searches for the jobs of one batch, and those for recent results, read the same. */
  readonly #runs = new WeakMap<Partition, Run>()

  constructor(host: Host) {
    this.#host = host
  }

  /** Looks at the committed records in the range. False: the time is up. Rejects if a read fails. */
  async find(partition: Partition, range: SearchRange, ids: ReadonlySet<string>, onFound: OnFound): Promise<boolean> {
    const { clock, disk } = this.#host
    const { log, topic, index, leaderEpoch, committedOffset } = partition
    const first = Math.max(range.from, log.earliestOffset)
    const rangeEnd = Math.min(range.end, committedOffset)
    if (first >= rangeEnd) return true
    const wanted = new WantedHashes(ids)
    const budget = new TimeBudget(this.#host, 'bulk', 'searching for message ids')
    const endMs = clock.monotonic() + SEARCH_LIMIT_MS
    const reads = this.#reads.getOrInsertComputed(partition, () => new Semaphore(MAX_READS))
    /** What has to be read of so many blocks. */
    const candidates = async (start: number, count: number) => {
      // The last block gets its page only when it is complete.
      const pages = start + BLOCK_OFFSETS > committedOffset ? [null] : await readPages(disk, log, start, count)
      return pages.flatMap((page, at) => {
        const base = start + at * BLOCK_OFFSETS
        const span = page && wanted.spanIn(page, base)
        if (page !== null && span === null) return []
        // A page with fewer hashes does not tell their offsets.
        const { from, end } = span && page.length === BLOCK_OFFSETS ? span : { from: base, end: base + BLOCK_OFFSETS }
        return { base, from, end: Math.min(end, rangeEnd), hasPage: page !== null }
      })
    }
    const readBlock = async ({ from, end }: Span, needsPage: boolean, run?: Run): Promise<boolean> => {
      const hashes: number[] = []
      let isWhole = needsPage && end - from === BLOCK_OFFSETS
      for (let next = from; next < end;) {
        if (clock.monotonic() >= endMs) return false
        // The earliest offset can move back, as when a new leader learns what is in tiered storage.
        if (next < log.earliestOffset) {
          next = log.earliestOffset
          isWhole = false
          continue
        }
        next = await scan(partition, next, committedOffset, (record, headers) => {
          const { offset, timestamp } = record
          if (offset >= end) return false
          const id =
            readStoredId(headers) ?? Buffer.from(readDerivedId(topic, { partition: index, offset, timestamp }, headers))
          const hash = hashOfId(id)
          hashes.push(hash)
          if (run !== undefined && offset === run.from + run.hashes.length) run.hashes.push(hash)
          const text = wanted.has(hash) ? Buffer.from(id).toString() : null
          if (text !== null && ids.has(text)) onFound(text, record, headers)
          return true
        })
        if (budget.isOver) await budget.next()
      }
      const isSameLog = partition.isLeader && partition.leaderEpoch === leaderEpoch
      if (isSameLog && isWhole) this.#keep(partition, from, hashes)
      return true
    }
    const readWithoutPage = async ({ from, end }: Span): Promise<boolean> => {
      if (end - from === BLOCK_OFFSETS) return await readBlock({ from, end }, true)
      const run = this.#runAt(partition, leaderEpoch, from)
      const knownEnd = Math.min(end, run.from + run.hashes.length)
      const span = wanted.spanIn(run.hashes.slice(from - run.from, knownEnd - run.from), from)
      return (span === null || (await readBlock(span, false))) && (await readBlock({ from: knownEnd, end }, false, run))
    }
    for (let next = first; next < rangeEnd;) {
      const sparseEnd = hasFile(disk, log, next) ? null : await reads.run(() => endIfSparse(partition, next))
      if (sparseEnd !== null) {
        if (!(await reads.run(() => readBlock({ from: next, end: Math.min(sparseEnd, rangeEnd) }, false)))) return false
        next = sparseEnd
        continue
      }
      const start = next - (next % BLOCK_OFFSETS)
      const fileEnd = Math.min(rangeEnd, fileEndOf(next))
      for (const block of await reads.run(() => candidates(start, Math.ceil((fileEnd - start) / BLOCK_OFFSETS)))) {
        if (range.isWanted?.(Math.max(block.base, next), Math.min(block.base + BLOCK_OFFSETS, rangeEnd)) === false)
          continue
        const isInTime = await reads.run(async () => {
          // While this search waits, another may read the block.
          const [left] = block.hasPage ? [block] : await candidates(block.base, 1)
          const span = left && { from: Math.max(left.from, next), end: left.end }
          return !span || (await (left.hasPage ? readBlock(span, false) : readWithoutPage(span)))
        })
        if (!isInTime) return false
      }
      if (budget.isOver) await budget.next()
      next = fileEnd
    }
    return true
  }

  /** A run of the block of `from` that reaches this offset. */
  #runAt(partition: Partition, leaderEpoch: number, from: number): Run {
    const last = this.#runs.get(partition)
    const isInBlock = last?.leaderEpoch === leaderEpoch && last.from >= from - (from % BLOCK_OFFSETS)
    if (isInBlock && last.from <= from && from <= last.from + last.hashes.length) return last
    const run = { leaderEpoch, from, hashes: [] }
    this.#runs.set(partition, run)
    return run
  }

  /** A full disk makes searches slow, but must not keep anybody from finding or cancelling a job. */
  #keep({ log, topic }: Partition, base: number, hashes: readonly number[]): void {
    try {
      writePage(this.#host.disk, log, base, hashes)
    } catch (error) {
      this.#host.failures?.repeated('indexing message ids', asDiskError(error).text, 0, topic)
    }
  }
}

const fileEndOf = (offset: number): number => offset - (offset % FILE_OFFSETS) + FILE_OFFSETS

/** Where one read of an inlet ends, if it passes all offsets of a file of pages from `from` on; otherwise null. */
export async function endIfSparse(partition: Partition, from: number): Promise<number | null> {
  const { log, committedOffset } = partition
  const start = Math.max(from, log.earliestOffset)
  if (!log.config.isInlet || fileEndOf(start) > committedOffset) return null
  const end = await scan(partition, start, committedOffset, () => true)
  return end >= fileEndOf(start) ? end : null
}

/** The first offset with a timestamp from `timeMs` on; Infinity if there is none. Rejects if a read fails. */
export async function offsetAt({ log }: Partition, timeMs: number): Promise<number> {
  if (timeMs <= 0) return 0
  const found = timeMs === Infinity || log.logEndOffset === 0 ? null : await log.offsetForTimestamp(Math.floor(timeMs))
  return found?.offset ?? Infinity
}
