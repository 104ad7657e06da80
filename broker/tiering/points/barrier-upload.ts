// Puts the records before one broker's barrier into the bucket. Partitions that have few of them share packs, and the
// others extend their tier or their copy.

import { TimeBudget } from '../../../host/scheduling/coroutines.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { messageOf, type TieringContext } from '../context.ts'
import { Packer } from '../packs/packer.ts'
import type { Tails } from '../packs/tails.ts'
import type { BackupUploader } from './backup-uploader.ts'
import type { BarrierPlan, Packing, PartitionReport } from './calls.ts'
import type { PartitionBarrier } from './partition-barrier.ts'

const COMMIT_WAIT_MS = 3000
/** Each read holds up to two blocks in memory. */
const PARALLEL_READS = 16

export interface UploadParts {
  readonly context: TieringContext
  readonly uploader: BackupUploader
  readonly tails: Tails
  readonly plan: BarrierPlan
  /** Aborts when the barrier ends. */
  readonly signal: AbortSignal
}

type Outcome = Omit<PartitionReport, 'leaderEpoch'>

export class BarrierUpload {
  readonly #parts: UploadParts
  readonly #onDone: (barrier: PartitionBarrier, outcome: Outcome) => void
  readonly #budget: TimeBudget
  /** Resolves when records that are not committed have been waited for long enough. */
  readonly #late: Promise<void>

  constructor(parts: UploadParts, onDone: (barrier: PartitionBarrier, outcome: Outcome) => void) {
    this.#parts = parts
    this.#onDone = onDone
    this.#budget = new TimeBudget(parts.context.host, 'bulk', 'backup upload')
    this.#late = sleep(parts.context.host.timers, COMMIT_WAIT_MS)
  }

  /** Resolves when `onDone` has been called for each partition, or the barrier has ended. */
  async run(barriers: readonly PartitionBarrier[]): Promise<void> {
    const { context, plan } = this.#parts
    await this.#budget.forEach(barriers, (barrier) => barrier.requestSync())
    try {
      if (barriers.length > 0) await context.syncCatalog()
    } catch (error) {
      for (const barrier of barriers) this.#fail(barrier, error)
      return
    }
    const packer = await this.#packerFor(plan.packing)
    const large = await this.#pack(packer, barriers)
    await Promise.all([packer.finish(), this.#saveEach(large)])
  }

  async #packerFor({ marker, offered }: Packing): Promise<Packer> {
    const { context, tails, plan, signal } = this.#parts
    const nowMs = context.host.clock.monotonic()
    const merges = await this.#budget.run(
      tails.plan(new Set(offered), new Set([...plan.copied, ...plan.tiered]), nowMs),
    )
    return new Packer({ context, tails, merges, marker, mergesUntilMs: nowMs + plan.limitMs / 2, signal })
  }

  /** Resolves to the partitions that are not packed. */
  async #pack(packer: Packer, barriers: readonly PartitionBarrier[]): Promise<PartitionBarrier[]> {
    const { signal } = this.#parts
    const sorted = barriers.toSorted((a, b) => (a.key < b.key ? -1 : 1))
    const large: PartitionBarrier[] = []
    for (let from = 0; from < sorted.length && !signal.aborted; from += PARALLEL_READS) {
      const window = sorted.slice(from, from + PARALLEL_READS)
      const reads = await Promise.allSettled(window.map((barrier) => barrier.draft(packer, this.#late)))
      for (const [at, read] of reads.entries()) {
        const barrier = window[at]!
        if (this.#budget.isOver) await this.#budget.next()
        if (signal.aborted) return []
        if (read.status === 'rejected') this.#fail(barrier, read.reason)
        else if (read.value === null) large.push(barrier)
        else {
          const { draft, saved, revisions } = read.value
          packer.add(draft, (packed) => {
            if ('error' in packed) this.#fail(barrier, packed.error)
            else this.#onDone(barrier, { saved: { ...saved, ...packed }, revisions })
          })
        }
      }
      await packer.whenRoom()
    }
    return large
  }

  async #saveEach(barriers: readonly PartitionBarrier[]): Promise<void> {
    const { uploader, tails, signal } = this.#parts
    // If the time does not suffice for all, the copies that have waited longest come first.
    const revisions = new Map(barriers.map((barrier) => [barrier, uploader.stored(barrier.partition)?.revision ?? -1]))
    const saves: Promise<void>[] = []
    for (const barrier of barriers.toSorted((a, b) => revisions.get(a)! - revisions.get(b)!)) {
      if (this.#budget.isOver) await this.#budget.next()
      if (signal.aborted) return
      tails.held.delete(barrier.partition)
      const onSaved = (outcome: Outcome) => this.#onDone(barrier, outcome)
      saves.push(barrier.save(this.#late).then(onSaved, (error: unknown) => this.#fail(barrier, error)))
    }
    await Promise.all(saves)
  }

  #fail(barrier: PartitionBarrier, error: unknown): void {
    this.#onDone(barrier, { problem: messageOf(error) })
  }
}
