// Retention is what frees a full disk, but a follower deletes only what its leader has deleted. So a broker whose disk
// is full asks its leaders to check retention now, and not after log.retention.check.interval.ms.

import type { Host, Timer } from '../../../host/host.ts'
import { every } from '../../../host/scheduling/every.ts'
import { versions } from '../../../protocol/schema.ts'
import type { DiskSpace } from '../../../storage/limits/disk-space.ts'
import { type PrivateCalls, privateCall } from '../../network/peers/private-calls.ts'
import type { ReplicaManager } from '../replica-manager.ts'

const CheckRetention = privateCall('CheckRetention', versions(0, 0, { flexible: 0 }), {}, {})

/** Also the shortest time between two checks that a leader runs on request, however many followers ask. */
const INTERVAL_MS = 2000

export interface UrgentRetentionOptions {
  readonly host: Host
  readonly replicas: Pick<ReplicaManager, 'directories' | 'partitions'>
  readonly space: DiskSpace
  readonly calls: PrivateCalls
}

export function startUrgentRetention({ host, replicas, space, calls }: UrgentRetentionOptions): Timer {
  let isAsked = false
  calls.serve(CheckRetention, () => {
    isAsked = true
    return {}
  })
  return every(host.timers, INTERVAL_MS, () => {
    if (isAsked) for (const directory of replicas.directories) directory.applyRetention()
    isAsked = false
    if (space.fullDirectories().length === 0) return
    const leaderIds = new Set<number>()
    for (const { follower } of replicas.partitions()) if (follower !== null) leaderIds.add(follower.leaderId)
    for (const leaderId of leaderIds) void calls.toBroker(leaderId, CheckRetention, {}, INTERVAL_MS)
  })
}
