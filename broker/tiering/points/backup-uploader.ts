// Brings the backup copies of the partitions that this broker leads up to a snapshot barrier
// (storage/remote/backup-copy.ts).
//
// A copy holds only committed records, and each change is a conditional write to the catalog. So it needs no owner: any
// leader whose log continues the copy extends it, and any other begins a new one. Restore points keep the old copy.

import { KEY_SIZE } from '../../../host/aes-gcm.ts'
import type { Host } from '../../../host/host.ts'
import { releaseAll } from '../../../host/memory/slab.ts'
import { TimeBudget } from '../../../host/scheduling/coroutines.ts'
import { Semaphore } from '../../../host/scheduling/semaphore.ts'
import { crc32c } from '../../../protocol/records/crc32c.ts'
import { type BackupCopy, copyPrefixOf, sealSegment } from '../../../storage/remote/backup-copy.ts'
import { emptyManifest, FORMAT, partitionKey, sizeOf, withStart } from '../../../storage/remote/manifest.ts'
import { buildSegment, type SourceLog } from '../../../storage/remote/segment-builder.ts'
import { ABSENT, type Entry, put } from '../../coordinator/catalog/entries.ts'
import type { Partition, ReadableLog } from '../../replication/partition.ts'
import { COPIES, type TieringContext } from '../context.ts'
import { putSegment } from '../upload.ts'

/** More copies upload at once than tiered partitions do, in smaller segments. */
const PARALLEL_UPLOADS = 16
const SEGMENT_SIZE = 4 * 1024 * 1024
/** A compacted log is copied again when its copy is larger than twice the log by this much. */
const MIN_WASTED_SIZE = 1024 * 1024
/** After this time any difference in size suffices, because new records can make up for those that are to be erased. */
const MAX_COMPACTED_AGE_MS = 7 * 24 * 3_600_000
const ID_BYTES = 8

export interface CopyRequest {
  readonly partition: Partition
  readonly startOffset: number
  readonly endOffset: number
  readonly isSealed: boolean
  /** Throws if the leadership has ended, after which the log may have been truncated. */
  checkLeader(): void
  /** Aborts when the barrier ends. What has been uploaded by then serves the next barrier. */
  readonly signal: AbortSignal
}

export class BackupUploader {
  readonly #context: TieringContext
  readonly #uploads = new Semaphore(PARALLEL_UPLOADS)
  readonly #locks = new WeakMap<Partition, Semaphore>()
  /** The copy that was begun from a log, and the log's `purgedOffset` at that time. */
  readonly #begun = new WeakMap<ReadableLog, { readonly id: string; readonly purgedOffset: number }>()
  /** The copy whose last batch was found in a log, and the leader epoch for which that holds. */
  readonly #compared = new WeakMap<ReadableLog, string>()

  constructor(context: TieringContext) {
    this.#context = context
  }

