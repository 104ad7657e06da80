// Finds the partitions that wait for a replica, says what ending each wait would lose, and ends it.
//
//   no leader in the metadata ── ElectLeaders ──▶ the elected replica waits ── EndWaits ──▶ it copies ──▶ it leads
//
// A broker whose log is missing gets EndWaits first, because it cannot be elected until it has a log.

import { ErrorCode } from '../../protocol/error-codes.ts'
import { DescribeReplicas, DescribeWaits, EndWaits } from '../../protocol/messages/cluster/recovery-calls.ts'
import { ClientError } from '../errors.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { partitionKey, type TopicPartition } from '../partitions.ts'
import { Retries } from '../retries.ts'
import { batchesOf } from './batches.ts'
import { fromBrokers, liveBrokerIds } from './cluster.ts'
import { listOffsets } from './offsets.ts'
import { operatorCall } from './operator-call.ts'
import { electLeaders } from './reassignments.ts'
import { findTopics, type PartitionDescription } from './topics.ts'

/** Once all replicas have a log, Milena's controller elects the latest one within this time. */
const COMPARISON_MS = 2000

export interface ReplicaEnd {
  readonly brokerId: number
  /** `unknown`: the broker runs, but has not said where its log ends. `missing`: its disk or folder is gone. */
  readonly state: 'running' | 'down' | 'unreadable' | 'missing' | 'unknown'
  readonly endOffset: number | null
  /** The leader epoch of the last record; -1 if there is none. */
  readonly lastEpoch: number | null
}

export interface Wait extends TopicPartition {
  /** The elected replica that waits; null if there is none. */
  readonly leader: number | null
  /** `no-leader`, or why the elected replica waits: `absent`, `unreadable`, `missing` or `copying`. */
  readonly reason: string
  readonly awaited: readonly number[]
  /** When a timer ends the wait of an elected replica; null if none does. */
  readonly leftMs: number | null
  readonly replicas: readonly ReplicaEnd[]
  /** The brokers that an unclean election would go on without. */
  readonly without: readonly number[]
  /** Where the most recent log of the other replicas ends; null if none has told. */
  readonly keptEndOffset: number | null
  /** Records are known to have been committed up to here. A replica that is down may know of more. */
  readonly committedEndOffset: number
}

const missingOf = ({ replicas }: Wait): number[] =>
  replicas.flatMap(({ brokerId, state }) => (state === 'missing' ? brokerId : []))

export const hasCandidate = (wait: Wait): boolean =>
  wait.replicas.length > wait.without.length || missingOf(wait).length > 0

/** Those of `partitions` that wait. `failures` are the brokers that could not be asked, and may hide further waits. */
export async function describeWaits(client: KafkaClient, partitions: readonly PartitionDescription[]) {
  const live = await liveBrokerIds(client)
  const holders = live.filter((id) => partitions.some(({ replicas }) => replicas.includes(id)))
  const asked = await fromBrokers(holders, async (id) =>
    (await operatorCall(client, id, DescribeWaits, {})).waits.map((wait) => [keyAt(id, wait), wait] as const),
  )
  const elected = new Map(asked.results)
  const waiting = partitions.filter((one) => one.leader === null || elected.has(keyAt(one.leader, one)))
  const responsive = holders.filter((id) => !asked.failures.some(({ brokerId }) => brokerId === id))
  const { logs, failures: later } = await describeReplicas(client, responsive, waiting)
  const failures = [...asked.failures, ...later]

  const waits = waiting.map((one): Wait => {
    const { topic, partition, leader } = one
    const wait = elected.get(keyAt(leader, one))
    const stateOf = (id: number): ReplicaEnd['state'] => {
      if (!live.includes(id)) return 'down'
      if (failures.some(({ brokerId }) => brokerId === id)) return 'unknown'
      if (elected.get(keyAt(id, one))?.reason === 'missing') return 'missing'
      const isUnreadable = wait?.reason === 'unreadable' && wait.awaited.includes(id)
      return isUnreadable || !logs.has(keyAt(id, one)) ? 'unreadable' : 'running'
    }
    const replicas = one.replicas.map((brokerId) => {
      const { endOffset = null, lastEpoch = null } = logs.get(keyAt(brokerId, one)) ?? {}
      return { brokerId, state: stateOf(brokerId), endOffset, lastEpoch }
    })
    // A broker that this client reaches may still be out of the elected replica's reach.
    const silent = wait?.reason === 'copying' ? [] : (wait?.awaited ?? [])
    const without = one.replicas.filter(
      (id) => silent.includes(id) || ['down', 'unreadable', 'missing'].includes(stateOf(id)),
    )
    const logsOf = (ids: readonly number[]) => ids.flatMap((id) => logs.get(keyAt(id, one)) ?? [])
    const [latest] = logsOf(one.replicas.filter((id) => !without.includes(id))).sort(
      (a, b) => b.lastEpoch - a.lastEpoch || b.endOffset - a.endOffset,
    )
    return {
      topic,
      partition,
      leader,
      reason: wait?.reason ?? 'no-leader',
      awaited: wait?.awaited ?? without,
      leftMs: wait && Number.isFinite(wait.leftMs) ? Math.round(wait.leftMs) : null,
      replicas,
      without,
      keptEndOffset: latest?.endOffset ?? null,
      committedEndOffset: Math.max(
        0,
        wait?.knownEndOffset ?? 0,
        ...logsOf(one.replicas).map((log) => log.highWatermark),
      ),
    }
  })
  return { waits, failures }
}

