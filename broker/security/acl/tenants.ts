// What no ACL can give to a tenant: any principal but the brokers' own, where milena.operator.listener is set. Tenants
// manage their topics, groups, users, ACLs and quotas. They cannot act as a broker, change a broker's configs or the
// cluster's members, or change the internal topics, which are exempt from the limits.

import type { Operation, ResourceType } from '../../../protocol/acl.ts'
import { isInternalTopic } from '../../../protocol/internal-topics.ts'
import { collisionKey } from '../../metadata/image.ts'

const HARMLESS: ReadonlySet<Operation> = new Set(['describe', 'describeConfigs', 'idempotentWrite'])

/** The APIs for which a tenant's Alter or AlterConfigs on the cluster counts. */
const TENANT_APIS: ReadonlySet<string> = new Set([
  'CreateAcls',
  'DeleteAcls',
  'AlterUserScramCredentials',
  'AlterClientQuotas',
  'AlterPartitionReassignments',
  'ElectLeaders',
  'EndWaits',
])

export function isOperatorOnly(api: string, operation: Operation, type: ResourceType, name: string): boolean {
  if (HARMLESS.has(operation)) return false
  if (type === 'topic') return operation !== 'read' && isInternalTopic(collisionKey(name))
  if (type !== 'cluster' || operation === 'create') return false
  return !((operation === 'alter' || operation === 'alterConfigs') && TENANT_APIS.has(api))
}

/** allow.everyone.if.no.acl.found must not make every tenant an administrator. */
export const needsAcl = (operation: Operation, type: ResourceType): boolean =>
  type === 'cluster' && !HARMLESS.has(operation)
