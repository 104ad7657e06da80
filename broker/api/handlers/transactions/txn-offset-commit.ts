// TxnOffsetCommit (28), v0–6. KIP-98, KIP-447 (who commits as a member, v3), KIP-890 (v4: TRANSACTION_ABORTABLE; v5:
// the offsets' partition is added by it), topic ids (v6).

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { GROUP_TOPIC } from '../../../../protocol/internal-topics.ts'
import type { TxnOffsetCommitRequest } from '../../../../protocol/messages/transactions/txn-offset-commit.ts'
import { commitTransactionalOffsets } from '../../../coordinator/group/offsets/transactional-commit.ts'
import { coordinatorErrorOf } from '../../../coordinator/runtime/coordinator-errors.ts'
import { endedError, type Verification, type VerificationMode } from '../../../coordinator/transaction/verifier.ts'
import type { Services } from '../../services.ts'
import { handler } from '../handler.ts'

const LOADING_SINCE = 2
const ABORTABLE_SINCE = 4
const ADDS_SINCE = 5

export const txnOffsetCommit = handler('TxnOffsetCommit', async (services, request, context) => {
  const { apiVersion } = context
  const { admit, isOpen } = verification(services, request, apiVersion)
  const response = await commitTransactionalOffsets(services.groups, request, apiVersion, admit, isOpen, context)
  if (apiVersion >= LOADING_SINCE) return response
  return {
    topics: response.topics.map((topic) => ({
      ...topic,
      partitions: topic.partitions.map((partition) =>
        partition.errorCode === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
          ? { ...partition, errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE }
          : partition,
      ),
    })),
  }
})

/** Asks the transaction's coordinator, unless the partition of the group has an open transaction of the producer. */
function verification({ groups, replicas, verifier }: Services, request: TxnOffsetCommitRequest, apiVersion: number) {
  const { groupId, transactionalId, producerId, producerEpoch } = request
  const participant = { transactionalId, producerId, producerEpoch }
  const mode = modeOf(apiVersion)
  const index = groups.partitionOf(groupId)
  const partition = index === undefined ? undefined : replicas.partition(GROUP_TOPIC, index)
  const isNeeded = (): boolean => partition !== undefined && verifier.isNeeded(partition, participant, mode)
  let verified: Verification | null = null
  return {
    admit: async (): Promise<number> => {
      if (groupId === '') return ErrorCode.INVALID_GROUP_ID
      if (index === undefined) return ErrorCode.COORDINATOR_NOT_AVAILABLE
      if (!partition?.isLeader) return ErrorCode.NOT_COORDINATOR
      if (!isNeeded()) return ErrorCode.NONE
      verified = await verifier.verify(participant, [partition], mode)
      return coordinatorError(verified(partition))
    },
    // Looked at again in the turn of the append: a transaction that was open may have ended since.
    isOpen: (): number => {
      if (partition === undefined || !isNeeded()) return ErrorCode.NONE
      return verified === null ? endedError(partition, participant) : coordinatorError(verified(partition))
    },
  }
}

/** To a client, NOT_COORDINATOR is about the group's coordinator, which is this broker. */
function coordinatorError(errorCode: number): number {
  return errorCode === ErrorCode.NOT_COORDINATOR ? ErrorCode.COORDINATOR_NOT_AVAILABLE : coordinatorErrorOf(errorCode)
}

function modeOf(apiVersion: number): VerificationMode {
  if (apiVersion >= ADDS_SINCE) return 'add'
  return apiVersion >= ABORTABLE_SINCE ? 'verify-abortable' : 'verify'
}
