// Fetch and FetchSnapshot on the controller: how brokers follow the metadata log (KIP-595, KIP-630). Only committed
// records are served. A fetch at the end of the log waits for more; one below its start gets the id of a snapshot.
// Source: KafkaRaftClient.

import type { Host } from '../../../host/host.ts'
import type { RequestInputOf, RequestOf, ResponseInputOf } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { METADATA_TOPIC, METADATA_TOPIC_ID } from '../../../protocol/internal-topics.ts'
import type { Controller } from '../controller.ts'
import type { Quorum, SnapshotId } from './quorum.ts'

export const MAX_FETCH_WAIT_MS = 60_000
/** The size limit of a response. */
export const MAX_FETCH_BYTES = 8 * 1024 * 1024
/** A broker applies a response in one turn, so a large change reaches it in parts, each of at least one batch. */
const MAX_LOG_BYTES = 16 * 1024

type FetchResponse = ResponseInputOf<'Fetch'>
type PartitionData = FetchResponse['responses'][number]['partitions'][number]

/** Serves a fetch from another node. */
export async function serveFetch(
  host: Host,
  controller: Controller,
  request: RequestOf<'Fetch'>,
): Promise<FetchResponse> {
  const [topic] = request.topics
  const partition = topic?.partitions[0]
  const isOnePartition = request.topics.length === 1 && topic?.partitions.length === 1 && partition?.partition === 0
  if (!isOnePartition || topic.topicId !== METADATA_TOPIC_ID) {
    return { throttleTimeMs: 0, errorCode: ErrorCode.INVALID_REQUEST, responses: [] }
  }
  const { quorum } = controller
  const position = { endOffset: Number(partition.fetchOffset), epoch: partition.lastFetchedEpoch }
  const leaderEpoch = partition.currentLeaderEpoch
  if (position.endOffset < 0 || position.epoch < 0 || position.epoch > leaderEpoch) {
    return responseOf(quorum, { errorCode: ErrorCode.INVALID_REQUEST })
  }
  const errorCode = leadershipError(controller, leaderEpoch)
  if (errorCode !== ErrorCode.NONE) return responseOf(quorum, { errorCode })
  const divergingEpoch = divergence(quorum, position)
  if (divergingEpoch !== null) return responseOf(quorum, { divergingEpoch })
  const replicaId = Math.max(request.replicaId, request.replicaState.replicaId)
  if (replicaId >= 0) {
    controller.observers.onFetch(replicaId, position.endOffset, quorum.highWatermark, host.clock.now())
    controller.onBrokerFetch(replicaId, position.endOffset)
  }
  return fetchMetadataLog(host, controller, position.endOffset, request)
}

/** Does not validate the position: the broker in the controller's own process cannot have read another log. */
export async function fetchMetadataLog(
  host: Host,
  controller: Controller,
  offset: number,
  { maxWaitMs, maxBytes }: { readonly maxWaitMs: number; readonly maxBytes: number },
): Promise<FetchResponse> {
  await whenReadable(host, controller, offset, Math.min(maxWaitMs, MAX_FETCH_WAIT_MS))
  if (controller.isStopped) return responseOf(controller.quorum, { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER })
  return read(controller.quorum, offset, Math.min(maxBytes, MAX_LOG_BYTES))
}

function leadershipError({ quorum, isStopped }: Controller, leaderEpoch: number): ErrorCode {
  if (leaderEpoch < quorum.leaderEpoch) return ErrorCode.FENCED_LEADER_EPOCH
  if (leaderEpoch > quorum.leaderEpoch) return ErrorCode.UNKNOWN_LEADER_EPOCH
  return isStopped ? ErrorCode.NOT_LEADER_OR_FOLLOWER : ErrorCode.NONE
}

/** The point at which the fetcher's log diverges; null if it does not, or if that part of the log is deleted. */
function divergence(quorum: Quorum, position: SnapshotId): SnapshotId | null {
  if (position.endOffset <= quorum.logStartOffset) return null
  const end = quorum.endOffsetForEpoch(position.epoch)
  if (end.epoch === position.epoch && end.endOffset >= position.endOffset) return null
  return { epoch: Math.max(end.epoch, 0), endOffset: Math.max(end.endOffset, 0) }
}

