// Timeouts: a transaction that exceeds its producer's timeout is aborted with an epoch that fences the producer, and a
// transactional id unused for transactional.id.expiration.ms is deleted.

import { earliestTime } from '../../../host/earliest-time.ts'
import { decision, fence } from './end-transaction.ts'
import type { Transaction } from './transaction.ts'
import type { TransactionMachine, TransactionOutcome } from './transaction-machine.ts'
import type { TransactionRecord } from './transaction-records.ts'

const TIMEOUTS_TIMER = 'timeouts'
const EXPIRY_TIMER = 'expiry'
const EXPIRING: ReadonlySet<Transaction['state']> = new Set(['Empty', 'CompleteCommit', 'CompleteAbort'])

/** When a check first found each open transaction, on the monotonic clock; by start time and transactional id. */
type FirstSeen = Map<string, number>

export function scheduleTimeouts(machine: TransactionMachine, firstSeen: FirstSeen = new Map()): void {
  machine.timers.schedule(TIMEOUTS_TIMER, machine.config.abortTimedOutIntervalMs, () => {
    scheduleTimeouts(machine, firstSeen)
    return abortTimedOut(machine, firstSeen)
  })
}

/** A start time from a clock that was ahead must not keep a transaction open, and its consumers waiting, for days. */
function abortTimedOut(machine: TransactionMachine, firstSeen: FirstSeen): TransactionOutcome {
  const { clock } = machine.host
  const [now, monotonicMs] = [earliestTime(clock), clock.monotonic()]
  const seenBefore = new Map(firstSeen)
  firstSeen.clear()
  const aborted: Transaction[] = []
  for (const transaction of machine.transactions.values()) {
    if (transaction.state !== 'Ongoing') continue
    const key = `${transaction.startTimestamp} ${transaction.transactionalId}`
    const seenMs = seenBefore.get(key) ?? monotonicMs
    firstSeen.set(key, seenMs)
    if (Math.max(now - transaction.startTimestamp, monotonicMs - seenMs) <= transaction.timeoutMs) continue
    const fenced = fence(machine, transaction)
    if (fenced === undefined) continue
    aborted.push(fenced)
    machine.host.logger.info('transaction: aborted because it exceeded its timeout', {
      transactionalId: transaction.transactionalId,
      timeoutMs: transaction.timeoutMs,
    })
  }
  // If the append is rejected, the next check finds the same transactions again.
  return { ...decision(machine, ...aborted), refused: () => {} }
}

export function scheduleExpiry(machine: TransactionMachine): void {
  machine.timers.schedule(EXPIRY_TIMER, machine.config.removeExpiredIntervalMs, () => {
    scheduleExpiry(machine)
    return expire(machine)
  })
}

function expire(machine: TransactionMachine): TransactionOutcome {
  const since = earliestTime(machine.host.clock) - machine.config.idExpirationMs
  const records: TransactionRecord[] = []
  for (const { transactionalId, state, lastUpdateTimestamp } of machine.transactions.values()) {
    if (EXPIRING.has(state) && lastUpdateTimestamp <= since) records.push({ transactionalId, transaction: null })
  }
  return { records, inPieces: true, refused: () => {} }
}
