// Finds the open transactions of producers at their coordinators (KIP-664).

import { ClientError, checked } from '../errors.ts'
import type { KafkaClient } from '../kafka-client.ts'
import type { TopicPartition } from '../partitions.ts'
import { mapConcurrently } from './batches.ts'
import { liveBrokerIds } from './cluster.ts'
import type { PartitionLag } from './lag.ts'

export interface BlockingTransaction {
  readonly producerId: bigint
  /** null if no coordinator tells: the transaction hangs, or the caller may not describe it. */
  readonly transactionalId: string | null
  /** By the coordinator, or else by the timestamp of the transaction's first record. */
  readonly startTime: number | null
  /** Where the group waits, each with the transaction's first offset. */
  readonly partitions: (TopicPartition & { readonly offset: bigint })[]
}

const OPTIONS = { timeoutMs: 5000 }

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

/** The open transactions up to which a group has read, the oldest first. The lag must have been read `inSeconds`. */
export async function blockingTransactions(
  client: KafkaClient,
  lags: readonly PartitionLag[],
): Promise<BlockingTransaction[]> {
  const waiting = lags.flatMap(({ topic, partition, next }) =>
    next?.kind === 'uncommitted' ? { topic, partition, ...next } : [],
  )
  if (waiting.length === 0) return []
  const byProducer = Map.groupBy(waiting, ({ producerId = -1n }) => producerId)
  const known = await mapConcurrently(await liveBrokerIds(client), (id) =>
    transactionsAt(client, id, [...byProducer.keys()]).catch((error: unknown) => {
      // A coordinator may be down, or older than Kafka 3.0. Its transactions are then shown without their ids.
      if (error instanceof ClientError) return []
      throw error
    }),
  )
  return Array.from(byProducer, ([producerId, own]) => {
    const found = known.flat().find((one) => one.producerId === producerId && writesTo(one, own[0]!))
    return {
      producerId,
      transactionalId: found?.transactionalId ?? null,
      startTime: found === undefined ? (own[0]!.timestamp ?? null) : Number(found.transactionStartTimeMs),
      partitions: own.map(({ topic, partition, offset }) => ({ topic, partition, offset })),
    }
  }).sort((a, b) => (a.startTime ?? 0) - (b.startTime ?? 0))
}