function whenReadable(host: Host, controller: Controller, offset: number, maxWaitMs: number): Promise<void> {
  const isDue = () => offset < controller.quorum.highWatermark || controller.isStopped
  if (isDue() || maxWaitMs <= 0) return Promise.resolve()
  return new Promise((resolve) => {
    const finish = () => {
      timer.cancel()
      stopListening()
      resolve()
    }
    const timer = host.timers.after(maxWaitMs, finish)
    const stopListening = controller.onCommit(() => {
      if (isDue()) finish()
    })
  })
}

function read(quorum: Quorum, offset: number, maxBytes: number): FetchResponse | Promise<FetchResponse> {
  const snapshotId = quorum.latestSnapshot
  // For a fetcher that has nothing, a snapshot is less to read even where the log is complete.
  if (snapshotId !== null && (offset < quorum.logStartOffset || offset === 0)) return responseOf(quorum, { snapshotId })
  if (offset >= quorum.highWatermark) return responseOf(quorum, {})
  return new Promise((resolve) => {
    quorum.read(offset, Math.max(maxBytes, 1), (errorCode, slices) => {
      // Copied, because the slices may lie in pooled memory that is reused before the response is sent.
      resolve(responseOf(quorum, { errorCode, records: Buffer.concat(slices) }))
    })
  })
}

function responseOf(quorum: Quorum, fields: Partial<PartitionData>): FetchResponse {
  const partition = {
    partitionIndex: 0,
    errorCode: ErrorCode.NONE,
    highWatermark: quorum.highWatermark,
    lastStableOffset: quorum.highWatermark,
    logStartOffset: quorum.logStartOffset,
    abortedTransactions: null,
    records: [],
    currentLeader: { leaderId: quorum.nodeId, leaderEpoch: quorum.leaderEpoch },
    ...fields,
  }
  const responses = [{ topicId: METADATA_TOPIC_ID, partitions: [partition] }]
  return { throttleTimeMs: 0, errorCode: ErrorCode.NONE, responses }
}

export function fetchSnapshot(
  controller: Controller,
  request: RequestInputOf<'FetchSnapshot'>,
): ResponseInputOf<'FetchSnapshot'> {
  const partition = request.topics[0]?.partitions[0]
  if (partition?.partition !== 0 || request.topics[0]?.name !== METADATA_TOPIC) {
    return { throttleTimeMs: 0, errorCode: ErrorCode.INVALID_REQUEST, topics: [] }
  }
  const { quorum } = controller
  const { snapshotId, position } = partition
  const respond = (errorCode: ErrorCode, size = 0, unalignedRecords: Uint8Array = new Uint8Array(0)) => {
    const currentLeader = { leaderId: quorum.nodeId, leaderEpoch: quorum.leaderEpoch }
    const part = { index: 0, errorCode, snapshotId, size: BigInt(size), position, unalignedRecords, currentLeader }
    return { throttleTimeMs: 0, errorCode: ErrorCode.NONE, topics: [{ name: METADATA_TOPIC, partitions: [part] }] }
  }
  const errorCode = leadershipError(controller, partition.currentLeaderEpoch)
  if (errorCode !== ErrorCode.NONE) return respond(errorCode)
  const bytes = quorum.readSnapshot({ endOffset: Number(snapshotId.endOffset), epoch: snapshotId.epoch })
  if (bytes === null) return respond(ErrorCode.SNAPSHOT_NOT_FOUND)
  const start = Number(position)
  if (start < 0 || start > bytes.length) return respond(ErrorCode.POSITION_OUT_OF_RANGE, bytes.length)
  const length = Math.max(1, Math.min(request.maxBytes ?? MAX_FETCH_BYTES, MAX_FETCH_BYTES))
  return respond(ErrorCode.NONE, bytes.length, bytes.subarray(start, start + length))
}
