// Sends messages with de-duplication ids or a request id to one partition, through broker/delivery/deduplication.

import { fingerprintOf, requestTagOf, type UniqueOutcome } from '../../broker/api/service-port.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { isKafkaMode } from '../../protocol/queue-settings.ts'
import { encodeHeaders } from '../../protocol/records/headers.ts'
import { ID_HEADER, REQUEST_TAG_HEADER } from '../../protocol/records/queue-headers.ts'
import type { ProjectCaller } from '../caller.ts'
import { throttled, unavailable } from '../errors.ts'
import { newUuid } from '../uuid.ts'
import type { QueueContext } from './context.ts'
import type { Queue } from './definition.ts'
import { kafkaFailure } from './errors.ts'
import { DEDUPLICATION_ID_HEADER, textHeader } from './message-format.ts'
import type { Prepared, SendOutcome } from './outgoing.ts'
import type { Placement } from './priorities.ts'
import { settingsOf } from './settings.ts'

export interface UniqueSend {
  readonly queue: Queue
  readonly placement: Placement
  readonly secret: string
  readonly caller: ProjectCaller
}

/**
 * The messages without a de-duplication id form one part of the request for each kind of delay and each priority, and
 * each part takes one id. A request without an id gets a random one, because this node may have to repeat it.
 */
export async function sendUnique(
  { services }: QueueContext,
  { queue, placement, secret, caller }: UniqueSend,
  index: number,
  messages: readonly Prepared[],
): Promise<SendOutcome[]> {
  const { clock, random } = services.host
  const window = { windowMs: settingsOf(queue).deduplicationWindowMs, expiredUntilMs: queue.idsExpiredUntilMs ?? 0 }
  const target = { topicId: placement.topic.id, index, owner: queue.projectId, secret, ...window }
  const { id: requestId, ageMs } = messages[0]!.request ?? { id: newUuid(random), ageMs: 0 }
  const requestedAtMs = clock.now() - (clock.monotonic() - caller.arrivedAtMs) - ageMs
  const purge = queue.purgeCount === undefined ? [] : [`purge ${queue.purgeCount}`]
  // Ids are scoped by the sender's project, so that one project cannot suppress the messages of another.
  const nameOf = (id: string, scope: string, ...more: string[]) => [caller.project.id, id, scope, ...more, ...purge]
  const contents = messages.map(({ request }, at) => `place ${request?.place ?? at} ${request?.checksum ?? 0}`)
  const kinds = messages.map(({ deduplicationId, delayKind, priority }) =>
    deduplicationId === undefined ? delayKind + priority : null,
  )
  const parts = new Map<(typeof kinds)[number], { readonly fingerprint: string; count: number }>()
  for (const [kind, all] of Map.groupBy(contents, (_content, at) => kinds[at] ?? null)) {
    const isPart = kind !== null && all.length > 1
    parts.set(kind, { fingerprint: isPart ? fingerprintOf(target, nameOf(requestId, '', all.join())) : '', count: 0 })
  }
  const requestTag = parts.has(null) ? requestTagOf(target, nameOf(requestId, '', contents.join())) : 0
  const unique = messages.map(({ record, delayMs, priority, deduplicationId: id, deduplicationScope = '' }, at) => {
    const { key, value, headers } = record
    const kept = headers.filter((header) => header.key !== ID_HEADER)
    if (id !== undefined)
      kept.push(textHeader(DEDUPLICATION_ID_HEADER, id), textHeader(REQUEST_TAG_HEADER, `${requestTag}`))
    const name =
      id === undefined ? nameOf(requestId, deduplicationScope, contents[at]!) : nameOf(id, deduplicationScope)
    // Here the key chooses the partition, so only messages with one key can be compared.
    if (isKafkaMode(queue.mode) && key !== null) name.push(Buffer.from(key).toString('base64'))
    const part = parts.get(kinds[at] ?? null)!
    return {
      fingerprint: fingerprintOf(target, name),
      isDelayed: delayMs > 0,
      key,
      value,
      encodedHeaders: encodeHeaders(kept),
      part: part.fingerprint,
      place: part.count++,
      requestTag: id === undefined ? 0 : requestTag,
      requestedAtMs,
      partition: priority === 'normal' ? -1 : placement.beside(index, priority),
    }
  })
  const outcomes = await services.deduplication.sender.send(target, unique)
  return outcomes.map((outcome, at) => {
    if (outcome.errorCode !== ErrorCode.NONE) return { failure: failureOf(outcome) }
    const isDuplicate = outcome.isDuplicate && messages[at]!.deduplicationId !== undefined
    return { failure: null, id: outcome.messageId, offset: outcome.offset, isDuplicate }
  })
}

function failureOf({ errorCode, errorMessage }: UniqueOutcome) {
  if (errorCode === ErrorCode.THROTTLING_QUOTA_EXCEEDED && errorMessage !== null) {
    return throttled(`The messages cannot be stored: ${errorMessage}.`)
  }
  if (errorCode === ErrorCode.INVALID_TIMESTAMP) return unavailable(`This attempt has stored nothing: ${errorMessage}.`)
  // The log gives a reason when it refuses a batch. Any other error may have come after the append.
  const what = errorMessage === null ? 'The messages may not be stored' : 'The messages cannot be stored'
  return kafkaFailure(what, errorCode, errorMessage)
}
