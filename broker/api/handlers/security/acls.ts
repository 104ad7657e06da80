// DescribeAcls (29), CreateAcls (30), DeleteAcls (31), v0–3. KIP-140, KIP-290 (prefixes). Changes are decided by the
// controller (controller/security/acls.ts). Without an authorizer all three fail, and stored ACLs are kept but not
// enforced.

import { certainMistake } from '../../../../client/admin/acl-mistakes.ts'
import {
  BROKER_PRINCIPAL,
  GROUP_PREFIX,
  GROUPS_CLAIM,
  isValidFilter,
  PATTERN_TYPE,
  PERMISSION,
  RESOURCE_TYPE,
} from '../../../../protocol/acl.ts'
import { type ApiError, apiError, invalidRequest } from '../../../../protocol/api-error.ts'
import type { RequestOf } from '../../../../protocol/apis.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { INVALID_FILTER } from '../../../controller/security/acls.ts'
import { isKafka } from '../../../metadata/features.ts'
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

/** Refuses a denial that would not apply. It fails the whole request, so that no right is created without its limit. */
function denialError(services: ControlServices, { creations }: RequestOf<'CreateAcls'>, caller: string) {
  const denials = creations.filter(({ permissionType }) => permissionType === PERMISSION.deny)
  // A mirror copies denials as they are, and would otherwise copy none of the ACLs that follow them.
  for (const { principal, host, resourceType, resourceName, resourcePatternType } of caller === BROKER_PRINCIPAL
    ? []
    : denials) {
    const patternType = resourcePatternType === PATTERN_TYPE.prefixed ? 'prefixed' : 'literal'
    const topic =
      resourceType === RESOURCE_TYPE.topic && ({ resourceType: 'topic', resourceName, patternType } as const)
    const mistake = certainMistake({ principal, host, ...topic })
    if (mistake !== null) return invalidRequest(`A denial would stop nobody: ${mistake}.`)
  }
  return denials.some(({ principal }) => principal.startsWith(GROUP_PREFIX)) ? groupDenialError(services) : null
}

function groupDenialError({ authorizer, metadata }: ControlServices): ApiError | null {
  if (!authorizer.readsGroups) return invalidRequest(`A group cannot be denied until the brokers have ${GROUPS_CLAIM}.`)
  const broker = [...metadata.image.brokers.values()].find(isKafka)
  if (broker === undefined) return null
  const message = `Broker ${broker.id} would ignore the denial of a group, because it is Kafka.`
  return apiError(ErrorCode.UNSUPPORTED_VERSION, message)
}

export const createAcls = controlHandler('CreateAcls', (services, request, client) => {
  const refusal = services.authorizer.isEnabled ? denialError(services, request, client.principal) : DISABLED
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
