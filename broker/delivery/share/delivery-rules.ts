// Assertions for the simulation (Host.verify) on one share partition. They compare what members get and are told with a
// copy of the stored state, which follows the successful writes as the share coordinator does.
// docs/internals/safety-rules.md lists all such rules.

import type { Host } from '../../../host/host.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { firstEndingFrom, type OffsetRange } from '../../../protocol/offset-ranges.ts'
import { ACKNOWLEDGED, ARCHIVED, AVAILABLE, type StateBatch } from '../../../protocol/share-record-state.ts'
import { combineInPlace } from '../../coordinator/share/share-state.ts'
import type { StateResponse, StateWrite } from '../../coordinator/share/share-state-events.ts'
import { requireBelow, visibleEnd } from '../../data/fetch/read-rules.ts'
import type { Partition } from '../../replication/partition.ts'
import type { InFlightRun } from './in-flight/in-flight-run.ts'
import { stateBatches } from './in-flight/stored-runs.ts'

export class DeliveryRules {
  readonly #verify: NonNullable<Host['verify']>
  readonly #partition: Partition
  #startOffset = -1
  #stored: StateBatch[] = []
  /** The records that were finished in the loaded state, or whose end has been confirmed since. */
  #finished: StateBatch[] = []

  constructor(verify: NonNullable<Host['verify']>, partition: Partition) {
    this.#verify = verify
    this.#partition = partition
  }

  onLoaded(startOffset: number, batches: readonly StateBatch[]): void {
    this.#verify(() => {
      this.#startOffset = startOffset
      this.#stored = [...batches]
      this.#finished = batches.filter(isFinished)
    })
  }

  onWrite({ startOffset, batches }: StateWrite, response: Promise<StateResponse>): void {
    const store = (): void => {
      this.#startOffset = Math.max(this.#startOffset, startOffset)
      this.#stored = combineInPlace(this.#stored, batches, this.#startOffset)
    }
    // The writer reports a rejection.
    response.then(
      ({ errorCode }) => errorCode === ErrorCode.NONE && this.#verify(store),
      () => {},
    )
  }

  /** A member gets only records that are committed and visible to it, and none that is finished. */
  onDelivered(ranges: readonly OffsetRange[], readCommitted: boolean): void {
    this.#verify(() => {
      const partition = this.#partition
      const endOffset = Math.min(partition.committedOffset, visibleEnd(partition, readCommitted))
      for (const range of ranges) {
        requireBelow(partition, range.lastOffset, endOffset)
        const isOpen = range.firstOffset >= this.#startOffset && overlapping(this.#finished, range).length === 0
        if (!isOpen) this.#fail('delivers finished records among', range)
      }
    })
  }

  /** Returns `done`, extended to check that a success is reported only once the end of these runs is stored. */
  confirming(changed: readonly InFlightRun[], done: (errorCode: number, errorMessage: string | null) => void) {
    const ended = stateBatches(changed).filter(({ deliveryState }) => deliveryState !== AVAILABLE)
    return (errorCode: number, errorMessage: string | null): void => {
      if (errorCode === ErrorCode.NONE) this.#verify(() => this.#onConfirmed(ended))
      done(errorCode, errorMessage)
    }
  }

  #onConfirmed(ended: readonly StateBatch[]): void {
    for (const range of ended) {
      let offset = Math.max(range.firstOffset, this.#startOffset)
      for (const { firstOffset, lastOffset, deliveryState } of overlapping(this.#stored, range)) {
        if (firstOffset <= offset && deliveryState !== AVAILABLE) offset = Math.max(offset, lastOffset + 1)
      }
      if (offset <= range.lastOffset) this.#fail('confirms an acknowledgement that is not stored, of', range)
    }
    this.#finished = combineInPlace(this.#finished, ended.filter(isFinished), this.#startOffset)
  }

  #fail(fact: string, { firstOffset, lastOffset }: OffsetRange): never {
    const { topic, index } = this.#partition
    throw new Error(`assertion: a share group of ${topic}-${index} ${fact} the offsets ${firstOffset}-${lastOffset}`)
  }
}

const isFinished = ({ deliveryState }: StateBatch): boolean =>
  deliveryState === ACKNOWLEDGED || deliveryState === ARCHIVED

function overlapping(batches: readonly StateBatch[], range: OffsetRange): StateBatch[] {
  const begin = firstEndingFrom(batches, range.firstOffset, ({ lastOffset }) => lastOffset)
  let end = begin
  while (end < batches.length && batches[end]!.firstOffset <= range.lastOffset) end++
  return batches.slice(begin, end)
}
