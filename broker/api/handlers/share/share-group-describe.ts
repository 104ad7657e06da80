// ShareGroupDescribe (77), v1. KIP-932.

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { describedError } from '../../../coordinator/group/model/group-not-found.ts'
import { describeShareGroups } from '../../../coordinator/group/share/requests.ts'
import { Access } from '../../../security/acl/access.ts'
import { withGroupOperations } from '../authorized-operations.ts'
import { handler } from '../handler.ts'
import { hasShareGroups } from './enabled.ts'

export const shareGroupDescribe = handler('ShareGroupDescribe', async (services, request, context) => {
  if (!hasShareGroups(services)) {
    const refused = request.groupIds.map((id) => describedError(id, ErrorCode.UNSUPPORTED_VERSION, null))
    return { groups: refused }
  }
  const groups = await describeShareGroups(services.groups, request.groupIds)
  const access = new Access(services, context, 'ShareGroupDescribe')
  return { groups: withGroupOperations(access, groups, request.includeAuthorizedOperations) }
})
