// DeleteGroups (42), v0–3. KIP-229; error messages since v3. Only empty groups can be deleted. A share group's delivery
// state, which the share coordinator holds, is deleted first. If that fails the group stays, because a new group with
// the same id could not initialize its state.

import { mapInWindows } from '../../../../host/scheduling/in-windows.ts'
import type { ApiError } from '../../../../protocol/api-error.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import type { Services } from '../../services.ts'
import { handler } from '../handler.ts'
import { deleteShareState } from '../share/delete-share-state.ts'

export const deleteGroups = handler('DeleteGroups', async (services, { groupsNames }, { principal }) => {
  const { groups } = services
  const results = Array.from(new Set(groupsNames), notFound)
  // An unknown group needs no coordinator event, whose promises and closures take many times the size of its id.
  const candidates = results.filter(({ groupId }) => !groups.isKnownAbsent(groupId))
  await mapInWindows(candidates, async (result) => {
    const { groupId } = result
    const deletion = groups.isShareGroup(groupId)
      ? deleteShareGroup(services, principal, groupId)
      : groups.deleteGroup(groupId)
    Object.assign(result, await deletion)
  })
  return { results }
})

function notFound(groupId: string): ApiError & { readonly groupId: string } {
  return { groupId, errorCode: ErrorCode.GROUP_ID_NOT_FOUND, errorMessage: null }
}

async function deleteShareGroup(services: Services, principal: string, groupId: string): Promise<ApiError> {
  const { refusal, codes } = await deleteShareState(services, principal, groupId, null)
  // Kafka's own refusals have no message here.
  if (refusal?.errorCode === ErrorCode.POLICY_VIOLATION) return refusal
  const errorCode = refusal?.errorCode ?? [...codes.values()].findLast((code) => code !== ErrorCode.NONE)
  return errorCode === undefined ? services.groups.deleteGroup(groupId) : { errorCode, errorMessage: null }
}
