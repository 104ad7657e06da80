// Sends messages with de-duplication ids or a request id to one partition, through broker/delivery/deduplication.

import { fingerprintOf, type UniqueOutcome } from '../../broker/api/service-port.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { encodeHeaders } from '../../protocol/records/headers.ts'
import { ID_HEADER } from '../../protocol/records/queue-headers.ts'
import { throttled } from '../errors.ts'
import { newUuid } from '../uuid.ts'
import type { QueueContext } from './context.ts'
import { isKafkaMode, type Queue } from './definition.ts'
import { kafkaFailure } from './errors.ts'
import { DEDUPLICATION_ID_HEADER, textHeader } from './message-format.ts'
import type { Prepared, SendOutcome } from './outgoing.ts'
import { settingsOf } from './settings.ts'

export interface UniqueSend {
  readonly queue: Queue
  readonly topicId: string
  readonly secret: string
  /** Ids are scoped by the sender's project, so that one project cannot suppress the messages of another. */
  readonly projectId: string
}

/** A message without an id gets one of its own, so that it keeps its place among the others. */
export async function sendUnique(
  { services }: QueueContext,
  { queue, topicId, secret, projectId }: UniqueSend,
  index: number,
  messages: readonly Prepared[],
): Promise<SendOutcome[]> {
  const window = { windowMs: settingsOf(queue).deduplicationWindowMs, expiredUntilMs: queue.idsExpiredUntilMs ?? 0 }
  const target = { topicId, index, owner: queue.projectId, secret, ...window }
  const unique = messages.map(({ record, delayMs, deduplicationId, deduplicationScope, request }) => {
    const { key, value, headers } = record
    const kept = headers.filter((header) => header.key !== ID_HEADER)
    if (deduplicationId !== undefined) kept.push(textHeader(DEDUPLICATION_ID_HEADER, deduplicationId))
    const parts = [projectId, deduplicationId ?? request?.id ?? newUuid(services.host.random), deduplicationScope ?? '']
    if (deduplicationId === undefined && request !== undefined) parts.push(`place ${request.place} ${request.checksum}`)
    if (queue.purgeCount !== undefined) parts.push(`purge ${queue.purgeCount}`)
    // Here the key chooses the partition, so only messages with one key can be compared.
    if (isKafkaMode(queue.mode) && key !== null) parts.push(Buffer.from(key).toString('base64'))
    const fingerprint = fingerprintOf(target, parts)
    return { fingerprint, isDelayed: delayMs > 0, key, value, encodedHeaders: encodeHeaders(kept) }
  })
  const outcomes = await services.deduplication.sender.send(target, unique)
  return outcomes.map((outcome, at) => {
    if (outcome.errorCode !== ErrorCode.NONE) return { failure: failureOf(outcome) }
    const isDuplicate = outcome.isDuplicate && messages[at]!.deduplicationId !== undefined
    return { failure: null, id: outcome.messageId, partition: index, offset: outcome.offset, isDuplicate }
  })
}

function failureOf({ errorCode, errorMessage }: UniqueOutcome) {
  if (errorCode === ErrorCode.THROTTLING_QUOTA_EXCEEDED && errorMessage !== null) {
    return throttled(`The messages cannot be stored: ${errorMessage}.`)
  }
  // The log gives a reason when it refuses a batch. Any other error may have come after the append.
  const what = errorMessage === null ? 'The messages may not be stored' : 'The messages cannot be stored'
  return kafkaFailure(what, errorCode, errorMessage)
}
