// Validates and applies the acknowledgements of ShareFetch and ShareAcknowledge. A partition is rejected for offsets
// out of order, unknown types, or a number of types that is neither one nor one per offset.

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { GAP, REJECT, RENEW } from '../../../../protocol/share-record-state.ts'
import type { Acknowledgement } from '../../../delivery/share/in-flight/acknowledgement.ts'
import type { SharePartitions } from '../../../delivery/share/share-partitions.ts'
import type { Access } from '../../../security/acl/access.ts'

/** The version of ShareFetch and of ShareAcknowledge from which on a lock can be renewed (KIP-1222). */
export const RENEWAL_SINCE = 2

export interface AskedBatch {
  readonly firstOffset: bigint
  readonly lastOffset: bigint
  readonly acknowledgeTypes: readonly number[]
}

export interface AskedPartition {
  readonly partitionIndex: number
  readonly acknowledgementBatches: readonly AskedBatch[]
}

export interface AskedTopic {
  readonly topicId: string
  readonly partitions: readonly AskedPartition[]
}

export interface AcknowledgedPartition {
  readonly topicId: string
  readonly partitionIndex: number
  readonly errorCode: number
  readonly errorMessage: string | null
}

/** Null if the batches are invalid. */
function checked(batches: readonly AskedBatch[], mayRenew: boolean, isRenewal: boolean): Acknowledgement[] | null {
  let end = -1
  const last = mayRenew ? RENEW : REJECT
  const acknowledgements: Acknowledgement[] = []
  for (const { firstOffset, lastOffset, acknowledgeTypes: types } of batches) {
    const first = Number(firstOffset)
    const count = Number(lastOffset) - first + 1
    if (count < 1 || first < end || types.length === 0) return null
    if (types.length > 1 && types.length !== count) return null
    for (const type of types) {
      if (type < GAP || type > last || (type === RENEW && !isRenewal)) return null
    }
    end = Number(lastOffset)
    acknowledgements.push({ firstOffset: first, lastOffset: end, types })
  }
  return acknowledgements
}

/** `done` is called with each partition's result, now or later, when all are durable or rejected. */
export function acknowledgeAll(
  access: Access,
  shares: SharePartitions,
  member: { readonly groupId: string; readonly memberId: string },
  topics: readonly AskedTopic[],
  options: { readonly mayRenew: boolean; readonly isRenewal: boolean },
  done: (responses: readonly AcknowledgedPartition[]) => void,
): void {
  const responses: AcknowledgedPartition[] = []
  // Starts at one, so that the count cannot reach zero before every partition has been started.
  let open = 1
  const end = () => {
    if (--open === 0) done(responses)
  }
  for (const { topicId, partitions } of topics) {
    const topic = access.image.topics.byId(topicId)
    for (const { partitionIndex, acknowledgementBatches } of partitions) {
      if (acknowledgementBatches.length === 0) continue
      const index = responses.length
      const response = (errorCode: number, errorMessage: string | null = null) => {
        responses[index] = { topicId, partitionIndex, errorCode, errorMessage }
      }
      response(ErrorCode.NONE)
      const acknowledgements = checked(acknowledgementBatches, options.mayRenew, options.isRenewal)
      const share = shares.find(member.groupId, topicId, partitionIndex)
      if (topic === undefined) response(ErrorCode.UNKNOWN_TOPIC_ID)
      else if (acknowledgements === null) response(ErrorCode.INVALID_REQUEST)
      else if (!access.check('read', 'topic', topic.name)) response(ErrorCode.TOPIC_AUTHORIZATION_FAILED)
      else if (share === undefined) response(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
      else {
        open++
        share.acknowledge(member.memberId, acknowledgements, (errorCode, errorMessage) => {
          response(errorCode, errorMessage)
          end()
        })
      }
    }
  }
  end()
}

/** 36 characters: a UUID in its long form is the longest that a client makes. */
export function isMemberId(memberId: string | null): memberId is string {
  return memberId !== null && memberId.length > 0 && memberId.length <= 36
}
