// Chooses the replica that a consumer with `client.rack` should read from (KIP-392). Source: RackAwareReplicaSelector,
// ReplicaManager.findPreferredReadReplica.

import type { BrokersImage } from '../../metadata/image.ts'
import type { FollowerProgress } from '../../replication/leader/isr.ts'
import type { FetchTarget } from './fetch-target.ts'

export interface ConsumerLocation {
  readonly rack: string
  /** The listener that the consumer used, at which it would reach the follower too. */
  readonly listener: string
}

/** Names, for each partition led here, the most advanced in-sync follower in the rack that has the fetch offset. */
export function chooseNearestReplicas(
  targets: readonly FetchTarget[],
  { rack, listener }: ConsumerLocation,
  brokers: BrokersImage,
): void {
  for (const target of targets) {
    const isr = target.partition?.leader?.isr
    if (isr === undefined) continue
    let best: Readonly<FollowerProgress> | undefined
    for (const follower of isr.followers) {
      const { brokerId, logStartOffset, endOffset } = follower
      if (target.fetchOffset < logStartOffset || target.fetchOffset > endOffset) continue
      if (!isr.members.includes(brokerId) || brokers.endpoint(brokerId, listener)?.rack !== rack) continue
      if (best === undefined || endOffset > best.endOffset) best = follower
    }
    if (best !== undefined) target.preferredReadReplica = best.brokerId
  }
}
