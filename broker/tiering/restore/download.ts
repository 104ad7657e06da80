// Downloads logs from a restore point, and ends the transactions that were open at its barrier. Each log is written
// beside the empty one and then swapped in, so it is empty or complete, and an interrupted restore goes on with the
// other logs.

import { type ObjectStore, StoreError } from '../../../host/object-store.ts'
import { TimeBudget } from '../../../host/scheduling/coroutines.ts'
import { buildEndTransactionBatch } from '../../../protocol/records/control.ts'
import { eachBatch } from '../../../protocol/records/cursor.ts'
import { endOfGaps, NO_GAP } from '../../../protocol/records/gaps.ts'
import type { Log } from '../../../storage/log/log.ts'
import { isMirrored } from '../../../storage/log/mirrored-log.ts'
import { type ReadPieces, readTails, tailGroups } from '../../../storage/remote/packs.ts'
import type { Partition } from '../../replication/partition.ts'
import { substitutes } from '../../replication/repair/drop-damage.ts'
import { firstOffsetOf, type LogFiller } from '../../replication/repair/log-filler.ts'
import type { ReplicaManager } from '../../replication/replica-manager.ts'
import { messageOf, type TieringContext } from '../context.ts'
import { type Gap, noteGaps } from './gaps.ts'
import { PRODUCER_ID_SHIFT } from './renewed-batches.ts'
import { isCommittedInTier, type Source, savedRecords, sizeToRead, startOffsetOf } from './saved-records.ts'

const PARALLEL_LOGS = 4

export interface DownloadOptions extends Pick<TieringContext, 'host' | 'catalog' | 'metadata'> {
  readonly store: Pick<ObjectStore, 'get'>
  readonly replicas: Pick<ReplicaManager, 'find' | 'partitionById' | 'directories' | 'copies'>
  readonly signal: AbortSignal
  readonly onAdvance?: () => void
}

export interface Job extends Source {
  /** The replica neither leads nor follows during the download. */
  readonly partition: Partition
  readonly acceptsGaps: boolean
  /** The replica has been given a role since, so its log may have newer records than the restore point. */
  readonly isOutdated?: () => boolean
  /** For a topic with a new id: see renewed-batches.ts. */
  readonly renewer?: () => Promise<(batch: Uint8Array) => Uint8Array>
}

/**
 * A tiered log that has nothing to download goes on after the bucket's records by itself. A former follower may have
 * copied all records, but not the markers that end their transactions.
 */
export function isDownloaded({ partition: { log }, saved, hasNewId }: Job): boolean {
  const tierEnd = log.config.isTiered && !hasNewId ? (saved.tier?.endOffset ?? 0) : 0
  if (Math.max(log.logEndOffset, tierEnd) < saved.endOffset) return false
  return isMirrored(log.config) || openTransactions(log).length === 0
}

export function freeSizeOf({ host, replicas }: Pick<DownloadOptions, 'host' | 'replicas'>): number {
  return replicas.directories
    .filter(({ isOffline }) => !isOffline)
    .map(({ space, path }) => space.reserveOf(path)?.recentFreeSize(host.clock.monotonic()))
    .reduce((all: number, size) => all + (size ?? Number.POSITIVE_INFINITY), 0)
}

export class Download {
  readonly #options: DownloadOptions
  readonly #startMs: number
  /** The bytes so far of each log that is being downloaded. */
  readonly #readSizes = new Map<Partition, number>()
  #readSize = 0

  constructor(options: DownloadOptions) {
    this.#options = options
    this.#startMs = options.host.clock.monotonic()
  }

  get bytesPerMs(): number {
    return this.#readSize / Math.max(1, this.#options.host.clock.monotonic() - this.#startMs)
  }

  doneSizeOf(job: Job): number {
    return isDownloaded(job) ? sizeToRead(job) : Math.min(sizeToRead(job), this.#readSizes.get(job.partition) ?? 0)
  }

  /** Goes on after a log that fails, unless `onFailed` throws. Rejects with StoreError if the store fails. */
  async run(jobs: readonly Job[], onFailed: (job: Job, problem: string) => void): Promise<void> {
    const { store, signal } = this.#options
    const due = jobs.filter((job) => !isDownloaded(job)).map((job) => [job.key, { ...job.saved, job }] as const)
    for (const group of tailGroups(due)) {
      const tails = await readTails(store, group)
      const pending = group.values()
      const work = async (): Promise<void> => {
        for (const [, { job }] of pending) {
          signal.throwIfAborted()
          const { topic, index } = job.partition
          await this.#replace(job, tails).catch((error: unknown) =>
            onFailed(job, `${topic}-${index} cannot be restored: ${messageOf(error)}`),
          )
        }
      }
      await Promise.all(Array.from({ length: PARALLEL_LOGS }, work))
    }
  }

