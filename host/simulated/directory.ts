// The directory tree of a simulated disk. Each directory has its entries as the running system sees them, and those
// that are sure to survive a crash. A change of entries is pending until the directory is synced. A crash keeps a
// random prefix of each directory's pending operations, as a journaling file system does.

import type { DiskOptions } from './disk-options.ts'
import type { FileContent } from './file.ts'
import type { SeededRandom } from './random.ts'

export type Node = FileContent | Directory

interface Operation {
  readonly apply: () => void
  /** A rename between directories has two, and takes effect in both or in neither. */
  readonly directories: readonly Directory[]
}

export class Directory {
  #entries = new Map<string, Node>()
  #durableEntries = new Map<string, Node>()
  #pending: Operation[] = []
  readonly #options: DiskOptions

  constructor(options: DiskOptions) {
    this.#options = options
  }

  get(name: string): Node | undefined {
    return this.#entries.get(this.#stored(name))
  }

  names(): string[] {
    return [...this.#entries.keys()].sort()
  }

  nodes(): IterableIterator<Node> {
    return this.#entries.values()
  }

  set(name: string, node: Node): void {
    this.#entries.set(name, node)
    this.#pending.push({ apply: () => this.#durableEntries.set(name, node), directories: [this] })
  }

  delete(given: string): void {
    const name = this.#stored(given)
    this.#entries.delete(name)
    this.#pending.push({ apply: () => this.#durableEntries.delete(name), directories: [this] })
  }

  move(givenFrom: string, target: Directory, givenTo: string): void {
    const [from, to] = [this.#stored(givenFrom), target.#stored(givenTo)]
    const node = this.#entries.get(from)
    if (node === undefined) throw new Error(`no entry ${from} to move`)
    this.#entries.delete(from)
    target.#entries.set(to, node)
    const operation: Operation = {
      apply: () => {
        this.#durableEntries.delete(from)
        target.#durableEntries.set(to, node)
      },
      directories: target === this ? [this] : [this, target],
    }
    for (const directory of operation.directories) directory.#pending.push(operation)
  }

  sync(): void {
    while (this.#pending.length > 0) this.#applyFirst()
  }

  /** Returns a function that makes the current entries durable. */
  beginSync(): () => void {
    const last = this.#pending.at(-1)
    return () => {
      while (last !== undefined && this.#pending.includes(last)) this.#applyFirst()
    }
  }

  /** Call this on the root. It recurses into the directories that survive. */
  crash(random: SeededRandom, seen = new Set<Node>()): void {
    if (seen.has(this)) return
    seen.add(this)
    const kept = random.pick([0, this.#pending.length, random.below(this.#pending.length + 1)])
    for (let count = 0; count < kept && this.#pending.length > 0; count++) this.#applyFirst()
    for (const operation of this.#pending) {
      for (const other of operation.directories) {
        // A lost rename is lost in its other directory too, along with all later operations there.
        if (other === this) continue
        const index = other.#pending.indexOf(operation)
        if (index >= 0) other.#pending.length = index
      }
    }
    this.#pending = []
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

  #applyFirst(): void {
    const operation = this.#pending[0]!
    for (const directory of operation.directories) {
      // Earlier operations of the other directory become durable first.
      while (directory !== this && directory.#pending[0] !== operation && directory.#pending.includes(operation)) {
        directory.#applyFirst()
      }
    }
    operation.apply()
    for (const directory of operation.directories) directory.#pending.shift()
  }
}
