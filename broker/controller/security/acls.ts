// Creates and deletes ACLs. Each binding or filter of a request succeeds or fails on its own. Source:
// AclControlManager.

import { parseCidr } from '../../../host/ip-address.ts'
import {
  type AclBinding,
  CIDR_METADATA_VERSION,
  CLUSTER_NAME,
  isValidFilter,
  nameOfCode,
  OPERATION,
  PATTERN_TYPE,
  PERMISSION,
  RESOURCE_TYPE,
} from '../../../protocol/acl.ts'
import { type ApiError, apiError, invalidRequest } from '../../../protocol/api-error.ts'
import type { RequestOf, ResponseInputOf } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { checkCount } from '../../metadata/controller-channel.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { type ControllerState, type Decision, NO_ERROR, recordMaker } from '../decision.ts'
import { metadataAllowance } from '../metadata-limit.ts'

const CREATED = apiError(ErrorCode.NONE, '')

export const INVALID_FILTER = invalidRequest(
  'The filter has an unknown resource type, pattern type, operation or permission.',
)

export function createAcls(
  state: ControllerState,
  { creations }: RequestOf<'CreateAcls'>,
): Decision<ResponseInputOf<'CreateAcls'>> {
  checkCount(creations.length)
  const { image, newUuid } = state
  const take = metadataAllowance(state)
  const make = recordMaker(image)
  const records = new Map<string, MetadataRecord>()
  const results = creations.map((creation) => {
    const { resourceType, resourceName, resourcePatternType: patternType } = creation
    const { principal, host, operation, permissionType } = creation
    const binding = { resourceType, resourceName, patternType, principal, host, operation, permissionType }
    const error = bindingError(binding) ?? hostError(image, host)
    if (error !== null) return error
    if (exists(image, binding)) return CREATED
    const overLimit = take(binding)
    if (overLimit !== null) return overLimit
    records.set(JSON.stringify(binding), make('AccessControlEntryRecord', { id: newUuid(), ...binding }))
    return CREATED
  })
  return { records: [...records.values()], response: { throttleTimeMs: 0, results } }
}

function bindingError(binding: AclBinding): ApiError | null {
  const coded = [
    ['resource type', RESOURCE_TYPE, binding.resourceType],
    ['pattern type', PATTERN_TYPE, binding.patternType],
    ['operation', OPERATION, binding.operation],
    ['permission type', PERMISSION, binding.permissionType],
  ] as const
  for (const [field, table, code] of coded) {
    if (nameOfCode(table, code) === undefined) return invalidRequest(`An ACL cannot have the ${field} ${code}.`)
  }
  if (binding.resourceType === RESOURCE_TYPE.cluster && binding.resourceName !== CLUSTER_NAME) {
    return invalidRequest(`The cluster resource must be named ${CLUSTER_NAME}.`)
  }
  if (binding.resourceName === '') return invalidRequest('The resource name must not be empty.')
  return binding.principal.includes(':')
    ? null
    : invalidRequest('A principal has the form Type:name, such as User:alice.')
}

function hostError({ metadataVersion }: MetadataImage, host: string): ApiError | null {
  if (host === '') return invalidRequest('The host must not be empty; * stands for every host.')
  if (!host.includes('/')) return null
  if (metadataVersion < CIDR_METADATA_VERSION) {
    return apiError(ErrorCode.UNSUPPORTED_VERSION, 'CIDR blocks as hosts need metadata.version 4.4-IV1 or later.')
  }
  return parseCidr(host) === null ? invalidRequest('The host is not a valid CIDR block, such as 10.0.0.0/8.') : null
}

function exists({ acls }: MetadataImage, binding: AclBinding): boolean {
  const { resourceType, patternType, resourceName, principal, host, operation, permissionType } = binding
  const ofPrincipal = acls.ofPattern(resourceType, patternType, resourceName)?.get(principal) ?? []
  return ofPrincipal.some(
    (acl) => acl.host === host && acl.operation === operation && acl.permissionType === permissionType,
  )
}

export function deleteAcls(
  { image }: ControllerState,
  { filters }: RequestOf<'DeleteAcls'>,
): Decision<ResponseInputOf<'DeleteAcls'>> {
  checkCount(filters.length)
  const ids = new Set<string>()
  let matchCount = 0
  const filterResults = filters.map((filter) => {
    if (!isValidFilter(filter)) return { ...INVALID_FILTER, matchingAcls: [] }
    const matches = [...image.acls.matching(filter)]
    matchCount += matches.length
    checkCount(matchCount)
    for (const { id } of matches) ids.add(id)
    return { ...NO_ERROR, matchingAcls: matches.map((acl) => ({ ...acl, ...NO_ERROR })) }
  })
  const make = recordMaker(image)
  const records = Array.from(ids, (id) => make('RemoveAccessControlEntryRecord', { id }))
  return { records, response: { throttleTimeMs: 0, filterResults } }
}
