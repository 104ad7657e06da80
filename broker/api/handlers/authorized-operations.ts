// The operations that a client may perform on a resource it has described, reported on request (KIP-430): one bit for
// each AclOperation code.

import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { Access } from '../../security/acl/access.ts'

export const OPERATIONS_NOT_ASKED = -2147483648

/** A group with an error reports no operations. */
export function withGroupOperations<Group extends { readonly groupId: string; readonly errorCode: number }>(
  access: Access,
  groups: readonly Group[],
  isAsked: boolean,
): (Group & { readonly authorizedOperations?: number })[] {
  return groups.map((group) =>
    isAsked && group.errorCode === ErrorCode.NONE
      ? { ...group, authorizedOperations: access.operationsOn('group', group.groupId) }
      : group,
  )
}
