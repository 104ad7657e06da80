// CreateAcls (30): adds access control entries.

import { array, int8, int16, int32, request, response, string, versions } from '../../schema.ts'

const VERSIONS = versions(1, 3, { flexible: 2, oldest: 0 })

export const AclCreation = {
  resourceType: int8(),
  resourceName: string(),
  resourcePatternType: int8({ since: 1, default: 3 }),
  principal: string(),
  host: string(),
  operation: int8(),
  permissionType: int8(),
}

export const CreateAclsRequest = request('CreateAcls', 30, VERSIONS, {
  creations: array(AclCreation),
})

export const CreateAclsResponse = response('CreateAcls', 30, VERSIONS, {
  throttleTimeMs: int32(),
  results: array({ errorCode: int16(), errorMessage: string({ nullable: true }) }),
})
