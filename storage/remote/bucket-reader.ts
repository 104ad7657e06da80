// Reads the objects of all partitions of a broker from the bucket, through two caches: one for the heads of segments
// and for pages, and one for blocks of batches. All that it returns has passed its checksum.

import type { Host } from '../../host/host.ts'
import { TokenBucket } from '../../host/metrics/token-bucket.ts'
import { type ObjectStore, StoreError } from '../../host/object-store.ts'
import { Semaphore } from '../../host/scheduling/semaphore.ts'
import { sleep } from '../../host/scheduling/sleep.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import { LoadCache, type Loaded, resultOf } from './load-cache.ts'
import { type Block, decodeHead, type Extent, type Page, type SegmentHead, type Span, spanAt } from './manifest.ts'

/** This bounds the memory of the requests for single blocks. The cache bounds that of the requests for runs. */
const MAX_BLOCK_REQUESTS = 24
const MAX_HEAD_REQUESTS = 16
/** Blocks are read ahead in runs of this size. Stores charge by the request, and some read 8 MiB to serve any part. */
const MAX_RUN_SIZE = 8 * 1024 * 1024
const MIN_CACHED_RUNS = 8
/** Parsed JSON takes about this much memory for each byte of its text. */
const HEAD_MEMORY_FACTOR = 2

export interface BucketReaderOptions {
  readonly host: Pick<Host, 'clock' | 'timers'>
  readonly store: ObjectStore
  readonly blockCacheSize: () => number
  readonly headCacheSize: () => number
  readonly maxBytesPerSecond: () => number
}

/** The objects of one partition. */
export interface Tree {
  readonly prefix: string
  readonly extents: readonly Extent[]
}

/** Where an offset lies. */
export interface Place {
  readonly prefix: string
  readonly segment: Extent
  readonly head: SegmentHead
  readonly block: Block
}

export class BucketReader {
  readonly #options: BucketReaderOptions
  readonly #heads: LoadCache<SegmentHead | Page>
  readonly #blocks: LoadCache<Uint8Array>
  readonly #headRequests = new Semaphore(MAX_HEAD_REQUESTS)
  readonly #blockRequests = new Semaphore(MAX_BLOCK_REQUESTS)
  readonly #quota = new TokenBucket(1)

  constructor(options: BucketReaderOptions) {
    this.#options = options
    this.#heads = new LoadCache(options.host.clock, options.headCacheSize)
    this.#blocks = new LoadCache(options.host.clock, options.blockCacheSize)
  }

  /** The requests that run or wait. */
  get pendingCount(): number {
    return this.#headRequests.pendingCount + this.#blockRequests.pendingCount
  }

