// The target's side of a move. The records were validated when they were produced, so they are not validated again: a
// config that has changed since must not hold them back.
//
// A forwarder has one batch open at a time, so the log has the batch exactly if it has its first sequence or a later
// one. A log forgets a producer when its state expires, and when a restore or a new disk leaves its batches in the
// tier. So a batch may lie only in the MAX_SPAN offsets from its intent's `targetOffset`, and those are searched before
// a batch of an unknown producer is appended. If they are used up or deleted, the forwarder has to store another
// intent, which a fenced one cannot do.

import { ErrorCode } from '../../../protocol/error-codes.ts'
import { batchBaseSequence, batchProducerId, viewOf } from '../../../protocol/records/batch.ts'
import type { Partition } from '../../replication/partition.ts'
import { SEARCH_ENDED } from '../copy/calls.ts'
import { failedSearch, MAX_SPAN, type Sought, search, searched, whenCommitted } from '../copy/target.ts'
import { AppendMoved, INTENT_LAPSED, ReadTargetEnd } from './calls.ts'
import type { DelayParts } from './parts.ts'

const MAX_READS_PER_CALL = 4
const NOT_LEADER = ErrorCode.NOT_LEADER_OR_FOLLOWER

export function serveAppends(parts: DelayParts): void {
  const { calls, replicas } = parts
  /** A producer has one call at a time, so that its batch is not appended behind a search. */
  const busyIds = new Set<bigint>()

  calls.serve(ReadTargetEnd, ({ topicId, index }) => {
    const partition = replicas.partitionById(topicId, index)
    if (!partition?.isLeader) return { errorCode: NOT_LEADER, offset: -1 }
    return { errorCode: ErrorCode.NONE, offset: Math.max(partition.log.earliestOffset, partition.committedOffset) }
  })

  calls.serve(AppendMoved, async ({ topicId, index, batch, targetOffset, from }) => {
    const partition = replicas.partitionById(topicId, index)
    if (!partition?.isLeader) return searched(NOT_LEADER)
    const view = viewOf(batch)
    const sought = { producerId: batchProducerId(view, 0), sequence: batchBaseSequence(view, 0), offset: targetOffset }
    if (busyIds.has(sought.producerId)) return searched(ErrorCode.REQUEST_TIMED_OUT)
    busyIds.add(sought.producerId)
    // The log keeps the bytes and writes into them, and the caller may send them again.
    return await appendOnce(parts, partition, new Uint8Array(batch), sought, from)
      .catch(failedSearch)
      .finally(() => busyIds.delete(sought.producerId))
  })
}

async function appendOnce({ host }: DelayParts, partition: Partition, batch: Uint8Array, sought: Sought, from: number) {
  const { leaderEpoch } = partition
  const end = partition.log.logEndOffset
  // A failed write takes back what is not committed, and must not do so behind the search.
  if (from < end && !knows(partition, sought)) {
    partition.requestSync()
    const errorCode = await whenCommitted(host, partition, end)
    if (errorCode !== ErrorCode.NONE) return searched(errorCode)
  }
  let found = searched(ErrorCode.NONE, false, from)
  for (let left = MAX_READS_PER_CALL; left > 0 && found.next !== SEARCH_ENDED; left--) {
    found = await search(partition, sought, found.next, end)
    if (found.errorCode !== ErrorCode.NONE) return found
  }
  if (!partition.isLeader || partition.leaderEpoch !== leaderEpoch) return searched(NOT_LEADER)
  const isAbsent = found.next === SEARCH_ENDED && !found.isStored
  const hasLapsed = isAbsent && isLapsed(partition, sought)
  if (isAbsent && !hasLapsed) {
    const { errorCode } = partition.appendAsLeader(batch, 'coordinator')
    if (errorCode !== ErrorCode.NONE) return searched(errorCode)
  } else partition.requestSync()
  // Each response must hold for a later leader too.
  const errorCode = await whenCommitted(host, partition, partition.log.logEndOffset)
  return { ...found, errorCode: errorCode || (hasLapsed ? INTENT_LAPSED : ErrorCode.NONE) }
}

const knows = ({ log }: Partition, { producerId }: Sought): boolean =>
  log.producers.state.find(producerId) !== undefined

function isLapsed(partition: Partition, sought: Sought): boolean {
  const { earliestOffset, logEndOffset } = partition.log
  const { offset } = sought
  if (logEndOffset < offset || logEndOffset >= offset + MAX_SPAN) return true
  return offset < earliestOffset && !knows(partition, sought)
}
