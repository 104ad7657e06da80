// ACLs as lines such as `allow ida read topic ord*`.

import { STANDARD_AUTHORIZER } from '../../../broker/config/authorizer-settings.ts'
import { createAcls, deleteAcls, listAcls } from '../../../client/admin/acls.ts'

export const AUTHORIZER = { 'authorizer.class.name': STANDARD_AUTHORIZER }

export function aclOf(line) {
  const [permission, user, operation, resourceType, name] = line.split(' ')
  const [patternType, resourceName] = /.\*$/.test(name) ? ['prefixed', name.slice(0, -1)] : ['literal', name]
  return { permission, principal: `User:${user}`, operation, resourceType, patternType, resourceName, host: '*' }
}

const lineOf = ({ permission, principal, operation, resourceType, patternType, resourceName }) =>
  [
    permission,
    principal.slice(5),
    operation,
    resourceType,
    resourceName + (patternType === 'prefixed' ? '*' : ''),
  ].join(' ')

export const add = (side, ...lines) => side.run(createAcls, lines.map(aclOf))
export const revoke = (side, ...lines) => side.run(deleteAcls, lines.map(aclOf))
export const linesOf = async (side) => (await side.run(listAcls)).map(lineOf).sort()
