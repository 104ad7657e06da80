// Starts, lists and cancels reassignments, and elects leaders. Plans come from plans.ts.

import { ErrorCode } from '../../protocol/error-codes.ts'
import { ClientError, type Coded, checked, responseError } from '../errors.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { subjectOf } from '../leaders.ts'
import { byTopic, comparePartitions, partitionKey, type TopicPartition } from '../partitions.ts'
import type { Move } from '../planner/layout.ts'
import { Retries } from '../retries.ts'
import { describeAutomaticMoves } from './automatic-moves.ts'
import { batchesOf } from './batches.ts'
import { replicaSizes } from './log-dirs.ts'
import { flatten } from './offsets.ts'
import { removeThrottles, setThrottles } from './throttles.ts'
import { CONTROLLER_TIMEOUT_MS, type PartitionDescription } from './topics.ts'

export interface Reassignment extends Move {
  readonly adding: readonly number[]
  readonly removing: readonly number[]
}

export interface ReassignmentProgress extends Reassignment {
  /** The partition's size times the number of new replicas; null if no broker reported a size. */
  readonly totalBytes: number | null
  readonly copiedBytes: number
}

export interface PartitionFailure extends TopicPartition {
  readonly error: ClientError
}

const ELECTION_TYPES = { preferred: 0, unclean: 1 }
const ANNOTATION_PROPAGATION_MS = 200

/** Sorted. The order of `from` is not known, because the controller reports only the union of both lists. */
export async function listReassignments(client: KafkaClient): Promise<Reassignment[]> {
  const response = await client.send('ListPartitionReassignments', { timeoutMs: CONTROLLER_TIMEOUT_MS })
  const ongoing = flatten(checked(response, 'reassignments').topics)
  return ongoing.sort(comparePartitions).map(({ topic, partition, replicas, addingReplicas, removingReplicas }) => ({
    topic,
    partition,
    from: replicas.filter((id) => !addingReplicas.includes(id)),
    to: replicas.filter((id) => !removingReplicas.includes(id)),
    adding: addingReplicas,
    removing: removingReplicas,
  }))
}

/** Without those that the controller has started by itself. */
export async function listUserReassignments(client: KafkaClient): Promise<Reassignment[]> {
  const retries = new Retries(client.host, ANNOTATION_PROPAGATION_MS)
  let suspects = await listReassignments(client)
  // The controller lists a move before the broker has its annotation, and a move can end before its annotation is read.
  while (suspects.length > 0) {
    const automatic = await describeAutomaticMoves(
      client,
      suspects.map(({ topic }) => topic),
    )
    const running = new Set((await listReassignments(client)).map(partitionKey))
    suspects = suspects.filter((one) => !automatic.has(partitionKey(one)) && running.has(partitionKey(one)))
    if (suspects.length > 0 && !(await retries.wait())) break
  }
  return suspects
}

export async function reassignmentProgress(client: KafkaClient): Promise<ReassignmentProgress[]> {
  const ongoing = await listReassignments(client)
  const sizes = await replicaSizes(client, ongoing)
  return ongoing.map((one) => {
    const size = sizes.of(one)
    const copiedBytes = one.adding.reduce((sum, brokerId) => sum + (sizes.onBroker(one, brokerId) ?? 0), 0)
    return { ...one, totalBytes: size === null ? null : size * one.adding.length, copiedBytes }
  })
}

/**
 * Resolves to the moves that the controller refused; the others run. `throttle` is in bytes per second for each broker,
 * and stays until removeFinishedThrottles is called.
 */
export async function startReassignments(
  client: KafkaClient,
  moves: readonly Move[],
  { throttle }: { readonly throttle?: number | null | undefined } = {},
): Promise<PartitionFailure[]> {
  if (throttle != null) await setThrottles(client, moves, throttle)
  return failuresOf(await alter(client, moves))
}

