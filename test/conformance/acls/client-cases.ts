// The ACL matrix for producers, consumers, groups and transactions. Members and producer ids are unknown ones, so that
// a request that is allowed fails afterwards and leaves no state.

import { ZERO_UUID } from '../../../protocol/wire.ts'
import { oldRecords } from '../old/records.ts'
import { batch } from '../scenarios/data.ts'
import { ask, askBoth, BOTH, type Case, CLOSED, NAMES, OPEN, type Scene, SHARE_KEY, topicsOf } from './case.ts'

const onlyDenials = true
const STRANGER = { memberId: 'stranger', generationId: 7, memberEpoch: 7 }
const PRODUCER = { producerId: 987_654n, producerEpoch: 0 }

const produced = (scene: Scene, records: Uint8Array) =>
  topicsOf(scene, 13).map((topic) => ({ ...topic, partitionData: [{ index: 0, records }] }))
const fetched = (scene: Scene) => ({
  ...{ maxWaitMs: 0, minBytes: 0, isolationLevel: 0 },
  topics: topicsOf(scene, 13).map(({ name, topicId }) => ({
    ...{ topic: name, topicId },
    partitions: [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 0 }],
  })),
})
const committed = (scene: Scene, idsSince: number) =>
  topicsOf(scene, idsSince).map((topic) => ({
    ...topic,
    partitions: [{ partitionIndex: 0, committedOffset: 1n, committedMetadata: '' }],
  }))
const firstPartitions = <Fields>(fields: Fields) =>
  NAMES.map((name) => ({ name, topicName: name, partitions: [{ partitionIndex: 0, ...fields }] }))
const addedTopics = (names: readonly string[]) => names.map((name) => ({ name, partitions: [0] }))

export function topologyOf(sourceTopic: string) {
  const none = { sourceTopicRegex: [], repartitionSinkTopics: [], repartitionSourceTopics: [], copartitionGroups: [] }
  const subtopology = { subtopologyId: '0', sourceTopics: [sourceTopic], stateChangelogTopics: [], ...none }
  return { epoch: 0, subtopologies: [subtopology] }
}

const dataCases: readonly Case[] = [
  ask('Fetch', 'a consumer', fetched, { onlyDenials }),
  ask(
    'Fetch',
    'a follower',
    (scene) => ({
      ...fetched(scene),
      ...(scene.version < 15 ? { replicaId: 99 } : { replicaState: { replicaId: 99, replicaEpoch: 1n } }),
    }),
    { onlyDenials, until: 12 },
  ),
  ask('Produce', 'plain', (scene) => ({
    acks: -1,
    timeoutMs: 120_000,
    topicData: produced(scene, scene.version < 3 ? oldRecords(scene.version) : batch(1)),
  })),
  ...askBoth(
    'Produce',
    (transactionalId, scene) => {
      const records = batch(1, { ...PRODUCER, baseSequence: 0, transactional: true })
      return { transactionalId, acks: -1, timeoutMs: 120_000, topicData: produced(scene, records) }
    },
    { onlyDenials, since: 3 },
  ),
  ask('ListOffsets', 'the start', () => ({ replicaId: -1, topics: firstPartitions({ timestamp: -2n }) })),
  ask('OffsetForLeaderEpoch', 'the first', () => ({
    topics: NAMES.map((topic) => ({ topic, partitions: [{ partition: 0, leaderEpoch: 0 }] })),
  })),
  ask('DeleteRecords', 'none', () => ({ topics: firstPartitions({ offset: 0n }), timeoutMs: 120_000 })),
  ask('DescribeProducers', 'each', () => ({ topics: NAMES.map((name) => ({ name, partitionIndexes: [0] })) })),
  ask('GetTelemetrySubscriptions', 'new', () => ({ clientInstanceId: ZERO_UUID }), { onlyDenials }),
]

const subscriptions = [
  [OPEN, OPEN],
  [OPEN, CLOSED],
  [CLOSED, OPEN],
] as const
const described = (kind: string) => ({
  groupIds: [...BOTH, ...BOTH.map((topic) => `${OPEN}-${kind}-of-${topic}`)],
  includeAuthorizedOperations: true,
})

