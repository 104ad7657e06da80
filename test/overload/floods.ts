// Clients that try to fill a broker's heap with what they may choose: names, metadata and the number of things.

import { randomBytes } from 'node:crypto'
import { errorName } from '../../protocol/error-codes.ts'
import { LoadClient } from './load-client.ts'

export interface Flooding {
  readonly client: LoadClient
  readonly port: number
  /** They are closed when the flood has been examined. */
  readonly connections: LoadClient[]
}

export interface Flood {
  /** Sends the request of this number, and resolves to its error code; to undefined if the connection was closed. */
  step(flooding: Flooding, number: number): Promise<number | undefined>
  /** So many steps would fill the heap without a limit. The flood ends earlier once it is being refused. */
  readonly steps: number
  /** The name of the error that ends the flood. Absent if the broker makes room instead. */
  readonly refusal?: string
  /** What `milena problems` must then say. */
  readonly problem?: RegExp
}

export const FLOOD_ID = 'flood'
export const WIDE_PARTITIONS = 200

/** The euro sign makes V8 store each character in two bytes. */
const long = (number: number | string, length = 30_000) => `€${number}`.padEnd(length, 'x')
const many = <T>(count: number, make: (index: number) => T): T[] => Array.from({ length: count }, (_, at) => make(at))
const named = (kind: string) => new RegExp(`client_state_refused.*${kind}.*client \\\\?"${FLOOD_ID}`, 's')
const newUuid = () => randomBytes(16).toString('base64url')

async function commit({ client }: Flooding, groupId: string, count = 1, committedMetadata = '') {
  const partitions = many(count, (partitionIndex) => ({ partitionIndex, committedOffset: 1n, committedMetadata }))
  const topics = [{ name: 'wide', partitions }]
  return (await client.request('OffsetCommit', 8, { groupId, memberId: '', topics }))?.topics[0]?.partitions[0]
    ?.errorCode
}

async function heartbeat({ client }: Flooding, groupId: string, fields: object) {
  const joining = { groupId, memberId: 'm', memberEpoch: 0, rebalanceTimeoutMs: 60_000, topicPartitions: [] }
  return (await client.request('ConsumerGroupHeartbeat', 1, { ...joining, subscribedTopicNames: [], ...fields }))
    ?.errorCode
}

async function streams({ client }: Flooding, groupId: string, fields: object) {
  const tasks = { activeTasks: [], standbyTasks: [], warmupTasks: [], endpointInformationEpoch: 0 }
  const joining = { groupId, memberId: 'm', memberEpoch: 0, rebalanceTimeoutMs: 60_000, processId: 'p', ...tasks }
  const topology = { epoch: 0, subtopologies: [] }
  return (await client.request('StreamsGroupHeartbeat', 0, { ...joining, topology, ...fields }))?.errorCode
}

async function ownConnection({ port, connections }: Flooding, clientId = FLOOD_ID): Promise<LoadClient> {
  connections.push(await LoadClient.connect(port, clientId))
  return connections.at(-1)!
}

const fetchOf = (topics: { topic: string; count: number }[]) => ({
  ...{
    maxWaitMs: 0,
    minBytes: 1,
    maxBytes: 1000,
    isolationLevel: 0,
    sessionId: 0,
    forgottenTopicsData: [],
    rackId: '',
  },
  topics: topics.map(({ topic, count }) => ({
    topic,
    partitions: many(count, (partition) => ({ partition, fetchOffset: 0n, partitionMaxBytes: 1 })),
  })),
})

