// Handles TxnOffsetCommit, whose offsets take effect when the producer's transaction commits. It is checked like
// OffsetCommit, except that the producer need not name a member, which none did before KIP-447. Source:
// OffsetMetadataManager.commitTransactionalOffset of Apache Kafka.

import type { RequestOf, ResponseInputOf } from '../../../../protocol/apis.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import type { CreatingClient } from '../../../network/clients/creators.ts'
import { ADDS_STATE } from '../../runtime/coordinator-runtime.ts'
import type { TransactionEnd } from '../../runtime/state-machine.ts'
import type { GroupShards } from '../model/group-shards.ts'
import { type CommitResponse, commitError, commitOffsets } from './offset-commit.ts'
import { assembleCommit, splitCommit } from './offset-commit-topics.ts'

/** TxnOffsetCommit has topic ids from v6. The shared code takes the equivalent version of OffsetCommit, 9 or 10. */
const TOPIC_IDS_SINCE = 6
const BY_NAME = 9
const BY_ID = 10

type Request = RequestOf<'TxnOffsetCommit'>

/**
 * `admit` verifies the transaction with its coordinator before anything is committed. `isOpen` checks that the
 * verification still holds. Both return an error code.
 */
export async function commitTransactionalOffsets(
  groups: GroupShards,
  request: Request,
  apiVersion: number,
  admit: () => Promise<number>,
  isOpen: () => number,
  client?: CreatingClient,
): Promise<Pick<ResponseInputOf<'TxnOffsetCommit'>, 'topics'>> {
  const split = splitCommit(request.topics, groups.topics, apiVersion >= TOPIC_IDS_SINCE ? BY_ID : BY_NAME)
  const { groupId, generationIdOrMemberEpoch, memberId, groupInstanceId, producerId, producerEpoch } = request
  const commit = {
    groupId,
    generationId: generationIdOrMemberEpoch,
    memberId,
    groupInstanceId,
    retentionTimeMs: -1n,
    topics: split.known,
    apiVersion: apiVersion >= TOPIC_IDS_SINCE ? BY_ID : BY_NAME,
    producer: { producerId, producerEpoch },
  }
  const respondWith = (codes: CommitResponse) => ({ topics: assembleCommit(request.topics, split, codes) })
  const refuse = (errorCode: number) => commitError(split.known, errorCode)
  if (split.known.length === 0) return respondWith([])
  const refusal = await admit()
  if (refusal !== ErrorCode.NONE) return respondWith(refuse(refusal))
  const codes = await groups.run<CommitResponse>(
    groupId,
    (machine, reply) => {
      const errorCode = isOpen()
      if (errorCode === ErrorCode.NONE) return commitOffsets(machine, commit, reply)
      reply.send(refuse(errorCode))
      return { records: [], refused: () => {} }
    },
    refuse,
    { ...ADDS_STATE, client, commits: split.known, isTransactional: true },
  )
  return respondWith(apiVersion >= TOPIC_IDS_SINCE ? codes : codes.map((partitions) => partitions.map(wording)))
}

/** Clients of TxnOffsetCommit before v6 do not know STALE_MEMBER_EPOCH. */
function wording(errorCode: number): number {
  return errorCode === ErrorCode.STALE_MEMBER_EPOCH ? ErrorCode.ILLEGAL_GENERATION : errorCode
}

/** Writes a transaction's marker to a partition of `__consumer_offsets`. The append happens before this returns. */
export function endGroupTransaction(groups: GroupShards, partition: number, end: TransactionEnd): Promise<number> {
  return groups.runOn<number>(
    partition,
    (_machine, reply) => ({
      records: [],
      marker: end,
      applied: () => reply.send(ErrorCode.NONE),
      refused: (errorCode) => reply.send(errorCode),
    }),
    (errorCode) => errorCode,
  )
}