const groupCases: readonly Case[] = [
  ...[0, 1].flatMap((keyType) =>
    BOTH.map((key) =>
      ask(
        'FindCoordinator',
        `${key} of type ${keyType}`,
        ({ version }) => (version < 4 ? { key, keyType } : { keyType, coordinatorKeys: [key] }),
        { since: keyType },
      ),
    ),
  ),
  ask('FindCoordinator', 'of a share partition', () => ({ keyType: 2, coordinatorKeys: [SHARE_KEY] }), { since: 6 }),
  ...askBoth('JoinGroup', (groupId) => ({
    ...{ groupId, ...STRANGER, sessionTimeoutMs: 10_000, protocolType: 'consumer' },
    protocols: [{ name: 'range', metadata: new Uint8Array(0) }],
  })),
  ...askBoth('SyncGroup', (groupId) => ({
    groupId,
    ...STRANGER,
    protocolType: 'consumer',
    protocolName: 'range',
    assignments: [],
  })),
  ...askBoth('Heartbeat', (groupId) => ({ groupId, ...STRANGER })),
  ...askBoth('LeaveGroup', (groupId) => ({ groupId, ...STRANGER, members: [STRANGER] })),
  ...askBoth('OffsetCommit', (groupId, scene) => ({ groupId, memberId: '', topics: committed(scene, 10) })),
  ...askBoth('OffsetFetch', (groupId, scene) => {
    const topics = topicsOf(scene, 10).map((topic) => ({ ...topic, partitionIndexes: [0] }))
    return scene.version < 8 ? { groupId, topics } : { groups: [{ groupId, topics }] }
  }),
  ask(
    'OffsetFetch',
    'all topics',
    ({ version }) =>
      version < 8 ? { groupId: OPEN, topics: null } : { groups: BOTH.map((groupId) => ({ groupId, topics: null })) },
    { since: 2 },
  ),
  ...askBoth('OffsetDelete', (groupId) => ({
    groupId,
    topics: NAMES.map((name) => ({ name, partitions: [{ partitionIndex: 5 }] })),
  })),
  ask('DescribeGroups', 'each', ({ version }) => ({ groups: NAMES, includeAuthorizedOperations: version >= 3 })),
  ask('DeleteGroups', 'absent', () => ({ groupsNames: NAMES.slice(2) })),
  ...subscriptions.flatMap(([group, topic]) => {
    const member = { groupId: `${group}-absent`, ...STRANGER }
    const label = `${group} with ${topic}`
    return [
      ask('ConsumerGroupHeartbeat', label, () => ({ ...member, subscribedTopicNames: [topic] })),
      ask('ShareGroupHeartbeat', label, () => ({ ...member, subscribedTopicNames: [topic] })),
      ask('StreamsGroupHeartbeat', label, () => ({
        ...member,
        endpointInformationEpoch: 0,
        topology: topologyOf(topic),
        shutdownApplication: false,
      })),
    ]
  }),
  ask('ConsumerGroupDescribe', 'each', () => described('consumer'), { onlyDenials }),
  ask('ShareGroupDescribe', 'each', () => described('share'), { onlyDenials }),
  ask('StreamsGroupDescribe', 'each', () => described('streams'), { onlyDenials }),
  ...askBoth('StreamsGroupTopologyDescriptionUpdate', (groupId) => ({
    groupId,
    ...STRANGER,
    topologyEpoch: 0,
    topologyDescription: { subtopologies: [], globalStores: [] },
  })),
]

const shareMember = (group: string, { user, version }: Scene) => ({
  groupId: `${group}-share-of-${OPEN}`,
  memberId: `${user}-${version}`,
})
const sharePartitions = (scene: Scene, acknowledgeTypes: number[] | null) =>
  BOTH.map((name) => ({
    topicId: scene.idOf(name),
    partitions: [
      {
        partitionIndex: 0,
        acknowledgementBatches: acknowledgeTypes ? [{ firstOffset: 0n, lastOffset: 0n, acknowledgeTypes }] : [],
      },
    ],
  }))