  async #replace(job: Job, tails: ReadPieces): Promise<void> {
    const { directories, copies } = this.#options.replicas
    const { partition, saved } = job
    const empty = directories
      .map((one) => one.log(partition.topic, partition.index))
      .find((one) => one === partition.log)
    if (!empty) throw new Error('its log is closed')
    const filler = copies.begin(empty)
    const { log } = filler
    try {
      const gaps = await this.#downloadRecords(job, filler, tails)
      if (log.logEndOffset !== saved.endOffset) throw new Error(`its copy ends at offset ${log.logEndOffset}`)
      // The source of a mirrored topic decides its transactions.
      if (!isMirrored(log.config)) await this.#endTransactions(job, filler)
      await filler.synced()
      log.deleteRecordsBefore(startOffsetOf(job))
      if (gaps.length > 0) await noteGaps(this.#options, partition, gaps)
      await copies.swap(filler, () => (job.isOutdated?.() ? null : { highWatermark: log.logEndOffset, epochs: [] }))
    } finally {
      copies.discard(filler)
      this.#readSizes.delete(partition)
    }
  }

  async #downloadRecords(job: Job, filler: LogFiller, tails: ReadPieces): Promise<Gap[]> {
    const { host, store } = this.#options
    const { log } = filler
    const renew = await job.renewer?.()
    const budget = new TimeBudget(host, 'bulk', 'restore')
    const gaps: Gap[] = []
    const startOffset = startOffsetOf(job)
    const nextOffset = () => Math.max(startOffset, log.logEndOffset)
    for await (const ranges of savedRecords(store, job, tails)) {
      for (const { endOffset, batches } of ranges) {
        if (endOffset <= nextOffset()) continue
        if (batches instanceof StoreError) {
          gaps.push(await this.#bridge(job, filler, nextOffset(), endOffset, batches))
          continue
        }
        // One by one, so that the log rolls its segments at their configured size.
        for (const { batch, lastOffset } of eachBatch([batches])) {
          if (lastOffset < nextOffset()) continue
          append(filler, renew?.(batch) ?? batch, startOffset, 'anywhere')
          if (budget.isOver) await budget.next()
        }
        this.#readSize += batches.length
        this.#readSizes.set(job.partition, (this.#readSizes.get(job.partition) ?? 0) + batches.length)
      }
      await filler.synced()
      this.#options.onAdvance?.()
    }
    if (log.logEndOffset === 0) log.truncateFullyAndStartAt(startOffset)
    return gaps
  }

  /** Lost records are replaced as damaged ones are, so the offsets of all others and the groups' positions hold. */
  async #bridge(job: Job, filler: LogFiller, offset: number, nextOffset: number, loss: StoreError): Promise<Gap> {
    const { partition, hasNewId, acceptsGaps } = job
    const range = { firstOffset: offset, lastOffset: nextOffset - 1 }
    if (!acceptsGaps) {
      const advice = hasNewId
        ? `repeat the command with --accept-gaps and another name than ${partition.topic}`
        : 'start this node with milena.remote.restore.accept.gaps=true'
      const lack = `the bucket lacks offsets ${offset} to ${range.lastOffset} (${loss.message})`
      throw new Error(`${lack}; to restore all other records, ${advice}`)
    }
    // Each marker takes one of the offsets.
    const aborted = openTransactions(filler.log).slice(0, nextOffset - offset)
    for await (const batches of substitutes(filler.log, { offset, nextOffset, aborted })) {
      append(filler, batches, offset, 'between batches')
      await filler.synced()
    }
    const gap = { ...range, abortedCount: aborted.length }
    const fields = { partition: `${partition.topic}-${partition.index}`, ...gap, cause: loss.message }
    this.#options.host.logger.warn('restore: records that the bucket lacks are left out', fields)
    return gap
  }

  async #endTransactions(job: Job, filler: LogFiller): Promise<void> {
    const { host, store } = this.#options
    const { log } = filler
    for (const producer of openTransactions(log)) {
      const savedId = producer.producerId - (job.hasNewId ? PRODUCER_ID_SHIFT : 0n)
      const isCommitted =
        job.saved.commits?.includes(String(savedId)) ||
        (await isCommittedInTier(store, job, savedId, producer.currentTransactionStartOffset))
      const place = { baseOffset: log.logEndOffset, leaderEpoch: job.partition.leaderEpoch }
      const marker = buildEndTransactionBatch(
        { ...producer, ...place, timestamp: host.clock.now() },
        isCommitted ? 'commit' : 'abort',
        Math.max(0, producer.coordinatorEpoch),
      )
      filler.append(marker)
    }
  }
}

function append(filler: LogFiller, batches: Uint8Array, startOffset: number, gaps: 'anywhere' | 'between batches') {
  const { log } = filler
  filler.check()
  if (log.logEndOffset === 0) log.truncateFullyAndStartAt(Math.min(startOffset, firstOffsetOf(batches) ?? startOffset))
  // Only compaction explains a gap to recovery, and the topic's policy may have changed since.
  if (endOfGaps(batches, log.logEndOffset, gaps) !== NO_GAP) log.cleanedOffset ??= log.logStartOffset
  filler.append(batches)
}

const openTransactions = (log: Pick<Log, 'producers'>) =>
  log.producers.active().filter((one) => one.currentTransactionStartOffset >= 0)
