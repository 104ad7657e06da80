// De-duplication in the logs that another partition decides for. The leader of a normal partition also decides on the
// messages of its inlet and of the other priorities, and those logs may be led elsewhere. That leader opens a session,
// reads the log's signed ids, and appends only within the session. Opening a session ends the one before, so no append
// that was decided earlier can arrive after that read.
//
// Only the deciding leader in this broker's metadata can open a session. A later leader of the log has later metadata,
// so a deposed deciding leader cannot open one there either.

import { ErrorCode } from '../../../protocol/error-codes.ts'
import { normalPartitionOf } from '../../../protocol/priorities.ts'
import { delayTargetOf } from '../../metadata/derived-topics.ts'
import type { Partition } from '../../replication/partition.ts'
import { AppendInSession, type LogSession, OpenSession, ReadSessionIds } from './calls.ts'
import type { DeduplicationParts } from './parts.ts'
import { append, ledPartition, readSignedIds, recentRange, unreadable, whenCommitted } from './signed-id-log.ts'

const NOT_LEADER = ErrorCode.NOT_LEADER_OR_FOLLOWER

export function serveLogSessions(parts: DeduplicationParts): void {
  const { calls, config, metadata } = parts
  const sessions = new WeakMap<Partition, { readonly sessionId: string; readonly leaderEpoch: number }>()

  /** null if the session has ended. */
  const partitionOf = ({ topicId, index, sessionId }: LogSession): Partition | null => {
    const partition = ledPartition(parts, topicId, index)
    const session = partition && sessions.get(partition)
    return session?.sessionId === sessionId && session.leaderEpoch === partition?.leaderEpoch ? partition : null
  }

  calls.serve(OpenSession, async ({ topicId, index, sessionId, targetLeaderEpoch, sinceMs }) => {
    const refusal = (errorCode: number) => ({ errorCode, from: 0, end: 0 })
    const { configs, topics } = metadata.image
    const partition = ledPartition(parts, topicId, index)
    if (partition === null) return refusal(NOT_LEADER)
    const topic = delayTargetOf(configs, partition.topic) ?? partition.topic
    const deciding = topics.partition(topic, normalPartitionOf(config.logConfigFor(topic), index))
    if (deciding?.leaderEpoch !== targetLeaderEpoch) return refusal(NOT_LEADER)
    sessions.set(partition, { sessionId, leaderEpoch: partition.leaderEpoch })
    return await recentRange(parts, partition, sinceMs).catch((error) => refusal(unreadable(parts, partition, error)))
  })

  calls.serve(ReadSessionIds, async (request) => {
    const refusal = (errorCode: number) => ({ errorCode, next: 0, signedIds: [] })
    const partition = partitionOf(request)
    if (partition === null) return refusal(NOT_LEADER)
    try {
      const read = await readSignedIds(parts, partition, request.from, request.end)
      return partitionOf(request) === null ? refusal(NOT_LEADER) : { errorCode: ErrorCode.NONE, ...read }
    } catch (error) {
      return refusal(unreadable(parts, partition, error))
    }
  })

  calls.serve(AppendInSession, async (request) => {
    const partition = partitionOf(request)
    if (partition === null) return { errorCode: NOT_LEADER, errorMessage: null, isRefused: true, baseOffset: -1 }
    // The log keeps the bytes, and those of a request are reused.
    const { errorCode, errorMessage, baseOffset, lastOffset } = append(parts, partition, new Uint8Array(request.batch))
    if (errorCode !== ErrorCode.NONE) return { errorCode, errorMessage, isRefused: true, baseOffset: -1 }
    const committed = await whenCommitted(parts, partition, lastOffset + 1)
    return { errorCode: committed, errorMessage: null, isRefused: false, baseOffset }
  })
}
