// The locks of one share partition that count towards its group's limits, with their keys. A lock stops counting when
// its outcome arrives, before that is durable, because its job has ended either way.

import type { Host } from '../../../host/host.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { KEY_HEADER } from '../../../protocol/records/queue-headers.ts'
import { SourceRecords } from '../share/dead-letters/source-records.ts'
import type { InFlightRecords } from '../share/in-flight/in-flight-records.ts'
import type { LockWatcher } from '../share/in-flight/in-flight-runs.ts'
import { hashOfKey, NO_KEY } from '../share/order/key-index.ts'
import type { LimitedShare } from './limited-share.ts'
import type { Limits } from './limits.ts'
import type { Permits } from './permits.ts'

const RETRY_GRACE_MS = 1000

interface CountedLock {
  key: number
  /** null once the start is confirmed or refunded. */
  grant: Grant | null
}

interface Grant {
  readonly permits: Permits
  /** The place of the lock's permit. */
  readonly index: number
}

export class CountedLocks implements LockWatcher {
  /** All keys are known, and no earlier leader can deliver any more. */
  isComplete = false
  readonly #host: Host
  readonly #share: LimitedShare
  readonly #records: InFlightRecords
  readonly #needsKeys: boolean
  readonly #onEnded: (key: number) => void
  /** By offset. */
  readonly #locks = new Map<number, CountedLock>()
  #completing: Promise<boolean> | null = null

  /** Begins with the locks that were restored, or were given before the limits were set. */
  constructor(host: Host, share: LimitedShare, limits: Limits, onEnded: (key: number) => void) {
    this.#host = host
    this.#share = share
    this.#records = share.records!
    this.#needsKeys = limits.keyConcurrency < Number.POSITIVE_INFINITY
    this.#onEnded = onEnded
    for (const { first, last, indexedKind } of this.#records.runs) {
      for (let offset = first; indexedKind === 'locked' && offset <= last; offset++) this.add(offset, NO_KEY, null)
    }
    this.#records.lockWatcher = this
  }

  add(offset: number, key: number, grant: Grant | null): void {
    this.#locks.set(offset, { key, grant })
  }

  keys(): number[] {
    return Array.from(this.#locks.values(), ({ key }) => key)
  }

  /** The lock's job has started, or never will. Returns its grant, unless that was known before. */
  closeGrant(offset: number, isConfirmed = true): Grant | null {
    const lock = this.#locks.get(offset)
    if (!lock?.grant) return null
    const { grant } = lock
    lock.grant = null
    grant.permits.onSettled(isConfirmed)
    return grant
  }

  onUnlocked(first: number, last: number): void {
    for (let offset = first; offset <= last; offset++) {
      this.closeGrant(offset, false)
      const lock = this.#locks.get(offset)
      if (this.#locks.delete(offset)) this.#onEnded(lock!.key)
    }
  }

  /** Resolves to `isComplete`. After false it can be called again. */
  complete(): Promise<boolean> {
    this.#completing ??= this.#complete().finally(() => {
      this.#completing = null
    })
    return this.#completing
  }

  async #complete(): Promise<boolean> {
    if ((await this.#share.saveEnded([])) !== ErrorCode.NONE) return false
    this.isComplete = !this.#needsKeys || (await this.#readKeys())
    return this.isComplete
  }

  async #readKeys(): Promise<boolean> {
    const locks = [...this.#locks]
    const ranges = locks.map(([offset]) => ({ firstOffset: offset, lastOffset: offset }))
    const { partition } = this.#share
    const source = new SourceRecords(partition, ranges)
    try {
      for (const [offset, lock] of locks) {
        if (!source.has(offset)) await source.read(offset)
        const header = source.get(offset)?.headers.findLast(({ key }) => key === KEY_HEADER)
        lock.key = hashOfKey(header?.value ?? null)
      }
      return true
    } catch (error) {
      // A new leader cannot read until its high watermark has caught up.
      this.#host.failures?.repeated('reading the keys of locked messages', error, RETRY_GRACE_MS, partition.topic)
      return false
    }
  }

  close(): void {
    this.#records.lockWatcher = null
  }
}
