// The management operations, and what an audit record says of each request. Only the fields named here are recorded,
// which keeps out passwords, salts and the HMACs of tokens.

import { describeAcl, nameOfCode } from '../../../../protocol/acl.ts'
import type { ApiName, RequestOf } from '../../../../protocol/apis.ts'
import { ZERO_UUID } from '../../../../protocol/wire.ts'
import { groupConfigs } from '../../../config/group-configs.ts'
import { dynamicConfigRow } from '../../../config/listener-configs.ts'
import { topicConfigRow } from '../../../config/log-configs.ts'
import { ALTER } from '../../../controller/configs.ts'
import { isDataKeyAnnotation } from '../../../controller/security/data-key-annotation.ts'
import { tokenSecretOf, tokenWithHmac } from '../../../metadata/delegation-tokens.ts'
import { RESOURCE } from '../../../metadata/image.ts'
import type { AuditedResource } from '../../../security/audit/audit.ts'
import type { ControlServices } from '../../services.ts'
import type { AlteredResource } from '../configs/resources.ts'
import type { RequestContext } from '../handler.ts'
import { mayUseTokenApis } from '../security/delegation-tokens.ts'

export type DescribeOperation<Name extends ApiName> = (
  request: RequestOf<Name>,
  services: ControlServices,
  caller: RequestContext,
) => AuditedResource[]

const SCRAM_MECHANISMS = { 'SCRAM-SHA-256': 1, 'SCRAM-SHA-512': 2 }

/** A request that is described by an empty list asks for nothing, and is not recorded. */
export const MANAGEMENT_OPERATIONS: { readonly [Name in ApiName]?: DescribeOperation<Name> } = {
  CreateTopics: ({ topics }) =>
    topics.flatMap(({ name: topic, numPartitions, replicationFactor, assignments, configs }) => [
      { topic, partitions: assignments.length || numPartitions, replicationFactor },
      ...configs.map(({ name, value }) => ({ topic, config: name, value: shownValue(RESOURCE.topic, name, value) })),
    ]),
  DeleteTopics: ({ topics, topicNames }, { metadata }) => [
    ...topicNames.map((topic) => ({ topic })),
    ...topics.map(({ name, topicId }) => ({
      topic: name ?? metadata.image.topics.byId(topicId)?.name ?? null,
      ...(topicId === ZERO_UUID ? {} : { topicId }),
    })),
  ],
  CreatePartitions: ({ topics }) => topics.map(({ name, count }) => ({ topic: name, partitions: count })),
  DeleteRecords: ({ topics }) =>
    topics.flatMap(({ name, partitions }) =>
      partitions.map(({ partitionIndex, offset }) => ({
        topic: name,
        partition: partitionIndex,
        offset: Number(offset),
      })),
    ),
  AlterConfigs: ({ resources }) => resources.flatMap(configChanges),
  // The first write to an encrypted topic waits for its annotation, which must not depend on the controller's audit
  // spool.
  IncrementalAlterConfigs: (request, _services, { principal }) =>
    isDataKeyAnnotation(principal, request) ? [] : request.resources.flatMap(configChanges),
  AlterClientQuotas: ({ entries }) =>
    entries.flatMap(({ entity, ops }) => {
      const names = entity.map(({ entityType, entityName }) => `${entityType}=${entityName ?? '<default>'}`).join(',')
      return ops.map(({ key, value, remove }) => ({ entity: names, quota: key, value: remove ? null : value }))
    }),
  CreateAcls: ({ creations }) => creations.map((one) => describeAcl({ ...one, patternType: one.resourcePatternType })),
  DeleteAcls: ({ filters }) =>
    filters.map((filter) =>
      describeAcl({
        resourceType: filter.resourceTypeFilter,
        resourceName: filter.resourceNameFilter,
        patternType: filter.patternTypeFilter,
        principal: filter.principalFilter,
        host: filter.hostFilter,
        operation: filter.operation,
        permissionType: filter.permissionType,
      }),
    ),
  AlterUserScramCredentials: ({ deletions, upsertions }) => [
    ...deletions.map((one) => credential('delete', one)),
    ...upsertions.map((one) => credential('set', one)),
  ],
  CreateDelegationToken: ({ ownerPrincipalType, ownerPrincipalName, renewers, maxLifetimeMs }, _services, caller) =>
    !mayUseTokenApis(caller)
      ? []
      : [
          {
            owner: ownerPrincipalName ? `${ownerPrincipalType}:${ownerPrincipalName}` : null,
            renewers: renewers.map(({ principalType, principalName }) => `${principalType}:${principalName}`).join(';'),
            maxLifetimeMs: Number(maxLifetimeMs),
          },
        ],
  RenewDelegationToken: ({ hmac, renewPeriodMs }, services) => tokenChange(services, hmac, renewPeriodMs),
  ExpireDelegationToken: ({ hmac, expiryTimePeriodMs }, services) => tokenChange(services, hmac, expiryTimePeriodMs),
  DeleteGroups: ({ groupsNames }) => groupsNames.map((group) => ({ group })),
  OffsetDelete: ({ groupId, topics }) =>
    topics.flatMap(({ name, partitions }) =>
      partitions.map(({ partitionIndex }) => ({ group: groupId, topic: name, partition: partitionIndex })),
    ),
  AlterShareGroupOffsets: ({ groupId, topics }) =>
    topics.flatMap(({ topicName, partitions }) =>
      partitions.map(({ partitionIndex, startOffset }) => {
        return { group: groupId, topic: topicName, partition: partitionIndex, offset: Number(startOffset) }
      }),
    ),
  DeleteShareGroupOffsets: ({ groupId, topics }) =>
    topics.map(({ topicName }) => ({ group: groupId, topic: topicName })),
  ElectLeaders: ({ electionType, topicPartitions }) => {
    const election = electionType === 0 ? 'preferred' : 'unclean'
    if (topicPartitions === null) return [{ election, topic: null }]
    return topicPartitions.flatMap(({ topic, partitions }) =>
      partitions.map((partition) => ({ election, topic, partition })),
    )
  },
  AlterPartitionReassignments: ({ topics }) =>
    topics.flatMap(({ name, partitions }) =>
      partitions.map(({ partitionIndex, replicas }) => {
        return { topic: name, partition: partitionIndex, replicas: replicas?.join(',') ?? null }
      }),
    ),
  AlterReplicaLogDirs: ({ dirs }) =>
    dirs.flatMap(({ path, topics }) =>
      topics.flatMap(({ name, partitions }) => partitions.map((partition) => ({ topic: name, partition, path }))),
    ),
  UpdateFeatures: ({ featureUpdates }) =>
    featureUpdates.map(({ feature, maxVersionLevel }) => ({ feature, level: maxVersionLevel })),
  UnregisterBroker: ({ brokerId }) => [{ node: brokerId }],
  UnregisterController: ({ controllerId }) => [{ node: controllerId }],
  AddRaftVoter: ({ voterId }) => [{ node: voterId }],
  RemoveRaftVoter: ({ voterId }) => [{ node: voterId }],
}

