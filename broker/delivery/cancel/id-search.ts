// Finds records by their message ids. Ids are random, so the log has to be read. A search keeps the hashes of the ids
// in each block of offsets, and later ones read only the blocks that match. Sending and receiving pay nothing for that.

import type { Host } from '../../../host/host.ts'
import { TimeBudget } from '../../../host/scheduling/coroutines.ts'
import { lastPassing } from '../../../protocol/binary-search.ts'
import { isNextHeader, readHeaderValue, skipHeader } from '../../../protocol/records/headers.ts'
import type { VisitedRecord } from '../../../protocol/records/log-record.ts'
import { ID_HEADER } from '../../../protocol/records/queue-headers.ts'
import type { RecordReader } from '../../../protocol/records/varint.ts'
import type { Partition } from '../../replication/partition.ts'
import { scan } from '../delay/source-log.ts'
import { hashOfKey } from '../share/key-index.ts'

const BLOCK_OFFSETS = 1024
/** For the whole broker: 32 MiB of hashes. */
const MAX_BLOCKS = 8192
/** A search that is repeated after this time goes on with the blocks that it has kept. */
export const SEARCH_LIMIT_MS = 10_000
const NAME = Buffer.from(ID_HEADER)

/** `headers` is positioned at the record's header count. */
type OnFound = (id: string, record: VisitedRecord, headers: RecordReader) => void

export class IdSearch {
  readonly #host: Host
  /** The sorted hashes of complete blocks, in the order in which the blocks were read. */
  readonly #blocks = new Map<string, Uint32Array>()

  constructor(host: Host) {
    this.#host = host
  }

  /** Looks at the committed records from about `from` on. False: the time is up. Rejects if a read fails. */
  async find(partition: Partition, from: number, ids: ReadonlySet<string>, onFound: OnFound): Promise<boolean> {
    const { log, topicId, index, leaderEpoch, committedOffset } = partition
    const wanted = Uint32Array.from(ids, (id) => hashOf(Buffer.from(id))).sort()
    const budget = new TimeBudget(this.#host, 'bulk', 'searching for message ids')
    const endMs = this.#host.clock.monotonic() + SEARCH_LIMIT_MS
    const first = Math.max(from, log.earliestOffset)
    for (let base = first - (first % BLOCK_OFFSETS); base < committedOffset; base += BLOCK_OFFSETS) {
      if (budget.isOver) await budget.next()
      const key = `${topicId}:${index}:${leaderEpoch}:${base}`
      const known = this.#blocks.get(key)
      if (known !== undefined && !wanted.some((hash) => includes(known, hash))) continue
      const end = Math.min(base + BLOCK_OFFSETS, committedOffset)
      const hashes: number[] = []
      for (let next = base; Math.max(next, log.earliestOffset) < end; ) {
        if (this.#host.clock.monotonic() >= endMs) return false
        next = await scan(partition, Math.max(next, log.earliestOffset), committedOffset, (record, headers) => {
          if (record.offset >= end) return false
          const id = readId(headers)
          if (id === null) return true
          hashes.push(hashOf(id))
          const text = includes(wanted, hashes.at(-1)!) ? Buffer.from(id).toString() : ''
          if (ids.has(text)) onFound(text, record, headers)
          return true
        })
        if (budget.isOver) await budget.next()
      }
      if (known === undefined && end === base + BLOCK_OFFSETS) this.#keep(key, hashes)
    }
    return true
  }

  #keep(key: string, hashes: readonly number[]): void {
    if (this.#blocks.size >= MAX_BLOCKS) this.#blocks.delete(this.#blocks.keys().next().value!)
    this.#blocks.set(key, Uint32Array.from(hashes).sort())
  }
}

const hashOf = (id: Uint8Array): number => hashOfKey(id) >>> 0

const includes = (sorted: Uint32Array, hash: number): boolean =>
  sorted[lastPassing(sorted.length, (index) => sorted[index]! <= hash)] === hash

/** The reader stays at the header count. */
function readId(headers: RecordReader): Uint8Array | null {
  const { position } = headers
  let id: Uint8Array | null = null
  for (let left = headers.varint(); left > 0; left--) {
    if (isNextHeader(headers, NAME)) id = readHeaderValue(headers)
    else skipHeader(headers)
  }
  headers.position = position
  return id
}
