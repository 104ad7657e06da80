// Background work that one node of the cluster has to do: the catalog's leader. Two nodes may both lead for a moment,
// and a new leader's view may lag, so a step calls `catalog.sync` first and makes its writes conditional.

import type { Timer } from '../../../host/host.ts'
import { queueMicrotask } from '../../../host/scheduling/microtask.ts'
import { type FailurePolicy, type Step, Task, type TaskHost } from '../../../host/scheduling/task.ts'
import type { Catalog } from './catalog.ts'
import type { Kind } from './entries.ts'

export interface LeaderTaskOptions extends FailurePolicy {
  /** The step runs when this node becomes the leader, and when an entry of these kinds changes. */
  readonly kinds?: readonly Kind<unknown>[]
  /** How long the step waits after such a change, so that it runs once for a burst of them. */
  readonly delayMs?: number
  readonly step: Step
  /** Is called instead of a step that comes due after this node has ceased to lead. */
  readonly onDeposed?: () => void
}

export class LeaderTask {
  readonly #host: TaskHost
  readonly #catalog: Catalog
  readonly #task: Task
  readonly #delayMs: number | undefined
  #delay: Timer | null = null

  constructor({ host, catalog }: { readonly host: TaskHost; readonly catalog: Catalog }, options: LeaderTaskOptions) {
    this.#host = host
    this.#catalog = catalog
    this.#delayMs = options.delayMs
    const step = async () => (catalog.isLeader ? await options.step() : (options.onDeposed?.() ?? null))
    this.#task = new Task(host, step, options)
    for (const kind of options.kinds ?? []) catalog.subscribe(kind, () => this.wake())
    catalog.onStatusChange(() => this.wake())
    // The step may use its owner, whose constructor is still running.
    queueMicrotask(() => this.wake())
  }

  /** A long step checks this as it goes. */
  get isActive(): boolean {
    return !this.#task.isStopped && this.#catalog.isLeader
  }

  /** For a change outside `kinds`. Does nothing unless this node leads. */
  wake(): void {
    if (!this.isActive || this.#delay !== null) return
    if (this.#delayMs === undefined) this.#task.wake()
    else {
      this.#delay = this.#host.timers.after(this.#delayMs, () => {
        this.#delay = null
        this.#task.wake()
      })
    }
  }

  /** See `Task.advance`. */
  advance(): void {
    this.#task.advance()
  }

  /** For a failure that does not end the step. */
  report(error: unknown): void {
    this.#task.report(error)
  }

  stop(): void {
    this.#task.stop()
    this.#delay?.cancel()
  }
}