export interface EndedWait extends TopicPartition {
  readonly leader: number
}

/**
 * Holds unclean elections, and waits up to `limitMs` until the partitions are served. It loses no more than `accepted`
 * says: a partition is left alone if another of its replicas has failed since. Each that is not served has an error.
 */
export async function endWaits(client: KafkaClient, accepted: readonly Wait[], limitMs: number) {
  const open = new Map(accepted.map((wait) => [partitionKey(wait), wait]))
  const elected: EndedWait[] = []
  const errors = new Map<string, ClientError>()
  const retries = new Retries(client.host, limitMs)
  const comparedAtMs = client.host.clock.monotonic() + Math.min(COMPARISON_MS, limitMs / 2)
  // ElectLeaders may choose the empty log that has replaced a missing one, which copies nothing from a fork's log.
  const isBeingCompared = (wait: Wait): boolean =>
    wait.without.length === 0 &&
    (wait.keptEndOffset ?? 0) > 0 &&
    missingOf(open.get(partitionKey(wait))!).length > 0 &&
    client.host.clock.monotonic() < comparedAtMs
  do {
    const topics = await findTopics(client, [...new Set(Array.from(open.values(), ({ topic }) => topic))])
    const partitions = topics.flatMap((topic) => topic.partitions).filter((one) => open.has(partitionKey(one)))
    for (const one of await servedOf(client, partitions)) {
      open.delete(partitionKey(one))
      elected.push(one)
    }
    const { waits } = await describeWaits(
      client,
      partitions.filter((one) => open.has(partitionKey(one))),
    )
    errors.clear()
    const due: Wait[] = []
    for (const wait of waits) {
      const obstacle = obstacleOf(wait, open.get(partitionKey(wait))!)
      if (obstacle === null) due.push(wait)
      else errors.set(partitionKey(wait), notServed(partitionKey(wait), obstacle))
    }
    const { failures } = await electLeaders(
      client,
      'unclean',
      due.filter((wait) => wait.leader === null && missingOf(wait).length === 0 && !isBeingCompared(wait)),
    )
    for (const failure of failures) errors.set(partitionKey(failure), failure.error)
    const calls = due.flatMap((wait) =>
      (wait.leader === null ? missingOf(wait) : [wait.leader]).map((brokerId) => ({ ...wait, brokerId })),
    )
    for (const [brokerId, own] of Map.groupBy(calls, ({ brokerId }) => brokerId)) {
      for (const batch of batchesOf(own)) {
        const partitions = batch.map(({ topic, partition, without }) => ({ topic, partition, without: [...without] }))
        await operatorCall(client, brokerId, EndWaits, { partitions })
      }
    }
  } while (open.size > 0 && (await retries.wait()))
  return {
    elected,
    errors: Array.from(open.keys(), (key) => errors.get(key) ?? notServed(key, "see its leader's log")),
  }
}

function obstacleOf(wait: Wait, accepted: Wait): string | null {
  if (wait.reason === 'copying') return `broker ${wait.leader} goes on copying records`
  const further = wait.without.find((id) => !accepted.without.includes(id))
  return further === undefined ? null : `it now waits for broker ${further} too; run the command again`
}

const notServed = (key: string, why: string) =>
  new ClientError(ErrorCode.LEADER_NOT_AVAILABLE, `${key} is not served yet: ${why}`)

const keyAt = (brokerId: number | null, partition: TopicPartition): string => `${brokerId}:${partitionKey(partition)}`

/** Asks the leaders for offsets, which Apache Kafka also gives only once it serves. */
async function servedOf(client: KafkaClient, partitions: readonly PartitionDescription[]): Promise<EndedWait[]> {
  const led = partitions.flatMap(({ topic, partition, leader }) =>
    leader === null ? [] : { topic, partition, leader },
  )
  const offsets = await listOffsets(client, led, 'earliest', { retryForMs: 0 })
  return led.filter((_, index) => offsets[index]!.error === null)
}

async function describeReplicas(
  client: KafkaClient,
  brokerIds: readonly number[],
  all: readonly PartitionDescription[],
) {
  const { results, failures } = await fromBrokers(brokerIds, async (id) => {
    const found = []
    for (const partitions of batchesOf(all.filter(({ replicas }) => replicas.includes(id)))) {
      const { replicas } = await operatorCall(client, id, DescribeReplicas, { partitions })
      found.push(...replicas.map((log) => [keyAt(id, log), log] as const))
    }
    return found
  })
  return { logs: new Map(results), failures }
}
