// One mirrored partition while this broker leads it: what to fetch next, and what to do with the response.
//
//   no route ──▶ compare with the source ──▶ append from the log's end, and follow the source's start
//      ▲                   │                                  │
//      └───────────────────┴──── any error, or a pause ───────┘
//
// Nothing is appended or deleted before the comparison, so a source that has diverged cannot harm the copy.

import { responseError } from '../../../client/errors.ts'
import { Backoff } from '../../../host/scheduling/backoff.ts'
import type { ResponseOf } from '../../../protocol/apis.ts'
import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import { MirrorError } from '../../../protocol/mirrors.ts'
import { batchRecordCount } from '../../../protocol/records/batch.ts'
import { CorruptBatch } from '../../../protocol/records/errors.ts'
import { ABSENT, put } from '../../coordinator/catalog/entries.ts'
import type { MirrorLink } from '../../metadata/mirrored-topics.ts'
import type { Leader } from '../../replication/leader/leader.ts'
import type { Partition } from '../../replication/partition.ts'
import type { MirrorContext } from '../context.ts'
import { notesKey, PARTITION_NOTES, type PartitionNotes } from '../entries.ts'
import { problemOf, SourceFault } from '../problems.ts'
import { appendsOf, emptyBatches, type SourceBatch } from './batches.ts'
import { Comparison } from './comparison.ts'
import { abortMarker, openAtSource } from './open-transactions.ts'

const RETRY = { firstMs: 20, maxMs: 2000 }
const MAX_SILENCES = 20
const JOINED_SIZE = 256 * 1024
/** A topic without an id may be replaced while nothing is fetched, so it is compared again after this long. */
export const UNWATCHED_MS = 10_000

export type Fetched = ResponseOf<'Fetch'>['responses'][number]['partitions'][number]

/** The partition's leader at the source. A response counts only while the route of its request is the current one. */
export interface Route {
  readonly brokerId: number
  readonly leaderEpoch: number
  readonly topicId: string
}

export class PartitionCopy {
  readonly partition: Partition
  readonly link: MirrorLink
  route: Route | null = null
  /** The partition gets no new route before this monotonic time. */
  retryAtMs = 0
  problem: string | null = null
  isFailed = false
  /** The source's metadata has named this epoch, but its leader has refused it as old. */
  fencedEpoch = -1
  readonly #context: MirrorContext
  readonly #leader: Leader | null
  readonly #onProblem: (failureCount: number) => void
  readonly #backoff = new Backoff(RETRY)
  /** The comparison begins when all appends of the previous route are written. */
  #comparison: Comparison | 'due' | 'done' = 'due'
  #isBusy = false
  #sourceStartOffset = 0
  #respondedAtMs = 0
  #silenceCount = 0
  #caughtUpAtMs: number
  /** The log's end before the last append. The next fetch waits for its commit, which bounds the followers' lag. */
  #awaitedOffset = 0

  constructor(
    context: MirrorContext,
    partition: Partition,
    link: MirrorLink,
    onProblem: (failureCount: number) => void,
  ) {
    this.#context = context
    this.partition = partition
    this.#leader = partition.leader
    this.link = link
    this.#onProblem = onProblem
    this.#caughtUpAtMs = link.createdAtMs
  }

  /** Another leader may have changed the log and the notes in between, so each leadership has its own object. */
  get isLeading(): boolean {
    return this.partition.leader === this.#leader
  }

  get isBusy(): boolean {
    return this.#isBusy
  }

  get isComparing(): boolean {
    return this.#comparison !== 'done'
  }

  get isVerified(): boolean {
    const isTrimmed = this.partition.log.earliestOffset >= this.#sourceStartOffset
    return this.route !== null && !this.isComparing && (isTrimmed || this.#keepsRecords)
  }

  /** The topic may have been promoted after this metadata, and then has records that the source never had. */
  get #keepsRecords(): boolean {
    return !this.#context.config.confirmation.mayDelete('disowned records', this.partition.topic)
  }

