// Lists the offsets that open transactions have added for a group. It needs the same rights as OffsetFetch.

import { DescribePendingOffsets } from '../../../../protocol/messages/cluster/describe-pending-offsets.ts'
import { machinesOf } from '../../../metrics/group-positions.ts'
import { served } from './call.ts'

export const describePendingOffsets = served(DescribePendingOffsets, async ({ services, access }, { groupId }) => {
  const machines = access.allows('describe', 'group', groupId) ? machinesOf(services.groups) : []
  const offsets = machines
    .flatMap((machine) => machine.offsets.pendingOf(groupId))
    .filter(({ topic }) => access.allows('describe', 'topic', topic))
    .map(({ value, ...place }) => ({ ...place, offset: value.offset, timestamp: value.commitTimestamp }))
  return { offsets }
})
