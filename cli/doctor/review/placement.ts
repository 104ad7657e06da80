// Reviews whether the brokers, the topics and the disks can take the loss of a machine or a zone.

import type { BrokerDescription } from '../../../client/admin/cluster.ts'
import type { ConfigEntry } from '../../../client/admin/configs.ts'
import type { LogDir } from '../../../client/admin/log-dirs.ts'
import type { TopicDescription } from '../../../client/admin/topics.ts'
import { countNodesOf } from '../../../protocol/broker-ids.ts'
import type { ProblemKind } from '../../../protocol/messages/cluster/list-problems.ts'
import { faultsOfBroker, findingsOn } from '../../../protocol/problem-entries.ts'
import { countOf, sizeText } from '../../output/units.ts'
import type { Diagnosis, Finding } from '../finding.ts'
import { SAFE_MIN_ISR, SAFE_REPLICAS } from './settings.ts'
import { note, ok, problem, someOf, unknown, warning } from './verdicts.ts'

/** The first is also the threshold of the alert rule. The second leaves room for the replicas of a lost broker. */
const MIN_FREE_PERCENT = 10
const AMPLE_FREE_PERCENT = 25

export const TOPIC_CONFIGS = ['min.insync.replicas', 'unclean.leader.election.enable', 'milena.flush.on.acks.all']

export interface ConfiguredTopic extends TopicDescription {
  readonly configs: readonly Pick<ConfigEntry, 'name' | 'value'>[]
}

const zonesOf = (brokers: readonly BrokerDescription[]) => new Set(brokers.flatMap(({ rack }) => rack || []))

/** `problems` is null if the cluster's list is unknown. */
export function reviewBrokers(
  brokers: readonly BrokerDescription[],
  problems: readonly ProblemKind[] | null = [],
): Finding[] {
  const nodeCount = countNodesOf(brokers)
  if (nodeCount < SAFE_REPLICAS) {
    const counted = countOf(nodeCount, nodeCount < brokers.length ? 'node' : 'broker')
    const message = `with ${counted}, the loss of a machine stops writes or loses records`
    return [warning('brokers', 'few-brokers', message, 'Run three or more; milena init writes their files.')]
  }
  const areUp =
    problems !== null && brokers.every(({ id, isFenced }) => !isFenced && faultsOfBroker(problems, id).length === 0)
  const findings = areUp ? [ok('brokers', `all ${brokers.length} are up`)] : []
  const zones = zonesOf(brokers)
  const without = brokers.filter(({ rack }) => !rack).map(({ id }) => id)
  if (without.length === 0 && zones.size >= SAFE_REPLICAS) return [...findings, ok('zones', someOf([...zones]))]
  const message =
    without.length > 0 ? `these brokers have none: ${someOf(without)}` : `there are only ${someOf([...zones])}`
  const remedy = 'Run brokers in three zones, and set broker.rack on each to the name of its zone.'
  return [...findings, (zones.size === 0 ? note : warning)('zones', 'few-zones', message, remedy)]
}

type TopicRule = readonly [
  verdict: typeof problem,
  cause: Diagnosis['cause'],
  applies: (topic: ConfiguredTopic) => boolean,
  message: string,
  remedy: string,
]

function topicRules(brokers: readonly BrokerDescription[]): TopicRule[] {
  const replicas = Math.min(SAFE_REPLICAS, countNodesOf(brokers))
  const zoneCount = Math.min(SAFE_REPLICAS, zonesOf(brokers).size)
  const configOf = ({ configs }: ConfiguredTopic, name: string) => configs.find((one) => one.name === name)?.value
  const minIsrOf = (topic: ConfiguredTopic) => Number(configOf(topic, 'min.insync.replicas'))
  const sharesZone = (ids: readonly number[]) =>
    zonesOf(brokers.filter(({ id }) => ids.includes(id))).size < Math.min(ids.length, zoneCount)
  const set = 'Run: milena configs set --topic NAME'
  return [
    [
      problem,
      'low-replication',
      ({ replicationFactor }) => replicationFactor < replicas,
      `there are fewer than ${replicas} replicas`,
      `Run: milena cluster replicate --factor ${replicas}`,
    ],
    [
      problem,
      'min-isr',
      (topic) => topic.replicationFactor >= SAFE_REPLICAS && minIsrOf(topic) < SAFE_MIN_ISR,
      'one replica alone may acknowledge a write',
      `${set} min.insync.replicas=${SAFE_MIN_ISR}`,
    ],
    [
      warning,
      'min-isr',
      (topic) => topic.replicationFactor >= SAFE_REPLICAS && minIsrOf(topic) >= topic.replicationFactor,
      'the restart of any replica stops writes',
      `${set} min.insync.replicas=${SAFE_MIN_ISR}`,
    ],
    [
      warning,
      'few-zones',
      ({ partitions }) => partitions.some((partition) => sharesZone(partition.replicas)),
      'replicas share a zone',
      'Run: milena cluster rebalance',
    ],
    [
      problem,
      'unclean-election',
      (topic) => configOf(topic, 'unclean.leader.election.enable') === 'true',
      'a replica that lacks acknowledged records may become the leader',
      `${set} unclean.leader.election.enable=false`,
    ],
    [
      warning,
      'no-fsync',
      (topic) => configOf(topic, 'milena.flush.on.acks.all') === 'false',
      'a power failure can lose acknowledged records',
      `${set} milena.flush.on.acks.all=true`,
    ],
  ]
}

export function reviewTopics(topics: readonly ConfiguredTopic[], brokers: readonly BrokerDescription[]): Finding[] {
  return topicRules(brokers).flatMap(([verdict, cause, applies, message, remedy]) => {
    const names = topics.filter(applies).map(({ name }) => name)
    return names.length === 0 ? [] : verdict('topics', cause, `${message} in ${someOf(names)}`, remedy)
  })
}

/** A disk with ample space gets no finding if the list of problems names it, for example as slow or out of inodes. */
export function reviewDisk(
  { brokerId, path, totalBytes, usableBytes }: LogDir,
  problems: readonly ProblemKind[] = [],
): Finding | null {
  const subject = `disk of broker ${brokerId}`
  if (!totalBytes || usableBytes === null) {
    return unknown(subject, `the free space of ${path} is not reported`, 'Run df on that machine.')
  }
  const percent = Math.floor((100 * usableBytes) / totalBytes)
  const message = `${path} has ${sizeText(usableBytes)} free, ${percent} %`
  const isListed = problems.some((kind) => findingsOn(kind, brokerId).some(({ part }) => part === path))
  if (percent >= AMPLE_FREE_PERCENT) return isListed ? null : ok(subject, message)
  const remedy =
    'Enlarge the volume, lower retention.ms or retention.bytes of the largest topics, or add a node and run ' +
    'milena cluster rebalance.'
  return (percent < MIN_FREE_PERCENT ? problem : warning)(subject, 'disk-space', message, remedy)
}
