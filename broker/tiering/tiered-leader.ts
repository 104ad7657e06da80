// The work of a broker for one tiered partition, from its election to the end of its leadership.
//
//   elected ── its log may lack uploaded records ──▶ claim the manifest ──▶ align the log ──▶ lead
//      └────── it was an in-sync follower ──▶ lead ──▶ claim the manifest
//
//   then, every remote.log.manager.task.interval.ms:  retention ──▶ upload what is due
//
// None of this is on the path of a produce or of a fetch from the disk. Leading needs the catalog, never the store.

import { Semaphore } from '../../host/scheduling/semaphore.ts'
import { within } from '../../host/scheduling/sleep.ts'
import { Task } from '../../host/scheduling/task.ts'
import type { LogConfig } from '../../storage/log/log-config.ts'
import type { Manifest } from '../../storage/remote/manifest.ts'
import type { TopicConfigValues } from '../config/log-configs.ts'
import { CatalogUnavailable, type Entry } from '../coordinator/catalog/entries.ts'
import { hasBucket } from '../metadata/features.ts'
import type { Partition } from '../replication/partition.ts'
import { type Alignment, alignmentOf } from './alignment.ts'
import { messageOf, type TieringContext } from './context.ts'
import { findDamage, UnreadableLog } from './damage.ts'
import { ManifestWriter } from './manifest-writer.ts'
import { PartitionTier } from './partition-tier.ts'
import { applyRetention } from './retention.ts'
import type { PartitionStatus, WorkKind } from './status.ts'
import { dueOffset, settledOffset, uploadSegment, whyUnsettled } from './upload.ts'

const ADMISSION_RETRY = { firstMs: 50, maxMs: 1000 }
/** A replica that can do without its claim waits so long for it. The claims of a broker take turns. */
const CLAIM_WAIT_MS = 3000
/** The time for a coordinator to abort a transaction that has timed out. Kafka allows as much for a late one. */
const LATE_TRANSACTION_MS = 300_000

/** A barrier reads them for every partition while commits are held, and parsing them takes 25 µs. */
const topicValues = new WeakMap<LogConfig, TopicConfigValues>()

/** `complete`: the replica has every committed record. `unclean`: an earlier leader may still be uploading others. */
export type Election = 'complete' | 'restarted' | 'unclean'

export interface TieredLeaderEvents {
  /** The replica may lead now. */
  onAdmitted(): void
  /** Tiering is off for the partition, and the bucket has none of its records. */
  onDisabled(): void
  onFailed(work: WorkKind, error: unknown): void
}

/** The tier's part in a barrier. Until it ends, no upload goes beyond the barrier's offset. */
export interface TierBarrier {
  /** The topic's settings postpone or stop its uploads, which a barrier does not override. */
  readonly isPostponed: boolean
  /** Resolves to false if records are left, because they may wait longer than `waitedMs`. With null, none may. */
  upload(waitedMs: number | null, signal: AbortSignal): Promise<boolean>
  /** As of the barrier. */
  manifest(): Entry<Manifest>
  end(): void
}

export class TieredLeader {
  readonly partition: Partition
  readonly #context: TieringContext
  readonly #events: TieredLeaderEvents
  readonly #writer: ManifestWriter
  readonly #lock = new Semaphore(1)
  #barrier: { readonly offset: number } | null = null
  #task: Task
  #tier: PartitionTier | null = null
  #claimedEpoch = -1
  #claiming: Promise<void> | null = null
  #problem: string | null = null
  /** The records below `offset` were settled at the monotonic time `sinceMs`, and are not all uploaded. */
  #waiting: { readonly offset: number; readonly sinceMs: number } | null = null
  /** The log has had records from `offset` on since the monotonic time `sinceMs`, and none of them is settled. */
  #unsettled: { readonly offset: number; readonly sinceMs: number } | null = null
  /** The first segment, which ends at `offset`, has had deleted records since the monotonic time `sinceMs`. */
  #unerased: { readonly offset: number; readonly sinceMs: number } | null = null