export const FLOODS: Readonly<Record<string, Flood>> = {
  'long group ids': {
    step: (flooding, number) => commit(flooding, long(number)),
    ...{ steps: 3000, refusal: 'POLICY_VIOLATION', problem: named('groups') },
  },
  'metadata of offsets in groups that exist': {
    step: (flooding, number) =>
      commit(flooding, `g${number % 100}`, WIDE_PARTITIONS, number < 100 ? '' : long(0, 4000)),
    ...{ steps: 200, refusal: 'POLICY_VIOLATION', problem: named('groups') },
  },
  'long transactional ids': {
    step: async ({ client }, number) =>
      (await client.request('InitProducerId', 2, { transactionalId: long(number), transactionTimeoutMs: 1000 }))
        ?.errorCode,
    ...{ steps: 3000, refusal: 'POLICY_VIOLATION', problem: named('transactional ids') },
  },
  'long member ids': {
    step: (flooding, number) => heartbeat(flooding, 'crowd', { memberId: long(number), rackId: long(number) }),
    ...{ steps: 2000, refusal: 'GROUP_MAX_SIZE_REACHED', problem: named('group members') },
  },
  'subscriptions of members that exist': {
    step: (flooding, number) =>
      heartbeat(flooding, `g${number % 200}`, {
        subscribedTopicNames: many(number < 200 ? 0 : 10_000, (at) => `€${at}`),
      }),
    ...{ steps: 400, refusal: 'COORDINATOR_NOT_AVAILABLE', problem: named('group members') },
  },
  'joins of classic groups with many protocols': {
    async step(flooding, number) {
      const protocols = many(2000, (at) => ({ name: long(at, 200), metadata: new Uint8Array(1) }))
      const join = { groupId: `g${number}`, sessionTimeoutMs: 60_000, memberId: '', protocolType: 'x', protocols }
      return (await flooding.client.request('JoinGroup', 2, { ...join, rebalanceTimeoutMs: 60_000 }))?.errorCode
    },
    ...{ steps: 200, refusal: 'POLICY_VIOLATION', problem: named('group members') },
  },
  'streams topologies': {
    step(flooding, number) {
      const sourceTopics = many(2000, (at) => `${at}`.padEnd(200, 'x'))
      const rest = { sourceTopicRegex: [], stateChangelogTopics: [], repartitionSinkTopics: [], copartitionGroups: [] }
      const subtopologies = [{ subtopologyId: '0', sourceTopics, repartitionSourceTopics: [], ...rest }]
      return streams(flooding, `g${number}`, { topology: { epoch: 0, subtopologies } })
    },
    ...{ steps: 200, refusal: 'POLICY_VIOLATION', problem: named('groups') },
  },
  'task offsets of streams members that exist': {
    step(flooding, number) {
      const taskOffsets = many(50, (at) => ({ subtopologyId: long(at, 15_000), partition: 0, offset: 1n }))
      return streams(flooding, `g${number % 100}`, number < 100 ? {} : { taskOffsets })
    },
    steps: 200,
  },
  'share groups with long ids': {
    async step({ client }, number) {
      const joining = { groupId: long(number, 2000), memberId: 'm', memberEpoch: 0, subscribedTopicNames: ['wide'] }
      return (await client.request('ShareGroupHeartbeat', 1, joining))?.errorCode
    },
    ...{
      steps: 200,
      refusal: 'POLICY_VIOLATION',
      problem: /client_state_refused.*share partitions.*most in group €/s,
    },
  },
  'share sessions': {
    async step({ client }, number) {
      const topics = [
        { topicId: newUuid(), partitions: many(500, (at) => ({ partitionIndex: at, acknowledgementBatches: [] })) },
      ]
      const limits = { maxWaitMs: 0, minBytes: 1, maxBytes: 1000, maxRecords: 1, batchSize: 1, forgottenTopicsData: [] }
      const opening = { groupId: long(number), memberId: newUuid(), shareSessionEpoch: 0, topics, ...limits }
      return (await client.request('ShareFetch', 1, opening))?.errorCode
    },
    ...{ steps: 2000, refusal: 'SHARE_SESSION_LIMIT_REACHED' },
  },
  'fetch sessions of unknown topics': {
    async step({ client }, number) {
      const topics = many(20, (at) => ({ topic: long(`${number}-${at}`, 15_000), count: 1 }))
      return (await client.request('Fetch', 11, { ...fetchOf(topics), sessionEpoch: 0 }))?.errorCode
    },
    steps: 300,
  },
  'fetches that wait': {
    async step(flooding) {
      const fetch = fetchOf(many(50, () => ({ topic: 'wide', count: WIDE_PARTITIONS })))
      void (await ownConnection(flooding)).request('Fetch', 11, { ...fetch, sessionEpoch: -1, maxWaitMs: 600_000 })
      return (await flooding.client.request('ApiVersions', 0, {}))?.errorCode
    },
    steps: 60,
  },
  'one request with a million elements': {
    async step(flooding) {
      const topics = many(1_000_000, (at) => ({ name: `${at}` }))
      const client = await ownConnection(flooding)
      return (await client.request('Metadata', 4, { topics, allowAutoTopicCreation: false }))?.topics[0]?.errorCode
    },
    ...{ steps: 1, refusal: 'closed' },
  },
  'telemetry of long client ids': {
    async step(flooding, number) {
      const client = number === 0 ? await ownConnection(flooding, long(0)) : flooding.connections[0]!
      return (await client.request('GetTelemetrySubscriptions', 0, { clientInstanceId: newUuid() }))?.errorCode
    },
    steps: 3000,
  },
  'configs of groups': {
    async step({ client }, number) {
      const configs = [{ name: 'consumer.session.timeout.ms', configOperation: 0, value: '50000' }]
      const resources = many(20, (at) => ({ resourceType: 32, resourceName: long(`${number}-${at}`, 15_000), configs }))
      const response = await client.request('IncrementalAlterConfigs', 1, { resources, validateOnly: false })
      return response?.responses[0]?.errorCode
    },
    ...{ steps: 300, refusal: 'POLICY_VIOLATION' },
  },
  'topics that are created explicitly': {
    async step({ client }, number) {
      const topics = [{ name: `t${number}`, numPartitions: 5000, replicationFactor: 1, assignments: [], configs: [] }]
      return (await client.request('CreateTopics', 7, { topics, timeoutMs: 30_000, validateOnly: false }))?.topics[0]
        ?.errorCode
    },
    ...{ steps: 4, refusal: 'POLICY_VIOLATION' },
  },
  'connections that are never closed': {
    step: async (flooding) => (await (await ownConnection(flooding)).request('ApiVersions', 0, {}))?.errorCode,
    ...{
      steps: 10_000,
      refusal: 'closed',
      problem: /connections_exhausted.*client \\?"flood.* holds \d+ connections/s,
    },
  },
}

/** Resolves to the name of the first error, or to undefined if there was none. */
export async function runFlood({ step, steps }: Flood, flooding: Flooding): Promise<string | undefined> {
  for (let number = 0; number < steps; number++) {
    const errorCode = await step(flooding, number)
    if (errorCode !== 0) return errorCode === undefined ? 'closed' : errorName(errorCode)
  }
  return undefined
}
