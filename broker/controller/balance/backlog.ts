// Planned moves that wait for their turn. A plan is made from one image, over as many rounds as it needs; moves.ts
// checks each move against the current image before it starts.

import type { Clock } from '../../../host/host.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { isSameCluster } from './assignments.ts'
import type { PlannedMove, Planning } from './plans.ts'

/** How long planning may occupy the controller in one round. */
const SLICE_MS = 25
/** After a plan the next one waits this long, or as long as that one took. */
const MIN_PAUSE_MS = 1000

export class Backlog {
  moves = new Set<PlannedMove>()
  /** Of the last plan. */
  unplacedCount = 0
  #nodes = ''
  /** What the last plan was made from. */
  #image: MetadataImage | null = null
  #planning: { readonly steps: Planning; readonly sinceMs: number } | null = null
  #notBeforeMs = 0

  /**
   * `nodes` describes the nodes that a plan would use. While they stay the same, a plan is replaced only when it has
   * been carried out. Returns true if a new plan has moves.
   */
  refresh(clock: Clock, image: MetadataImage, nodes: string, plan: () => Planning): boolean {
    if (nodes !== this.#nodes) this.clear()
    const startMs = clock.monotonic()
    if (this.#planning === null) {
      const isSame = isSameCluster(image, this.#image)
      if (this.moves.size > 0 || isSame || startMs < this.#notBeforeMs) return false
      this.#planning = { steps: plan(), sinceMs: startMs }
      this.#nodes = nodes
      this.#image = image
    }
    const { steps, sinceMs } = this.#planning
    while (clock.monotonic() - startMs < SLICE_MS) {
      const step = steps.next()
      if (!step.done) continue
      this.#planning = null
      if (step.value === null) {
        this.outdate()
        return false
      }
      this.moves = new Set(step.value.moves)
      this.unplacedCount = step.value.unplacedCount
      this.#notBeforeMs = startMs + Math.max(MIN_PAUSE_MS, startMs - sinceMs)
      return this.moves.size > 0
    }
    return false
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
