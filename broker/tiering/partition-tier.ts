// The records that one partition has in the bucket, as its log and its readers see them while this broker leads it.

import { DiskError } from '../../host/disk.ts'
import { StoreError } from '../../host/object-store.ts'
import { abortable } from '../../host/scheduling/sleep.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { type ReadDone, wantedPart } from '../../storage/log/read/log-reader.ts'
import type { OffsetAndTimestamp } from '../../storage/log/read/time-search.ts'
import type { RemoteTier } from '../../storage/log/remote-tier.ts'
import type { Place, Tree } from '../../storage/remote/bucket-reader.ts'
import { findByTimestamp, findMaxTimestamp, type SearchedRange } from '../../storage/remote/bucket-search.ts'
import { prefixOf } from '../../storage/remote/manifest.ts'
import type { AbortedTransaction } from '../../storage/segment/transaction-index.ts'
import { CatalogUnavailable } from '../coordinator/catalog/entries.ts'
import type { Partition } from '../replication/partition.ts'
import type { TieringContext } from './context.ts'
import { Deposed, type ManifestWriter } from './manifest-writer.ts'

/** A reader that goes on in order gets so many requests started ahead of it, which hides the store's latency. */
const READ_AHEAD_REQUESTS = 3
/** With more requests waiting for the store, fetches start no others, and return what they have. */
const MAX_PENDING_REQUESTS = 1024
/** Until then, a fetch of an offset whose load has failed gets the error, and does not wait again. */
const FAILURE_MS = 1000

interface Loaded {
  readonly place: Place
  readonly batches: Uint8Array
}

export class PartitionTier implements RemoteTier {
  /** The last offset that `onExpired` has reported. */
  expiredOffset = 0
  /** The end of the tier in the newest restore point, as far as this leader has heard. */
  savedOffset = 0
  /** Counts the calls of `deleteBefore`. */
  deletionCount = 0
  readonly #context: TieringContext
  readonly #partition: Partition
  readonly #writer: ManifestWriter
  readonly #onReadFailed: (error: Error) => void
  /** This node has followed the catalog beyond all uploads that have let records leave this replica's disk. */
  #isCurrent: boolean
  /** By offset. A number is the error code of a load that has just failed. */
  readonly #loads = new Map<number, 'loading' | number>()
  #lastRead: Place | null = null

  constructor(
    context: TieringContext,
    partition: Partition,
    writer: ManifestWriter,
    options: { readonly isCurrent: boolean; readonly onReadFailed: (error: Error) => void },
  ) {
    this.#context = context
    this.#partition = partition
    this.#writer = writer
    this.#isCurrent = options.isCurrent
    this.#onReadFailed = options.onReadFailed
  }

