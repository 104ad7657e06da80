// Refuses a request that was sent to an earlier leadership of its partition. Such a request can wait in TCP's
// retransmissions while its sender repeats it at a successor, and arrive when the first leader has been elected again.
// A transaction marker would then end the producer's next transaction, and a deletion would remove newer share state.

import type { Tagged } from '../../../protocol/share-removals.ts'

/** Far above the tags that Kafka assigns. Kafka skips it. */
const TAG = 10_001
const EPOCH_SIZE = 4

/** Adds the leader epoch that the sender knows of each addressed partition. */
export function tagAddressedEpochs(leaderEpochs: readonly number[], others: Tagged = {}): Tagged {
  const bytes = Buffer.alloc(leaderEpochs.length * EPOCH_SIZE)
  for (const [place, leaderEpoch] of leaderEpochs.entries()) bytes.writeInt32BE(leaderEpoch, place * EPOCH_SIZE)
  return { unknownTaggedFields: [...(others.unknownTaggedFields ?? []), { tag: TAG, bytes }] }
}

/** Empty unless the sender has named them. The tag is a view of the request's frame, so call this before any await. */
export function addressedEpochs({ unknownTaggedFields }: Tagged): number[] {
  const bytes = Buffer.from(unknownTaggedFields?.find(({ tag }) => tag === TAG)?.bytes ?? [])
  return Array.from({ length: bytes.length / EPOCH_SIZE }, (_, place) => bytes.readInt32BE(place * EPOCH_SIZE))
}

export function isForEarlierLeader(addressedEpoch: number | undefined, leaderEpoch: number): boolean {
  return addressedEpoch !== undefined && addressedEpoch < leaderEpoch
}
