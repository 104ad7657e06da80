// What the leader of the catalog's partition does for all nodes: it serves committed batches, and decides writes.
//
// Writes are decided one at a time, and only while this node's view has reached the end of the log. A condition is
// therefore compared with every earlier write, and nothing has to be undone when an append is lost.

import type { Host } from '../../../host/host.ts'
import { Semaphore } from '../../../host/scheduling/semaphore.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { CATALOG_TOPIC } from '../../../protocol/internal-topics.ts'
import { batchSize, producedBatchFault, viewOf } from '../../../protocol/records/batch.ts'
import { CorruptBatch } from '../../../protocol/records/errors.ts'
import { readRecords } from '../../../protocol/records/record.ts'
import type { Infer } from '../../../protocol/schema.ts'
import { type ReadDone, STALE_READ } from '../../../storage/log/read/log-reader.ts'
import { readOnce } from '../../../storage/log/read/read-once.ts'
import type { Leader } from '../../replication/leader/leader.ts'
import type { Partition } from '../../replication/partition.ts'
import type { ReadCatalog, WriteCatalog } from './calls.ts'
import type { CatalogFollower } from './follower.ts'
import { decodeRecord, MAX_WRITE_SIZE, UnreadableCatalog } from './format.ts'

type ReadRequest = Infer<typeof ReadCatalog.request>
type ReadResponse = Infer<typeof ReadCatalog.response>
type WriteRequest = Infer<typeof WriteCatalog.request>
type WriteResponse = Infer<typeof WriteCatalog.response>

const READ_SIZE = 1024 * 1024
const MAX_WAIT_MS = 30_000
const MAX_QUEUED_WRITES = 10_000
const NO_BATCHES = new Uint8Array(0)

export interface CatalogLeaderOptions {
  readonly host: Host
  readonly replicas: { partition(topic: string, index: number): Partition | undefined }
  readonly follower: CatalogFollower
}

export class CatalogLeader {
  readonly #options: CatalogLeaderOptions
  /** The calls that wait for the next commit. */
  readonly #waiting = new Set<() => void>()
  /** The leadership and offset for which the partition will report the commit. */
  #watched: { readonly leader: Leader | null; readonly endOffset: number } | null = null
  readonly #writes = new Semaphore(1)

  constructor(options: CatalogLeaderOptions) {
    this.#options = options
  }

  /** The catalog's partition, while this node leads it. */
  get partition(): Partition | null {
    const partition = this.#options.replicas.partition(CATALOG_TOPIC, 0)
    return partition?.isLeader && !this.#options.follower.isEnded ? partition : null
  }

