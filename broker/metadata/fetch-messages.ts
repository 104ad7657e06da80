// The Fetch and FetchSnapshot requests with which a broker follows the metadata log (KIP-595, KIP-630), and the
// decoding of their responses. Shared by the local and the remote ControllerChannel.

import type { ResponseInputOf } from '../../protocol/apis.ts'
import { ErrorCode, errorName } from '../../protocol/error-codes.ts'
import { METADATA_TOPIC, METADATA_TOPIC_ID } from '../../protocol/internal-topics.ts'
import {
  ControllerUnavailable,
  type FetchedMetadata,
  type LogPosition,
  type SnapshotPart,
} from './controller-channel.ts'

/** No log has this position. By a fetch from it a broker says that the controller lacks the cluster's metadata. */
export const STALE_REPORT: LogPosition = { endOffset: Number.MAX_SAFE_INTEGER, epoch: 0 }

export interface Fetcher {
  readonly nodeId: number
  /** null: the controller does not check it. */
  readonly clusterId: string | null
  /** The controller epoch that the broker knows. */
  readonly leaderEpoch: number
  readonly maxBytes: number
}

export function fetchRequest(fetcher: Fetcher, position: LogPosition, highWatermark: number, maxWaitMs: number) {
  const { nodeId, clusterId, leaderEpoch, maxBytes } = fetcher
  const partition = {
    partition: 0,
    currentLeaderEpoch: leaderEpoch,
    fetchOffset: BigInt(position.endOffset),
    lastFetchedEpoch: position.epoch,
    partitionMaxBytes: maxBytes,
    highWatermark: BigInt(highWatermark),
  }
  return {
    clusterId,
    maxWaitMs,
    minBytes: 1,
    maxBytes,
    isolationLevel: 0,
    replicaId: nodeId,
    replicaState: { replicaId: nodeId, replicaEpoch: -1n },
    forgottenTopicsData: [],
    topics: [{ topicId: METADATA_TOPIC_ID, partitions: [partition] }],
  }
}

/** @throws {ControllerUnavailable} when the response has an error code. */
export function fetchedOf(response: ResponseInputOf<'Fetch'>): FetchedMetadata {
  const partition = response.responses[0]?.partitions[0]
  if (partition?.errorCode !== ErrorCode.NONE) throw refused('Fetch', partition?.errorCode ?? response.errorCode)
  const { records, snapshotId, divergingEpoch, currentLeader } = partition
  const chunks = records === null ? [] : records instanceof Uint8Array ? [records] : records
  const snapshotEnd = Number(snapshotId?.endOffset ?? -1)
  return {
    leaderEpoch: currentLeader?.leaderEpoch ?? -1,
    highWatermark: Number(partition.highWatermark),
    batches: chunks.map((chunk) => {
      if (!(chunk instanceof Uint8Array)) throw new Error('assertion: metadata records are a file part')
      return chunk
    }),
    isDiverged: Number(divergingEpoch?.endOffset ?? -1) >= 0,
    snapshot: snapshotEnd < 0 ? null : { endOffset: snapshotEnd, epoch: snapshotId?.epoch ?? -1 },
  }
}

export function fetchSnapshotRequest(fetcher: Fetcher, id: LogPosition, position: number) {
  const { nodeId, clusterId, leaderEpoch, maxBytes } = fetcher
  const snapshotId = { endOffset: BigInt(id.endOffset), epoch: id.epoch }
  const partition = { partition: 0, currentLeaderEpoch: leaderEpoch, snapshotId, position: BigInt(position) }
  return { clusterId, replicaId: nodeId, maxBytes, topics: [{ name: METADATA_TOPIC, partitions: [partition] }] }
}

/** @throws {ControllerUnavailable} when the response has an error code. */
export function snapshotPartOf(response: ResponseInputOf<'FetchSnapshot'>): SnapshotPart {
  const part = response.topics[0]?.partitions[0]
  if (part?.errorCode !== ErrorCode.NONE) throw refused('FetchSnapshot', part?.errorCode ?? response.errorCode)
  const { unalignedRecords: bytes } = part
  return { bytes: bytes instanceof Uint8Array ? bytes : Buffer.concat(bytes), size: Number(part.size) }
}

function refused(api: string, errorCode: number = ErrorCode.NONE): ControllerUnavailable {
  return new ControllerUnavailable(`the controller responded to ${api} with ${errorName(errorCode)}`)
}
