// Timeouts: a transaction that exceeds its producer's timeout is aborted with an epoch that fences the producer, and a
// transactional id unused for transactional.id.expiration.ms is deleted.

import { earliestTime } from '../../../host/earliest-time.ts'
import { keyPart } from '../../../host/memory/text-key.ts'
import { scheduleSweep } from '../runtime/sweep.ts'
import { decision, fence } from './end-transaction.ts'
import type { Transaction } from './transaction.ts'
import type { TransactionMachine, TransactionOutcome } from './transaction-machine.ts'
import type { TransactionRecord } from './transaction-records.ts'

const EXPIRING: ReadonlySet<Transaction['state']> = new Set(['Empty', 'CompleteCommit', 'CompleteAbort'])

/** When a check first found each open transaction, on the monotonic clock; by start time and transactional id. */
type FirstSeen = Map<string, number>

export function scheduleTimeouts(machine: TransactionMachine, seenBefore: FirstSeen = new Map()): void {
  const firstSeen: FirstSeen = new Map()
  scheduleSweep(machine, {
    name: 'transaction timeouts',
    delayMs: machine.config.get('transaction.abort.timed.out.transaction.cleanup.interval.ms'),
    items: machine.transactions,
    check: (transactions) => abortTimedOut(machine, transactions, seenBefore, firstSeen),
    onEnd: () => scheduleTimeouts(machine, firstSeen),
  })
}

/** A start time from a clock that was ahead must not keep a transaction open, and its consumers waiting, for days. */
function abortTimedOut(
  machine: TransactionMachine,
  transactions: Iterable<Transaction>,
  seenBefore: FirstSeen,
  firstSeen: FirstSeen,
): TransactionOutcome {
  const { clock } = machine.host
  const [now, monotonicMs] = [earliestTime(clock), clock.monotonic()]
  const aborted: Transaction[] = []
  for (const transaction of transactions) {
    if (transaction.state !== 'Ongoing') continue
    const key = `${transaction.startTimestamp} ${keyPart(transaction.transactionalId)}`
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
  scheduleSweep(machine, {
    name: 'expiring transactional ids',
    delayMs: machine.config.get('transaction.remove.expired.transaction.cleanup.interval.ms'),
    items: machine.transactions,
    check: (transactions) => expire(machine, transactions),
    onEnd: () => scheduleExpiry(machine),
  })
}

function expire(machine: TransactionMachine, transactions: Iterable<Transaction>): TransactionOutcome {
  const since = earliestTime(machine.host.clock) - machine.config.get('transactional.id.expiration.ms')
  const records: TransactionRecord[] = []
  for (const { transactionalId, state, lastUpdateTimestamp } of transactions) {
    if (EXPIRING.has(state) && lastUpdateTimestamp <= since) records.push({ transactionalId, transaction: null })
  }
  return { records, inPieces: true, refused: () => {} }
}
