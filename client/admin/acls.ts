// Lists, creates and deletes access control entries, with names in place of the protocol's codes.

import {
  type AclBinding,
  ANY,
  CIDR_METADATA_VERSION,
  GROUPS_CLAIM,
  MATCH,
  OPERATION,
  PATTERN_TYPE,
  PERMISSION,
  RESOURCE_TYPE,
} from '../../protocol/acl.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { SOFTWARE } from '../connection/peer-client.ts'
import { ClientError, checked, hasCode } from '../errors.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { compareText } from '../partitions.ts'
import { liveBrokerIds } from './cluster.ts'
import { hasProperty } from './configs.ts'

export interface AclEntry {
  readonly principal: string
  readonly permission: keyof typeof PERMISSION
  readonly operation: keyof typeof OPERATION
  readonly resourceType: keyof typeof RESOURCE_TYPE
  readonly resourceName: string
  readonly patternType: keyof typeof PATTERN_TYPE
  readonly host: string
}

/** An absent member matches any. The pattern type `match` selects all entries that apply to `resourceName`. */
export type AclQuery = Partial<Omit<AclEntry, 'patternType'>> & {
  readonly patternType?: AclEntry['patternType'] | 'match'
}

/** Sorted by principal and resource. */
export async function listAcls(client: KafkaClient, query: AclQuery = {}): Promise<AclEntry[]> {
  const { resources } = checked(await client.send('DescribeAcls', filterOf(query), versionsFor([query])), 'ACLs')
  return sorted(resources.flatMap((resource) => resource.acls.map((acl) => entryOf({ ...resource, ...acl }))))
}

/** An entry that exists is not an error. Rejects with the first error; other entries may have been created. */
export async function createAcls(client: KafkaClient, entries: readonly AclEntry[]): Promise<void> {
  const creations = entries.map(({ principal, host, resourceName, ...named }) => ({
    principal,
    host,
    resourceName,
    resourceType: RESOURCE_TYPE[named.resourceType],
    resourcePatternType: PATTERN_TYPE[named.patternType],
    operation: OPERATION[named.operation],
    permissionType: PERMISSION[named.permission],
  }))
  const { results } = await client.send('CreateAcls', { creations }, versionsFor(entries))
  for (const [index, { principal }] of entries.entries()) checked(results[index], `the ACL for ${principal}`)
}

/** Resolves to the entries that were deleted. An entry is a query for itself; an empty query deletes all. */
export async function deleteAcls(client: KafkaClient, queries: readonly AclQuery[]): Promise<AclEntry[]> {
  const { filterResults } = await client.send('DeleteAcls', { filters: queries.map(filterOf) }, versionsFor(queries))
  const deleted = filterResults.flatMap((result) => checked(result, 'ACLs').matchingAcls)
  return sorted(deleted.map((acl) => entryOf(checked(acl, `the ACL for ${acl.principal}`))))
}

/** Kafka before 4.4 stores a CIDR block as an ACL's host, but no client ever matches it. */
export async function knowsCidrHosts(client: KafkaClient): Promise<boolean> {
  const { supportedFeatures } = checked(await client.send('ApiVersions', SOFTWARE), "the broker's features")
  return supportedFeatures.some(
    ({ name, maxVersion }) => name === 'metadata.version' && maxVersion >= CIDR_METADATA_VERSION,
  )
}

/** Whether a broker reads groups from tokens. A caller who may not see the brokers' properties gets true. */
export async function knowsGroups(client: KafkaClient): Promise<boolean> {
  try {
    for (const id of await liveBrokerIds(client)) if (await hasProperty(client, id, GROUPS_CLAIM)) return true
    return false
  } catch (error) {
    if (hasCode(error, ErrorCode.CLUSTER_AUTHORIZATION_FAILED)) return true
    throw error
  }
}

/** A broker closes the connection at a resource type that it does not know. */
const versionsFor = (queries: readonly AclQuery[]) => ({
  minVersion: queries.some(({ resourceType }) => resourceType === 'user') ? 3 : 0,
})

function filterOf({ resourceType, patternType, operation, permission, ...texts }: AclQuery) {
  return {
    resourceTypeFilter: resourceType === undefined ? ANY : RESOURCE_TYPE[resourceType],
    resourceNameFilter: texts.resourceName ?? null,
    patternTypeFilter: patternType === undefined ? ANY : { ...PATTERN_TYPE, match: MATCH }[patternType],
    principalFilter: texts.principal ?? null,
    hostFilter: texts.host ?? null,
    operation: operation === undefined ? ANY : OPERATION[operation],
    permissionType: permission === undefined ? ANY : PERMISSION[permission],
  }
}

function entryOf(acl: AclBinding): AclEntry {
  return {
    principal: acl.principal,
    permission: nameOf(PERMISSION, acl.permissionType),
    operation: nameOf(OPERATION, acl.operation),
    resourceType: nameOf(RESOURCE_TYPE, acl.resourceType),
    resourceName: acl.resourceName,
    patternType: nameOf(PATTERN_TYPE, acl.patternType),
    host: acl.host,
  }
}

function nameOf<Name extends string>(table: Readonly<Record<Name, number>>, code: number): Name {
  for (const name in table) if (table[name] === code) return name
  throw new ClientError(ErrorCode.UNSUPPORTED_VERSION, `an ACL has the code ${code}, which this release does not know`)
}

function sorted(entries: readonly AclEntry[]): AclEntry[] {
  const keyOf = (entry: AclEntry) =>
    [entry.principal, entry.resourceType, entry.resourceName, ...Object.values(entry)].join('\0')
  const distinct = new Map(entries.map((entry) => [keyOf(entry), entry]))
  return [...distinct].sort(([a], [b]) => compareText(a, b)).map(([, entry]) => entry)
}
