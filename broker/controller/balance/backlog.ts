// Planned moves that wait for their turn. A plan is made from one image, over as many turns as it needs; moves.ts
// checks each move against the current image before it starts.

import type { Host } from '../../../host/host.ts'
import type { Scheduler, Work } from '../../../host/scheduling/scheduler.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { isSameCluster } from './assignments.ts'
import type { PlannedMove, Planning } from './plans.ts'

const PLANNING: Work = { priority: 'background', name: 'planning moves' }
/** After a plan the next one waits this long, or as long as that one took. */
const MIN_PAUSE_MS = 1000

interface Draft {
  readonly steps: Planning
  readonly sinceMs: number
  last?: ReturnType<Planning['next']>
}

export class Backlog {
  moves = new Set<PlannedMove>()
  /** Of the last plan. */
  unplacedCount = 0
  #nodes = ''
  /** What the last plan was made from. */
  #image: MetadataImage | null = null
  #planning: Draft | null = null
  #notBeforeMs = 0

  /**
   * `nodes` describes the nodes that a plan would use. While they stay the same, a plan is replaced only when it has
   * been carried out. Returns true if a new plan has moves.
   */
  refresh({ clock, timers }: Host, image: MetadataImage, nodes: string, plan: () => Planning): boolean {
    if (nodes !== this.#nodes) this.clear()
    const startMs = clock.monotonic()
    if (this.#planning === null) {
      const isSame = isSameCluster(image, this.#image)
      if (this.moves.size > 0 || isSame || startMs < this.#notBeforeMs) return false
      this.#planning = { steps: plan(), sinceMs: startMs }
      this.#nodes = nodes
      this.#image = image
      this.#advance(timers.scheduler, this.#planning)
    }
    const { last, sinceMs } = this.#planning
    if (!last?.done) return false
    this.#planning = null
    if (last.value === null) {
      this.outdate()
      return false
    }
    this.moves = new Set(last.value.moves)
    this.unplacedCount = last.value.unplacedCount
    this.#notBeforeMs = startMs + Math.max(MIN_PAUSE_MS, startMs - sinceMs)
    return this.moves.size > 0
  }

  #advance(scheduler: Scheduler, draft: Draft): void {
    if (draft !== this.#planning) return
    do draft.last = draft.steps.next()
    while (!draft.last.done && !scheduler.isOver(PLANNING))
    if (!draft.last.done) scheduler.post(PLANNING, () => this.#advance(scheduler, draft))
  }

  /** The next plan is made even if the metadata stays the same. */
  outdate(): void {
    this.#image = null
  }

  clear(): void {
    this.moves.clear()
    this.#image = null
    this.#planning = null
    this.#notBeforeMs = 0
  }
}