  /** Resolves to undefined for an empty range. */
  async copy(request: CopyRequest): Promise<Entry<BackupCopy> | undefined> {
    const { partition, startOffset, endOffset } = request
    const lock = this.#locks.get(partition) ?? new Semaphore(1)
    this.#locks.set(partition, lock)
    return await lock.run(async () => {
      while (!(await this.#uploads.run(() => this.#step(request, true))));
      return startOffset < endOffset ? this.stored(partition) : undefined
    })
  }

  /** Drops what the log no longer has, and uploads nothing. Resolves to the copy if it has the start of the range. */
  async trim(request: CopyRequest): Promise<Entry<BackupCopy> | undefined> {
    for (;;) {
      const entry = this.stored(request.partition)
      if (await this.#step(request, false))
        return entry?.value.extents.length && request.startOffset < request.endOffset ? entry : undefined
    }
  }

  stored({ topicId, index }: Partition): Entry<BackupCopy> | undefined {
    return this.#context.catalog.get(COPIES, partitionKey(topicId, index))
  }

  /** Makes one write to the catalog, or resolves to true if the copy is complete. */
  async #step(request: CopyRequest, isExtending: boolean): Promise<boolean> {
    const { partition, startOffset, endOffset, signal } = request
    signal.throwIfAborted()
    request.checkLeader()
    const entry = this.stored(partition)
    if (entry !== undefined && entry.value.format !== FORMAT) throw new Error('a later release has written the copy')
    const isEmpty = startOffset >= endOffset
    if ((isEmpty || !isExtending) && !entry?.value.extents.length) return true
    let copy = entry && withStart(entry.value, startOffset)
    if (!isEmpty) {
      if (copy === undefined || !this.#serves(copy, request) || !(await this.#hasLastBatch(copy, request)))
        copy = this.#begin(request)
      else if (isExtending && copy.endOffset < endOffset) copy = await this.#extended(copy, request)
    }
    // A next leader may have changed the copy during the comparison.
    if (copy === undefined || copy === entry?.value) return this.stored(partition)?.revision === entry?.revision
    const key = partitionKey(partition.topicId, partition.index)
    // The oldest page may hold segments that have expired, so the size of the log is the better estimate.
    const size = Math.min(sizeOf(copy.extents), (isCompacted(partition.log) ? 2 : 1) * partition.log.size)
    await this.#context.catalog.write([put(COPIES, key, { ...copy, size }, entry?.revision ?? ABSENT)])
    return false
  }

  #serves(copy: BackupCopy, { partition: { log }, startOffset, endOffset, isSealed }: CopyRequest): boolean {
    if (copy.startOffset > startOffset || copy.endOffset > endOffset || isSealed !== (copy.key !== null)) return false
    if (!isCompacted(log)) return true
    const wastedSize = sizeOf(copy.extents) - log.size
    const isOld = this.#context.host.clock.now() - copy.createdMs > MAX_COMPACTED_AGE_MS
    if (wastedSize > log.size + MIN_WASTED_SIZE || (isOld && wastedSize !== 0)) return false
    return !this.#lacksTombstones(copy, log)
  }

  /** After an unclean election, the log may have other records where the copy ends. */
  async #hasLastBatch(copy: BackupCopy, request: CopyRequest): Promise<boolean> {
    const { log, leaderEpoch } = request.partition
    if (copy.extents.length === 0) return true
    // The log forgets the epochs of records that it deletes during a barrier.
    if (copy.endOffset <= log.logStartOffset && log.epochForOffset(copy.endOffset - 1) < 0) return true
    if (log.epochForOffset(copy.endOffset - 1) !== copy.lastEpoch) return false
    const comparison = `${copy.id} ${leaderEpoch}`
    if (copy.lastEpoch >= 0 || this.#compared.get(log) === comparison) return true
    const isSame = copy.lastCrc !== undefined && copy.lastCrc === (await this.#crcBefore(log, copy.endOffset))
    request.checkLeader()
    if (isSame) this.#compared.set(log, comparison)
    return isSame
  }

  /** The log may have lost a tombstone or a transaction's marker that belongs to a record of the copy. */
  #lacksTombstones({ id, endOffset }: BackupCopy, log: ReadableLog): boolean {
    if (!isCompacted(log) || log.purgedOffset <= endOffset) return false
    const begun = this.#begun.get(log)
    return begun?.id !== id || begun.purgedOffset !== log.purgedOffset
  }

  /** The catalog has a copy before its first upload, so that the collector does not take its objects for abandoned. */
  #begin({ partition: { log, leaderEpoch }, startOffset, isSealed }: CopyRequest): BackupCopy {
    const { host, metadata } = this.#context
    const randomBytes = (size: number) => Buffer.from(host.random.fill(new Uint8Array(size)))
    const id = randomBytes(ID_BYTES).toString('hex')
    if (isCompacted(log)) this.#begun.set(log, { id, purgedOffset: log.purgedOffset })
    const key = isSealed ? randomBytes(KEY_SIZE).toString('base64') : null
    const empty = emptyManifest(startOffset, leaderEpoch, metadata.image.offset)
    return { ...empty, generation: 1, id, key, createdMs: host.clock.now() }
  }

  async #extended(copy: BackupCopy, request: CopyRequest): Promise<BackupCopy> {
    const { host, ownership } = this.#context
    const { log, topicId, index } = request.partition
    await ownership.verify()
    const segment = await readForBackup(host, log, copy.endOffset, request.endOffset)
    const lastCrc =
      segment !== null && segment.lastEpoch < 0 ? await this.#crcBefore(log, segment.endOffset) : undefined
    request.checkLeader()
    if (segment === null) throw new Error(`the log has no batch at offset ${copy.endOffset}`)
    if (this.#lacksTombstones(copy, log)) return this.#begin(request)
    const prefix = copyPrefixOf(partitionKey(topicId, index), copy)
    const longer = await putSegment(this.#context, prefix, copy, sealSegment(copy, segment, host.random))
    return { ...longer, lastCrc, generation: copy.generation + 1 }
  }

  /** The checksum of the batch that ends at this offset, if there is one. */
  async #crcBefore(log: ReadableLog, endOffset: number): Promise<number | undefined> {
    const segment = await readForBackup(this.#context.host, log, endOffset - 1, endOffset)
    if (segment === null) return undefined
    const crc = crc32c(segment.blocks[0]!)
    releaseAll(segment.blocks)
    return crc
  }
}

/** As `buildSegment`. */
export function readForBackup(
  host: Host,
  log: ReadableLog,
  startOffset: number,
  endOffset: number,
  maxSize = SEGMENT_SIZE,
) {
  // A restore replays the markers, so a backup lists no aborted transactions.
  const source: SourceLog = {
    readStored: (...read) => log.readUndeleted(...read),
    abortedTransactions: () => [],
    epochForOffset: (offset) => log.epochForOffset(offset),
  }
  const budget = new TimeBudget(host, 'bulk', 'backup upload')
  const pause = async (): Promise<void> => {
    if (budget.isOver) await budget.next()
  }
  return buildSegment(source, host.slabs, startOffset, endOffset, pause, maxSize)
}

export const isCompacted = ({ config, cleanedOffset }: ReadableLog): boolean =>
  cleanedOffset !== null || config.cleanupPolicy.includes('compact')
