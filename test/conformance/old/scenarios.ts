// The versions that Kafka 4 has dropped, compared with Kafka 3.9.1. Most scenarios are those of the current versions:
// in this round, `Session.versionsOf` gives them the old ones.

import { type ApiName, apis } from '../../../protocol/apis.ts'
import { manage } from '../acls/rules.ts'
import { oldMatrix } from '../acls/scenarios.ts'
import { clusterScenarios } from '../scenarios/cluster.ts'
import { dataScenarios } from '../scenarios/data.ts'
import { every } from '../scenarios/every.ts'
import { groupOfOne, groupScenarios, NO_CONSUMER } from '../scenarios/groups.ts'
import { logDirScenarios } from '../scenarios/log-dirs.ts'
import { topicScenarios } from '../scenarios/topics.ts'
import type { Scenario, Session } from '../session.ts'
import { fetchMessages, produceMessages } from './records.ts'

export const OLD = 'old: '
const [TOPIC, BROKER] = [2, 4]
/** The last API that Kafka 3.9 advertises. */
const LAST_KEY = apis.RemoveRaftVoter.key
/** Kafka serves their version 0 only with ZooKeeper. The others are compared in KRaft mode, which Milena follows. */
const ZOOKEEPER_APIS: readonly ApiName[] = ['OffsetCommit', 'OffsetFetch']
const KRAFT_APIS = (Object.keys(apis) as ApiName[]).filter(
  (name) => apis[name].oldestVersion < apis[name].minVersion && !ZOOKEEPER_APIS.includes(name),
)

async function firstVersions(s: Session): Promise<void> {
  const body = await s.get('ApiVersions', 0, {})
  const apiKeys = body.apiKeys
    .filter(({ apiKey }) => apiKey <= LAST_KEY)
    .map((row) => ({ ...row, maxVersion: row.minVersion }))
  s.note('the first versions', 'ApiVersions', 0, { ...body, apiKeys })
}

async function configs(s: Session): Promise<void> {
  const own = {
    'cleanup.policy': 'delete',
    'message.format.version': '2.3-IV1',
    'message.downconversion.enable': 'false',
    'message.timestamp.difference.max.ms': '5000',
  }
  await s.topic('old-configs', 1, own)
  const ask = (label: string, resourceType: number, resourceName: string, configurationKeys: string[]) =>
    s.ask(label, 'DescribeConfigs', 0, { resources: [{ resourceType, resourceName, configurationKeys }] })
  await ask('own values', TOPIC, 'old-configs', Object.keys(own))
  await ask('inherited values', TOPIC, 'old-configs', ['retention.ms', 'segment.bytes'])
  await ask('of a broker', BROKER, '1', ['log.retention.ms', 'num.partitions', 'delegation.token.secret.key'])
}

async function tokens(s: Session): Promise<void> {
  const renewers = [{ principalType: 'User', principalName: 'alice' }]
  const { hmac } = (await s.ask('a token', 'CreateDelegationToken', 0, { renewers, maxLifetimeMs: 3_600_000n }))!
  await s.settled('it', 'DescribeDelegationToken', 0, { owners: renewers }, (body) => body.tokens.length > 0)
  await s.ask('it', 'RenewDelegationToken', 0, { hmac, renewPeriodMs: 600_000n })
  await s.ask('it', 'ExpireDelegationToken', 0, { hmac, expiryTimePeriodMs: -1n })
}

async function storedOffsets(s: Session): Promise<void> {
  const name = 'old-offsets'
  await s.topic(name, 2)
  for (const version of s.versionsOf('OffsetCommit')) {
    const groupId = `${name}-v${version}`
    const partitions = [0, 9].map((partitionIndex) => ({ partitionIndex, committedOffset: 3n, committedMetadata: '' }))
    await s.coordinator(groupId)
    await s.ask('without a member', 'OffsetCommit', version, { groupId, topics: [{ name, partitions }] })
    await s.ask('after it', 'OffsetFetch', version, { groupId, topics: [{ name, partitionIndexes: [0, 1, 9] }] })
    await groupOfOne(s, groupId, NO_CONSUMER)
    await s.ask('beside a member', 'OffsetCommit', version, { groupId, topics: [{ name, partitions }] })
  }
}

/** The scripted scenarios, followed by the generated requests of the APIs. */
function roundOf(names: readonly ApiName[], scripted: Record<string, Scenario>): Record<string, Scenario> {
  const generated = names.map((name) => [`every: ${name}`, (s: Session) => every(s, name)] as const)
  return Object.fromEntries([...Object.entries(scripted), ...generated].map(([name, run]) => [OLD + name, run]))
}

export const oldScenarios = roundOf(KRAFT_APIS, {
  firstVersions,
  authorizer: (s) => oldMatrix(s, KRAFT_APIS),
  acls: manage,
  tokens,
  configs,
  produceMessages,
  fetchMessages,
  fetch: dataScenarios['fetch']!,
  listOffsets: dataScenarios['listOffsets']!,
  leaderEpochs: dataScenarios['leaderEpochs']!,
  logDirs: clusterScenarios['logDirs']!,
  moves: logDirScenarios['log directories']!,
  createTopics: topicScenarios['createTopics']!,
  deleteTopics: topicScenarios['deleteTopics']!,
})

export const zooKeeperScenarios = roundOf(ZOOKEEPER_APIS, {
  'authorizer of offsets': (s) => oldMatrix(s, ZOOKEEPER_APIS),
  storedOffsets,
  offsets: groupScenarios['offsets']!,
})
