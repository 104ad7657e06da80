// Combines concurrent writes to the catalog. Its leader commits one write at a time, so the schedules of many queues
// that are due together would otherwise wait for an fsync each.

import type { Catalog } from '../../../broker/api/service-port.ts'
import type { Change } from '../../../broker/coordinator/catalog/entries.ts'

/** A change of progress has less than 1 KiB, and a write may have 1 MiB. */
const MAX_CHANGES = 1000

interface Write extends PromiseWithResolvers<boolean> {
  readonly changes: readonly Change[]
}

export class BatchedWrites {
  readonly #catalog: Catalog
  readonly #waiting: Write[] = []
  #isWriting = false

  constructor(catalog: Catalog) {
    this.#catalog = catalog
  }

  /** As `Catalog.write`. */
  write(changes: readonly Change[]): Promise<boolean> {
    const write = { changes, ...Promise.withResolvers<boolean>() }
    this.#waiting.push(write)
    if (!this.#isWriting) void this.#drain()
    return write.promise
  }

  async #drain(): Promise<void> {
    this.#isWriting = true
    while (this.#waiting.length > 0) {
      const writes = this.#takeBatch()
      await this.#commit(writes).catch((error: unknown) => {
        for (const { reject } of writes) reject(error)
      })
    }
    this.#isWriting = false
  }

  /** Two writes with the same key stay apart, because the second one's conditions must see the first. */
  #takeBatch(): Write[] {
    const keys = new Set<string>()
    let changeCount = 0
    const end = this.#waiting.findIndex(({ changes }, at) => {
      changeCount += changes.length
      if (at > 0 && (changeCount > MAX_CHANGES || changes.some(({ key }) => keys.has(key)))) return true
      for (const { key } of changes) keys.add(key)
      return false
    })
    return this.#waiting.splice(0, end < 0 ? this.#waiting.length : end)
  }

  /** After a conflict, halving finds the writes that have caused it. */
  async #commit(writes: readonly Write[]): Promise<void> {
    const isWritten = await this.#catalog.write(writes.flatMap(({ changes }) => changes))
    if (isWritten || writes.length === 1) {
      for (const { resolve } of writes) resolve(isWritten)
    } else {
      await this.#commit(writes.slice(0, writes.length >> 1))
      await this.#commit(writes.slice(writes.length >> 1))
    }
  }
}
