// `milena doctor --production`: reads what a cluster reports of itself, and has it judged. Nothing is changed. What
// cannot be read is reported as unknown, so that a review never passes because it saw nothing.

import { type BrokerDescription, describeCluster, fromBrokers } from '../../../client/admin/cluster.ts'
import { describeConfigs, describeTopicConfigs } from '../../../client/admin/configs.ts'
import { describeLogDirs } from '../../../client/admin/log-dirs.ts'
import { knownProblems } from '../../../client/admin/problems.ts'
import { listTopics } from '../../../client/admin/topics.ts'
import { describeVoters } from '../../../client/admin/voters.ts'
import { ClientError } from '../../../client/errors.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import type { Address } from '../../../host/network.ts'
import { countNodesOf } from '../../../protocol/broker-ids.ts'
import type { ProblemKind } from '../../../protocol/messages/cluster/list-problems.ts'
import { countOf } from '../../output/units.ts'
import { doctorClient, type Examiner } from '../endpoint.ts'
import type { Finding } from '../finding.ts'
import { reviewBackups } from './backups.ts'
import { reviewBrokers, reviewDisk, reviewTopics, TOPIC_CONFIGS } from './placement.ts'
import { reviewControllers, reviewListeners } from './ports.ts'
import { type ConfiguredBroker, listOf, reviewSettings } from './settings.ts'
import { AS_ADMINISTRATOR, attempt, ok, onEach, problem, someOf, unanswered, unknown } from './verdicts.ts'

/** The least quorum that survives the loss of one. */
const SAFE_VOTERS = 3

/** `address` is a bootstrap address that works, if there is one. */
export async function review(address: Address | undefined, examiner: Examiner): Promise<Finding[]> {
  if (address === undefined) return [unknown('review', 'no broker can be asked', 'Solve the problems above first.')]
  const client = doctorClient(address, examiner)
  try {
    return await attempt('review', () => reviewCluster(client, examiner))
  } finally {
    client.close()
  }
}

async function reviewCluster(client: KafkaClient, examiner: Examiner): Promise<Finding[]> {
  const { brokers } = await describeCluster(client)
  const live = brokers.filter(({ isFenced }) => !isFenced)
  const liveIds = live.map(({ id }) => id)
  const listing = knownProblems(client, liveIds, examiner.timeoutMs)
  const { results: configured, failures } = await fromBrokers(liveIds, async (id) => {
    const entries = await describeConfigs(client, { type: 'broker', name: String(id) })
    return [{ ...live.find((one) => one.id === id)!, configs: new Map(entries.map((one) => [one.name, one])) }]
  })
  const nodeCount = countNodesOf(brokers)
  // The doctor reports the list by itself, and also its absence. The review must only not contradict it.
  const listed = await listing
  const problems = listed instanceof ClientError ? null : listed
  const parts = await Promise.all([
    reviewBrokers(brokers, problems),
    failures.map(({ brokerId, error }) => unanswered(`settings and listeners of broker ${brokerId}`, error)),
    attempt('metadata', () => reviewMetadata(client, configured, nodeCount)),
    attempt('topics and disks', () => reviewData(client, brokers, problems ?? [])),
    onEach(configured, (broker) => reviewSettings(broker, nodeCount)),
    onEach(configured, (broker) => reviewListeners(broker, examiner)),
    reviewBackups(client, configured),
    reviewControllers(client, configured, examiner),
  ])
  return parts.flat()
}

async function reviewMetadata(client: KafkaClient, configured: readonly ConfiguredBroker[], brokerCount: number) {
  const subject = 'metadata'
  // The finding about the number of brokers covers a single node.
  if (brokerCount === 1) return []
  if (configured.length === 0) return [unknown(subject, 'no broker tells where it is kept', AS_ADMINISTRATOR)]
  if (configured.some((broker) => listOf(broker, 'zookeeper.connect').length > 0)) {
    return [unknown(subject, 'it is kept in ZooKeeper', 'Check that the ensemble has three or more servers.')]
  }
  const { length } = await describeVoters(client)
  if (length >= SAFE_VOTERS) return [ok(subject, `${length} voters keep it`)]
  const message = `with ${countOf(length, length === 1 ? 'controller' : 'voter')}, nothing fails over once one is lost`
  const remedy =
    length === 1
      ? 'Run three voters, as docs/guides/replace.md says.'
      : 'A majority of two is both of them. Add a third, as docs/guides/replace.md says.'
  return [problem(subject, 'single-controller', message, remedy)]
}

async function reviewData(
  client: KafkaClient,
  brokers: readonly BrokerDescription[],
  problems: readonly ProblemKind[],
): Promise<Finding[]> {
  const { logDirs, failures } = await describeLogDirs(client)
  const listed = await listTopics(client, { includeInternal: true })
  const names = listed.map(({ name }) => name)
  const configs = await describeTopicConfigs(client, names, { keys: TOPIC_CONFIGS })
  const topics = listed.map((topic) => ({ ...topic, configs: configs.get(topic.name) ?? [] }))
  const findings = reviewTopics(topics, brokers)
  // A listing leaves out in silence the topics that the user may not see, but the disks show them all.
  const stored = logDirs.flatMap(({ replicas }) => replicas.map(({ topic }) => topic))
  const hidden = [...new Set([...names, ...stored])].filter((name) => !configs.has(name))
  if (hidden.length > 0) findings.push(unknown('topics', `these cannot be read: ${someOf(hidden)}`, AS_ADMINISTRATOR))
  else if (failures.length > 0) findings.push(unanswered('topics that the user may not see', failures[0]!.error))
  else if (findings.length === 0) findings.push(ok('topics', `no risk was found in ${countOf(names.length, 'topic')}`))
  const unread = failures.map(({ brokerId, error }) => unanswered(`disk of broker ${brokerId}`, error))
  const disks = logDirs.filter(({ isOffline }) => !isOffline).flatMap((one) => reviewDisk(one, problems) ?? [])
  return [...findings, ...disks, ...unread]
}
