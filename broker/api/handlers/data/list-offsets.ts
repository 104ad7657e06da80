// ListOffsets (2), v0–11. KIP-79 (by timestamp), KIP-98 (isolation, v2), KIP-320 (leader epochs, v4), KIP-734 (max
// timestamp, v7), KIP-405 (local and tiered ends, v8 and v9), KIP-1023 (earliest pending upload, v11).
//
// To a follower the earliest offset is that of the local log, because a new replica copies only that.

import { DiskError } from '../../../../host/disk.ts'
import { TimeBudget } from '../../../../host/scheduling/coroutines.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import type { OffsetAndTimestamp } from '../../../../storage/log/read/time-search.ts'
import { lastTime } from '../../../../storage/log/removal/retention.ts'
import { KeyUnavailable } from '../../../../storage/log-cipher.ts'
import type { Partition } from '../../../replication/partition.ts'
import { handler } from '../handler.ts'
import { knownToOldClients } from './old-clients.ts'

const LATEST = -1
const EARLIEST = -2
const MAX_TIMESTAMP = -3
const EARLIEST_LOCAL = -4
const LATEST_TIERED = -5
const EARLIEST_PENDING_UPLOAD = -6
/** The first version that supports each special timestamp. Using it in an earlier one is a client error. */
const SINCE: Readonly<Record<number, number>> = {
  [MAX_TIMESTAMP]: 7,
  [EARLIEST_LOCAL]: 8,
  [LATEST_TIERED]: 9,
  [EARLIEST_PENDING_UPLOAD]: 11,
}
const READ_COMMITTED = 1
const CONSUMER = -1
/** The replica id of tools that may ask any replica. */
const DEBUGGING_CONSUMER = -2
const NOT_AVAILABLE_SINCE = 5

const NOT_FOUND: OffsetAndTimestamp = { offset: -1, timestamp: -1, leaderEpoch: -1 }
const NO_OFFSET = { errorCode: ErrorCode.NONE, oldStyleOffsets: [], timestamp: -1n, offset: -1n, leaderEpoch: -1 }

export const listOffsets = handler('ListOffsets', async (services, request, { apiVersion }) => {
  const readCommitted = request.isolationLevel === READ_COMMITTED
  const response = async (name: string, index: number, epoch: number, timestamp: number, maxCount: number) => {
    const blank = { partitionIndex: index, ...NO_OFFSET }
    if ((SINCE[timestamp] ?? 0) > apiVersion || timestamp < EARLIEST_PENDING_UPLOAD) {
      return { ...blank, errorCode: ErrorCode.UNSUPPORTED_VERSION }
    }
    const partition = services.replicas.findByName(name, index)
    const errorCode =
      typeof partition === 'number' ? partition : partition.accessError(epoch, request.replicaId === DEBUGGING_CONSUMER)
    if (typeof partition === 'number' || errorCode !== ErrorCode.NONE) return { ...blank, errorCode }
    const isConsumer = request.replicaId === CONSUMER
    const { remote } = partition
    const found = await findOrFail(partition, localIf(request.replicaId >= 0, timestamp), readCommitted, isConsumer)
    if (found === null) {
      const errorCode = ErrorCode.KAFKA_STORAGE_ERROR
      return { ...blank, errorCode: apiVersion === 0 ? knownToOldClients(errorCode) : errorCode }
    }
    // A replica that has ceased to lead meanwhile has seen only its local tier.
    if (partition.remote !== remote) return { ...blank, errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER }
    if (isConsumer && mayGoBack(partition, timestamp, found)) {
      const errorCode =
        apiVersion >= NOT_AVAILABLE_SINCE ? ErrorCode.OFFSET_NOT_AVAILABLE : ErrorCode.LEADER_NOT_AVAILABLE
      return { ...blank, errorCode }
    }
    if (apiVersion === 0) {
      const offsets = oldStyleOffsets(partition, timestamp, found, services.host.clock.now())
      return { ...blank, oldStyleOffsets: offsets.slice(0, Math.max(0, maxCount)).map(BigInt) }
    }
    return {
      ...blank,
      offset: BigInt(found.offset),
      timestamp: BigInt(found.timestamp),
      leaderEpoch: found.leaderEpoch,
    }
  }
  type Row = Awaited<ReturnType<typeof response>>
  const rows = new Map<string, Map<number, Row>>()
  // A request can name thousands of partitions.
  const slices = new TimeBudget(services.host, 'bulk', 'ListOffsets')
  for (const { name, partitions } of request.topics) {
    const ofTopic = rows.get(name) ?? new Map<number, Row>()
    rows.set(name, ofTopic)
    for (const { partitionIndex, currentLeaderEpoch, timestamp, maxNumOffsets } of partitions) {
      if (slices.isOver) await slices.next()
      // One row per partition, even if it was requested twice.
      if (ofTopic.has(partitionIndex)) {
        const refused = { partitionIndex, ...NO_OFFSET, errorCode: ErrorCode.INVALID_REQUEST }
        if (apiVersion > 0) ofTopic.set(partitionIndex, refused)
        continue
      }
      ofTopic.set(
        partitionIndex,
        await response(name, partitionIndex, currentLeaderEpoch, Number(timestamp), maxNumOffsets),
      )
    }
  }
  return { topics: Array.from(rows, ([name, ofTopic]) => ({ name, partitions: [...ofTopic.values()] })) }
})

