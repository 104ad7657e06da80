// The ACL matrix for topics, configs, the cluster and the controller. Most changes are only validated, or name
// something that does not exist, so that no response depends on how soon a broker learns of an earlier change.

import { ZERO_UUID } from '../../../protocol/wire.ts'
import { ask, BOTH, type Case, NAMES, OPEN, topicsOf, UNKNOWN_ID } from './case.ts'
import { acl, OPERATIONS, TYPE } from './principals.ts'

const onlyDenials = true
const toController = true
const NO_BROKER = { brokerId: 99, brokerEpoch: 1n }
const OPERATIONS_TOO = { includeClusterAuthorizedOperations: false, includeTopicAuthorizedOperations: true }
const METADATA_LOG = '__cluster_metadata'

const byName = (names: readonly string[]) => names.map((name) => ({ name, topicId: ZERO_UUID }))
const newTopics = (names: readonly string[]) =>
  names.map((name) => ({ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }))
const configResources = [
  ...NAMES.map((resourceName) => ({ resourceType: 2, resourceName, name: 'retention.ms' })),
  ...BOTH.map((name) => ({ resourceType: 32, resourceName: `${name}-g`, name: 'share.record.lock.duration.ms' })),
  { resourceType: 4, resourceName: '1', name: 'log.cleaner.backoff.ms' },
  { resourceType: 16, resourceName: 'metrics', name: 'interval.ms' },
]
const altered = configResources.map(({ name, ...resource }) => ({
  ...resource,
  configs: [{ name, value: '30000', configOperation: 0 }],
}))
const aclFilter = (resourceNameFilter: string) => ({
  ...{ resourceTypeFilter: TYPE.topic, resourceNameFilter, patternTypeFilter: 1 },
  ...{ principalFilter: 'User:partial', hostFilter: null, operation: 1, permissionType: 1 },
})

/** These come first, while the lists hold only what the scenario has set up. */
export const listingCases: readonly Case[] = [
  ask('Metadata', 'all', ({ version }) => ({
    topics: version === 0 ? [] : null,
    includeClusterAuthorizedOperations: version >= 8 && version <= 10,
    includeTopicAuthorizedOperations: version >= 8,
  })),
  ask('DescribeTopicPartitions', 'all', () => ({ topics: [] })),
  ask('DescribeTopicPartitions', 'a page', () => ({ topics: [], responsePartitionLimit: 1 })),
  ask('ListGroups', 'all', () => ({}), { until: 3 }),
  // The states of the newer kinds of groups depend on timing.
  ask('ListGroups', 'classic ones', () => ({ typesFilter: ['classic'] }), { since: 5 }),
  ask('ListTransactions', 'all', () => ({ stateFilters: [], producerIdFilters: [] })),
  ask('ListConfigResources', 'brokers', () => ({ resourceTypes: [4] })),
]

