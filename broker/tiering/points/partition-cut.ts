// One partition's part of a cut: its offsets at one moment, and the uploads that put those records into the bucket.
//
//   tiered         ├── the tier's objects ──┼── copy: open transactions ──┤
//   not tiered                              ├──────────── copy ───────────┤
//                                      startOffset                    endOffset
//
// Until the uploads end, the log neither deletes those records nor compacts them against later ones.

import { sleep } from '../../../host/scheduling/sleep.ts'
import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import { ABSENT } from '../../coordinator/catalog/entries.ts'
import type { Leader } from '../../replication/leader.ts'
import type { Partition } from '../../replication/partition.ts'
import type { TieringContext } from '../context.ts'
import type { TierCut, TieredLeader } from '../tiered-leader.ts'
import type { BackupUploader } from './backup-uploader.ts'
import type { CutPlan, PartitionReport } from './calls.ts'

const COMMIT_WAIT_MS = 3000
/** A copy that takes several cuts must find the tombstones still there after the pause between two of them. */
const PURGE_HOLD_MS = 600_000

/** The high watermark at which cuts have found uncommitted records since the monotonic time `sinceMs`. */
const stalls = new WeakMap<Leader, { readonly offset: number; readonly sinceMs: number }>()

export interface CutParts {
  readonly context: TieringContext
  readonly uploader: BackupUploader
  readonly plan: CutPlan
  /** Aborts when the cut ends. */
  readonly signal: AbortSignal
}

export class PartitionCut {
  readonly partition: Partition
  readonly #parts: CutParts
  readonly #leader: Leader
  readonly #startOffset: number
  readonly #endOffset: number
  readonly #unstableOffset: number
  readonly #tier: TierCut | undefined
  readonly #release: () => void

  /** Takes the cut, of a partition that this broker leads. Throws DiskError. */
  constructor(parts: CutParts, partition: Partition, tiered: TieredLeader | undefined) {
    const { log } = partition
    const cutOffset = isStalled(parts.context, partition) ? log.highWatermark : partition.leader!.cutOffset
    this.#unstableOffset = log.producers.state.firstUnstableOffset()
    const stableOffset = Math.min(cutOffset, this.#unstableOffset)
    this.#parts = parts
    this.partition = partition
    this.#leader = partition.leader!
    this.#startOffset = log.logStartOffset
    this.#endOffset = cutOffset
    this.#tier = tiered?.beginCut(stableOffset)
    // No later record may replace one of the cut before that is uploaded.
    this.#release = partition.hold({ reason: 'backup', files: this.#startOffset, compaction: stableOffset })
  }

  /** `isCopied`: as in `Scope`. Resolves to nothing saved if the partition's uploads are not due. */
  async save(isCopied: boolean): Promise<Pick<PartitionReport, 'saved' | 'revisions'>> {
    const { plan, signal } = this.#parts
    await this.#whenCommitted()
    if (this.#tier !== undefined && !(await this.#tier.upload(plan.waitedMs, signal))) return {}
    const tier = this.#tier?.end()
    const startOffset = Math.max(this.#startOffset, tier?.value.endOffset ?? 0)
    const isWhole = isCopied || (tier !== undefined && !this.#tier!.isPostponed)
    const endOffset = isWhole ? Math.max(startOffset, this.#endOffset) : startOffset
    const copy = await this.#copy(startOffset, endOffset)
    const open = copy && this.#unstableOffset < endOffset ? { hasOpenTransaction: true as const } : {}
    const saved = {
      startOffset,
      endOffset,
      ...open,
      ...(tier && { tier: tier.value }),
      ...(copy && { copy: copy.value }),
    }
    return { saved, revisions: { tier: tier?.revision ?? ABSENT, copy: copy?.revision ?? ABSENT } }
  }

  end(): void {
    this.#tier?.end()
    this.#release()
  }

  async #copy(startOffset: number, endOffset: number) {
    const { context, uploader, plan, signal } = this.#parts
    const { partition } = this
    const checkLeader = (): void => {
      if (partition.leader !== this.#leader) throw new Error('its leader has changed')
    }
    try {
      return await uploader.copy({ partition, startOffset, endOffset, isSealed: plan.isSealed, checkLeader, signal })
    } catch (error) {
      if (signal.aborted) context.host.timers.after(PURGE_HOLD_MS, partition.hold({ reason: 'backup', purging: 0 }))
      throw error
    }
  }

  async #whenCommitted(): Promise<void> {
    const { context, signal } = this.#parts
    const { partition } = this
    if (partition.log.durableEndOffset < this.#endOffset) partition.requestSync()
    if (partition.committedOffset >= this.#endOffset) return
    const committed = new Promise<number>((onOffset) => partition.whenCommitted(this.#endOffset, { onOffset }))
    const late = sleep(context.host.timers, COMMIT_WAIT_MS).then(() => ErrorCode.REQUEST_TIMED_OUT)
    const errorCode = await Promise.race([committed, late])
    signal.throwIfAborted()
    if (errorCode !== ErrorCode.NONE) throw new Error(`its last records are not committed: ${errorName(errorCode)}`)
  }
}

/**
 * The log's end has stayed uncommitted although the ISR has had time to shrink. Followers with full disks cause that,
 * and only a restore point frees their disks, so the cut leaves that end out.
 */
function isStalled({ host, config }: TieringContext, { log, leader }: Partition): boolean {
  if (log.highWatermark === log.logEndOffset || !leader?.knowsHighWatermark) return false
  const nowMs = host.clock.monotonic()
  if (stalls.get(leader)?.offset !== log.highWatermark)
    stalls.set(leader, { offset: log.highWatermark, sinceMs: nowMs })
  return nowMs - stalls.get(leader)!.sinceMs > 2 * config.get('replica.lag.time.max.ms')
}
