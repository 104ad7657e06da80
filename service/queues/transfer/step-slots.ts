// Shares the catalog's leader among the transfers of all projects. A step holds its records in memory.

import { Semaphore } from '../../../host/scheduling/semaphore.ts'

/** Steps of 512 KiB each take 8 MiB together. */
const MAX_STEPS = 16
const MAX_STEPS_PER_PROJECT = 4

export class StepSlots {
  readonly #all = new Semaphore(MAX_STEPS)
  readonly #byProject = new Map<string, Semaphore>()

  /** Runs a step when the project gets a slot. Resolves to null without running it if `signal` is aborted by then. */
  async run<Result>(projectId: string, signal: AbortSignal, step: () => Promise<Result>): Promise<Result | null> {
    const own = this.#byProject.get(projectId) ?? new Semaphore(MAX_STEPS_PER_PROJECT)
    this.#byProject.set(projectId, own)
    try {
      return await own.run(() => this.#all.run(() => (signal.aborted ? null : step())))
    } finally {
      if (own.pendingCount === 0) this.#byProject.delete(projectId)
    }
  }
}
