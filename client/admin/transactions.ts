// Finds the open transactions of producers at their coordinators (KIP-664).

import { DescribePendingOffsets } from '../../protocol/messages/cluster/describe-pending-offsets.ts'
import { checked } from '../errors.ts'
import type { KafkaClient } from '../kafka-client.ts'
import type { TopicPartition } from '../partitions.ts'
import { fromBrokers, liveBrokerIds } from './cluster.ts'
import { type GroupRef, hasPendingOffsets } from './group-offsets.ts'
import type { PartitionLag } from './lag.ts'
import { operatorCall } from './operator-call.ts'

/** A partition in which a group waits for a transaction. */
export interface Place extends TopicPartition {
  /** `records`: the group has read up to the transaction. `offset`: the transaction may change the group's offset. */
  readonly awaits: 'records' | 'offset'
  /** That of the transaction's first record, or the one that it would commit. */
  readonly offset: bigint
}

type Wait = Place & { readonly producerId?: bigint; readonly timestamp?: number }

export interface BlockingTransaction {
  readonly producerId: bigint
  /** null if no coordinator tells: the transaction hangs, or the caller may not describe it. */
  readonly transactionalId: string | null
  /** By the coordinator, or else by the timestamp of the transaction's first record. */
  readonly startTime: number | null
  readonly partitions: Place[]
}

const OPTIONS = { timeoutMs: 5000 }
/** Every transaction of an exactly-once application has pending offsets for a moment. */
const MIN_PENDING_MS = 5000

/** The transactions of these producers that one broker coordinates. */
export async function transactionsAt(client: KafkaClient, brokerId: number, producerIdFilters: bigint[]) {
  const listed = await client.toBroker(brokerId, 'ListTransactions', { stateFilters: [], producerIdFilters }, OPTIONS)
  const { transactionStates } = checked(listed, `the transactions of broker ${brokerId}`)
  if (transactionStates.length === 0) return []
  const transactionalIds = transactionStates.map(({ transactionalId }) => transactionalId)
  const described = await client.toBroker(brokerId, 'DescribeTransactions', { transactionalIds }, OPTIONS)
  return described.transactionStates.map((one) => checked(one, `transaction ${one.transactionalId}`))
}

type Transaction = Awaited<ReturnType<typeof transactionsAt>>[number]

export const writesTo = ({ topics }: Transaction, { topic, partition }: TopicPartition): boolean =>
  topics.some((one) => one.topic === topic && one.partitions.includes(partition))

/** The transactions of these producers. A coordinator that is down, or older than Kafka 3.0, is left out. */
export async function transactionsOf(client: KafkaClient, producerIds: bigint[]): Promise<Transaction[]> {
  const { results } = await fromBrokers(await liveBrokerIds(client), (id) => transactionsAt(client, id, producerIds))
  return results
}

/**
 * The open transactions up to which a group has read, or which hold its offsets, the oldest first. The lag must have
 * been read `inSeconds`.
 */
export async function blockingTransactions(
  client: KafkaClient,
  group: GroupRef,
  lags: readonly PartitionLag[],
): Promise<BlockingTransaction[]> {
  const waits: Wait[] = lags.flatMap(({ topic, partition, next }) =>
    next?.kind === 'uncommitted' ? { topic, partition, ...next, awaits: 'records' as const } : [],
  )
  waits.push(...(await pendingOffsets(client, group, lags)))
  if (waits.length === 0) return []
  const byProducer = Map.groupBy(waits, ({ producerId = -1n }) => producerId)
  const known = await transactionsOf(client, [...byProducer.keys()])
  return Array.from(byProducer, ([producerId, own]) => {
    const first = own[0]!
    // The producer may have begun another transaction since one of its records was left hanging.
    const isSame = (one: Transaction) => first.awaits === 'offset' || writesTo(one, first)
    const found = known.find((one) => one.producerId === producerId && isSame(one))
    const startTime = Number(found?.transactionStartTimeMs ?? -1)
    return {
      producerId,
      transactionalId: found?.transactionalId ?? null,
      startTime: startTime < 0 ? (first.timestamp ?? null) : startTime,
      partitions: own.map(({ topic, partition, offset, awaits }) => ({ topic, partition, offset, awaits })),
    }
  }).sort((a, b) => (a.startTime ?? 0) - (b.startTime ?? 0))
}

/** Apache Kafka lists none. It logs Milena's call as an error, so OffsetFetch comes first. */
async function pendingOffsets(client: KafkaClient, group: GroupRef, lags: readonly PartitionLag[]): Promise<Wait[]> {
  if (group.type === 'share' || lags.length === 0 || !(await hasPendingOffsets(client, group.id, lags))) return []
  const { results } = await fromBrokers(await liveBrokerIds(client), async (id) => {
    return (await operatorCall(client, id, DescribePendingOffsets, { groupId: group.id }, OPTIONS)).offsets
  })
  return results
    .map((one) => ({ ...one, timestamp: Number(one.timestamp), awaits: 'offset' as const }))
    .filter(({ timestamp }) => client.host.clock.now() - timestamp >= MIN_PENDING_MS)
}
