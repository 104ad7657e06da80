// Only a partition's leader applies retention. Every other replica deletes what lies below the leader's log start
// offset and nothing else, because the others would adopt its own start as soon as it leads.

import type { Clock } from '../../../host/host.ts'
import type { LogPlace } from '../../../storage/environment.ts'
import { parentOf } from '../../../storage/file-names.ts'
import type { DiskSpace } from '../../../storage/limits/disk-space.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { ReplicaManager } from '../replica-manager.ts'

/** Beyond the time for which an idle follower's fetch waits. */
const SILENCE_MS = 2000

export interface RetentionRoleOptions {
  readonly clock: Clock
  readonly config: BrokerConfig
  readonly replicas: Pick<ReplicaManager, 'partition'>
  readonly space: DiskSpace
}

/**
 * A leader with a silent in-sync follower may have been replaced by it, and its settings may be outdated. It waits for
 * the next check, unless its disk is full: the controller may need the space to remove that follower from the ISR.
 */
export function appliesRetention({ clock, config, replicas, space }: RetentionRoleOptions, place: LogPlace): boolean {
  const partition = replicas.partition(place.topic, place.partition)
  if (partition?.log.directory !== place.directory || partition.leader === null) return false
  const { followers, members } = partition.leader.isr
  const sinceMs = clock.monotonic() - config.get('replica.fetch.wait.max.ms') - SILENCE_MS
  const mayBeReplaced = followers.some(
    ({ brokerId, lastFetchMs, caughtUpMs }) =>
      members.includes(brokerId) && Math.max(lastFetchMs, caughtUpMs) < sinceMs,
  )
  return !mayBeReplaced || space.reserveOf(parentOf(place.directory))?.isDiskFull === true
}
