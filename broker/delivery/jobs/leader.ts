// How a call about messages with given ids begins at the leader of a partition.

import type { Host } from '../../../host/host.ts'
import { within } from '../../../host/scheduling/sleep.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { float64, int32, uuid } from '../../../protocol/schema.ts'
import type { TopicImage } from '../../metadata/image.ts'
import type { MetadataLoader } from '../../metadata/loader.ts'
import type { Body, PrivateCalls } from '../../network/peers/private-calls.ts'
import type { Partition } from '../../replication/partition.ts'
import type { ReplicaManager } from '../../replication/replica-manager.ts'
import type { Delay } from '../delay/delay.ts'
import { stillLeads } from '../delay/still-leads.ts'
import type { SessionlessPartitions } from '../sessionless/sessionless-partitions.ts'
import type { SharePartitions } from '../share/share-partitions.ts'
import { type IdSearch, SEARCH_LIMIT_MS } from './id-search.ts'

const WAIT_MS = 2000
export const CALL_TIMEOUT_MS = SEARCH_LIMIT_MS + 2 * WAIT_MS

export interface JobParts {
  readonly host: Host
  readonly metadata: MetadataLoader
  readonly replicas: ReplicaManager
  readonly calls: PrivateCalls
  readonly shares: SharePartitions
  readonly partitions: SessionlessPartitions
  readonly delay: Delay
  readonly search: IdSearch
}

/** The leader first applies the metadata up to `metadataOffset`, so that it has the caller's configs. */
export const place = { topicId: uuid(), index: int32(), metadataOffset: float64() }

export const placeOf = ({ metadata }: JobParts, topic: TopicImage, index: number): Body<typeof place> => ({
  topicId: topic.id,
  index,
  metadataOffset: metadata.image.offset,
})

/** Resolves to the partition if this broker leads it, and otherwise to an error code. */
export async function ledPartition({ metadata, replicas }: JobParts, asked: Body<typeof place>) {
  if (!(await metadata.whenApplied(asked.metadataOffset, WAIT_MS))) return ErrorCode.REQUEST_TIMED_OUT
  const partition = replicas.find('', asked.topicId, asked.index)
  return typeof partition === 'number' || partition.isLeader ? partition : ErrorCode.NOT_LEADER_OR_FOLLOWER
}

/** The handler of a call for the leader of a partition. `handle` resolves to the response or to an error code. */
export function asLeader<Asked extends Body<typeof place>, Response extends object>(
  parts: JobParts,
  failure: (errorCode: number) => Response,
  handle: (partition: Partition, asked: Asked) => Promise<Response | number>,
): (asked: Asked) => Promise<Response> {
  const run = async (asked: Asked) => {
    const partition = await ledPartition(parts, asked)
    return typeof partition === 'number' ? partition : await handle(partition, asked)
  }
  return async (asked) => {
    const response = await within(parts.host.timers, CALL_TIMEOUT_MS, run(asked), ErrorCode.REQUEST_TIMED_OUT)
    return typeof response === 'number' ? failure(response) : response
  }
}

/** Runs a search that misses no record whose append was confirmed. Resolves to its result or to an error code. */
export async function searchAllCommitted<Found>(
  parts: JobParts,
  partition: Partition,
  leaderEpoch: number,
  search: () => Promise<Found>,
): Promise<Found | number> {
  const errorCode = await whenAllCommitted(partition)
  if (errorCode !== ErrorCode.NONE) return errorCode
  // A replaced leader would lack the latest records.
  if (!partition.isLeader || !(await stillLeads(parts, partition, leaderEpoch))) return ErrorCode.NOT_LEADER_OR_FOLLOWER
  const found = await search().catch((error: unknown) => searchFailure(parts, partition, error))
  // A follower knows of no committed records, and so finds none.
  return partition.isLeader && partition.leaderEpoch === leaderEpoch ? found : ErrorCode.NOT_LEADER_OR_FOLLOWER
}

/** A new leader has yet to commit records whose sends its predecessor has confirmed. Resolves to an error code. */
export async function whenAllCommitted(partition: Partition): Promise<number> {
  const { logEndOffset } = partition.log
  if (!partition.isLeader) return ErrorCode.NOT_LEADER_OR_FOLLOWER
  if (partition.committedOffset >= logEndOffset) return ErrorCode.NONE
  return await new Promise<number>((onOffset) => {
    partition.whenCommitted(logEndOffset, { onOffset })
    partition.requestSync()
  })
}

/** For a `catch` around a search. Returns the error code of the response. */
export function searchFailure({ host }: JobParts, { topic, index }: Partition, error: unknown): number {
  host.logger.warn('share: message ids cannot be searched', { topic, partition: index, error: String(error) })
  return ErrorCode.UNKNOWN_SERVER_ERROR
}
