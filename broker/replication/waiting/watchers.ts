// The fetches that wait on one partition. Adding and removing take constant time and allocate nothing.

export interface PartitionWatcher {
  /** Its index in the Watchers that it is in, which alone change it; -1 while it is in none. */
  waitIndex: number
  /** There is more to read, or the partition has changed in a way that the fetch must report. */
  onProgress(): void
}

export class Watchers {
  readonly #watchers: PartitionWatcher[] = []

  add(watcher: PartitionWatcher): void {
    if (watcher.waitIndex >= 0) return
    watcher.waitIndex = this.#watchers.length
    this.#watchers.push(watcher)
  }

  remove(watcher: PartitionWatcher): void {
    const { waitIndex } = watcher
    if (waitIndex < 0) return
    watcher.waitIndex = -1
    const last = this.#watchers.pop()!
    if (last === watcher) return
    last.waitIndex = waitIndex
    this.#watchers[waitIndex] = last
  }

  /** Last to first, so that a watcher that removes itself is replaced by one that was already notified. */
  notify(): void {
    for (let index = this.#watchers.length - 1; index >= 0; index--) this.#watchers[index]?.onProgress()
  }
}
