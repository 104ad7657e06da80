// Tracks transactions as the cleaner reads batches: which records belong to an aborted transaction and may be removed,
// and which markers have no records left. Source: CleanedTransactionMetadata.
//
//   data p1 │ data p2 │ abort p1 │ data p2 │ commit p2 │ … │ abort p3        p3 has no data any more: its marker may go
//   └ goes            └ kept while data was met                             (after its delete horizon)

import * as batch from '../../protocol/records/batch.ts'
import { controlTypeOf } from '../../protocol/records/control.ts'
import { readBatch } from '../../protocol/records/record.ts'
import { type ProducerKey, producerKey } from '../producers/producer-entry.ts'
import type { AbortedTransaction } from '../segment/transaction-index.ts'

interface OpenAborted {
  readonly transaction: AbortedTransaction
  hasData: boolean
}

export class CleanedTransactions {
  /** Aborted transactions that the cleaner has not reached yet, by first offset. */
  #aborted: AbortedTransaction[] = []
  readonly #openAborted = new Map<ProducerKey, OpenAborted>()
  readonly #openCommitted = new Set<ProducerKey>()
  /** Called for each aborted transaction whose marker is retained because its data was seen. */
  onKept: ((transaction: AbortedTransaction) => void) | null = null

  /** Adds the aborted transactions of the next segment. Some may have been added with the previous one. */
  add(transactions: readonly AbortedTransaction[]): void {
    this.#aborted = [...this.#aborted, ...transactions].sort((a, b) => a.firstOffset - b.firstOffset)
  }

  /** Returns whether the batch belongs to an aborted transaction. */
  onData(view: DataView, position: number): boolean {
    this.#beginUpTo(batch.batchLastOffset(view, position))
    if (!batch.isTransactional(view, position)) return false
    const key = producerKey(view, position)
    const open = this.#openAborted.get(key)
    if (open === undefined) {
      this.#openCommitted.add(key)
      return false
    }
    open.hasData = true
    return true
  }

  /** Returns whether nothing is left of the marker's transaction. */
  onMarker(bytes: Uint8Array, view: DataView, position: number): boolean {
    this.#beginUpTo(batch.batchLastOffset(view, position))
    const record = readBatch(bytes, view, position)[0]
    // An earlier round has emptied the batch.
    if (record === undefined) return true
    const type = controlTypeOf(record.key)
    const key = producerKey(view, position)
    if (type === 'commit') return !this.#openCommitted.delete(key)
    if (type !== 'abort') return false
    const open = this.#openAborted.get(key)
    this.#openAborted.delete(key)
    if (open === undefined || !open.hasData) return true
    this.onKept?.(open.transaction)
    return false
  }

  #beginUpTo(offset: number): void {
    let count = 0
    for (const transaction of this.#aborted) {
      if (transaction.firstOffset > offset) break
      const id = Number(transaction.producerId)
      const key = Number.isSafeInteger(id) ? id : transaction.producerId
      if (!this.#openAborted.has(key)) this.#openAborted.set(key, { transaction, hasData: false })
      count++
    }
    if (count > 0) this.#aborted = this.#aborted.slice(count)
  }
}
