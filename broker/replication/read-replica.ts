// Reads committed batches from another replica of a partition, leader or follower, without being its follower.

import { ErrorCode } from '../../protocol/error-codes.ts'
import { viewOf } from '../../protocol/records/batch.ts'
import { BatchCursor } from '../../protocol/records/cursor.ts'
import type { PeerClient } from '../peers/client.ts'
import { PeerError } from '../peers/peer-error.ts'

/**
 * The replica id of such a read. Milena serves it on any replica, with the batches as they are stored, to a principal
 * that may act as a broker. Kafka takes it for a consumer's, so there only the leader serves it.
 */
export const REPAIRING_REPLICA = -100
/** Fetch has topic ids from this version on. */
const MIN_FETCH_VERSION = 13
const MAX_BYTES = 4 * 1024 * 1024
/** A follower learns the high watermark with a delay. */
const MAX_WAIT_MS = 1000
const NO_SESSION = -1

export interface OffsetRange {
  readonly topicId: string
  readonly index: number
  readonly fromOffset: number
  readonly toOffset: number
}

/**
 * Passes the range's batches to `onBatch`, until that returns false. Resolves to false if the replica could not be
 * reached, lacks some of them, or has damaged ones.
 */
export async function readReplica(
  client: PeerClient,
  range: OffsetRange,
  onBatch: (batch: Uint8Array) => boolean,
): Promise<boolean> {
  const cursor = new BatchCursor()
  let offset = range.fromOffset
  while (offset < range.toOffset) {
    const records = await fetchFrom(client, range, offset)
    if (records === null) return false
    const before = offset
    cursor.reset(records, viewOf(records), 0, records.length)
    while (offset < range.toOffset && cursor.next()) {
      if (!cursor.verifyCrc()) return false
      offset = cursor.lastOffset + 1
      const isInRange = cursor.baseOffset < range.toOffset
      if (isInRange && !onBatch(records.subarray(cursor.position, cursor.position + cursor.size))) return true
    }
    if (offset <= before) return false
  }
  return true
}

async function fetchFrom(client: PeerClient, { topicId, index }: OffsetRange, offset: number) {
  const partitions = [{ partition: index, fetchOffset: BigInt(offset), partitionMaxBytes: MAX_BYTES }]
  const request = {
    replicaId: REPAIRING_REPLICA,
    replicaState: { replicaId: REPAIRING_REPLICA, replicaEpoch: -1n },
    maxWaitMs: MAX_WAIT_MS,
    minBytes: 1,
    maxBytes: MAX_BYTES,
    isolationLevel: 0,
    sessionEpoch: NO_SESSION,
    topics: [{ topicId, partitions }],
    forgottenTopicsData: [],
  }
  try {
    const { responses } = await client.send('Fetch', request, { minVersion: MIN_FETCH_VERSION })
    const data = responses[0]?.partitions[0]
    return data?.errorCode === ErrorCode.NONE ? data.records : null
  } catch (error) {
    if (error instanceof PeerError) return null
    throw error
  }
}
