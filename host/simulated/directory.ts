// The directory tree of a simulated disk. Each directory has its entries as the running system sees them, and those
// that are sure to survive a crash. A change of entries is pending until the directory is synced.
//
// In a crash, pending operations on different names survive independently of each other. Operations on one name keep
// their order, and a rename, which has two names, takes effect wholly or not at all.

import type { DiskOptions } from './disk-options.ts'
import type { FileContent } from './file.ts'
import type { SeededRandom } from './random.ts'

export type Node = FileContent | Directory

type Entry = readonly [directory: Directory, name: string]

interface Operation {
  readonly apply: () => void
  readonly entries: readonly Entry[]
  /** For each of its names, the operation that was the last pending one when this one was made. */
  earlier: readonly Operation[]
  state: 'pending' | 'durable' | 'lost'
}

export class Directory {
  #entries = new Map<string, Node>()
  #durableEntries = new Map<string, Node>()
  /** In the order in which they were made. A rename between directories is pending in both. */
  readonly #pending = new Set<Operation>()
  readonly #lastPending = new Map<string, Operation>()
  readonly #options: DiskOptions

  constructor(options: DiskOptions) {
    this.#options = options
  }

  get(name: string): Node | undefined {
    return this.#entries.get(this.#stored(name))
  }

  /** Whether the entry is sure to survive a crash as it is. */
  isDurable(name: string): boolean {
    return !this.#lastPending.has(this.#key(name))
  }

  names(): string[] {
    return [...this.#entries.keys()].sort()
  }

  entries(): IterableIterator<[string, Node]> {
    return this.#entries.entries()
  }

  set(name: string, node: Node): void {
    this.#entries.set(name, node)
    Directory.#begin([[this, name]], () => this.#durableEntries.set(name, node))
  }

  delete(given: string): void {
    const name = this.#stored(given)
    this.#entries.delete(name)
    Directory.#begin([[this, name]], () => this.#durableEntries.delete(name))
  }

  move(givenFrom: string, target: Directory, givenTo: string): void {
    const [from, to] = [this.#stored(givenFrom), target.#stored(givenTo)]
    const node = this.#entries.get(from)
    if (node === undefined) throw new Error(`no entry ${from} to move`)
    this.#entries.delete(from)
    target.#entries.set(to, node)
    const entries: Entry[] = [
      [this, from],
      [target, to],
    ]
    Directory.#begin(entries, () => {
      this.#durableEntries.delete(from)
      target.#durableEntries.set(to, node)
    })
  }

  sync(): void {
    this.beginSync()()
  }

  /** Returns a function that makes the current entries durable. */
  beginSync(): () => void {
    const covered = [...this.#pending]
    return () => {
      for (const operation of covered) Directory.#settle(operation, () => true)
    }
  }

  /** Call this on the root. It recurses into the directories that survive. */
  crash(random: SeededRandom, seen = new Set<Node>()): void {
    if (seen.has(this)) return
    seen.add(this)
    const pending = [...this.#pending]
    const keptCount = random.pick([0, 0, pending.length, random.below(pending.length + 1)])
    const laterSurvival = random.pick([0, 0.5, 0.5, 0.8])
    for (const [index, operation] of pending.entries()) {
      Directory.#settle(operation, () => index < keptCount || random.chance(laterSurvival))
    }
    this.#entries = new Map(this.#durableEntries)
    for (const node of this.#entries.values()) {
      if (node instanceof Directory) node.crash(random, seen)
      else if (!seen.has(node)) {
        seen.add(node)
        node.crash(random)
      }
    }
  }

  /** The spelling of the entry that `name` finds, or `name` if it finds none. */
  #stored(name: string): string {
    if (!this.#options.ignoresCase || this.#entries.has(name)) return name
    return [...this.#entries.keys()].find((other) => other.toLowerCase() === name.toLowerCase()) ?? name
  }

  #key(name: string): string {
    return this.#options.ignoresCase ? name.toLowerCase() : name
  }

  static #begin(entries: readonly Entry[], apply: () => void): void {
    const earlier = entries.flatMap(([directory, name]) => directory.#lastPending.get(directory.#key(name)) ?? [])
    const operation: Operation = { apply, entries, earlier, state: 'pending' }
    for (const [directory, name] of entries) {
      directory.#pending.add(operation)
      directory.#lastPending.set(directory.#key(name), operation)
    }
  }

  /** Makes the operation durable or loses it, after the earlier ones on its names. It is lost if one of those is. */
  static #settle(operation: Operation, survives: () => boolean): void {
    if (operation.state !== 'pending') return
    for (const earlier of operation.earlier) Directory.#settle(earlier, survives)
    const isDurable = operation.earlier.every(({ state }) => state === 'durable') && survives()
    if (isDurable) operation.apply()
    operation.state = isDurable ? 'durable' : 'lost'
    operation.earlier = []
    for (const [directory, name] of operation.entries) {
      const key = directory.#key(name)
      directory.#pending.delete(operation)
      if (directory.#lastPending.get(key) === operation) directory.#lastPending.delete(key)
    }
  }
}
