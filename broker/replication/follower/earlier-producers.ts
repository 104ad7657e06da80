// The call by which a replica that restarts at another one's log start offset learns of the producers' batches that
// have been deleted there. If it led later without them, it would refuse a producer's retry, or store it a second time.

import { DiskError } from '../../../host/disk.ts'
import { bytes, float64, type Infer, int32, uuid, versions } from '../../../protocol/schema.ts'
import { isMilena } from '../../metadata/features.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { type PrivateCalls, privateCall } from '../../network/peers/private-calls.ts'

const TIMEOUT_MS = 5000
const NO_PRODUCERS = new Uint8Array(0)

const GetEarlierProducers = privateCall(
  'GetEarlierProducers',
  versions(0, 0, { flexible: 0 }),
  { topicId: uuid(), index: int32(), offset: float64() },
  { snapshot: bytes() },
)

/** Resolves to a producer snapshot, which is empty if the broker has none to give, or to null without a response. */
export type EarlierProducersAt = (
  brokerId: number,
  request: Infer<typeof GetEarlierProducers.request>,
) => Promise<Uint8Array | null>

interface Replica {
  readonly log: { readonly producers: { snapshotBelow(offset: number): Uint8Array } }
}

/** Serves the call, and returns the function that sends it. */
export function connectEarlierProducers(
  calls: PrivateCalls,
  metadata: { readonly image: MetadataImage },
  find: (topicId: string, index: number) => Replica | undefined,
): EarlierProducersAt {
  calls.serve(GetEarlierProducers, ({ topicId, index, offset }) => {
    try {
      return { snapshot: find(topicId, index)?.log.producers.snapshotBelow(offset) ?? NO_PRODUCERS }
    } catch (error) {
      // A log that cannot be read here must not keep the other replica from starting its own.
      if (error instanceof DiskError) return { snapshot: NO_PRODUCERS }
      throw error
    }
  })
  return async (brokerId, request) => {
    const broker = metadata.image.brokers.get(brokerId)
    if (broker !== undefined && !isMilena(broker)) return NO_PRODUCERS
    const response = await calls.toBroker(brokerId, GetEarlierProducers, request, TIMEOUT_MS)
    return response && new Uint8Array(response.snapshot)
  }
}
