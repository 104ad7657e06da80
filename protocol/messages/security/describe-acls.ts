// DescribeAcls (29): access control entries that match a filter.

import { array, int8, int16, int32, request, response, string, versions } from '../../schema.ts'
import { DeleteAclsFilter } from './delete-acls.ts'

const VERSIONS = versions(1, 3, { flexible: 2, oldest: 0 })

export const DescribeAclsRequest = request('DescribeAcls', 29, VERSIONS, DeleteAclsFilter)

export const DescribeAclsResource = {
  resourceType: int8(),
  resourceName: string(),
  patternType: int8({ since: 1, default: 3 }),
  acls: array({
    principal: string(),
    host: string(),
    operation: int8(),
    permissionType: int8(),
  }),
}

export const DescribeAclsResponse = response('DescribeAcls', 29, VERSIONS, {
  throttleTimeMs: int32(),
  errorCode: int16(),
  errorMessage: string({ nullable: true }),
  resources: array(DescribeAclsResource),
})