  get #notes(): PartitionNotes {
    return this.#context.catalog.get(PARTITION_NOTES, this.#notesKey)?.value ?? {}
  }

  get #notesKey(): string {
    return notesKey(this.link.mirror, this.partition.topicId, this.partition.index)
  }

  setRoute(route: Route | null): void {
    this.partition.idleWatchers.notify()
    this.route = route
    this.#comparison = 'due'
    this.#sourceStartOffset = 0
  }

  /** There is nothing to do while the source ends at this offset, until the partition's `idleWatchers` are notified. */
  isIdleAt(offset: number): boolean {
    const { logEndOffset, highWatermark, earliestOffset } = this.partition.log
    const isWhole = logEndOffset === offset && highWatermark === offset && earliestOffset >= this.#sourceStartOffset
    return isWhole && !this.#isBusy && !this.isComparing && this.problem === null
  }

  /** Stands for the responses that the partition has not taken while it was idle. */
  wasCaughtUpAt({ monotonicMs, wallMs }: { readonly monotonicMs: number; readonly wallMs: number }): void {
    this.#respondedAtMs = Math.max(this.#respondedAtMs, monotonicMs)
    this.#caughtUpAtMs = Math.max(this.#caughtUpAtMs, wallMs)
  }

  /** The offset to fetch, or null while the partition waits for this cluster. */
  nextOffset(nowMs: number): number | null {
    const { log, committedOffset } = this.partition
    if (this.#isBusy || committedOffset < Math.min(this.#awaitedOffset, log.logEndOffset)) return null
    const isUnwatched = this.link.sourceTopicId === null && nowMs - this.#respondedAtMs > UNWATCHED_MS
    if (this.#comparison === 'due' || (this.#comparison === 'done' && isUnwatched)) {
      if (log.writtenEndOffset < log.logEndOffset) return null
      const isNew = log.logEndOffset === 0 && this.#notes.divergence === undefined
      this.#comparison = isNew ? 'done' : new Comparison(log.earliestOffset, log.logEndOffset)
    }
    return this.#offset
  }

  get #offset(): number {
    if (this.#comparison instanceof Comparison) return this.#comparison.offset
    return Math.max(this.partition.log.logEndOffset, this.#sourceStartOffset)
  }

  /** Takes the response to a fetch from `offset`. The batches end above it, and are valid only during the call. */
  take(offset: number, fetched: Fetched, batches: readonly SourceBatch[]): void {
    // A failed write has rolled the log back.
    if (offset !== this.#offset) return
    this.#respondedAtMs = this.#context.host.clock.monotonic()
    if (this.#comparison instanceof Comparison) this.whileBusy(this.#compare(this.#comparison, fetched, batches))
    else this.#copy(offset, fetched, batches)
  }

  /** The source has left the partition out, or sent none of its later records. It may be reading a bucket. */
  takeSilence(): void {
    if (++this.#silenceCount % MAX_SILENCES > 0) return
    this.fail(new MirrorError('unavailable', `the source sends nothing from offset ${this.#offset} on`))
  }

  takeError(errorCode: number): void {
    if (errorCode === ErrorCode.FENCED_LEADER_EPOCH) this.fencedEpoch = this.route?.leaderEpoch ?? -1
    const error = responseError({ errorCode }, 'the source')
    const isLasting = errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED || errorCode === ErrorCode.CORRUPT_MESSAGE
    this.fail(isLasting ? new SourceFault(error.message) : error)
  }

  /** Takes the source's offsets, after a fetch has fallen outside them. */
  async takeRange(startOffset: number, endOffset: number): Promise<void> {
    const { logEndOffset } = this.partition.log
    if (endOffset < logEndOffset)
      await this.diverge(`the source ends at offset ${endOffset}, but the copy at ${logEndOffset}`)
    if (startOffset <= this.#offset)
      throw new MirrorError('unavailable', `the source does not serve offset ${this.#offset}`)
    this.#sourceStartOffset = startOffset
    if (this.#comparison instanceof Comparison) this.#comparison.skipTo(startOffset)
  }

  /** Always rejects. The reason is stored, because the source's retention may remove the evidence. */
  async diverge(reason: string): Promise<never> {
    if (this.#notes.divergence === undefined) await this.#note({ divergence: reason })
    throw new SourceFault(reason)
  }

  /** The partition takes no part in fetches until the work has ended. */
  whileBusy(work: Promise<void>): void {
    this.#isBusy = true
    this.partition.idleWatchers.notify()
    void work
      .catch((error) => this.fail(error))
      .finally(() => {
        this.#isBusy = false
      })
  }

  fail(error: unknown): void {
    const { logger, clock } = this.#context.host
    const where = error instanceof CorruptBatch ? `the source's records from offset ${this.#offset} are damaged: ` : ''
    this.problem = where + problemOf(logger, error)
    this.isFailed = error instanceof SourceFault || error instanceof CorruptBatch
    this.retryAtMs = clock.monotonic() + this.#backoff.next()
    this.setRoute(null)
    this.#onProblem(this.#backoff.failureCount)
  }

  async #compare(comparison: Comparison, fetched: Fetched, batches: readonly SourceBatch[]): Promise<void> {
    const { log } = this.partition
    const sourceStartOffset = Number(fetched.logStartOffset)
    comparison.skipTo(sourceStartOffset)
    const verdict = await comparison.take(log, batches)
    if (verdict === null || this.#comparison !== comparison || !this.isLeading) return
    if (typeof verdict === 'number')
      await this.diverge(`the source has another record at offset ${verdict} than the copy`)
    const { divergence } = this.#notes
    if (divergence !== undefined) {
      const isNothingAtStake = Math.min(log.earliestOffset, sourceStartOffset) >= log.logEndOffset
      if (verdict === 'unknown' && !isNothingAtStake) throw new SourceFault(divergence)
      await this.#note({ divergence: undefined })
    }
    if (this.#comparison !== comparison) return
    this.#comparison = 'done'
    this.#sourceStartOffset = Math.max(this.#sourceStartOffset, sourceStartOffset)
    if (Number(fetched.highWatermark) === log.logEndOffset) this.#onCaughtUp(fetched)
  }

  #copy(offset: number, fetched: Fetched, batches: readonly SourceBatch[]): void {
    this.partition.pause?.end()
    const { log } = this.partition
    const { logEndOffset } = log
    const highWatermark = Number(fetched.highWatermark)
    const nextOffset = batches[0]?.baseOffset ?? offset
    // The source's start may lie inside its first batch, so the offsets before it are filled only together with that.
    if (batches.length > 0 || (offset > logEndOffset && offset === highWatermark)) {
      const lostToOffset = Math.min(offset, nextOffset)
      const notes = this.#lossNotes(lostToOffset) ?? this.#purgeNotes(offset, batches)
      if (notes !== null) {
        this.whileBusy(this.#note(notes))
        return
      }
      if (lostToOffset > logEndOffset) this.#skipTo(lostToOffset)
      for (const bytes of appendsOf(batches, log.logEndOffset, log.cipher === null ? JOINED_SIZE : 0))
        this.#append(bytes)
      this.#awaitedOffset = lostToOffset
      this.#onProgress()
    }
    if (log.logEndOffset >= highWatermark) this.#onCaughtUp(fetched)
    this.#sourceStartOffset = Math.max(this.#sourceStartOffset, Number(fetched.logStartOffset))
    const startOffset = Math.min(this.#sourceStartOffset, log.logEndOffset)
    if (startOffset > log.earliestOffset && !this.#keepsRecords) this.whileBusy(this.#deleteBefore(startOffset))
  }

  /** The markers of the open transactions may be among the lost records. Their own records are deleted next. */
  #skipTo(offset: number): void {
    const { log } = this.partition
    for (const open of openAtSource(log).slice(0, offset - log.logEndOffset)) {
      this.#append(abortMarker(log, open, this.#context.host.clock.now()))
    }
    for (const bytes of emptyBatches(log.logEndOffset, offset)) this.#append(bytes)
  }

  #append(bytes: Uint8Array): void {
    const { errorCode, errorMessage } = this.partition.appendAsLeader(bytes, 'mirror')
    if (errorCode === ErrorCode.NONE) return
    throw new MirrorError('unavailable', `the copy takes no records: ${errorMessage ?? errorName(errorCode)}`)
  }

  async #deleteBefore(offset: number): Promise<void> {
    const { partition } = this
    const errorCode = await new Promise<number>((onOffset) => partition.whenCommitted(offset, { onOffset }))
    if (errorCode !== ErrorCode.NONE || this.route === null) return
    await partition.remote?.deleteBefore(offset)
    if (this.isLeading) partition.deleteRecordsBefore(offset)
  }

  #onProgress(): void {
    this.problem = null
    this.isFailed = false
    this.#silenceCount = 0
    this.#backoff.reset()
  }

  #onCaughtUp({ lastStableOffset, logStartOffset }: Fetched): void {
    const { log } = this.partition
    this.#onProgress()
    this.#caughtUpAtMs = this.#context.host.clock.now()
    const [oldest] = log.lastStableOffset < log.highWatermark ? openAtSource(log) : []
    if (oldest === undefined || Number(lastStableOffset) <= Math.max(oldest.firstOffset, Number(logStartOffset))) return
    this.problem = `the source no longer has the marker of the transaction at offset ${oldest.firstOffset}`
    this.isFailed = true
  }

  /** What has to be stored before the copy goes on at `toOffset`. An empty log simply starts where the source does. */
  #lossNotes(toOffset: number): PartitionNotes | null {
    const fromOffset = this.partition.log.logEndOffset
    if (fromOffset === 0 || toOffset <= fromOffset) return null
    const { lost } = this.#notes
    const newCount = toOffset - Math.max(fromOffset, lost?.toOffset ?? 0)
    return newCount > 0 ? { lost: { fromOffset, toOffset, totalCount: (lost?.totalCount ?? 0) + newCount } } : null
  }

  /** The source keeps a tombstone for delete.retention.ms. A gap in older records may be where one was. */
  #purgeNotes(offset: number, batches: readonly SourceBatch[]): PartitionNotes | null {
    const { config, segments, earliestOffset, logEndOffset } = this.partition.log
    if (!config.cleanupPolicy.includes('compact') || earliestOffset === logEndOffset) return null
    const recordCount = batches.reduce((sum, { view, position }) => sum + batchRecordCount(view, position), 0)
    const hasGap = recordCount < (batches.at(-1)?.endOffset ?? offset) - offset
    if (!hasGap || this.#notes.purgedOffset !== undefined) return null
    const behindMs = this.#context.host.clock.now() - Math.max(this.#caughtUpAtMs, segments.at(-1)!.maxTimestamp)
    return behindMs > config.deleteRetentionMs ? { purgedOffset: offset } : null
  }

  async #note(change: PartitionNotes): Promise<void> {
    const { catalog } = this.#context
    const { value, revision = ABSENT } = catalog.get(PARTITION_NOTES, this.#notesKey) ?? {}
    if (await catalog.write([put(PARTITION_NOTES, this.#notesKey, { ...value, ...change }, revision)])) return
    throw new MirrorError('unavailable', 'another broker has changed the notes on the partition')
  }
}