  /** The extents in a page. Rejects with StoreError. */
  async extentsIn(prefix: string, page: Extent): Promise<readonly Extent[]> {
    const head = await resultOf(this.#head(prefix, page))
    if (!('extents' in head)) throw new Error(`assertion: ${prefix}${page.name} is no page`)
    return head.extents
  }

  /** As `placeOf`, if that needs no request. */
  cachedPlaceOf({ prefix, extents }: Tree, offset: number): Place | undefined {
    for (let extent = spanAt(extents, offset); extent !== undefined;) {
      if (this.#heads.peek(prefix + extent.name)?.value === undefined) return undefined
      const head = this.#head(prefix, extent).value!
      if ('blocks' in head) return { prefix, segment: extent, head, block: spanAt(head.blocks, offset)! }
      extent = spanAt(head.extents, offset)
    }
    return undefined
  }

  /** Rejects with StoreError, also if no segment holds the offset. */
  async placeOf(tree: Tree, offset: number): Promise<Place> {
    const holdsOffset = ({ baseOffset, endOffset }: Span) => baseOffset <= offset && offset < endOffset
    for await (const place of this.places(tree, holdsOffset)) return place
    throw new StoreError('missing', `offset ${offset} was lost from the disk before it was uploaded`)
  }

  /**
   * The blocks that are wanted, within segments and pages that are wanted. `isWanted` is asked about each span when its
   * turn comes, so it may narrow as the search goes. Rejects with StoreError.
   */
  async *places(
    { prefix, extents }: Tree,
    isWanted: (span: Span) => boolean,
    compare: (a: Span, b: Span) => number = () => 0,
  ): AsyncGenerator<Place> {
    for (const extent of extents.toSorted(compare)) {
      if (!isWanted(extent)) continue
      const head = await resultOf(this.#head(prefix, extent))
      if ('extents' in head) yield* this.places({ prefix, extents: head.extents }, isWanted, compare)
      else {
        for (const block of head.blocks.toSorted(compare)) {
          if (isWanted(block)) yield { prefix, segment: extent, head, block }
        }
      }
    }
  }

  /** The batches, if they are in memory. The caller must not change them. */
  cachedBatches(place: Place): Uint8Array | undefined {
    const range = [this.#runAround(place), rangeOf(place)].find(({ key }) => this.#blocks.peek(key)?.value)
    return range && batchesIn(range, this.#load(range).value!, place.block)
  }

  /** The caller must not change them. Rejects with StoreError. */
  async batches(place: Place): Promise<Uint8Array> {
    const run = this.#runAround(place)
    const loaded = this.#blocks.peek(run.key)
    await loaded?.settled
    // A run also fails if another of its blocks is damaged, so the block is then read alone.
    if (loaded?.value !== undefined) return batchesIn(run, loaded.value, place.block)
    return await resultOf(this.#load(rangeOf(place)))
  }

  /**
   * Starts to load a block that nobody needs yet, with its whole run if there is room. Returns the offset after what is
   * loaded, or null if readers that wait need the memory or the requests.
   */
  loadAhead(place: Place): number | null {
    const choices = [this.#runAround(place), rangeOf(place)]
    const known = choices.find(({ key }) => this.#blocks.peek(key) !== undefined)
    if (known !== undefined) return known.blocks.at(-1)!.endOffset
    if (this.#blockRequests.pendingCount >= MAX_BLOCK_REQUESTS) return null
    const range = choices.find(({ size }) => this.#blocks.hasRoomFor(size))
    if (range === undefined) return null
    this.#load(range)
    return range.blocks.at(-1)!.endOffset
  }

  isLoadedAhead(place: Place): boolean {
    return this.#blocks.peek(this.#runAround(place).key) !== undefined
  }

  /** A reader has reached the end of the block. */
  finish(place: Place): void {
    const run = this.#runAround(place)
    if (run.blocks.at(-1)!.position === place.block.position) this.#blocks.finish(run.key)
    this.#blocks.finish(rangeOf(place).key)
  }

  trim(): void {
    this.#heads.trim()
    this.#blocks.trim()
  }

  #head(prefix: string, extent: Extent): Loaded<SegmentHead | Page> {
    const key = prefix + extent.name
    const load = async () => decodeHead(extent, await this.#options.store.get(key, 0, extent.headSize))
    return this.#heads.get(key, extent.headSize * HEAD_MEMORY_FACTOR, () => this.#headRequests.run(load))
  }

  /** Runs are aligned within their segment, so that readers share them. */
  #runAround(place: Place): Range {
    const runSize = Math.min(MAX_RUN_SIZE, this.#options.blockCacheSize() / MIN_CACHED_RUNS)
    const runOf = ({ position }: Block) => Math.floor(position / runSize)
    const blocks = place.head.blocks.filter((block) => runOf(block) === runOf(place.block))
    return rangeOf(place, blocks)
  }

  #load(range: Range): Loaded<Uint8Array> {
    const load = async (): Promise<Uint8Array> => {
      const { host, store, maxBytesPerSecond } = this.#options
      await payFor(range.size, this.#quota, maxBytesPerSecond(), host)
      const bytes = await store.get(range.object, range.position, range.size)
      const damaged = range.blocks.find((block) => crc32c(batchesIn(range, bytes, block)) !== block.crc)
      if (damaged === undefined) return bytes
      throw new StoreError('damaged', `${range.object} is damaged from offset ${damaged.baseOffset} on`)
    }
    return this.#blocks.get(range.key, range.size, () => this.#blockRequests.run(load))
  }
}

/** Adjacent blocks of a segment, which one request reads and the cache keeps as one value. */
interface Range {
  readonly key: string
  readonly object: string
  /** In the object. */
  readonly position: number
  readonly size: number
  readonly blocks: readonly Block[]
}

function rangeOf({ prefix, segment, block }: Place, blocks: readonly Block[] = [block]): Range {
  const object = prefix + segment.name
  const position = segment.headSize + blocks[0]!.position
  const size = blocks.reduce((all, one) => all + one.size, 0)
  return { key: `${object}#${position}+${size}`, object, position, size, blocks }
}

function batchesIn({ blocks }: Range, bytes: Uint8Array, { position, size }: Block): Uint8Array {
  const start = position - blocks[0]!.position
  return bytes.subarray(start, start + size)
}

/** Waits until the quota has paid for all earlier transfers, and charges it for this one. */
export async function payFor(
  size: number,
  quota: TokenBucket,
  perSecond: number,
  { clock, timers }: Pick<Host, 'clock' | 'timers'>,
): Promise<void> {
  if (!Number.isFinite(perSecond)) return
  const waitMs = quota.debtMs(perSecond, clock.monotonic())
  quota.take(size, perSecond, clock.monotonic())
  if (waitMs > 0) await sleep(timers, waitMs)
}