/** The partitions return to their old replicas. One that has finished meanwhile is not a failure. */
export async function cancelReassignments(client: KafkaClient, partitions: readonly TopicPartition[]) {
  const cancellations = partitions.map(({ topic, partition }) => ({ topic, partition, to: null }))
  return failuresOf(await alter(client, cancellations), ErrorCode.NO_REASSIGNMENT_IN_PROGRESS)
}

/** Does nothing while a user's reassignment is in progress. Resolves to whether it removed any throttle. */
export async function removeFinishedThrottles(client: KafkaClient): Promise<boolean> {
  return (await listUserReassignments(client)).length === 0 && (await removeThrottles(client))
}

/** Puts a broker first among the replicas. Changes nothing unless it is in sync in all of the partitions. */
export async function preferLeader(
  client: KafkaClient,
  partitions: readonly PartitionDescription[],
  brokerId: number,
  validateOnly = false,
): Promise<void> {
  const moving = new Set((await listReassignments(client)).map(partitionKey))
  const moves = partitions.map(({ topic, partition, replicas, isr }) => {
    const name = partitionKey({ topic, partition })
    // A new order would replace the target of the running reassignment.
    if (moving.has(name)) throw new ClientError(ErrorCode.REASSIGNMENT_IN_PROGRESS, `${name} is being reassigned`)
    if (!isr.includes(brokerId)) {
      throw new ClientError(ErrorCode.INELIGIBLE_REPLICA, `broker ${brokerId} is not an in-sync replica of ${name}`)
    }
    return { topic, partition, to: [...new Set([brokerId, ...replicas])] }
  })
  const [failure] = validateOnly ? [] : failuresOf(await alter(client, moves))
  if (failure !== undefined) throw failure.error
}

export const electPreferredLeaders = (client: KafkaClient, partitions: readonly TopicPartition[]) =>
  electLeaders(client, 'preferred', partitions)

export async function electLeaders(
  client: KafkaClient,
  type: keyof typeof ELECTION_TYPES,
  partitions: readonly TopicPartition[],
) {
  const results: (TopicPartition & Coded)[] = []
  for (const batch of batchesOf(partitions)) {
    const topicPartitions = byTopic(batch).map(([topic, list]) => ({ topic, partitions: list.map(indexOf) }))
    const request = { electionType: ELECTION_TYPES[type], topicPartitions, timeoutMs: CONTROLLER_TIMEOUT_MS }
    const { replicaElectionResults } = checked(await client.send('ElectLeaders', request), 'the election')
    for (const { topic, partitionResult } of replicaElectionResults) {
      results.push(...partitionResult.map((result) => ({ ...result, topic, partition: result.partitionId })))
    }
  }
  const elected: TopicPartition[] = results
    .filter(({ errorCode }) => errorCode === ErrorCode.NONE)
    .map(({ topic, partition }) => ({ topic, partition }))
  return { elected, failures: failuresOf(results, ErrorCode.ELECTION_NOT_NEEDED) }
}

const indexOf = ({ partition }: TopicPartition): number => partition

async function alter(client: KafkaClient, moves: readonly (TopicPartition & { to: readonly number[] | null })[]) {
  const results: (TopicPartition & Coded)[] = []
  for (const batch of batchesOf(moves)) {
    const topics = byTopic(batch).map(([name, list]) => ({
      name,
      partitions: list.map(({ partition, to }) => ({ partitionIndex: partition, replicas: to })),
    }))
    const response = await client.send('AlterPartitionReassignments', { timeoutMs: CONTROLLER_TIMEOUT_MS, topics })
    results.push(...flatten(checked(response, 'reassignments').responses))
  }
  return results
}

function failuresOf(results: readonly (TopicPartition & Coded)[], harmless: number = ErrorCode.NONE) {
  const failed = results.filter(({ errorCode }) => errorCode !== ErrorCode.NONE && errorCode !== harmless)
  return failed.map((result): PartitionFailure => {
    return { topic: result.topic, partition: result.partition, error: responseError(result, subjectOf(result)) }
  })
}
