// DescribeAcls (29), CreateAcls (30), DeleteAcls (31), v0–3. KIP-140, KIP-290 (prefixes). Changes are decided by the
// controller (controller/acls.ts). Without an authorizer all three fail, and stored ACLs are kept but not enforced.

import { isValidFilter } from '../../../../protocol/acl.ts'
import { type ApiError, apiError } from '../../../../protocol/api-error.ts'
import type { RequestOf } from '../../../../protocol/apis.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { INVALID_FILTER } from '../../../controller/acls.ts'
import { controlHandler } from '../handler.ts'
import { askController } from '../topics/controller-request.ts'

const DISABLED = apiError(ErrorCode.SECURITY_DISABLED, 'No Authorizer is configured.')

export const describeAcls = controlHandler('DescribeAcls', ({ authorizer, metadata }, filter) => {
  if (!authorizer.isEnabled) return { ...DISABLED, resources: [] }
  if (!isValidFilter(filter)) return { ...INVALID_FILTER, resources: [] }
  const byPattern = Map.groupBy(
    metadata.image.acls.matching(filter),
    ({ resourceType, patternType, resourceName }) => `${resourceType}/${patternType}/${resourceName}`,
  )
  const resources = Array.from(byPattern.values(), (acls) => {
    const { resourceType, patternType, resourceName } = acls[0]!
    return { resourceType, patternType, resourceName, acls }
  })
  return { errorCode: ErrorCode.NONE, errorMessage: '', resources }
})

export function createAclsError({ creations }: RequestOf<'CreateAcls'>, error: ApiError) {
  return { throttleTimeMs: 0, results: creations.map(() => error) }
}

export const createAcls = controlHandler('CreateAcls', (services, request, client) => {
  if (!services.authorizer.isEnabled) return createAclsError(request, DISABLED)
  return askController(services, 'CreateAcls', request, (error) => createAclsError(request, error), { client })
})

export function deleteAclsError({ filters }: RequestOf<'DeleteAcls'>, error: ApiError) {
  return { throttleTimeMs: 0, filterResults: filters.map(() => ({ ...error, matchingAcls: [] })) }
}

export const deleteAcls = controlHandler('DeleteAcls', (services, request, client) => {
  if (!services.authorizer.isEnabled) return deleteAclsError(request, DISABLED)
  return askController(services, 'DeleteAcls', request, (error) => deleteAclsError(request, error), { client })
})
