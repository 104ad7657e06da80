// One partition's part of a snapshot barrier: its offsets at one moment, and the uploads that put those records into
// the bucket.
//
//   tiered         ├── the tier's objects ──┼───── copy ─────┼─── tail ───┤
//   not tiered                              ├───── copy ─────┼─── tail ───┤
//                                      startOffset                    endOffset
//
// Until the uploads end, the log neither deletes those records nor compacts them against later ones.

import { releaseAll } from '../../../host/memory/slab.ts'
import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import type { BackupCopy } from '../../../storage/remote/backup-copy.ts'
import { type Manifest, partitionKey } from '../../../storage/remote/manifest.ts'
import { ABSENT, type Entry } from '../../coordinator/catalog/entries.ts'
import type { Leader } from '../../replication/leader/leader.ts'
import type { Partition } from '../../replication/partition.ts'
import type { TieringContext } from '../context.ts'
import type { Draft, Packer } from '../packs/packer.ts'
import type { TierBarrier, TieredLeader } from '../tiered-leader.ts'
import { type BackupUploader, type CopyRequest, isCompacted } from './backup-uploader.ts'
import type { BarrierPlan, PartitionReport } from './calls.ts'

/** A copy that takes several barriers must find the tombstones still there after the pause between two of them. */
const PURGE_HOLD_MS = 600_000

/** The high watermark at which barriers have found uncommitted records since the monotonic time `sinceMs`. */
const stalls = new WeakMap<Leader, { readonly offset: number; readonly sinceMs: number }>()

export interface BarrierParts {
  readonly context: TieringContext
  readonly uploader: BackupUploader
  readonly plan: BarrierPlan
  /** Aborts when the barrier ends. */
  readonly signal: AbortSignal
  /** As in `Scope`. */
  readonly isCopied: boolean
}

type Saved = Required<Pick<PartitionReport, 'saved' | 'revisions'>>

export class PartitionBarrier {
  readonly partition: Partition
  readonly key: string
  readonly #parts: BarrierParts
  readonly #leader: Leader
  readonly #startOffset: number
  readonly #endOffset: number
  readonly #unstableOffset: number
  readonly #tier: TierBarrier | undefined
  readonly #release: () => void

