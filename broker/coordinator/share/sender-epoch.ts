// Fences the requests by which a group's coordinator creates and deletes delivery state. A coordinator that was frozen
// may send one after its successor has created the group anew, and a new group's own epochs begin at 0 again. So these
// requests carry the leader epoch of the group's partition of `__consumer_offsets`.

import type { RequestOf } from '../../../protocol/apis.ts'
import { GROUP_TOPIC } from '../../../protocol/internal-topics.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { coordinatorPartition } from '../runtime/coordinator-runtime.ts'

/** Far above the tags that Kafka assigns. Kafka skips it. */
const TAG = 10_000
const SIZE = 4

export type Tagged = Pick<RequestOf<'DeleteShareGroupState'>, 'groupId' | 'unknownTaggedFields'>

export function groupCoordinatorEpoch({ topics }: MetadataImage, groupId: string): number {
  const partitions = topics.byName(GROUP_TOPIC)?.partitions
  return partitions?.[coordinatorPartition(groupId, partitions.length)]?.leaderEpoch ?? 0
}

export function senderFields(senderEpoch: number): Pick<Tagged, 'unknownTaggedFields'> {
  const bytes = Buffer.alloc(SIZE)
  bytes.writeInt32BE(senderEpoch)
  return { unknownTaggedFields: [{ tag: TAG, bytes }] }
}

export function isSenderDeposed(image: MetadataImage, { groupId, unknownTaggedFields }: Tagged): boolean {
  const bytes = unknownTaggedFields?.find(({ tag }) => tag === TAG)?.bytes
  return bytes?.length === SIZE && Buffer.from(bytes).readInt32BE() < groupCoordinatorEpoch(image, groupId)
}