export const adminCases: readonly Case[] = [
  ask('ApiVersions', 'any', () => ({ clientSoftwareName: 'a', clientSoftwareVersion: '1' }), { onlyDenials }),
  ask('Metadata', 'by name', () => ({ topics: byName(NAMES), allowAutoTopicCreation: false, ...OPERATIONS_TOO }), {
    since: 8,
  }),
  ask('Metadata', 'by id', (scene) => ({ topics: topicsOf(scene, 0).map((one) => ({ ...one, name: null })) }), {
    since: 12,
  }),
  ask(
    'Metadata',
    'to be created',
    ({ user, version }) => ({ topics: byName(BOTH.map((name) => `${name}-${user}-${version}`)) }),
    { since: 12, onlyDenials },
  ),
  ask('DescribeTopicPartitions', 'by name', () => ({ topics: byName(NAMES) })),
  ask('CreateTopics', 'validated', () => ({ topics: newTopics(NAMES), validateOnly: true })),
  ask('CreateTopics', 'at the controller', () => ({ topics: newTopics(NAMES), validateOnly: true }), { toController }),
  ask('CreatePartitions', 'validated', () => ({
    topics: NAMES.map((name) => ({ name, count: 2, assignments: null })),
    timeoutMs: 60_000,
    validateOnly: true,
  })),
  ask('DeleteTopics', 'by name', ({ user, version }) => {
    const names = [...NAMES.slice(2), ...BOTH.map((name) => `${name}-doomed`).filter(() => user !== 'full')]
    const kept = user === 'partial' || user === 'delete' ? names.slice(0, 2) : names
    return { topicNames: version < 6 ? kept : [], topics: version < 6 ? [] : byName(kept), timeoutMs: 60_000 }
  }),
  ask(
    'DeleteTopics',
    'by id',
    ({ idOf, user }) => {
      const doomed = user === 'full' || user === 'delete' ? [] : BOTH.map((name) => idOf(`${name}-doomed`))
      const ids = [UNKNOWN_ID, ...doomed.slice(user === 'partial' ? 1 : 0)]
      return { topics: ids.map((topicId) => ({ name: null, topicId })), timeoutMs: 60_000 }
    },
    { since: 6 },
  ),
  ask('DescribeConfigs', 'each type', ({ version }) => ({
    // Version 0 is compared with Kafka 3.9, which has no defaults for client metrics and groups.
    resources: configResources
      .filter(({ resourceType }) => version > 0 || resourceType < 16)
      .map(({ name, ...resource }) => ({ ...resource, configurationKeys: [name] })),
    includeSynonyms: false,
  })),
  ask('AlterConfigs', 'each type', () => ({ resources: altered, validateOnly: true })),
  ask('IncrementalAlterConfigs', 'each type', () => ({ resources: altered, validateOnly: true })),
  ask('IncrementalAlterConfigs', 'a logger', () => ({
    resources: [{ resourceType: 8, resourceName: '1', configs: [{ name: 'root', value: 'INFO', configOperation: 0 }] }],
    validateOnly: true,
  })),
  ask('DescribeCluster', 'brokers', () => ({ includeClusterAuthorizedOperations: true })),
  ask('DescribeLogDirs', 'a topic', () => ({ topics: [{ topic: OPEN, partitions: [0] }] }), { onlyDenials }),
  ask('AlterReplicaLogDirs', 'no such directory', () => ({
    dirs: [{ path: '/absent', topics: [{ name: OPEN, partitions: [0] }] }],
  })),
  ask('ElectLeaders', 'a topic', () => ({ topicPartitions: [{ topic: OPEN, partitions: [0] }] })),
  ask('AlterPartitionReassignments', 'cancel', () => ({
    topics: [{ name: OPEN, partitions: [{ partitionIndex: 0 }] }],
  })),
  ask('ListPartitionReassignments', 'all', () => ({})),
  ask('DescribeClientQuotas', 'all', () => ({ components: [], strict: false })),
  ask('AlterClientQuotas', 'validated', () => ({
    entries: [
      {
        entity: [{ entityType: 'user', entityName: 'x' }],
        ops: [{ key: 'producer_byte_rate', value: 1000, remove: false }],
      },
    ],
    validateOnly: true,
  })),
  ask('DescribeUserScramCredentials', 'a user', () => ({ users: [{ name: 'x' }] })),
  ask('AlterUserScramCredentials', 'no such user', () => ({
    deletions: [{ name: 'x', mechanism: 1 }],
    upsertions: [],
  })),
  ask('DescribeAcls', 'of a topic', () => aclFilter(OPEN)),
  ask('CreateAcls', 'one', () => ({ creations: [acl('nobody', OPERATIONS.read, TYPE.topic, 'elsewhere')] })),
  ask('DeleteAcls', 'none', () => ({ filters: [aclFilter('absent')] })),
  ask(
    'CreateDelegationToken',
    'for another user',
    () => ({ ownerPrincipalType: 'User', ownerPrincipalName: 'partial', renewers: [], maxLifetimeMs: -1n }),
    { since: 3, onlyDenials },
  ),
  ask('RenewDelegationToken', 'unknown', () => ({ hmac: new Uint8Array(64), renewPeriodMs: 1n })),
  ask('ExpireDelegationToken', 'unknown', () => ({ hmac: new Uint8Array(64), expiryTimePeriodMs: 1n })),
  ask('DescribeDelegationToken', 'of nobody', () => ({ owners: [{ principalType: 'User', principalName: 'nobody' }] })),
  ask('UpdateFeatures', 'unknown', () => ({ featureUpdates: [{ feature: 'absent', maxVersionLevel: 1 }] })),
  ask('UnregisterBroker', 'unknown', () => ({ brokerId: 99 })),
  ask('UnregisterController', 'unknown', () => ({ controllerId: 99 })),
  ask(
    'DescribeQuorum',
    'the log',
    () => ({ topics: [{ topicName: METADATA_LOG, partitions: [{ partitionIndex: 0 }] }] }),
    { onlyDenials },
  ),
  ask('AddRaftVoter', 'of another cluster', () => ({
    clusterId: 'other',
    timeoutMs: 1000,
    voterId: 99,
    voterDirectoryId: UNKNOWN_ID,
    listeners: [],
  })),
  ask('RemoveRaftVoter', 'of another cluster', () => ({
    clusterId: 'other',
    voterId: 99,
    voterDirectoryId: UNKNOWN_ID,
  })),
]

const atController = { toController, onlyDenials } as const

export const controllerCases: readonly Case[] = [
  ask('DescribeCluster', 'controllers', () => ({ includeClusterAuthorizedOperations: false, endpointType: 2 }), {
    ...atController,
    since: 1,
  }),
  ask(
    'Envelope',
    'malformed',
    () => ({ requestData: new Uint8Array(8), requestPrincipal: null, clientHostAddress: new Uint8Array(4) }),
    atController,
  ),
  ask(
    'BrokerHeartbeat',
    'unknown',
    () => ({ ...NO_BROKER, currentMetadataOffset: 0n, wantFence: true, wantShutDown: false }),
    atController,
  ),
  ask(
    'BrokerRegistration',
    'of another cluster',
    () => ({ brokerId: 99, clusterId: 'other', incarnationId: UNKNOWN_ID, listeners: [], features: [], rack: null }),
    atController,
  ),
  ask('AllocateProducerIds', 'unknown', () => NO_BROKER, atController),
  ask('AlterPartition', 'unknown', () => ({ ...NO_BROKER, topics: [] }), atController),
  ask('AssignReplicasToDirs', 'unknown', () => ({ ...NO_BROKER, directories: [] }), atController),
  ask('FetchSnapshot', 'of another cluster', () => ({ topics: [], clusterId: 'other' }), atController),
  ask(
    'Fetch',
    'of another cluster',
    () => ({ maxWaitMs: 0, minBytes: 0, isolationLevel: 0, topics: [], clusterId: 'other' }),
    { ...atController, since: 13 },
  ),
]
