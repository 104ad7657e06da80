// StreamsGroupDescribe (89), v0–1. KIP-1071. v1 adds the assignor and a human-readable topology description (KIP-1331),
// which needs a plug-in that Milena does not have.

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { describeStreamsGroupError } from '../../../coordinator/group/streams/describe.ts'
import { describeStreamsGroups } from '../../../coordinator/group/streams/requests.ts'
import { Access } from '../../../security/acl/access.ts'
import { withGroupOperations } from '../authorized-operations.ts'
import { handler } from '../handler.ts'
import { isGroupProtocolEnabled } from './protocol-enabled.ts'

export const streamsGroupDescribe = handler('StreamsGroupDescribe', async (services, request, context) => {
  const { groupIds, includeAuthorizedOperations, includeTopologyDescription } = request
  if (!isGroupProtocolEnabled(services, 'streams', 'streams.version')) {
    return { groups: groupIds.map((groupId) => describeStreamsGroupError(groupId, ErrorCode.UNSUPPORTED_VERSION)) }
  }
  const groups = await describeStreamsGroups(services.groups, groupIds, includeTopologyDescription)
  const access = new Access(services, context, 'StreamsGroupDescribe')
  return { groups: withGroupOperations(access, groups, includeAuthorizedOperations) }
})
