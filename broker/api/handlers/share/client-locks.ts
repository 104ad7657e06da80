// ReceiveRecords and AcknowledgeRecords, inside MilenaCall: a client locks and acknowledges records without a share
// session, at any broker. HTTP access to an instance sends them in its user's name. They are served only with
// milena.client.leases.enable, and need what a share consumer needs: Read on the group and on the topic.

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { isInternalTopic } from '../../../../protocol/internal-topics.ts'
import type { MilenaCallRequest } from '../../../../protocol/messages/cluster/milena-call.ts'
import {
  AcknowledgeRecords,
  type AcknowledgeRequest,
  type Acquired,
  type LockedRecord,
  type MessageLock,
  OUTCOME,
  plainSettlement,
  ReceiveRecords,
  type ReceiveRequest,
  type Subscription,
} from '../../../delivery/sessionless/calls.ts'
import { refusal } from '../../../network/peers/private-calls.ts'
import { Access } from '../../../security/acl/access.ts'
import type { Services } from '../../services.ts'
import { type HandlerResponse, NOT_THROTTLED, type RequestContext } from '../handler.ts'

const MAX_RECORDS = 100
const MAX_PAYLOAD_SIZE = 2 * 1024 * 1024
/** Half of the response that a node reads from an instance. A compressed batch can hold a value of 128 MiB. */
const MAX_VALUE_SIZE = 16 * 1024 * 1024
const TRUNCATED_VALUE_SIZE = 8 * 1024
const MAX_FIELD_SIZE = 4096
const MIN_LOCK_DURATION_MS = 1000
const MAX_LOCK_DURATION_MS = 300_000
/** Between the clocks of the leader that issued a lock and of this broker. */
const MAX_CLOCK_SKEW_MS = 60_000
const MAX_ID_LENGTH = 249

export const isClientLockCall = ({ callName }: MilenaCallRequest): boolean =>
  callName === ReceiveRecords.name || callName === AcknowledgeRecords.name

/** Throws MalformedRequest for a body that does not decode. */
export function serveClientLockCall(
  services: Services,
  { callName, callVersion, body }: MilenaCallRequest,
  context: RequestContext,
): HandlerResponse<'MilenaCall'> | Promise<HandlerResponse<'MilenaCall'>> {
  if (!services.config.get('milena.client.leases.enable')) return refusal(ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
  if (callVersion !== 0) return { ...refusal(ErrorCode.UNSUPPORTED_VERSION), maxCallVersion: 0 }
  const access = new Access(services, context, callName)
  if (callName === AcknowledgeRecords.name) {
    return acknowledge(services, access, AcknowledgeRecords.request.decode(body, 0)).then((result) => ({
      errorCode: ErrorCode.NONE,
      body: AcknowledgeRecords.response.encodeBytes(result, 0),
    }))
  }
  return receive(services, access, ReceiveRecords.request.decode(body, 0)).then((result) => {
    const encoded = ReceiveRecords.response.encodeBytes(result, 0)
    const throttleTimeMs = services.quotas.fetch?.record(context.quotaClient, encoded.length) ?? NOT_THROTTLED
    return { errorCode: ErrorCode.NONE, body: encoded, throttleTimeMs }
  })
}

async function receive({ sessionless }: Services, access: Access, request: ReceiveRequest): Promise<Acquired> {
  const { groupId, topicId, maxRecords, lockDurationMs } = request
  const isValid =
    maxRecords >= 0 &&
    maxRecords <= MAX_RECORDS &&
    lockDurationMs >= MIN_LOCK_DURATION_MS &&
    lockDurationMs <= MAX_LOCK_DURATION_MS
  const errorCode = isValid ? subscriptionError(access, request) : ErrorCode.INVALID_REQUEST
  if (errorCode !== ErrorCode.NONE || maxRecords === 0) return { errorCode, records: [] }
  const options = { maxRecords, lockDurationMs, maxPayloadSize: MAX_PAYLOAD_SIZE, waitMs: 0 }
  const acquired = await sessionless.receive({ groupId, topicId }, options)
  return { ...acquired, records: acquired.records.map(withinLimits) }
}

/**
 * A record that the client cannot read could never be acknowledged. HTTP access shows neither keys nor headers, so
 * large ones are left out.
 */
function withinLimits(record: LockedRecord): LockedRecord {
  const { key, value, headers } = record
  const isTruncated = value !== null && value.length > MAX_VALUE_SIZE
  return {
    ...record,
    key: key !== null && key.length <= MAX_FIELD_SIZE ? key : null,
    value: isTruncated ? value.subarray(0, TRUNCATED_VALUE_SIZE) : value,
    headers: headers.filter((header) => header.key.length + (header.value?.length ?? 0) <= MAX_FIELD_SIZE),
    encodedHeaders: null,
    isTruncated,
  }
}

async function acknowledge({ sessionless, host }: Services, access: Access, request: AcknowledgeRequest) {
  const { groupId, topicId, entries } = request
  const errorCode = entries.length > MAX_RECORDS ? ErrorCode.INVALID_REQUEST : subscriptionError(access, request)
  if (errorCode !== ErrorCode.NONE) return { errorCode, outcomes: [] }
  const partitionCount = access.image.topics.byId(topicId)!.partitions.length
  const latestExpiryMs = host.clock.now() + MAX_LOCK_DURATION_MS + MAX_CLOCK_SKEW_MS
  // A new leader trusts the locks of its predecessor, so their values must be ones that a leader could have issued.
  const isPlausible = ({ partition, offset, memberId, expiresAtMs }: MessageLock) =>
    partition >= 0 &&
    partition < partitionCount &&
    Number.isSafeInteger(offset) &&
    offset >= 0 &&
    memberId.length <= MAX_ID_LENGTH &&
    expiresAtMs <= latestExpiryMs
  const outcomes = entries
    .map(plainSettlement)
    .map(async (entry) =>
      isPlausible(entry) ? (await sessionless.acknowledge({ groupId, topicId }, [entry]))[0]! : OUTCOME.INVALID,
    )
  return { errorCode, outcomes: await Promise.all(outcomes) }
}

function subscriptionError(access: Access, { groupId, topicId }: Subscription): number {
  if (groupId === '' || groupId.length > MAX_ID_LENGTH) return ErrorCode.INVALID_GROUP_ID
  if (!access.check('read', 'group', groupId)) return ErrorCode.GROUP_AUTHORIZATION_FAILED
  const name = access.image.topics.byId(topicId)?.name
  if (name === undefined) return ErrorCode.UNKNOWN_TOPIC_ID
  if (!access.check('read', 'topic', name)) return ErrorCode.TOPIC_AUTHORIZATION_FAILED
  return isInternalTopic(name) ? ErrorCode.INVALID_TOPIC_EXCEPTION : ErrorCode.NONE
}
