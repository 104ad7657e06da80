// The records of one key that a fair order could deliver.

import { Heap } from '../../../../host/scheduling/heap.ts'
import type { InFlightRun } from '../in-flight/in-flight-run.ts'
import type { KeyQueue } from './key-index.ts'
import { Contender, NOTHING_WAITS } from './key-scheduler.ts'

export class FairKey extends Contender {
  readonly hash: number
  /** The records that have not been delivered. */
  keyQueue: KeyQueue | null = null
  /** The offsets of tracked records that are available again. An entry is void unless its record still is. */
  #returned: Heap<number> | null = null
  /** Likewise for the possible poison messages of a limited group. They take turns, also with the other records. */
  #possiblePoison: Heap<{ readonly offset: number; readonly turnCount: number }> | null = null
  isPoisonNext = true
  trackedCount = 0
  /** The tracked records that are available again. */
  availableCount = 0
  /** A record from which the key's text can be read, and that text once it has been. */
  lastOffset = 0
  text: Uint8Array | null = null

  constructor(hash: number) {
    super()
    this.hash = hash
  }

  /** The records that are not completed. */
  get backlog(): number {
    return (this.keyQueue?.recordCount ?? 0) + this.trackedCount
  }

  /** `poison` is the record's run if it is to take turns. */
  addReturned(offset: number, poison: InFlightRun | null): void {
    this.availableCount++
    if (poison === null) {
      this.#returned ??= new Heap((a, b) => a < b)
      this.#returned.add(offset)
      return
    }
    this.#possiblePoison ??= new Heap((a, b) => a.turnCount < b.turnCount)
    this.#possiblePoison.add({ offset, turnCount: poison.deliveryCount + poison.releaseCount })
  }

  /** The record that the key gives next. `isReturned` tells whether a tracked record is available. */
  firstOffset(isReturned: (offset: number) => boolean): number {
    const [returned, poison] = [this.#returned, this.#possiblePoison]
    while (returned?.first !== undefined && !isReturned(returned.first)) returned.take()
    while (poison?.first !== undefined && !isReturned(poison.first.offset)) poison.take()
    const offset = Math.min(returned?.first ?? NOTHING_WAITS, this.keyQueue?.head?.first ?? NOTHING_WAITS)
    return poison?.first !== undefined && (this.isPoisonNext || offset === NOTHING_WAITS) ? poison.first.offset : offset
  }
}
