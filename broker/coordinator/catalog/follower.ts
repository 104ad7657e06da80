// Keeps this node's view of the catalog up to date, by reading committed batches from the catalog's leader. The leader
// follows itself in the same way, so no view ever holds an entry that could be lost.
//
// A view is loaded aside and replaces the old one only when it is current: a prefix of a compacted log is no state
// that the catalog ever had. The same happens when compaction has overtaken the view, because it may have removed
// tombstones. A load expects gaps, and so begins again whenever it is interrupted or the leader changes.

import type { Host } from '../../../host/host.ts'
import { LogRateLimiter } from '../../../host/logging/log-rate-limiter.ts'
import { Backoff } from '../../../host/scheduling/backoff.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import { CATALOG_TOPIC } from '../../../protocol/internal-topics.ts'
import { CorruptBatch } from '../../../protocol/records/errors.ts'
import { endOfGaps, NO_GAP } from '../../../protocol/records/gaps.ts'
import { readRecords } from '../../../protocol/records/record.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { CATALOG_TOMBSTONE_RETENTION_MS } from '../../metadata/reserved-topic-configs.ts'
import type { PrivateCalls } from '../../network/peers/private-calls.ts'
import { ReadCatalog } from './calls.ts'
import { type CatalogRecord, decodeRecord, UnreadableCatalog } from './format.ts'
import { CatalogView, type EntryName } from './view.ts'

const RELOAD_AFTER_MS = CATALOG_TOMBSTONE_RETENTION_MS / 4
const POLL_MS = 10_000
/** For a response, beyond the time that the leader is asked to wait. */
const RESPONSE_TIMEOUT_MS = 5_000
const JOB = 'reading the catalog'
const RETRY = { firstMs: 5, maxMs: 500 }
/** About ten seconds. A start or a failover explains shorter outages. */
const WARN_FROM_FAILURES = 25

export interface CatalogFollowerOptions {
  readonly host: Host
  readonly metadata: { readonly image: MetadataImage }
  readonly calls: PrivateCalls
  /** The view has changed, or was loaded. */
  readonly onChange: (names: readonly EntryName[]) => void
}

/** `current`: the view holds every write that was acknowledged before the read began. */
export type Pulled = 'current' | 'behind' | 'failed'

export class CatalogFollower {
  view = new CatalogView(null)
  /** Why the last read failed. */
  problem = 'it has no leader'
  /** Set for good once a record cannot be read. The view then stays as it is. */
  fault: string | null = null
  readonly #options: CatalogFollowerOptions
  readonly #errors: LogRateLimiter
  #loading: CatalogView | null = null
  /** The leader epoch of the last read, or -1 if that read was part of a load and has failed. */
  #lastReadEpoch = -1
  /** Wall-clock time, which also passes while the machine is suspended. */
  #lastReadMs = 0
  #isFollowing = false
  #isStopped = false

  constructor(options: CatalogFollowerOptions) {
    this.#options = options
    this.#errors = new LogRateLimiter(options.host.clock)
  }

  get isEnded(): boolean {
    return this.#isStopped || this.fault !== null
  }

  start(): void {
    if (this.#isFollowing) return
    this.#isFollowing = true
    void this.#follow()
  }

  stop(): void {
    this.#isStopped = true
    this.problem = 'the broker is stopping'
  }

  /** Reads once from the leader. Any number of reads may be in flight. */
  async pull(maxWaitMs: number): Promise<Pulled> {
    const { host, metadata, calls } = this.#options
    const topicId = metadata.image.topics.byName(CATALOG_TOPIC)?.id
    if (this.isEnded) return 'failed'
    if (topicId === undefined) return this.#failed('its topic does not exist')
    const target = this.#targetFor(topicId)
    const request = { topicId, offset: BigInt(target.endOffset), maxWaitMs: target === this.view ? maxWaitMs : 0 }
    const response = await calls.toLeader(CATALOG_TOPIC, 0, ReadCatalog, request, maxWaitMs + RESPONSE_TIMEOUT_MS)
    if (this.isEnded) return 'failed'
    if (response?.errorCode !== ErrorCode.NONE && target === this.#loading) this.#lastReadEpoch = -1
    if (response === null) return this.#failed('it has no leader that responds')
    if (target !== (this.#loading ?? this.view)) return 'behind'
    if (response.errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) {
      if (this.#errors.take()) host.logger.error('catalog: its leader has lost entries', { offset: target.endOffset })
      this.#loading = new CatalogView(topicId)
    }
    if (response.errorCode !== ErrorCode.NONE) return this.#failed(`its leader says ${errorName(response.errorCode)}`)
    if (target === this.view && endOfGaps(response.batches, target.endOffset) !== NO_GAP) {
      this.#loading = new CatalogView(topicId)
      return 'behind'
    }
    const records = this.#decode(response.batches, target.endOffset)
    if (records === null) return 'failed'
    this.#lastReadMs = host.clock.now()
    for (const record of records) target.apply(record)
    const hasAdvanced = Number(response.nextOffset) > target.endOffset
    if (hasAdvanced) target.endOffset = Number(response.nextOffset)
    const isCurrent = target.endOffset >= Number(response.currentOffset)
    if (target !== this.view && isCurrent) this.#replaceView(target)
    else if (target === this.view && records.length > 0) this.#options.onChange(records)
    if (isCurrent) return 'current'
    const isStuck = response.nextOffset === request.offset && !hasAdvanced
    return isStuck ? this.#failed('its leader waits for replicas') : 'behind'
  }

  async #follow(): Promise<void> {
    const { logger, timers, failures } = this.#options.host
    for (const backoff = new Backoff(RETRY); !this.isEnded;) {
      if ((await this.pull(POLL_MS)) !== 'failed') {
        backoff.reset()
        failures?.clear(this)
      } else if (!this.isEnded) {
        failures?.failed(this, JOB, this.problem)
        if (backoff.failureCount >= WARN_FROM_FAILURES && this.#errors.take()) {
          logger.warn('catalog: it cannot be read; retrying', { problem: this.problem })
        }
        await sleep(timers, backoff.next())
      }
    }
  }

  #targetFor(topicId: string): CatalogView {
    const target = this.#loading ?? this.view
    const isStale = target.endOffset > 0 && this.#options.host.clock.now() - this.#lastReadMs > RELOAD_AFTER_MS
    const leaderEpoch = this.#options.metadata.image.topics.byId(topicId)?.partitions[0]?.leaderEpoch ?? 0
    const isInterrupted = target !== this.view && target.endOffset > 0 && leaderEpoch !== this.#lastReadEpoch
    this.#lastReadEpoch = leaderEpoch
    if (target.topicId === topicId && !isStale && !isInterrupted) return target
    this.#loading = new CatalogView(topicId)
    return this.#loading
  }

  #replaceView(loaded: CatalogView): void {
    const differences = loaded.differencesFrom(this.view)
    this.view = loaded
    this.#loading = null
    this.#options.onChange(differences)
  }

  #decode(batches: Uint8Array, fromOffset: number): CatalogRecord[] | null {
    try {
      return readRecords(batches)
        .filter(({ offset }) => offset >= fromOffset)
        .map(decodeRecord)
    } catch (error) {
      if (!(error instanceof UnreadableCatalog || error instanceof CorruptBatch)) throw error
      this.fault = error.message
      this.#options.host.failures?.stopped(this, JOB, error)
      this.problem = error.message
      this.#options.host.logger.error('catalog: it cannot be read, and is left as it is', { error: error.message })
      return null
    }
  }

  #failed(problem: string): Pulled {
    this.problem = problem
    return 'failed'
  }
}