  get startOffset(): number {
    if (!this.#isCurrent) return 0
    const { manifest } = this.#writer
    return manifest !== undefined && manifest.extents.length > 0 ? manifest.startOffset : Number.POSITIVE_INFINITY
  }

  get endOffset(): number {
    return this.#isCurrent ? (this.#writer.manifest?.endOffset ?? 0) : 0
  }

  get evictableOffset(): number {
    return Math.min(this.endOffset, Math.max(this.savedOffset, this.#writer.manifest?.startOffset ?? 0))
  }

  get size(): number {
    return this.#isCurrent ? (this.#writer.manifest?.size ?? 0) : 0
  }

  async whenCurrent(): Promise<void> {
    if (this.#isCurrent) return
    await this.#orDiskError(this.#context.syncCatalog())
    this.#isCurrent = true
    this.#partition.onChanged()
  }

  isLoaded(offset: number): boolean {
    if (this.#outcome(offset) !== undefined) return true
    if (this.#loads.has(offset) || this.#context.reader.pendingCount >= MAX_PENDING_REQUESTS) return false
    this.#loads.set(offset, 'loading')
    void this.#load(offset).then((outcome) => {
      this.#loads.delete(offset)
      if (typeof outcome === 'number') {
        this.#loads.set(offset, outcome)
        this.#context.host.timers.after(FAILURE_MS, () => this.#loads.delete(offset))
      }
      this.#partition.onRemoteLoaded()
    })
    return false
  }

  read(offset: number, maxSize: number, endOffset: number, minOneBatch: boolean, done: ReadDone): void {
    const finish = (outcome: Loaded | number): void => {
      if (typeof outcome === 'number') {
        done(outcome, [], 0, offset)
        return
      }
      const part = wantedPart(outcome.batches, offset, maxSize, endOffset, minOneBatch)
      this.#lastRead = outcome.place
      if (part?.nextOffset === outcome.place.block.endOffset) this.#readAhead(outcome.place)
      done(ErrorCode.NONE, part === null ? [] : [part.bytes], part?.bytes.length ?? 0, part?.nextOffset ?? offset)
    }
    const outcome = this.#outcome(offset)
    if (outcome !== undefined) finish(outcome)
    else void this.#load(offset).then(finish)
  }

  abortedTransactions(offset: number, upperBound: number): AbortedTransaction[] | null {
    const place = this.#lastRead
    if (place === null || offset < place.block.baseOffset || upperBound > place.block.endOffset) return null
    return place.head.aborted.flatMap(([producerId, firstOffset, lastOffset]) =>
      lastOffset >= offset && firstOffset < upperBound
        ? { producerId: BigInt(producerId), firstOffset, lastOffset, lastStableOffset: firstOffset }
        : [],
    )
  }

  offsetForTimestamp(timestamp: number, endOffset: number): Promise<OffsetAndTimestamp | null> {
    return this.#search(endOffset, (range) => findByTimestamp(range, timestamp))
  }

  offsetOfMaxTimestamp(minTimestamp: number, endOffset: number): Promise<OffsetAndTimestamp | null> {
    return this.#search(endOffset, (range) => findMaxTimestamp(range, minTimestamp))
  }

  onExpired(offset: number): void {
    this.expiredOffset = offset
  }

  async deleteBefore(offset: number): Promise<void> {
    this.deletionCount++
    await this.whenCurrent()
    if (this.#writer.manifest === undefined) await this.#orDiskError(this.#writer.claim())
    await this.#orDiskError(this.#writer.deleteBefore(offset))
  }

  get #tree(): Tree {
    return { prefix: prefixOf(this.#writer.key), extents: this.#writer.manifest?.extents ?? [] }
  }

  /** What a read gets without waiting: a block or an error code. */
  #outcome(offset: number): Loaded | number | undefined {
    if (!this.#isCurrent) return this.#failureAt(offset)
    if (offset < this.startOffset) return ErrorCode.OFFSET_OUT_OF_RANGE
    const { reader } = this.#context
    const place = reader.cachedPlaceOf(this.#tree, offset)
    const batches = place && reader.cachedBatches(place)
    return place && batches ? { place, batches } : this.#failureAt(offset)
  }

  #failureAt(offset: number): number | undefined {
    const load = this.#loads.get(offset)
    return load === 'loading' ? undefined : load
  }

  async #load(offset: number): Promise<Loaded | number> {
    const { reader } = this.#context
    try {
      await this.whenCurrent()
      if (offset < this.startOffset) return ErrorCode.OFFSET_OUT_OF_RANGE
      const place = await reader.placeOf(this.#tree, offset)
      return { place, batches: await reader.batches(place) }
    } catch (error) {
      if (!(error instanceof StoreError || error instanceof DiskError)) throw error
      // Retention has overtaken the read.
      if (offset < this.startOffset) return ErrorCode.OFFSET_OUT_OF_RANGE
      this.#onReadFailed(error)
      const isLost = error instanceof StoreError && error.reason !== 'failed'
      return isLost ? ErrorCode.CORRUPT_MESSAGE : ErrorCode.KAFKA_STORAGE_ERROR
    }
  }

  #readAhead(finished: Place): void {
    const { reader } = this.#context
    // A reader that has needed only one block so far may need no more.
    const requests = reader.isLoadedAhead(finished) ? READ_AHEAD_REQUESTS : 1
    reader.finish(finished)
    const loadNext = async (): Promise<void> => {
      let offset = finished.block.endOffset
      for (let count = 0; count < requests && offset < this.#partition.log.logStartOffset; count++) {
        const place = reader.cachedPlaceOf(this.#tree, offset) ?? (await reader.placeOf(this.#tree, offset))
        const endOffset = reader.loadAhead(place)
        if (endOffset === null) return
        offset = endOffset
      }
    }
    loadNext().catch((error: unknown) => {
      // The read that needs the block meets the same error, and reports it.
      if (!(error instanceof StoreError)) throw error
    })
  }

  async #search<Found>(endOffset: number, find: (range: SearchedRange) => Promise<Found>): Promise<Found> {
    const { reader, host, config } = this.#context
    await this.whenCurrent()
    const range = { reader, tree: this.#tree, cipher: this.#partition.log.cipher, startOffset: this.startOffset }
    const timeoutMs = config.get('remote.list.offsets.request.timeout.ms')
    const deadline = new AbortController()
    const timer = host.timers.after(timeoutMs, () => {
      deadline.abort(new StoreError('failed', `a search by timestamp has not ended within ${timeoutMs} ms`))
    })
    try {
      return await this.#orDiskError(abortable(find({ ...range, endOffset }), deadline.signal))
    } finally {
      timer.cancel()
    }
  }

  /** The users of a log expect this error of a storage that fails. */
  async #orDiskError<Result>(work: Promise<Result>): Promise<Result> {
    try {
      return await work
    } catch (error) {
      if (!(error instanceof StoreError || error instanceof CatalogUnavailable || error instanceof Deposed)) throw error
      if (error instanceof StoreError) this.#onReadFailed(error)
      throw new DiskError('failed', this.#partition.log.directory, `tiered storage: ${error.message}`)
    }
  }
}
