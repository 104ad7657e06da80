// DeleteAcls (31): removes access control entries that match filters.

import { array, int8, int16, int32, request, response, string, versions } from '../../schema.ts'

const VERSIONS = versions(1, 3, { flexible: 2, oldest: 0 })

export const DeleteAclsFilter = {
  resourceTypeFilter: int8(),
  resourceNameFilter: string({ nullable: true }),
  patternTypeFilter: int8({ since: 1, default: 3 }),
  principalFilter: string({ nullable: true }),
  hostFilter: string({ nullable: true }),
  operation: int8(),
  permissionType: int8(),
}

export const DeleteAclsRequest = request('DeleteAcls', 31, VERSIONS, {
  filters: array(DeleteAclsFilter),
})

export const DeleteAclsMatchingAcl = {
  errorCode: int16(),
  errorMessage: string({ nullable: true }),
  resourceType: int8(),
  resourceName: string(),
  patternType: int8({ since: 1, default: 3 }),
  principal: string(),
  host: string(),
  operation: int8(),
  permissionType: int8(),
}

export const DeleteAclsFilterResult = {
  errorCode: int16(),
  errorMessage: string({ nullable: true }),
  matchingAcls: array(DeleteAclsMatchingAcl),
}

export const DeleteAclsResponse = response('DeleteAcls', 31, VERSIONS, {
  throttleTimeMs: int32(),
  filterResults: array(DeleteAclsFilterResult),
})
