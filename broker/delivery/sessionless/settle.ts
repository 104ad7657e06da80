// Applies acknowledgements at their leader, in the order given. A success confirms its record only if all
// entries before it did. A failure counts as a delivery; a success after it is released without being counted, so
// that one bad record does not take its neighbours to the dead letters.

import { ErrorCode } from '../../../protocol/error-codes.ts'
import { ACCEPT, RELEASE } from '../../../protocol/share-record-state.ts'
import type { Acknowledgement } from '../share/in-flight-records.ts'
import type { SharePartition } from '../share/share-partition.ts'
import { type MessageLock, OUTCOME, type SettleRequest } from './calls.ts'
import type { LeaderContext } from './leader-context.ts'

/** The entries of one member in one partition, which are persisted together. */
interface Change {
  readonly share: SharePartition
  readonly memberId: string
  readonly entries: { readonly at: number; readonly acknowledgement: Acknowledgement }[]
}

export async function settle(context: LeaderContext, request: SettleRequest): Promise<{ outcomes: number[] }> {
  const { entries } = request
  const indexes = [...new Set(entries.map(({ partition }) => partition))]
  const opened = await Promise.all(indexes.map((index) => context.partitions.open(request, index)))
  const outcomes: number[] = []
  const changes = new Map<string, Change>()
  const seen = new Set<string>()
  let { isStopped } = request
  for (const [at, entry] of entries.entries()) {
    const { partition, offset, memberId, isSuccess } = entry
    const share = opened[indexes.indexOf(partition)]!
    const isRepeated = seen.has(`${partition}:${offset}`)
    seen.add(`${partition}:${offset}`)
    if (typeof share === 'number' || share.records === null) outcomes.push(OUTCOME.UNAVAILABLE)
    else if (isRepeated || !holdsLock(context, share, entry)) outcomes.push(OUTCOME.INVALID)
    else if (isSuccess && isStopped) {
      share.records.giveBack(offset)
      outcomes.push(OUTCOME.RELEASED)
    } else {
      const change = changes.get(`${partition}:${memberId}`) ?? { share, memberId, entries: [] }
      changes.set(`${partition}:${memberId}`, change)
      const types = [isSuccess ? ACCEPT : RELEASE]
      change.entries.push({ at, acknowledgement: { firstOffset: offset, lastOffset: offset, types } })
      outcomes.push(isSuccess ? OUTCOME.CONFIRMED : OUTCOME.RELEASED)
    }
    const outcome = outcomes[at]!
    if (at === 0 && request.needsValidFirst && outcome >= OUTCOME.INVALID)
      return { outcomes: entries.map(() => outcome) }
    isStopped ||= outcome !== OUTCOME.CONFIRMED
  }
  const writes = Array.from(changes.values(), (change) => persist(change, outcomes))
  for (const share of opened) if (typeof share !== 'number') share.wake()
  await Promise.all(writes)
  return { outcomes }
}

/** Locks are in memory. A new leader takes over a lock that has not expired, if nobody else has its record. */
function holdsLock({ host }: LeaderContext, share: SharePartition, lock: MessageLock): boolean {
  const { records } = share
  const { memberId, offset } = lock
  if (records === null || lock.stateEpoch !== share.stateEpoch) return false
  const nowMs = host.clock.monotonic()
  share.followLogStart()
  if (records.isHeldBy(memberId, offset, nowMs)) return true
  const lockDurationMs = lock.expiresAtMs - host.clock.now()
  if (lock.leaderEpoch >= share.leaderEpoch || lockDurationMs <= 0 || offset >= share.readableEnd) return false
  // The log has lost the lock's record, and another one has its offset.
  if (share.partition.log.epochForOffset(offset) > lock.leaderEpoch) return false
  return records.claim(offset, { memberId, nowMs, lockDurationMs }) > 0
}

function persist({ share, memberId, entries }: Change, outcomes: number[]): Promise<void> {
  const ascending = entries.map(({ acknowledgement }) => acknowledgement).sort((a, b) => a.firstOffset - b.firstOffset)
  return new Promise((resolve) => {
    share.acknowledge(memberId, ascending, (errorCode) => {
      if (errorCode !== ErrorCode.NONE) for (const { at } of entries) outcomes[at] = OUTCOME.UNAVAILABLE
      resolve()
    })
  })
}
