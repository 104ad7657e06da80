// Finds records by their message ids, by reading a part of the log. A search keeps the hashes of the ids in each block
// of offsets, and later ones read only the blocks that match. Sending and receiving pay nothing for that.

import type { Host } from '../../../host/host.ts'
import { TimeBudget } from '../../../host/scheduling/coroutines.ts'
import { Semaphore } from '../../../host/scheduling/semaphore.ts'
import { lastPassing } from '../../../protocol/binary-search.ts'
import type { VisitedRecord } from '../../../protocol/records/log-record.ts'
import type { RecordReader } from '../../../protocol/records/varint.ts'
import type { Partition } from '../../replication/partition.ts'
import { scan } from '../delay/source-log.ts'
import { hashOfKey } from '../share/order/key-index.ts'
import { readDerivedId, readStoredId } from './message-id.ts'

const BLOCK_OFFSETS = 1024
/** For the whole broker: 32 MiB of hashes. */
const MAX_BLOCKS = 8192
/** The blocks of one partition that are read at a time. Each read holds a buffer, and searches come by the hundred. */
const MAX_READS = 2
/** A search that is repeated after this time goes on with the blocks that it has kept. */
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

export class IdSearch {
  readonly #host: Host
  /** The sorted hashes of complete blocks, in the order in which the blocks were read. */
  readonly #blocks = new Map<string, Uint32Array>()
  readonly #reads = new WeakMap<Partition, Semaphore>()

  constructor(host: Host) {
    this.#host = host
  }

  /** Looks at the committed records in the range. False: the time is up. Rejects if a read fails. */
  async find(partition: Partition, range: SearchRange, ids: ReadonlySet<string>, onFound: OnFound): Promise<boolean> {
    const { log, topic, topicId, index, leaderEpoch, committedOffset } = partition
    const wanted = Uint32Array.from(ids, (id) => hashOf(Buffer.from(id))).sort()
    const budget = new TimeBudget(this.#host, 'bulk', 'searching for message ids')
    const endMs = this.#host.clock.monotonic() + SEARCH_LIMIT_MS
    const first = Math.max(range.from, log.earliestOffset)
    const rangeEnd = Math.min(range.end, committedOffset)
    if (first >= rangeEnd) return true
    const reads = this.#reads.get(partition) ?? new Semaphore(MAX_READS)
    this.#reads.set(partition, reads)
    const readBlock = async (key: string, from: number, end: number): Promise<boolean> => {
      const hashes: number[] = []
      for (let next = from; Math.max(next, log.earliestOffset) < end;) {
        if (this.#host.clock.monotonic() >= endMs) return false
        next = await scan(partition, Math.max(next, log.earliestOffset), committedOffset, (record, headers) => {
          const { offset, timestamp } = record
          if (offset >= end) return false
          const id =
            readStoredId(headers) ?? Buffer.from(readDerivedId(topic, { partition: index, offset, timestamp }, headers))
          hashes.push(hashOf(id))
          const text = includes(wanted, hashes.at(-1)!) ? Buffer.from(id).toString() : ''
          if (ids.has(text)) onFound(text, record, headers)
          return true
        })
        if (budget.isOver) await budget.next()
      }
      if (!this.#blocks.has(key) && end - from === BLOCK_OFFSETS) this.#keep(key, hashes)
      return true
    }
    for (let base = first - (first % BLOCK_OFFSETS); base < rangeEnd; base += BLOCK_OFFSETS) {
      if (budget.isOver) await budget.next()
      const key = `${topicId}:${index}:${leaderEpoch}:${base}`
      const [from, end] = [Math.max(base, range.from), Math.min(base + BLOCK_OFFSETS, rangeEnd)]
      if (!this.#mayHave(key, wanted) || range.isWanted?.(from, end) === false) continue
      // While this search waits, another may read the block.
      const isInTime = await reads.run(() => !this.#mayHave(key, wanted) || readBlock(key, from, end))
      if (!isInTime) return false
    }
    return true
  }

  #mayHave(key: string, wanted: Uint32Array): boolean {
    const known = this.#blocks.get(key)
    return known === undefined || wanted.some((hash) => includes(known, hash))
  }

  #keep(key: string, hashes: readonly number[]): void {
    if (this.#blocks.size >= MAX_BLOCKS) this.#blocks.delete(this.#blocks.keys().next().value!)
    this.#blocks.set(key, Uint32Array.from(hashes).sort())
  }
}

const hashOf = (id: Uint8Array): number => hashOfKey(id) >>> 0

const includes = (sorted: Uint32Array, hash: number): boolean =>
  sorted[lastPassing(sorted.length, (index) => sorted[index]! <= hash)] === hash

/** The first offset with a timestamp from `timeMs` on; Infinity if there is none. Rejects if a read fails. */
export async function offsetAt({ log }: Partition, timeMs: number): Promise<number> {
  if (timeMs <= 0) return 0
  const found = timeMs === Infinity ? null : await log.offsetForTimestamp(Math.floor(timeMs))
  return found?.offset ?? Infinity
}
