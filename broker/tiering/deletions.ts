// The backup coordinator's deletions in the bucket. One that fails is reported and stops nothing, because a retention
// lock or a policy may refuse it for months. Nothing remembers the objects that are left: a later listing finds them
// again.

import { StoreError } from '../../host/object-store.ts'
import { within } from '../../host/scheduling/sleep.ts'
import type { TieringContext } from './context.ts'

const PARALLEL_DELETIONS = 16
/** The next restore point does not wait for a store that leaves deletions unanswered. */
const WAIT_MS = 5000
/** In units of remote.log.manager.task.interval.ms: how long a failure is shown, and when a sweep tries again. */
const INTERVALS = { shown: 3, retry: 120 }

type Context = Pick<TieringContext, 'host' | 'config' | 'store'>

export class Deletions {
  readonly #context: Context
  readonly #onFailed: (error: Error) => void
  /** By folder: after which key its sweep goes on, and when the next begins, on the monotonic clock. */
  readonly #sweeps = new Map<string, { after: string; retryAtMs: number }>()
  #failure: { readonly message: string; readonly untilMs: number } | null = null

  constructor(context: Context, onFailed: (error: Error) => void) {
    this.#context = context
    this.#onFailed = onFailed
  }

  /** null unless a deletion has failed lately. */
  get problem(): string | null {
    const failure = this.#failure
    return failure !== null && this.#context.host.clock.monotonic() < failure.untilMs ? failure.message : null
  }

  /**
   * Resolves to false if a folder was given up, because the store has refused a whole window of its keys. A lock
   * protects the younger objects, so each folder's keys should be oldest first.
   */
  async delete(keys: readonly string[]): Promise<boolean> {
    const { clock } = this.#context.host
    const endMs = clock.monotonic() + WAIT_MS
    const refused = new Set<string>()
    for (let left = keys; left.length > 0;) {
      const window = left.slice(0, PARALLEL_DELETIONS)
      if (!(await Promise.all(window.map((key) => this.#deleteOne(key)))).includes(true)) {
        if (clock.monotonic() >= endMs) return false
        for (const key of window) refused.add(folderOf(key))
      }
      left = left.slice(PARALLEL_DELETIONS).filter((key) => refused.size === 0 || !refused.has(folderOf(key)))
    }
    return refused.size === 0
  }

  /**
   * For a folder whose objects are deleted as they die: goes through one page of it, if a deletion there may have
   * failed. Rejects with StoreError if it cannot be listed.
   */
  async sweep(folder: string, isDead: (key: string) => boolean): Promise<void> {
    const { host, store } = this.#context
    const sweep = this.#sweeps.get(folder) ?? { after: '', retryAtMs: -Infinity }
    this.#sweeps.set(folder, sweep)
    if (sweep.after === '' && host.clock.monotonic() < sweep.retryAtMs) return
    const { objects, isLast } = await store.list(folder, sweep.after)
    const keys = objects.map(({ key }) => key)
    if (sweep.after === '') sweep.retryAtMs = Infinity
    sweep.after = (await this.delete(keys.filter(isDead))) && !isLast ? keys.at(-1)! : ''
  }

  /** Another backup coordinator may have left objects in any folder. */
  sweepAgain(): void {
    this.#sweeps.clear()
  }

  async #deleteOne(key: string): Promise<boolean> {
    const { host, config, store } = this.#context
    const deletion = store.delete(key).then(
      () => null,
      (error: unknown) => (error instanceof StoreError ? error.message : Promise.reject(error)),
    )
    const cause = await within(host.timers, WAIT_MS, deletion, `DELETE ${key}: no response within ${WAIT_MS} ms`)
    if (cause === null) return true
    const after = (count: number) => host.clock.monotonic() + count * config.get('remote.log.manager.task.interval.ms')
    const sweep = this.#sweeps.get(folderOf(key))
    if (sweep !== undefined) sweep.retryAtMs = Math.min(sweep.retryAtMs, after(INTERVALS.retry))
    const message = `expired objects stay in the bucket until a later attempt: ${cause}`
    this.#failure = { message, untilMs: after(INTERVALS.shown) }
    this.#onFailed(new Error(message))
    return false
  }
}

const folderOf = (key: string): string => key.slice(0, key.lastIndexOf('/') + 1)