/** These requests need no permission, so one that names no token must not be able to fill the log. */
function tokenChange({ config, metadata }: ControlServices, hmac: Uint8Array, periodMs: bigint): AuditedResource[] {
  const secret = tokenSecretOf(config)
  const token = secret === null ? undefined : tokenWithHmac(metadata.image, secret, hmac)
  return token === undefined ? [] : [{ tokenId: token.tokenId, owner: token.owner, periodMs: Number(periodMs) }]
}

function credential(action: string, { name, mechanism }: { readonly name: string; readonly mechanism: number }) {
  return { action, user: name, mechanism: nameOfCode(SCRAM_MECHANISMS, mechanism) ?? mechanism }
}

/** A resource without configs is listed too: AlterConfigs then removes all its values. */
function configChanges({ resourceType, resourceName, configs }: AlteredResource): AuditedResource[] {
  const resource = { resourceType: nameOfCode(RESOURCE, resourceType) ?? resourceType, resourceName }
  if (configs.length === 0) return [resource]
  return configs.map(({ name, value, configOperation = ALTER.set }) => ({
    ...resource,
    action: nameOfCode(ALTER, configOperation) ?? configOperation,
    config: name,
    value: shownValue(resourceType, name, value),
  }))
}

/** The value of an unknown key is hidden too: it may be a password under a misspelt name. */
function shownValue(resourceType: number, name: string, value: string | null): string | null {
  return value === null || isPublicConfig(resourceType, name) ? value : '[hidden]'
}

function isPublicConfig(resourceType: number, name: string): boolean {
  if (resourceType === RESOURCE.brokerLogger || resourceType === RESOURCE.clientMetrics) return true
  if (resourceType === RESOURCE.group) return Object.hasOwn(groupConfigs, name)
  const row = resourceType === RESOURCE.topic ? topicConfigRow(name) : dynamicConfigRow(name)
  return row !== undefined && row.type !== 'PASSWORD'
}
