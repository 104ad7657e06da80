// Limits the bandwidth of reassignments (KIP-73), with the same configs as kafka-reassign-partitions.
//
// A throttle has two parts: lists of replicas on the topics, and rates on the brokers. The lists are set first and
// removed last, so whatever an interrupted run leaves behind is found by its lists. The list `*` is an operator's
// permanent throttle: it is never changed, and while a topic has it the rates stay too.

import { isReservedTopic } from '../../broker/metadata/internal-topics.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { byTopic } from '../partitions.ts'
import { liveBrokerIds } from './cluster.ts'
import { alterConfigs, alterTopicConfigs, type ConfigChanges, describeTopicConfigs } from './configs.ts'
import { addedReplicas, type Move } from './plans.ts'
import { listTopics } from './topics.ts'

const LEADER_LIST = 'leader.replication.throttled.replicas'
const FOLLOWER_LIST = 'follower.replication.throttled.replicas'
const ALL_REPLICAS = '*'

/** Each broker then sends and fetches at most `bytesPerSecond` for the moves. Reserved topics cannot be throttled. */
export async function setThrottles(client: KafkaClient, moves: readonly Move[], bytesPerSecond: number): Promise<void> {
  const copying = byTopic(moves.filter((move) => addedReplicas(move).length > 0 && !isReservedTopic(move.topic)))
  if (copying.length === 0) return
  const names = copying.map(([topic]) => topic)
  const existing = await throttleLists(client, names)
  const changes = copying.map(([topic, own]): [string, ConfigChanges] => {
    const extended = (key: string, brokersOf: (move: Move) => readonly number[]) => {
      const old = existing.get(topic)?.get(key)?.split(',') ?? []
      const added = own.flatMap((move) => brokersOf(move).map((brokerId) => `${move.partition}:${brokerId}`))
      return old.includes(ALL_REPLICAS) ? {} : { [key]: [...new Set([...old, ...added])].join(',') }
    }
    return [topic, { ...extended(LEADER_LIST, ({ from }) => from), ...extended(FOLLOWER_LIST, addedReplicas) }]
  })
  await alterLists(client, changes)
  await setRates(client, String(bytesPerSecond))
}

/** Call it only while no reassignment is in progress. Resolves to whether there were any throttles. */
export async function removeThrottles(client: KafkaClient): Promise<boolean> {
  const names = (await listTopics(client, { includeInternal: true })).map(({ name }) => name)
  const lists = [...(await throttleLists(client, names))]
  const changes = lists.map(([topic, own]): [string, ConfigChanges] => {
    const temporary = [...own].filter(([, list]) => list !== ALL_REPLICAS)
    return [topic, Object.fromEntries(temporary.map(([key]) => [key, null]))]
  })
  if (changes.every(isEmpty)) return false
  if (!lists.some(([, own]) => [...own.values()].includes(ALL_REPLICAS))) await setRates(client, null)
  await alterLists(client, changes)
  return true
}

const isEmpty = ([, changes]: [string, ConfigChanges]): boolean => Object.keys(changes).length === 0

/** By topic and config name. */
async function throttleLists(client: KafkaClient, topics: readonly string[]) {
  const configs = await describeTopicConfigs(client, topics, { keys: [LEADER_LIST, FOLLOWER_LIST] })
  const lists = [...configs].map(([topic, entries]) => {
    const set = entries.flatMap(({ name, value }) => (value && value !== 'none' ? [[name, value] as const] : []))
    return [topic, new Map(set)] as const
  })
  return new Map(lists)
}

async function alterLists(client: KafkaClient, changes: readonly [string, ConfigChanges][]): Promise<void> {
  const errors = await alterTopicConfigs(client, new Map(changes.filter((change) => !isEmpty(change))))
  const error = errors.find(({ errorCode }) => errorCode !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  if (error !== undefined) throw error
}

async function setRates(client: KafkaClient, rate: string | null): Promise<void> {
  const changes = { 'leader.replication.throttled.rate': rate, 'follower.replication.throttled.rate': rate }
  const brokerIds = await liveBrokerIds(client)
  await Promise.all(brokerIds.map((id) => alterConfigs(client, { type: 'broker', name: String(id) }, changes)))
}
