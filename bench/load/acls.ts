// Fills a broker with ACLs, of which one lets the anonymous load use its topics.

import { STANDARD_AUTHORIZER } from '../../broker/config/authorizer-settings.ts'
import { OPERATION, PATTERN_TYPE, PERMISSION, RESOURCE_TYPE } from '../../protocol/acl.ts'
import { Admin } from './admin.ts'

/** The load is no super user, so that every request is decided by ACLs. The default lets it create them. */
export const authorizerSettings = [
  `authorizer.class.name=${STANDARD_AUTHORIZER}`,
  'allow.everyone.if.no.acl.found=true',
]

const LOAD_PREFIX = 'bench-'
const ACLS_PER_REQUEST = 1000

function allow(user: string, resourcePatternType: number, resourceName: string) {
  const pattern = { resourceType: RESOURCE_TYPE.topic, resourcePatternType, resourceName }
  return {
    ...pattern,
    principal: `User:${user}`,
    host: '*',
    operation: OPERATION.all,
    permissionType: PERMISSION.allow,
  }
}

/** A third each: other literal names, other prefixes of 30 lengths, and other users on the load's own topics. */
function aclAt(index: number) {
  const user = `user-${index}`
  if (index === 0) return allow('ANONYMOUS', PATTERN_TYPE.prefixed, LOAD_PREFIX)
  if (index % 3 === 0) return allow(user, PATTERN_TYPE.literal, `topic-${index}`)
  if (index % 3 === 1) return allow(user, PATTERN_TYPE.prefixed, `${index}-`.padEnd(6 + ((index / 3) % 30), 'x'))
  return allow(user, PATTERN_TYPE.prefixed, LOAD_PREFIX)
}

export async function createAcls(bootstrap: string, count: number): Promise<void> {
  const admin = new Admin(bootstrap)
  for (let first = 0; first < count; first += ACLS_PER_REQUEST) {
    const length = Math.min(ACLS_PER_REQUEST, count - first)
    const { results } = await admin.ask('CreateAcls', 3, {
      creations: Array.from({ length }, (_, i) => aclAt(first + i)),
    })
    const failed = results.find(({ errorCode }) => errorCode !== 0)
    if (failed !== undefined) throw new Error(`an ACL was not created: ${failed.errorMessage}`)
  }
  admin.close()
}
