// Brokers with SASL/PLAIN and the authorizer, and short ways to change their ACLs.

// A simulation does not wait for a module to load, so the one that a broker imports on demand is loaded here.
import '../../../broker/security/audit/audit-log.ts'
import { STANDARD_AUTHORIZER } from '../../../broker/config/authorizer-settings.ts'
import { ANY, OPERATION, PATTERN_TYPE, PERMISSION, RESOURCE_TYPE } from '../../../protocol/acl.ts'
import type { Client } from '../../harness/broker.ts'
import { plainListener } from '../../harness/sasl-client.ts'

/** `admin` is a super user, and the brokers' principal. */
export const SECURED = {
  ...plainListener('admin', 'alice'),
  'authorizer.class.name': STANDARD_AUTHORIZER,
  'super.users': 'User:admin',
}

/** A name that ends in `*` and has more than that is a prefix. */
export function allow(operation: keyof typeof OPERATION, type: keyof typeof RESOURCE_TYPE, name: string) {
  const isPrefix = name.length > 1 && name.endsWith('*')
  return {
    resourceType: RESOURCE_TYPE[type],
    resourceName: isPrefix ? name.slice(0, -1) : name,
    resourcePatternType: isPrefix ? PATTERN_TYPE.prefixed : PATTERN_TYPE.literal,
    principal: 'User:alice',
    host: '*',
    operation: OPERATION[operation] as number,
    permissionType: PERMISSION.allow as number,
  }
}

export async function grant(admin: Client, ...creations: ReturnType<typeof allow>[]): Promise<void> {
  const { results } = await admin.request('CreateAcls', 3, { creations })
  const failed = results.find(({ errorCode }) => errorCode !== 0)
  if (failed !== undefined) throw new Error(`an ACL was not created: ${failed.errorCode} ${failed.errorMessage}`)
}

/** Deletes the ACLs of the resources with this name. */
export async function revoke(admin: Client, resourceNameFilter: string): Promise<void> {
  const any = { resourceTypeFilter: ANY, patternTypeFilter: ANY, operation: ANY, permissionType: ANY }
  const filters = [{ ...any, resourceNameFilter, principalFilter: null, hostFilter: null }]
  const { filterResults } = await admin.request('DeleteAcls', 3, { filters })
  if (!filterResults[0]?.matchingAcls.length) throw new Error(`${resourceNameFilter} had no ACL`)
}

export async function setConfig(
  client: Client,
  resourceType: number,
  resourceName: string,
  name: string,
  value: string,
) {
  const resources = [{ resourceType, resourceName, configs: [{ name, value, configOperation: 0 }] }]
  const { responses } = await client.request('IncrementalAlterConfigs', 1, { resources, validateOnly: false })
  return responses[0]!.errorCode
}
