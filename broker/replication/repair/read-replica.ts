// Reads committed batches from another replica of a partition, leader or follower, without being its follower.

import type { PeerClient } from '../../../client/connection/peer-client.ts'
import { PeerError } from '../../../client/connection/peer-error.ts'
import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import { batchBaseOffset, viewOf } from '../../../protocol/records/batch.ts'
import { BatchCursor } from '../../../protocol/records/cursor.ts'

/**
 * The replica id of such a read. Milena serves it on any replica, with the batches as they are stored, to a principal
 * that may act as a broker. Kafka takes it for a consumer's, so there only the leader serves it.
 */
export const REPAIRING_REPLICA = -100
/** Fetch has topic ids from this version on. */
const MIN_FETCH_VERSION = 13
const MAX_BYTES = 1024 * 1024
/** A follower learns the high watermark with a delay. */
const MAX_WAIT_MS = 1000
const TIMEOUT_MS = 10_000
const NO_SESSION = -1

/** The replica could not be reached, lacks some of the batches, or has damaged ones. */
export class ReplicaUnavailable extends Error {
  override readonly name = 'ReplicaUnavailable'
  /** The replica has answered that the batch is damaged, or is not in its log. */
  readonly isLacking: boolean

  constructor(message: string, isLacking = false) {
    super(message)
    this.isLacking = isLacking
  }
}

export interface OffsetRange {
  readonly topicId: string
  readonly index: number
  readonly fromOffset: number
  readonly toOffset: number
}

/** The batches that overlap the range, in chunks, with verified checksums. Throws ReplicaUnavailable. */
export async function* readReplica(
  client: PeerClient,
  brokerProof: string | null,
  range: OffsetRange,
): AsyncGenerator<Uint8Array> {
  const cursor = new BatchCursor()
  const { toOffset: endOffset } = range
  for (let offset = range.fromOffset; offset < endOffset;) {
    const records = await fetchFrom(client, brokerProof, range, offset)
    const before = offset
    const view = viewOf(records)
    let size = 0
    cursor.reset(records, view, 0, records.length)
    while (offset < endOffset && cursor.next()) {
      if (!cursor.verifyCrc()) throw new ReplicaUnavailable(`its batch at offset ${offset} is damaged`, true)
      offset = cursor.lastOffset + 1
      if (batchBaseOffset(view, cursor.position) < endOffset) size = cursor.position + cursor.size
    }
    if (offset <= before) throw new ReplicaUnavailable(`it has not committed offset ${offset}`)
    if (size > 0) yield records.subarray(0, size)
  }
}

async function fetchFrom(
  client: PeerClient,
  brokerProof: string | null,
  { topicId, index }: OffsetRange,
  offset: number,
) {
  const partitions = [{ partition: index, fetchOffset: BigInt(offset), partitionMaxBytes: MAX_BYTES }]
  const request = {
    replicaId: REPAIRING_REPLICA,
    replicaState: { replicaId: REPAIRING_REPLICA, replicaEpoch: -1n },
    brokerProof,
    maxWaitMs: MAX_WAIT_MS,
    minBytes: 1,
    maxBytes: MAX_BYTES,
    isolationLevel: 0,
    sessionEpoch: NO_SESSION,
    topics: [{ topicId, partitions }],
    forgottenTopicsData: [],
  }
  try {
    const response = await client.send('Fetch', request, { minVersion: MIN_FETCH_VERSION, timeoutMs: TIMEOUT_MS })
    const data = response.responses[0]?.partitions[0]
    if (data?.errorCode !== ErrorCode.NONE) {
      const errorCode = data?.errorCode ?? response.errorCode
      const isLacking = errorCode === ErrorCode.CORRUPT_MESSAGE || errorCode === ErrorCode.OFFSET_OUT_OF_RANGE
      throw new ReplicaUnavailable(errorName(errorCode), isLacking)
    }
    return data.records ?? new Uint8Array(0)
  } catch (error) {
    throw error instanceof PeerError ? new ReplicaUnavailable(error.message) : error
  }
}
