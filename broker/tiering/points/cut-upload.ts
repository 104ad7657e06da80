// Puts the records below one broker's cut into the bucket. Partitions that have few of them share packs, and the others
// extend their tier or their copy.

import { TimeBudget } from '../../../host/scheduling/coroutines.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { messageOf, type TieringContext } from '../context.ts'
import { Packer } from '../packs/packer.ts'
import type { Tails } from '../packs/tails.ts'
import type { BackupUploader } from './backup-uploader.ts'
import type { CutPlan, Packing, PartitionReport } from './calls.ts'
import type { PartitionCut } from './partition-cut.ts'

const COMMIT_WAIT_MS = 3000
/** Each read holds up to two blocks in memory. */
const PARALLEL_READS = 16

export interface UploadParts {
  readonly context: TieringContext
  readonly uploader: BackupUploader
  readonly tails: Tails
  readonly plan: CutPlan
  /** Aborts when the cut ends. */
  readonly signal: AbortSignal
}

type Outcome = Omit<PartitionReport, 'leaderEpoch'>

export class CutUpload {
  readonly #parts: UploadParts
  readonly #onDone: (cut: PartitionCut, outcome: Outcome) => void
  readonly #budget: TimeBudget
  /** Resolves when records that are not committed have been waited for long enough. */
  readonly #late: Promise<void>

  constructor(parts: UploadParts, onDone: (cut: PartitionCut, outcome: Outcome) => void) {
    this.#parts = parts
    this.#onDone = onDone
    this.#budget = new TimeBudget(parts.context.host, 'bulk', 'backup upload')
    this.#late = sleep(parts.context.host.timers, COMMIT_WAIT_MS)
  }

  /** Resolves when `onDone` has been called for each partition, or the cut has ended. */
  async run(cuts: readonly PartitionCut[]): Promise<void> {
    const { context, plan } = this.#parts
    await this.#budget.forEach(cuts, (cut) => cut.requestSync())
    try {
      if (cuts.length > 0) await context.syncCatalog()
    } catch (error) {
      for (const cut of cuts) this.#fail(cut, error)
      return
    }
    const packer = plan.packing && (await this.#packerFor(plan.packing))
    const large = packer === undefined ? cuts : await this.#pack(packer, cuts)
    await Promise.all([packer?.finish(), this.#saveEach(large)])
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
  async #pack(packer: Packer, cuts: readonly PartitionCut[]): Promise<PartitionCut[]> {
    const { signal } = this.#parts
    const sorted = cuts.toSorted((a, b) => (a.key < b.key ? -1 : 1))
    const large: PartitionCut[] = []
    for (let from = 0; from < sorted.length && !signal.aborted; from += PARALLEL_READS) {
      const window = sorted.slice(from, from + PARALLEL_READS)
      const reads = await Promise.allSettled(window.map((cut) => cut.draft(packer, this.#late)))
      for (const [at, read] of reads.entries()) {
        const cut = window[at]!
        if (this.#budget.isOver) await this.#budget.next()
        if (signal.aborted) return []
        if (read.status === 'rejected') this.#fail(cut, read.reason)
        else if (read.value === null) large.push(cut)
        else {
          const { draft, saved, revisions } = read.value
          packer.add(draft, (packed) => {
            if ('error' in packed) this.#fail(cut, packed.error)
            else this.#onDone(cut, { saved: { ...saved, ...packed }, revisions })
          })
        }
      }
      await packer.whenRoom()
    }
    return large
  }

  async #saveEach(cuts: readonly PartitionCut[]): Promise<void> {
    const { uploader, tails, signal } = this.#parts
    // If the time does not suffice for all, the copies that have waited longest come first.
    const revisions = new Map(cuts.map((cut) => [cut, uploader.stored(cut.partition)?.revision ?? -1]))
    const saves: Promise<void>[] = []
    for (const cut of cuts.toSorted((a, b) => revisions.get(a)! - revisions.get(b)!)) {
      if (this.#budget.isOver) await this.#budget.next()
      if (signal.aborted) return
      tails.held.delete(cut.partition)
      const onSaved = (outcome: Outcome) => this.#onDone(cut, outcome)
      saves.push(cut.save(this.#late).then(onSaved, (error: unknown) => this.#fail(cut, error)))
    }
    await Promise.all(saves)
  }

  #fail(cut: PartitionCut, error: unknown): void {
    this.#onDone(cut, { problem: messageOf(error) })
  }
}
