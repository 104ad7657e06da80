// Sends messages with de-duplication ids to one partition of a queue, through broker/delivery/deduplication.

import { fingerprintOf, type UniqueOutcome } from '../../broker/api/service-port.ts'
import { ABSENT, catalogKind, put } from '../../broker/coordinator/catalog/entries.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { encodeHeaders } from '../../protocol/records/headers.ts'
import { ID_HEADER } from '../../protocol/records/queue-headers.ts'
import { throttled, unavailable } from '../errors.ts'
import { newUuid } from '../uuid.ts'
import type { QueueContext } from './context.ts'
import { isKafkaMode, type Queue } from './definition.ts'
import { kafkaFailure } from './errors.ts'
import { DEDUPLICATION_ID_HEADER, textHeader } from './message-format.ts'
import type { Prepared, SendOutcome } from './outgoing.ts'
import { settingsOf } from './settings.ts'

/** The cluster has one. It is never replaced, because the stamps in the logs would no longer count. */
const SECRETS = catalogKind<{ readonly format: 1; readonly secret: string }>('deduplication-secret')
const SECRET_KEY = 'secret'

/** The first send with an id creates it. */
export async function deduplicationSecret({ services: { catalog, host } }: QueueContext): Promise<string> {
  for (;;) {
    const entry = catalog.get(SECRETS, SECRET_KEY)
    if (entry !== undefined) return entry.value.secret
    const secret = Buffer.from(host.random.fill(new Uint8Array(16))).toString('hex')
    // After a conflict, this node's view has the secret of the node that was first.
    await catalog.write([put(SECRETS, SECRET_KEY, { format: 1, secret }, ABSENT)])
  }
}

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
  const target = { topicId, index, owner: queue.projectId, secret, windowMs: settingsOf(queue).deduplicationWindowMs }
  const unique = messages.map(({ record: { key, value, headers }, delayMs, deduplicationId, deduplicationScope }) => {
    const kept = headers.filter((header) => header.key !== ID_HEADER)
    if (deduplicationId !== undefined) kept.push(textHeader(DEDUPLICATION_ID_HEADER, deduplicationId))
    const parts = [projectId, deduplicationId ?? newUuid(services.host.random), deduplicationScope ?? '']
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
  if (errorCode === ErrorCode.UNSUPPORTED_VERSION) {
    return unavailable('The messages cannot be stored at present: a node that cannot de-duplicate leads the queue.')
  }
  if (errorCode === ErrorCode.THROTTLING_QUOTA_EXCEEDED && errorMessage !== null) {
    return throttled(`The messages cannot be stored: ${errorMessage}.`)
  }
  // The log gives a reason when it refuses a batch. Any other error may have come after the append.
  const what = errorMessage === null ? 'The messages may not be stored' : 'The messages cannot be stored'
  return kafkaFailure(what, errorCode, errorMessage)
}
