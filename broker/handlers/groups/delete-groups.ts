// DeleteGroups (42), v0–3. KIP-229; error messages since v3. Groups without members only. Of share groups the delivery
// state goes first, which is kept elsewhere; a group whose state cannot go stays, or the next one of its name could not
// have any.

import type { ApiError } from '../../../protocol/api-error.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { mapInWindows } from '../../coordinator/runtime/in-windows.ts'
import type { Services } from '../../services.ts'
import { handler } from '../handler.ts'
import { deleteShareState } from '../share/delete-share-state.ts'

export const deleteGroups = handler('DeleteGroups', async (services, { groupsNames }) => {
  const { groups } = services
  const results = await mapInWindows([...new Set(groupsNames)], async (groupId) => {
    const deletion = groups.isShareGroup(groupId) ? deleteShareGroup(services, groupId) : groups.deleteGroup(groupId)
    const { errorCode, errorMessage } = await deletion
    return { groupId, errorCode, errorMessage }
  })
  return { results }
})

async function deleteShareGroup(services: Services, groupId: string): Promise<ApiError> {
  const { refusal, codes } = await deleteShareState(services, groupId, null)
  const errorCode = refusal?.errorCode ?? [...codes.values()].findLast((code) => code !== ErrorCode.NONE)
  return errorCode === undefined ? services.groups.deleteGroup(groupId) : { errorCode, errorMessage: null }
}
