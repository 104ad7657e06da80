// The runs whose lock or retry delay will end, earliest first: a binary min-heap by `deadlineMs`. Each run knows its
// place, because most locks are removed long before they end.

import type { InFlightRun } from './in-flight-run.ts'

export class RunDeadlines {
  readonly #heap: InFlightRun[] = []

  get first(): InFlightRun | undefined {
    return this.#heap[0]
  }

  /** Adds the run, or moves it. */
  set(run: InFlightRun, deadlineMs: number): void {
    run.deadlineMs = deadlineMs
    this.#place(run, run.heapIndex < 0 ? this.#heap.push(run) - 1 : run.heapIndex)
  }

  delete(run: InFlightRun): void {
    if (run.heapIndex < 0) return
    const last = this.#heap.pop()!
    if (last !== run) this.#place(last, run.heapIndex)
    run.heapIndex = -1
  }

  /** Puts the run into the gap at `from`, after moving the gap up or down to where the run belongs. */
  #place(run: InFlightRun, from: number): void {
    const heap = this.#heap
    let index = from
    while (index > 0 && heap[(index - 1) >>> 1]!.deadlineMs > run.deadlineMs) {
      index = this.#fill(index, (index - 1) >>> 1)
    }
    for (let child = 2 * index + 1; child < heap.length; child = 2 * index + 1) {
      if (child + 1 < heap.length && heap[child + 1]!.deadlineMs < heap[child]!.deadlineMs) child++
      if (heap[child]!.deadlineMs >= run.deadlineMs) break
      index = this.#fill(index, child)
    }
    heap[index] = run
    run.heapIndex = index
  }

  /** Returns the new gap. */
  #fill(gap: number, from: number): number {
    const moved = this.#heap[from]!
    this.#heap[gap] = moved
    moved.heapIndex = gap
    return from
  }
}