  constructor(context: TieringContext, partition: Partition, election: Election, events: TieredLeaderEvents) {
    this.partition = partition
    this.#context = context
    this.#events = events
    this.#writer = new ManifestWriter(context, partition)
    const log = (error: unknown): void => {
      this.#problem = messageOf(error)
      events.onFailed('leading', error)
    }
    this.#task =
      election === 'complete'
        ? this.#lead(false)
        : new Task(context.host, () => this.#admit(election), {
            job: null,
            retry: ADMISSION_RETRY,
            logFromMs: 1000,
            log,
          })
  }

  get isAdmitted(): boolean {
    return this.#tier !== null
  }

  get manifest(): Manifest | undefined {
    return this.#writer.manifest
  }

  get status(): PartitionStatus {
    const { topic, index, log } = this.partition
    const { endOffset = 0, size: remoteSize = 0 } = this.manifest ?? {}
    const pending = log.segments.filter((_, place) => (log.segments[place + 1]?.baseOffset ?? 0) > endOffset)
    const pendingSize = pending.reduce((all, { size }) => all + size, 0)
    const lag = { pendingCount: pending.length, pendingSize, waitedMs: this.#waitedMs }
    const hasManifest = this.manifest !== undefined
    const problems = { problem: this.#problem, unerasedEndOffset: this.#unerasedEndOffset }
    return { topic, index, hasManifest, remoteSize, ...lag, ...problems }
  }

  get #unerasedEndOffset(): number | null {
    if (this.#unerased === null) return null
    const { host, config } = this.#context
    const { offset, sinceMs } = this.#unerased
    return host.clock.monotonic() - sinceMs >= config.get('milena.erasure.delay.ms') ? offset : null
  }

  get #values(): TopicConfigValues {
    const { config } = this.#context
    const { topic } = this.partition
    const key = config.logConfigFor(topic)
    if (!topicValues.has(key)) topicValues.set(key, config.topicValues(config.topicConfigs(topic)))
    return topicValues.get(key)!
  }

  get #waitedMs(): number {
    return this.#waiting === null ? 0 : this.#context.host.clock.monotonic() - this.#waiting.sinceMs
  }

  wake(): void {
    this.#task.wake()
  }

  onSaved(endOffset: number): void {
    if (this.#tier !== null) this.#tier.savedOffset = endOffset
  }

  /** Every transaction that begins below `offset` is decided. Throws if this leader does not know its manifest yet. */
  beginBarrier(offset: number): TierBarrier {
    const [tier, first] = [this.#tier, this.#writer.entry]
    if (tier === null || first === undefined || tier.endOffset !== first.value.endOffset) {
      throw new Error(this.#problem ?? 'its leader has not read its manifest yet')
    }
    const values = this.#values
    const hasLag = values['remote.copy.lag.ms'] !== 0 && values['remote.copy.lag.bytes'] !== 0
    const isPostponed = hasLag || !this.#isCopied(values)
    const isDone = () => isPostponed || (this.manifest?.endOffset ?? offset) >= offset
    const { deletionCount } = tier
    const barrier = { offset }
    this.#barrier = barrier
    return {
      isPostponed,
      upload: async (waitedMs, signal) => {
        const isForced = waitedMs === null || waitedMs >= values['milena.remote.max.delay.ms']
        while (isForced && !isDone() && (await this.#uploadTo(offset, signal)));
        return isForced || isDone()
      },
      // Whoever deletes records may have processed them after the barrier, so the restore point must still have them.
      manifest: () => (tier.deletionCount === deletionCount ? (this.#writer.entry ?? first) : first),
      end: () => {
        if (this.#barrier === barrier) this.#barrier = null
      },
    }
  }

  /** For a broker that shuts down. Its readers keep the tier until their partition closes. */
  stop(): void {
    this.#task.stop()
    this.#writer.end()
  }

  end(): void {
    this.stop()
    if (this.partition.remote === this.#tier) this.partition.remote = null
  }

  async #admit(election: Election): Promise<null> {
    const { partition } = this
    const { syncCatalog, host } = this.#context
    const task = this.#task
    await syncCatalog()
    // The catalog may take no writes, as on a full disk, which only a leader can free.
    const isOptional = () => election === 'restarted' && alignmentOf(partition.log, this.manifest) === 'continues'
    const claimed = this.#claim().catch((error: unknown) => {
      if (!(error instanceof CatalogUnavailable && isOptional())) throw error
    })
    await within(host.timers, CLAIM_WAIT_MS, claimed, undefined)
    if (!isOptional()) await claimed
    if (task.isStopped) return null
    const alignment = alignmentOf(partition.log, this.manifest)
    if (alignment !== 'continues') {
      const { endOffset } = this.manifest!
      await this.#setAside(this.manifest!, alignment)
      if (task.isStopped) return null
      const fields = { partition: `${partition.topic}-${partition.index}`, logEndOffset: partition.log.logEndOffset }
      host.logger.warn('a log lacks records of the bucket, and goes on after them', { ...fields, endOffset })
      partition.startLocallyAt(endOffset, alignment === 'keeps-tail')
    }
    task.stop()
    this.#task = this.#lead(true)
    this.#events.onAdmitted()
    this.#task.wake()
    return null
  }

  /** Keeps the local records that the alignment drops, unless the bucket is known to have them. */
  async #setAside({ endOffset, lastEpoch }: Manifest, alignment: Alignment): Promise<void> {
    for (const directory of this.#context.placement.directories) {
      const log = directory.log(this.partition.topic, this.partition.index)
      if (log === null || log !== this.partition.log) continue
      const { logStartOffset, logEndOffset } = log
      if (logEndOffset < endOffset && lastEpoch >= 0 && log.epochForOffset(logEndOffset - 1) === lastEpoch) return
      const toOffset = alignment === 'keeps-tail' ? endOffset : logEndOffset
      await directory.setAside.keep(log, logStartOffset, 'replaced', toOffset)
    }
  }

  #lead(isCurrent: boolean): Task {
    const { host, config } = this.#context
    const onReadFailed = (error: Error) => this.#events.onFailed('reading', error)
    const tier = new PartitionTier(this.#context, this.partition, this.#writer, { isCurrent, onReadFailed })
    this.#tier = tier
    this.partition.remote = tier
    const retry = {
      firstMs: config.get('remote.log.manager.task.retry.backoff.ms'),
      maxMs: config.get('remote.log.manager.task.retry.backoff.max.ms'),
    }
    const step = async (): Promise<number | null> => {
      try {
        return await this.#round(tier)
      } catch (error) {
        this.#problem = messageOf(error)
        throw error
      }
    }
    return new Task(host, step, {
      job: null,
      retry,
      logFromMs: 2 * retry.firstMs,
      log: (error) => this.#events.onFailed('uploading', error),
    })
  }

  async #claim(): Promise<void> {
    const claim = async (): Promise<void> => {
      const { leaderEpoch } = this.partition
      await this.#writer.claim()
      this.#claimedEpoch = leaderEpoch
    }
    this.#claiming ??= claim().finally(() => {
      this.#claiming = null
    })
    await this.#claiming
  }

  async #round(tier: PartitionTier): Promise<number | null> {
    const { config } = this.#context
    const { partition } = this
    await tier.whenCurrent()
    if (this.#claimedEpoch !== partition.leaderEpoch || this.manifest === undefined) await this.#claim()
    const values = this.#values
    const isDisabled = !partition.log.config.isTiered && values['remote.log.delete.on.disable']
    if (isDisabled && config.confirmation.mayDelete('disowned records', partition.topic)) await this.#writer.disable()
    if (this.#task.isStopped) return null
    if (this.manifest === undefined) {
      if (partition.log.config.isTiered) return 0
      this.#events.onDisabled()
      return null
    }
    if (!partition.isLeader) return ADMISSION_RETRY.firstMs
    const problem = await this.#expire(tier)
    const hasUploaded = !this.#task.isStopped && (await this.#upload(values))
    this.#problem = problem
    return hasUploaded ? 0 : config.get('remote.log.manager.task.interval.ms')
  }

  /** A page that cannot be read stops retention, and must not stop the uploads too. Resolves to that problem. */
  async #expire(tier: PartitionTier): Promise<string | null> {
    const { partition } = this
    try {
      const offset = await applyRetention(this.#context, partition, this.#writer, tier.expiredOffset)
      const sinceMs = this.#context.host.clock.monotonic()
      if (offset !== this.#unerased?.offset) this.#unerased = offset === null ? null : { offset, sinceMs }
    } catch (error) {
      this.#events.onFailed('retention', error)
      return messageOf(error)
    }
    const { manifest } = this
    if (this.#task.isStopped || manifest === undefined) return null
    const localStart = alignmentOf(partition.log, manifest) === 'keeps-tail' ? manifest.endOffset : manifest.startOffset
    partition.deleteRecordsBefore(Math.min(localStart, partition.highWatermark), 'endOffset')
    return null
  }

  async #upload(values: TopicConfigValues): Promise<boolean> {
    const { host } = this.#context
    const { partition } = this
    const endOffset = this.manifest?.endOffset ?? 0
    const settled = settledOffset(partition)
    const isCopied = this.#isCopied(values)
    if (!isCopied || endOffset >= (this.#waiting?.offset ?? 0)) this.#waiting = null
    if (isCopied) this.#watchUnsettled(settled, endOffset)
    if (!isCopied || settled <= endOffset) return false
    this.#waiting ??= { offset: settled, sinceMs: host.clock.monotonic() }
    const lagMs = values['remote.copy.lag.ms'] < 0 ? Number.POSITIVE_INFINITY : values['remote.copy.lag.ms']
    const isOverdue = this.#waitedMs >= Math.max(values['milena.remote.max.delay.ms'], lagMs)
    const limitOffset = isOverdue ? settled : Math.min(settled, dueOffset(partition.log, values, host.clock.now()))
    return limitOffset > endOffset && (await this.#uploadTo(limitOffset))
  }

  #isCopied(values: TopicConfigValues): boolean {
    const isRehearsal = this.#context.config.get('milena.remote.read.only')
    return this.partition.log.config.isTiered && !values['remote.log.copy.disable'] && !isRehearsal
  }

  /** Runs one round, and resolves to whether it has uploaded anything. */
  async #uploadTo(limitOffset: number, signal?: AbortSignal): Promise<boolean> {
    const { metadata, uploads } = this.#context
    const { partition } = this
    if (alignmentOf(partition.log, this.manifest) !== 'continues') throw new Error('the log differs from the bucket')
    // Kafka's controller admits such a broker. As a leader it would hide the records that have left the disk.
    const unable = [...metadata.image.brokers.values()].find((broker) => !hasBucket(broker))
    if (unable !== undefined)
      throw new Error(`broker ${unable.id} cannot read the bucket; give it the bucket's settings, or unregister it`)
    try {
      const upload = () => {
        signal?.throwIfAborted()
        return this.#uploadLocalSegment(
          Math.min(limitOffset, settledOffset(partition), this.#barrier?.offset ?? limitOffset),
        )
      }
      return await this.#lock.run(() => uploads.run(upload))
    } catch (error) {
      // The search is slow, so other partitions upload meanwhile.
      if (error instanceof UnreadableLog && signal === undefined)
        await findDamage(this.#context, partition, error.offset)
      throw error
    }
  }

  /** Records that never settle fill the disk without any upload failing. Throws once the uploads have reached them. */
  #watchUnsettled(settled: number, uploaded: number): void {
    const { host, config } = this.#context
    const nowMs = host.clock.monotonic()
    if (this.#unsettled?.offset !== settled) {
      this.#unsettled = settled < this.partition.log.logEndOffset ? { offset: settled, sinceMs: nowMs } : null
    }
    const waitedMs = nowMs - (this.#unsettled?.sinceMs ?? nowMs)
    const isLate = waitedMs > config.get('transaction.max.timeout.ms') + LATE_TRANSACTION_MS
    if (isLate && settled <= uploaded) throw new Error(whyUnsettled(this.partition))
  }

  /**
   * One round lasts to the end of a segment on disk, and makes one write to the catalog. A full disk has room for only
   * so many of those, and partitions that each got a part of a segment uploaded would free nothing.
   */
  async #uploadLocalSegment(limitOffset: number): Promise<boolean> {
    const { partition, manifest: read } = this
    if (read === undefined || read.endOffset >= limitOffset) return false
    const { config, segments } = partition.log
    const roundEnd = Math.min(
      limitOffset,
      segments.find(({ baseOffset }) => baseOffset > read.endOffset)?.baseOffset ?? 0,
    )
    let manifest = read
    try {
      do {
        await this.#context.ownership.verify()
        const longer = await uploadSegment(this.#context, partition, manifest, limitOffset)
        if (longer === null) break
        manifest = longer
      } while (manifest.endOffset < roundEnd && partition.log.config === config && !this.#task.isStopped)
    } finally {
      if (manifest !== read) await this.#writer.commit(read, manifest)
    }
    return manifest !== read
  }
}
