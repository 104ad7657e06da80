// The order of the aborted transactions in a fetch response. The protocol defines none, and most clients sort the list.
// KafkaJS instead takes at most one entry from its head for each record, and delivers the records of a transaction
// whose entry it has not reached. So the entries are listed in the order of their first records in the response.

import { batchProducerId, isEmptyBatch } from '../../../protocol/records/batch.ts'
import { eachBatch } from '../../../protocol/records/cursor.ts'

interface Aborted {
  readonly producerId: bigint
  readonly firstOffset: number
}

/** `aborted` is sorted by first offset. A marker counts as a record. Transactions without any come last. */
export function inOrderOfRecords(aborted: readonly Aborted[], slices: readonly Uint8Array[]): Aborted[] {
  const upcoming = Map.groupBy(aborted.toReversed(), ({ producerId }) => producerId)
  const met: Aborted[] = []
  for (const cursor of eachBatch(slices)) {
    if (isEmptyBatch(cursor.view, cursor.position)) continue
    const own = upcoming.get(batchProducerId(cursor.view, cursor.position)) ?? []
    while (own.length > 0 && own.at(-1)!.firstOffset <= cursor.baseOffset) met.push(own.pop()!)
  }
  return [...new Set([...met, ...aborted])]
}