  /** Ends all waits: something was committed, the leadership has changed, or the broker stops. */
  wakeAll(): void {
    for (const wake of [...this.#waiting]) wake()
  }

  async read({ topicId, offset, maxWaitMs }: ReadRequest): Promise<ReadResponse> {
    const from = Number(offset)
    const led = this.partition
    const isAtEnd = led !== null && from >= led.committedOffset && from <= led.log.logEndOffset
    if (isAtEnd && maxWaitMs > 0) await this.#nextCommit(led, maxWaitMs)
    const { partition } = this
    const failure = (errorCode: number) => ({ errorCode, batches: NO_BATCHES, nextOffset: offset, currentOffset: -1n })
    if (partition?.topicId !== topicId) return failure(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    const { log, committedOffset } = partition
    if (from < 0 || from > log.logEndOffset) return failure(ErrorCode.OFFSET_OUT_OF_RANGE)
    // A new leader's high watermark may lie below writes that its predecessor has acknowledged.
    const currentOffset = BigInt(Math.max(committedOffset, partition.leader!.isr.epochStartOffset))
    const start = Math.max(from, log.logStartOffset)
    if (start >= committedOffset) return { ...failure(ErrorCode.NONE), nextOffset: BigInt(start), currentOffset }
    const read = (done: ReadDone) => log.read(start, READ_SIZE, committedOffset, true, done)
    return await readOnce(read, (errorCode, slices, _size, nextOffset) => {
      if (nextOffset === STALE_READ) return failure(ErrorCode.NOT_LEADER_OR_FOLLOWER)
      return { errorCode, batches: Buffer.concat(slices), nextOffset: BigInt(nextOffset), currentOffset }
    })
  }

  async write(request: WriteRequest): Promise<WriteResponse> {
    if (request.batch !== null && !isCatalogBatch(request.batch)) return failedWrite(ErrorCode.INVALID_RECORD)
    if (this.#writes.pendingCount >= MAX_QUEUED_WRITES) return failedWrite(ErrorCode.THROTTLING_QUOTA_EXCEEDED)
    // The log keeps the batch and writes its offsets into it.
    const owned = { ...request, batch: request.batch && new Uint8Array(request.batch) }
    const deadline = this.#options.host.clock.monotonic() + Math.min(request.timeoutMs, MAX_WAIT_MS)
    return await this.#writes.run(() => this.#decide(owned, deadline))
  }

  /** A write has succeeded once the view holds its id, which also covers one that is repeated after a lost response. */
  async #decide({ writeId, conditions, batch }: WriteRequest, deadline: number): Promise<WriteResponse> {
    const { host, follower } = this.#options
    for (;;) {
      const { partition } = this
      const { view } = follower
      const decided = { errorCode: ErrorCode.NONE, isConflict: false, endOffset: BigInt(view.endOffset) }
      if (view.hasWrite(writeId)) return decided
      if (partition === null) return failedWrite(ErrorCode.NOT_LEADER_OR_FOLLOWER)
      const leftMs = deadline - host.clock.monotonic()
      if (leftMs <= 0) return failedWrite(ErrorCode.REQUEST_TIMED_OUT)
      if (view.topicId !== partition.topicId || view.endOffset !== partition.log.logEndOffset) {
        if (partition.committedOffset < partition.log.logEndOffset) await this.#nextCommit(partition, leftMs)
        else if ((await follower.pull(0)) === 'failed') return failedWrite(ErrorCode.KAFKA_STORAGE_ERROR)
        continue
      }
      const isConflict = conditions.some(({ kind, key, revision }) => view.revisionOf(kind, key) !== Number(revision))
      if (isConflict || batch === null) return { ...decided, isConflict }
      const { errorCode, lastOffset } = partition.appendAsLeader(batch, 'coordinator')
      if (errorCode !== ErrorCode.NONE) return failedWrite(errorCode)
      await this.#nextCommit(partition, leftMs)
      // The append failed, or is slow. The caller repeats the write, with a batch that the log does not hold.
      if (partition.committedOffset <= lastOffset) return failedWrite(ErrorCode.REQUEST_TIMED_OUT)
      return { ...decided, endOffset: BigInt(lastOffset + 1) }
    }
  }

  #nextCommit(partition: Partition, maxWaitMs: number): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        this.#waiting.delete(wake)
        timer.cancel()
        resolve()
      }
      const timer = this.#options.host.timers.after(Math.min(maxWaitMs, MAX_WAIT_MS), wake)
      this.#waiting.add(wake)
      this.#watch(partition)
    })
  }

  /** A waiter cannot be withdrawn from the partition, so there is one for each end offset, not one for each call. */
  #watch(partition: Partition): void {
    const watched = { leader: partition.leader, endOffset: partition.log.logEndOffset }
    if (partition.committedOffset >= watched.endOffset) return
    if (this.#watched?.leader === watched.leader && this.#watched.endOffset === watched.endOffset) return
    this.#watched = watched
    partition.whenCommitted(watched.endOffset, {
      onOffset: () => {
        if (this.#watched === watched) this.#watched = null
        this.wakeAll()
      },
    })
  }
}

function failedWrite(errorCode: number): WriteResponse {
  return { errorCode, isConflict: false, endOffset: -1n }
}

/** One unreadable record would stop every node's view, so nothing is appended that this release cannot read. */
function isCatalogBatch(batch: Uint8Array): boolean {
  const view = viewOf(batch)
  if (producedBatchFault(batch, view, 0, batch.length) !== null || batchSize(view, 0) > MAX_WRITE_SIZE) return false
  try {
    return readRecords(batch, 0, batch.length, MAX_WRITE_SIZE).map(decodeRecord).length > 0
  } catch (error) {
    if (error instanceof UnreadableCatalog || error instanceof CorruptBatch) return false
    throw error
  }
}
