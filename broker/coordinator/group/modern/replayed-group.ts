// Finds or creates the consumer, share or streams group that a replayed record changes. As in Kafka, a tombstone for an
// unknown group is ignored, because compaction may have removed the earlier records. A simple group, which has only
// offsets, is replaced.

import type { Group } from '../model/group.ts'

/** `hasValue` is false for a tombstone, which creates no group. */
export function replayedGroup<G extends Group>(
  groups: Map<string, Group>,
  Kind: new (groupId: string) => G,
  groupId: string,
  hasValue: boolean,
): G | undefined {
  const group = groups.get(groupId)
  if (group instanceof Kind) return group
  if (!hasValue) return undefined
  const created = new Kind(groupId)
  if (group !== undefined && !group.isSimple) {
    throw new Error(`assertion: a record of a ${created.type} group for ${groupId}, which is a ${group.type} group`)
  }
  groups.set(groupId, created)
  return created
}