/**
 * Version 0 lists offsets from which a consumer misses nothing since the timestamp, in descending order: the end of
 * the log, and the starts of segments. Kafka goes by the times of the files, and lists only segments that ended before
 * the timestamp. Here the records decide, so a segment counts if it began before.
 */
function oldStyleOffsets({ log }: Partition, timestamp: number, found: OffsetAndTimestamp, now: number): number[] {
  const { earliestOffset, highWatermark, segments } = log
  if (timestamp === EARLIEST) return [found.offset]
  const end = found === NOT_FOUND ? highWatermark : found.offset
  const includesEnd = timestamp === LATEST || timestamp >= now
  const starts = earliestOffset < end ? [earliestOffset] : []
  for (const segment of segments) {
    if (segment.baseOffset > end) break
    if (segment.baseOffset > earliestOffset) starts.push(segment.baseOffset)
    // Records of format 0 have no timestamp, so the search has passed over them.
    if (!includesEnd && lastTime(segment) >= timestamp) break
  }
  return [...new Set(includesEnd ? [...starts, end] : starts)].reverse()
}

const localIf = (isFollower: boolean, timestamp: number): number =>
  isFollower && timestamp === EARLIEST ? EARLIEST_LOCAL : timestamp

/** A new leader's high watermark may be below the one that the leader before it has reported (KIP-207). */
function mayGoBack({ leader, highWatermark }: Partition, timestamp: number, found: OffsetAndTimestamp): boolean {
  if (leader === null || leader.isr.followers.length === 0 || highWatermark >= leader.isr.epochStartOffset) return false
  return timestamp === LATEST || (found === NOT_FOUND && (timestamp >= 0 || timestamp === MAX_TIMESTAMP))
}

/**
 * Null if a timestamp search needs the disk and cannot use it: the disk has failed, is full with the last batches
 * unwritten, or the log was closed meanwhile; or it lacks a key. Clients retry.
 */
async function findOrFail(
  partition: Partition,
  timestamp: number,
  readCommitted: boolean,
  isConsumer: boolean,
): Promise<OffsetAndTimestamp | null> {
  try {
    return await find(partition, timestamp, readCommitted, isConsumer)
  } catch (error) {
    if (error instanceof DiskError || error instanceof KeyUnavailable) return null
    throw error
  }
}

async function find(
  { log, leaderEpoch, remote }: Partition,
  timestamp: number,
  readCommitted: boolean,
  isConsumer: boolean,
): Promise<OffsetAndTimestamp> {
  const visibleEnd = isConsumer ? log.highWatermark : log.logEndOffset
  const end = isConsumer && readCommitted ? log.lastStableOffset : visibleEnd
  const at = (offset: number): OffsetAndTimestamp => ({
    offset,
    timestamp: -1,
    leaderEpoch: log.epochForOffset(offset),
  })
  switch (timestamp) {
    case LATEST:
      return { offset: end, timestamp: -1, leaderEpoch }
    case EARLIEST:
      await remote?.whenCurrent()
      return at(log.earliestOffset)
    case EARLIEST_LOCAL:
      return at(log.logStartOffset)
    case LATEST_TIERED:
      await remote?.whenCurrent()
      return remote !== null && remote.startOffset < remote.endOffset ? at(remote.endOffset - 1) : NOT_FOUND
    case EARLIEST_PENDING_UPLOAD:
      await remote?.whenCurrent()
      return remote === null ? NOT_FOUND : at(Math.max(remote.endOffset, log.logStartOffset))
    default: {
      const found = await (timestamp === MAX_TIMESTAMP
        ? log.offsetOfMaxTimestamp(visibleEnd)
        : log.offsetForTimestamp(timestamp))
      return found !== null && found.offset < end ? found : NOT_FOUND
    }
  }
}
