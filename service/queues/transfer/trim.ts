// Deletes the old dead letters of a group that have been forwarded. Their topic has no retention time, because that
// would also delete those that still wait.

import { BROKER } from '../../../broker/api/service-port.ts'
import { earliestTime } from '../../../host/earliest-time.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { GroupIds } from '../access.ts'
import { type QueueNode, topicImage } from '../context.ts'
import { kafkaFailure } from '../errors.ts'
import { shareState } from '../inspect/delivery-state.ts'
import { offsetsAt } from '../offsets.ts'
import { deadLetterRetentionMs } from '../reconcile/resources.ts'
import { HOUR_MS } from '../settings.ts'
import { deadLettersOf } from './forward.ts'

const TIMEOUT_MS = 15_000

/** Resolves to the pause before the next time. */
export async function trimDeadLetters(node: QueueNode, ids: GroupIds): Promise<number | null> {
  const queue = node.store.get(ids.queueId)
  if (queue === undefined) return null
  const limitMs = Math.floor(earliestTime(node.services.host.clock)) - deadLetterRetentionMs(queue)
  if (limitMs < queue.createdAtMs) return HOUR_MS
  const letters = await deadLettersOf(node, ids)
  const name = letters.groupId
  const { startOffset } = await shareState(node, letters, 0)
  const [firstYoung = -1] = await offsetsAt(node, topicImage(node, name), limitMs)
  const offset = BigInt(firstYoung < 0 ? startOffset : Math.min(startOffset, firstYoung))
  if (offset <= 0n) return HOUR_MS
  const request = { topics: [{ name, partitions: [{ partitionIndex: 0, offset }] }], timeoutMs: TIMEOUT_MS }
  const response = await node.localClient.toLeader(BROKER, name, 0, 'DeleteRecords', request)
  const errorCode = response?.topics[0]?.partitions[0]?.errorCode ?? ErrorCode.LEADER_NOT_AVAILABLE
  if (errorCode !== ErrorCode.NONE) throw kafkaFailure('Old dead letters cannot be deleted', errorCode)
  return HOUR_MS
}
