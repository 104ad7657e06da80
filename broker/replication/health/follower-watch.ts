// Finds the followers that get no records from this broker although the controller hears from them, and decides whose
// fault that is. A minority of a partition's replicas is dropped from its ISR, long before replica.lag.time.max.ms. If
// they are the majority, the fault is this broker's, because they could commit without it.

import { isHealthy, LINK_BITS, SLOW_BIT } from '../../metadata/broker-health.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import type { Leader } from '../leader/leader.ts'
import type { Partition } from '../partition.ts'
import type { BusyFollowers } from './busy-followers.ts'
import type { StallTimer } from './stall-timer.ts'

export interface FollowerRound {
  readonly image: MetadataImage
  readonly partitions: Iterable<Partition>
  readonly stalls: StallTimer
  readonly busy: BusyFollowers
  /** A follower that has begun no round (isr.ts) since then is silent. */
  readonly silentBeforeMs: number
  /** False if the operator has said how long a follower may lag. */
  readonly dropsFollowers: boolean
}

interface Stalled {
  readonly partition: Partition
  readonly brokerId: number
  readonly isSilent: boolean
}

/** Returns the followers whose stall is this broker's fault. */
export function checkFollowers(round: FollowerRound): Set<number> {
  const cutOff = new Set<number>()
  for (const [partition, stalled] of Map.groupBy(findStalled(round), ({ partition }) => partition)) {
    const ids = stalled.map(({ brokerId }) => brokerId)
    const healthy = ids.filter((id) => isHealthy(round.image, id, LINK_BITS | SLOW_BIT))
    if (couldTakeOver(round.image, partition, healthy)) for (const id of healthy) cutOff.add(id)
    else if (round.dropsFollowers) dropAwaited(partition.leader!, partition, ids)
  }
  return cutOff
}

function findStalled({ image, partitions, stalls, busy, silentBeforeMs }: FollowerRound): Stalled[] {
  const stalled: Stalled[] = []
  const advancing = new Set<number>()
  const silent = new Set<number>()
  for (const partition of partitions) {
    const { leader, log } = partition
    for (const follower of leader?.isr.followers ?? []) {
      const { brokerId, endOffset, roundStartMs } = follower
      const isSilent = roundStartMs < silentBeforeMs
      const isAwaited = endOffset < log.writtenEndOffset && leader!.isr.members.includes(brokerId)
      if ((!isSilent && !isAwaited) || image.brokers.get(brokerId)?.fenced !== false) continue
      if (isSilent && isAwaited) silent.add(brokerId)
      if (stalls.hasMoved(follower, endOffset)) advancing.add(brokerId)
      if (stalls.isStalled(follower, endOffset)) stalled.push({ partition, brokerId, isSilent })
    }
  }
  for (const brokerId of silent) void busy.ask(brokerId)
  // A follower that is behind on many partitions gets records of only some of them in each fetch. It is busy.
  return stalled.filter(({ brokerId, isSilent }) => !busy.has(brokerId) && (isSilent || !advancing.has(brokerId)))
}

/** Whether these followers are the majority of the running replicas, and enough to lead and commit by themselves. */
function couldTakeOver(image: MetadataImage, { topicId, index, log }: Partition, followerIds: number[]): boolean {
  const state = image.topics.byId(topicId)?.partitions[index]
  if (state === undefined) return false
  const { replicas, isr, eligibleLeaderReplicas } = state
  const otherCount = replicas.filter(
    (id) => !followerIds.includes(id) && image.brokers.get(id)?.fenced === false,
  ).length
  return (
    followerIds.length > otherCount &&
    followerIds.length >= Math.min(log.config.minInsyncReplicas, replicas.length) &&
    followerIds.some((id) => isr.includes(id) || eligibleLeaderReplicas.includes(id))
  )
}

/** The followers stay while no write waits for them, and where writes would be refused without them. */
function dropAwaited(leader: Leader, { log }: Partition, followerIds: readonly number[]): void {
  const rest = leader.isr.members.filter((id) => !followerIds.includes(id))
  if (log.highWatermark < log.writtenEndOffset && rest.length >= log.config.minInsyncReplicas) leader.shrinkIsr(rest)
}
