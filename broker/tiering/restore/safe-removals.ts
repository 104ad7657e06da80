// Gives the share groups of a snapshot removals that claim no more than its restore point knows. A point of 0.8 has
// none, and the positions of a partial point may be older than its results and dead letters.

import { isKafkaMode } from '../../../protocol/queue-settings.ts'
import { AVAILABLE } from '../../../protocol/share-record-state.ts'
import { NO_REMOVALS, unknownBelow, withUnsavedResets } from '../../../protocol/share-removals.ts'
import { isPosition, type SavedShare, type Snapshot, savedPartitionsOf, shareKeyOf } from '../points/snapshot.ts'
import type { RestorePoint } from '../points/snapshot-store.ts'
import { savedQueuesOf } from './saved-queues.ts'

export function withSafeRemovals(snapshot: Snapshot, { timeMs, completeMs }: RestorePoint): Snapshot {
  const isComplete = completeMs === timeMs
  const shares = [...snapshot.shares, ...(isComplete ? [] : unsavedShares(snapshot))].map((share) => {
    const { removals, startOffset, batches } = share
    if (!isPosition(share) || (removals !== undefined && isComplete)) return share
    const ended = batches.filter(({ deliveryState }) => deliveryState !== AVAILABLE)
    if (removals !== undefined) return { ...share, removals: withUnsavedResets(removals, startOffset, ended) }
    return { ...share, removals: withUnsavedResets(unknownBelow(NO_REMOVALS, startOffset), 0, ended) }
  })
  return { ...snapshot, shares }
}

/** A queue's group that has no saved position begins before all records, as it would without this state. */
function unsavedShares(snapshot: Snapshot): SavedShare[] {
  const saved = new Set(snapshot.shares.map(shareKeyOf))
  // A point of format 1 has the positions of share groups as offsets.
  const withOffsets = new Set(snapshot.groups.flatMap(({ id, offsets }) => (offsets.length > 0 ? id : [])))
  return savedQueuesOf(snapshot).flatMap(({ entry, topics: [topic] }) => {
    const groups = entry.groups.filter(
      (one) => !one.isBroadcast && !withOffsets.has(one.id) && (one.hasResults || one.deadLetters !== null),
    )
    const partitions = isKafkaMode(entry.mode) ? [] : savedPartitionsOf(snapshot, topic!)
    return partitions.flatMap(({ partition }) =>
      groups
        .map(({ id: groupId }) => ({ groupId, topicId: topic!.id, partition }))
        .filter((key) => !saved.has(shareKeyOf(key)))
        .map((key) => ({ ...key, startOffset: 0, deliveryCompleteCount: 0, batches: [] })),
    )
  })
}