  /** Sets the barrier in a partition that this broker leads. Throws DiskError. */
  constructor(parts: BarrierParts, partition: Partition, tiered: TieredLeader | undefined) {
    const { log } = partition
    const barrierOffset = isStalled(parts.context, partition) ? log.highWatermark : partition.leader!.barrierOffset
    this.#unstableOffset = log.producers.state.firstUnstableOffset()
    const stableOffset = Math.min(barrierOffset, this.#unstableOffset)
    this.#parts = parts
    this.partition = partition
    this.key = partitionKey(partition.topicId, partition.index)
    this.#leader = partition.leader!
    this.#startOffset = log.logStartOffset
    this.#endOffset = barrierOffset
    this.#tier = tiered?.beginBarrier(stableOffset)
    // No later record may replace one of the barrier before that is uploaded.
    this.#release = partition.hold({ reason: 'backup', files: this.#startOffset, compaction: stableOffset })
  }

  requestSync(): void {
    const { partition } = this
    if (partition.leader === this.#leader && partition.log.durableEndOffset < this.#endOffset) partition.requestSync()
  }

  /**
   * Reads the records that follow the tier and the copy, for a pack. Resolves to null if the partition needs `save`
   * instead. Both wait for uncommitted records until `late` resolves.
   */
  async draft(packer: Packer, late: Promise<void>): Promise<(Saved & { draft: Draft }) | null> {
    const { uploader, plan, isCopied } = this.#parts
    if (!isCopied && !(plan.packing.isBackup && this.#tier?.isPostponed === false)) return null
    await this.#whenCommitted(late)
    const tier = this.#tier?.manifest()
    const request = this.#requestAfter(tier)
    const purgedOffset = () => (isCompacted(this.partition.log) ? this.partition.log.purgedOffset : 0)
    for (;;) {
      const purgedBefore = purgedOffset()
      const copy = await uploader.trim(request)
      const startOffset = copy?.value.endOffset ?? request.startOffset
      const draft = await packer.draft({
        ...request,
        startOffset,
        leader: this.#leader,
        followsCopy: copy !== undefined,
      })
      request.checkLeader()
      if (draft === null) return null
      if (purgedOffset() === purgedBefore) return { ...this.#saved(request, tier, copy), draft }
      // The cleaner may have removed a tombstone just before it was to be read.
      releaseAll(draft.segment?.blocks ?? [])
    }
  }

  /** Extends the tier and the copy to the barrier. Resolves to nothing saved if the partition's uploads are not due. */
  async save(late: Promise<void>): Promise<Partial<Saved>> {
    const { context, uploader, plan, signal } = this.#parts
    await this.#whenCommitted(late)
    if (this.#tier !== undefined && !(await this.#tier.upload(plan.waitedMs, signal))) return {}
    const tier = this.#tier?.manifest()
    this.#tier?.end()
    const request = this.#requestAfter(tier)
    try {
      return this.#saved(request, tier, await uploader.copy(request))
    } catch (error) {
      if (signal.aborted)
        context.host.timers.after(PURGE_HOLD_MS, this.partition.hold({ reason: 'backup', purging: 0 }))
      throw error
    }
  }

  end(): void {
    this.#tier?.end()
    this.#release()
  }

  #requestAfter(tier: Entry<Manifest> | undefined): CopyRequest {
    const { plan, signal, isCopied } = this.#parts
    const { partition } = this
    const startOffset = Math.max(this.#startOffset, tier?.value.endOffset ?? 0)
    const isWhole = isCopied || (tier !== undefined && !this.#tier!.isPostponed)
    const endOffset = isWhole ? Math.max(startOffset, this.#endOffset) : startOffset
    const checkLeader = (): void => {
      if (partition.leader !== this.#leader) throw new Error('its leader has changed')
    }
    return { partition, startOffset, endOffset, isSealed: plan.isSealed, checkLeader, signal }
  }

  #saved({ startOffset, endOffset }: CopyRequest, tier?: Entry<Manifest>, copy?: Entry<BackupCopy>): Saved {
    const saved = {
      startOffset,
      endOffset,
      ...(Math.max(startOffset, this.#unstableOffset) < endOffset && { hasOpenTransaction: true as const }),
      ...(tier && { tier: tier.value }),
      ...(copy && { copy: copy.value }),
    }
    return { saved, revisions: { tier: tier?.revision ?? ABSENT, copy: copy?.revision ?? ABSENT } }
  }

  async #whenCommitted(late: Promise<void>): Promise<void> {
    const { signal } = this.#parts
    const { partition } = this
    if (partition.committedOffset >= this.#endOffset) return
    const committed = new Promise<number>((onOffset) => partition.whenCommitted(this.#endOffset, { onOffset }))
    const errorCode = await Promise.race([committed, late.then(() => ErrorCode.REQUEST_TIMED_OUT)])
    signal.throwIfAborted()
    if (errorCode !== ErrorCode.NONE) throw new Error(`its last records are not committed: ${errorName(errorCode)}`)
  }
}

/**
 * The log's end has stayed uncommitted although the ISR has had time to shrink. Followers with full disks cause that,
 * and only a restore point frees their disks, so the barrier leaves that end out.
 */
function isStalled({ host, config }: TieringContext, { log, leader }: Partition): boolean {
  if (log.highWatermark === log.logEndOffset || !leader?.knowsHighWatermark) return false
  const nowMs = host.clock.monotonic()
  if (stalls.get(leader)?.offset !== log.highWatermark)
    stalls.set(leader, { offset: log.highWatermark, sinceMs: nowMs })
  return nowMs - stalls.get(leader)!.sinceMs > 2 * config.get('replica.lag.time.max.ms')
}
