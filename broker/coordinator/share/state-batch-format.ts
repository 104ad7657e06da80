// State batches in requests and in `__share_group_state`. A batch's Attempt travels in a tagged field, which Kafka
// skips:
//
//   version, 1 byte │ the fields of AttemptValue
//
// A field of another version is ignored, as Kafka ignores it.

import { MalformedRequest } from '../../../protocol/errors.ts'
import type { UnknownTaggedField } from '../../../protocol/field.ts'
import { float64, header, int8, int32, string, versions } from '../../../protocol/schema.ts'
import { type Attempt, isStoredEnding, type StateBatch } from '../../../protocol/share-record-state.ts'

/** Far above the tags that Kafka assigns. */
const ATTEMPT_TAG = 10_000
const VERSION = 0

const AttemptValue = header('AttemptValue', versions(VERSION, VERSION, { flexible: 0 }), {
  version: int8(),
  revision: int32(),
  holderId: string(),
  untilMs: float64(),
  firstDeliveredAtMs: float64(),
  reason: string(),
  ticket: string({ tag: 0 }),
  ending: string({ tag: 1 }),
})

interface WireBatch {
  readonly firstOffset: bigint | number
  readonly lastOffset: bigint | number
  readonly deliveryState: number
  readonly deliveryCount: number
  readonly unknownTaggedFields?: readonly UnknownTaggedField[]
}

export function toBatch(wire: WireBatch): StateBatch {
  const { deliveryState, deliveryCount } = wire
  const batch = {
    firstOffset: Number(wire.firstOffset),
    lastOffset: Number(wire.lastOffset),
    deliveryState,
    deliveryCount,
  }
  const attempt = decodeAttempt(wire.unknownTaggedFields?.find(({ tag }) => tag === ATTEMPT_TAG)?.bytes)
  return attempt === null ? batch : { ...batch, attempt }
}

export function fromBatch({ firstOffset, lastOffset, deliveryState, deliveryCount, attempt }: StateBatch) {
  const wire = { firstOffset: BigInt(firstOffset), lastOffset: BigInt(lastOffset), deliveryState, deliveryCount }
  if (attempt === undefined) return wire
  const bytes = AttemptValue.encodeBytes({ version: VERSION, ...attempt }, VERSION)
  return { ...wire, unknownTaggedFields: [{ tag: ATTEMPT_TAG, bytes }] }
}

/** No less than the encoded size of the batch. A UTF-16 code unit takes at most three bytes. */
export function maxEncodedSize({ attempt }: StateBatch): number {
  if (attempt === undefined) return 20
  const tagsSize = (attempt.ticket ? 4 + attempt.ticket.length : 0) + (attempt.ending ? 4 + attempt.ending.length : 0)
  return 56 + tagsSize + 3 * (attempt.holderId.length + attempt.reason.length)
}

/** Null also for a field that cannot be read, because the batch is valid without it. */
function decodeAttempt(bytes: Uint8Array | undefined): Attempt | null {
  if (bytes?.[0] !== VERSION) return null
  try {
    const { revision, holderId, untilMs, firstDeliveredAtMs, reason, ticket, ending } = AttemptValue.decode(
      bytes,
      VERSION,
    )
    if (!Number.isSafeInteger(untilMs)) return null
    const attempt = { revision, holderId, untilMs, firstDeliveredAtMs, reason, ...(ticket && { ticket }) }
    return isStoredEnding(ending) ? { ...attempt, ending } : attempt
  } catch (error) {
    if (error instanceof MalformedRequest) return null
    throw error
  }
}