const FETCH_LIMITS = { maxWaitMs: 0, minBytes: 0, maxRecords: 1, batchSize: 1, forgottenTopicsData: [] }
const shareState = <Fields>({ idOf }: Scene, fields: Fields) => ({
  groupId: 'absent',
  topics: [{ topicId: idOf(OPEN), partitions: [{ partition: 9, ...fields }] }],
})

const shareCases: readonly Case[] = [
  ...askBoth(
    'ShareFetch',
    (group, scene) => ({
      ...shareMember(group, scene),
      ...FETCH_LIMITS,
      shareSessionEpoch: 0,
      topics: sharePartitions(scene, null),
    }),
    { onlyDenials },
  ),
  ...askBoth(
    'ShareAcknowledge',
    (group, scene) => ({ ...shareMember(group, scene), shareSessionEpoch: -1, topics: sharePartitions(scene, [1]) }),
    { onlyDenials },
  ),
  ask('DescribeShareGroupOffsets', 'by name', () => ({
    groups: NAMES.slice(2).map((groupId) => ({
      groupId,
      topics: NAMES.map((topicName) => ({ topicName, partitions: [0] })),
    })),
  })),
  ...askBoth('DeleteShareGroupOffsets', (group) => ({
    groupId: `${group}-absent`,
    topics: NAMES.map((topicName) => ({ topicName })),
  })),
  ...askBoth('AlterShareGroupOffsets', (group) => ({
    groupId: `${group}-altered`,
    topics: firstPartitions({ startOffset: 0n }),
  })),
  ask('InitializeShareGroupState', 'absent', (scene) => shareState(scene, { stateEpoch: 0, startOffset: 0n })),
  ask('ReadShareGroupState', 'absent', (scene) => shareState(scene, { leaderEpoch: 0 })),
  ask('WriteShareGroupState', 'absent', (scene) =>
    shareState(scene, { stateEpoch: 0, leaderEpoch: 0, startOffset: 0n, stateBatches: [] }),
  ),
  ask('DeleteShareGroupState', 'absent', (scene) => shareState(scene, {})),
  ask('ReadShareGroupStateSummary', 'absent', (scene) => shareState(scene, { leaderEpoch: 0 })),
]

const transactionCases: readonly Case[] = [
  ask('DescribeTransactions', 'each', () => ({ transactionalIds: NAMES })),
  ask('InitProducerId', 'idempotent', () => ({ transactionalId: null, transactionTimeoutMs: 10_000 }), { onlyDenials }),
  ...askBoth('InitProducerId', (transactionalId) => ({ transactionalId, transactionTimeoutMs: -1 })),
  ...askBoth(
    'AddPartitionsToTxn',
    (id) => ({
      ...{ v3AndBelowTransactionalId: id, v3AndBelowTopics: addedTopics(NAMES) },
      ...{ v3AndBelowProducerId: PRODUCER.producerId, v3AndBelowProducerEpoch: 0 },
    }),
    { until: 3 },
  ),
  ask(
    'AddPartitionsToTxn',
    'of a broker',
    () => ({ transactions: [{ transactionalId: CLOSED, ...PRODUCER, verifyOnly: false, topics: addedTopics(BOTH) }] }),
    { since: 4 },
  ),
  ...subscriptions.flatMap(([transactionalId, groupId]) => {
    const request = { transactionalId, groupId, ...PRODUCER }
    const label = `${transactionalId} with ${groupId}`
    return [
      ask('AddOffsetsToTxn', label, () => request),
      ask('TxnOffsetCommit', label, (scene) => ({ ...request, topics: committed(scene, 6) })),
    ]
  }),
  ...askBoth('EndTxn', (transactionalId) => ({ transactionalId, ...PRODUCER, committed: false })),
  ask('WriteTxnMarkers', 'absent', () => ({
    markers: [
      {
        ...PRODUCER,
        transactionResult: false,
        coordinatorEpoch: 0,
        topics: [{ name: 'absent', partitionIndexes: [0] }],
      },
    ],
  })),
]

export const clientCases: readonly Case[] = [...dataCases, ...groupCases, ...shareCases, ...transactionCases]
