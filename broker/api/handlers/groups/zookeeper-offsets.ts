// Version 0 of OffsetCommit and OffsetFetch. Kafka kept these offsets in ZooKeeper, so clients send the requests to any
// broker, and know no coordinator errors. That broker passes them on to the group's coordinator in the client's name,
// and retries while the coordinator is created, loads or moves.

import { ClientError } from '../../../../client/errors.ts'
import type { RequestInputOf, RequestOf, ResponseOf } from '../../../../protocol/apis.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { noOffset } from '../../../coordinator/group/offsets/offset-fetch.ts'
import type { Services } from '../../services.ts'
import type { HandlerResponse, RequestContext } from '../handler.ts'

/** Offsets in ZooKeeper never expired, so these clients do not commit again while a partition is idle. */
const FOR_EVER_MS = 2n ** 62n
/** The first versions in Kafka 4. They report errors by partition, and the commit has a retention time. */
const FORWARDED_VERSIONS = { OffsetCommit: 2, OffsetFetch: 1 } as const
const UNAVAILABLE = ErrorCode.COORDINATOR_NOT_AVAILABLE

export async function commitAtCoordinator(
  services: Services,
  request: RequestOf<'OffsetCommit'>,
  context: RequestContext,
): Promise<HandlerResponse<'OffsetCommit'>> {
  const response = await forward(services, context, 'OffsetCommit', { ...request, retentionTimeMs: FOR_EVER_MS })
  if (response !== null) return response
  const topics = request.topics.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode: UNAVAILABLE })),
  }))
  return { topics }
}

export async function fetchAtCoordinator(
  services: Services,
  request: RequestOf<'OffsetFetch'>,
  context: RequestContext,
): Promise<HandlerResponse<'OffsetFetch'>> {
  const response = await forward(services, context, 'OffsetFetch', request)
  if (response === null) {
    const topics = (request.topics ?? []).map(({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes.map((index) => noOffset(index, UNAVAILABLE)),
    }))
    return { topics }
  }
  for (const partition of response.topics.flatMap(({ partitions }) => partitions)) {
    const hasNoOffset = partition.errorCode === ErrorCode.NONE && partition.committedOffset === -1n
    if (hasNoOffset) partition.errorCode = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  }
  return response
}

/** Resolves to null if the coordinator has not responded. */
async function forward<Name extends keyof typeof FORWARDED_VERSIONS>(
  services: Services,
  context: RequestContext,
  name: Name,
  request: RequestInputOf<Name> & { readonly groupId: string },
): Promise<ResponseOf<Name> | null> {
  // A commit that is retried after its client has reconnected could replace a later one.
  const connection = new AbortController()
  context.onDisconnect(() => connection.abort())
  const options = { maxVersion: FORWARDED_VERSIONS[name], signal: connection.signal }
  try {
    return await services.clientAs(context).toGroupCoordinator(request.groupId, name, request, options)
  } catch (error) {
    if (error instanceof ClientError || connection.signal.aborted) return null
    throw error
  }
}
