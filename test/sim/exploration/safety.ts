// What must hold in every state.

import { RECOVERING } from '../../../broker/controller/partitions/partition-change.ts'
import type { World } from './world.ts'

/** Null if the state is safe. */
export function violationOf(world: World): string | null {
  const { metadata, acknowledged, nodes, lossId } = world
  if (world.violation !== null) return world.violation
  if (metadata.partition.leaderRecoveryState === RECOVERING) return 'the controller makes an unclean election'
  for (const { id, log, durableEndOffset, leadership, leaderEpoch } of nodes) {
    // A leader that has been replaced cannot have what its successors commit.
    if (leadership !== null && leaderEpoch === world.leaderEpoch && !log.startsWith(acknowledged)) {
      return `${id} leads without an acknowledged record`
    }
    // The metadata vouches only for the disk that it has recorded, and cannot know of a silent loss.
    const isVouchedFor = metadata.isEligible(id) && metadata.hasRecordedDisk(id)
    if (!isVouchedFor || (id === lossId && world.isLossSilent)) continue
    if (!log.upTo(durableEndOffset).startsWith(acknowledged)) {
      return `${id} is eligible, and has not fsynced an acknowledged record`
    }
  }
  return null
}
