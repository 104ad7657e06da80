// DescribeAcls (29), CreateAcls (30), DeleteAcls (31), v0–3. KIP-140, KIP-290 (prefixes). Changes are decided by the
// controller (controller/security/acls.ts). Without an authorizer all three fail, and stored ACLs are kept but not
// enforced.

import { GROUP_PREFIX, isValidFilter, PERMISSION } from '../../../../protocol/acl.ts'
import { type ApiError, apiError } from '../../../../protocol/api-error.ts'
import type { RequestOf } from '../../../../protocol/apis.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { INVALID_FILTER } from '../../../controller/security/acls.ts'
import { supports } from '../../../metadata/features.ts'
import type { ControlServices } from '../../services.ts'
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

/** Fails the whole request, so that no right is created without the denial that limits it. */
function groupDenialError({ authorizer, metadata }: ControlServices, { creations }: RequestOf<'CreateAcls'>) {
  const deniesGroup = creations.some(
    (one) => one.permissionType === PERMISSION.deny && one.principal.startsWith(GROUP_PREFIX),
  )
  if (!deniesGroup || !authorizer.usesGroups) return null
  const broker = [...metadata.image.brokers.values()].find((one) => !supports(one, 'groupAcls'))
  if (broker === undefined) return null
  const message = `Broker ${broker.id} would ignore the denial of a group, because it is Kafka or an earlier release.`
  return apiError(ErrorCode.UNSUPPORTED_VERSION, message)
}

export const createAcls = controlHandler('CreateAcls', (services, request, client) => {
  const refusal = services.authorizer.isEnabled ? groupDenialError(services, request) : DISABLED
  if (refusal !== null) return createAclsError(request, refusal)
  return askController(services, 'CreateAcls', request, (error) => createAclsError(request, error), { client })
})

export function deleteAclsError({ filters }: RequestOf<'DeleteAcls'>, error: ApiError) {
  return { throttleTimeMs: 0, filterResults: filters.map(() => ({ ...error, matchingAcls: [] })) }
}

export const deleteAcls = controlHandler('DeleteAcls', (services, request, client) => {
  if (!services.authorizer.isEnabled) return deleteAclsError(request, DISABLED)
  return askController(services, 'DeleteAcls', request, (error) => deleteAclsError(request, error), { client })
})
