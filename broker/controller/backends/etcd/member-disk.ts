// Tells from its metrics whether a member of etcd that serves no reads is waiting for its disk. Such a member still
// serves its metrics, and keeps the leader that it last knew. One that has lost its quorum drops the leader in seconds.

import type { MemberMetrics } from './client.ts'

/** etcd itself warns of an fsync that takes this long. */
const SLOW_FSYNC_SECONDS = 1

/** A read has timed out before each of the two samples. null if they do not point to the disk. */
export function diskFaultBetween(before: MemberMetrics, after: MemberMetrics): string | null {
  const count = after.fsyncCount - before.fsyncCount
  if (count === 0 && before.hasLeader && after.hasLeader) {
    return 'its disk seems to hang: it runs and has a leader, but completes no fsync'
  }
  const seconds = (after.fsyncSeconds - before.fsyncSeconds) / count
  return count > 0 && seconds >= SLOW_FSYNC_SECONDS ? `its disk is slow: an fsync takes ${Math.round(seconds)} s` : null
}
