// Waits until the followers of a partition have moved their log start offsets as far as its leader. Until then a
// change of leader could bring deleted records back. Source: DelayedDeleteRecords.

import type { Host } from '../../../host/host.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import type { Partition } from '../partition.ts'

/** A new log start offset ends a follower's fetch, and its next fetch confirms the deletion. */
const POLL_MS = 10

/** Resolves to an error code for each partition. Followers that are fenced are not waited for. */
export async function awaitFollowerDeletion(
  { host, metadata }: { readonly host: Host; readonly metadata: { readonly image: MetadataImage } },
  offsets: ReadonlyMap<Partition, number>,
  timeoutMs: number,
): Promise<Map<Partition, number>> {
  const endMs = host.clock.monotonic() + timeoutMs
  const codes = new Map<Partition, number>()
  for (;;) {
    const { brokers } = metadata.image
    const isLate = host.clock.monotonic() >= endMs
    for (const [partition, offset] of offsets) {
      if (codes.has(partition)) continue
      const isPending = partition.leader?.isr.followers.some(
        ({ brokerId, logStartOffset }) => logStartOffset < offset && brokers.get(brokerId)?.fenced === false,
      )
      if (isPending === undefined) codes.set(partition, partition.notLeaderError)
      else if (!isPending) codes.set(partition, ErrorCode.NONE)
      else if (isLate) codes.set(partition, ErrorCode.REQUEST_TIMED_OUT)
    }
    if (codes.size === offsets.size) return codes
    await sleep(host.timers, POLL_MS)
  }
}
