// Assertions for the simulation (Host.verify) on the order in which a transaction ends:
//
//   the decision is committed ──▶ markers are sent ──▶ each is committed ──▶ the transaction is complete
//
// docs/internals/safety-rules.md lists all such rules.

import type { Inspection } from '../../../host/inspection.ts'
import type { Partition } from '../../replication/partition.ts'
import type { Transaction } from './transaction.ts'
import type { Marker, TransactionMachine } from './transaction-machine.ts'

/** Each step of a transaction is a new object, and each attempt has its own marker. */
class Ledger {
  readonly recordOffsets = new WeakMap<Transaction, number>()
  readonly decisions = new WeakMap<Marker, Transaction>()
  /** The partitions that need the marker no more. There is no entry if a test stands in for the MarkerSender. */
  readonly endedPartitions = new WeakMap<Transaction, Set<string>>()
}

export function noteReplayed(inspection: Inspection, transaction: Transaction | null, offset: number): void {
  if (transaction !== null) inspection.shared(Ledger).recordOffsets.set(transaction, offset)
}

export function verifyDecided(
  inspection: Inspection,
  machine: TransactionMachine,
  decided: Transaction,
  marker: Marker,
) {
  const { recordOffsets, decisions } = inspection.shared(Ledger)
  decisions.set(marker, decided)
  const offset = recordOffsets.get(decided)
  if (offset !== undefined && machine.timers.isCommitted(offset)) return
  throw new Error(`assertion: ${decided.transactionalId} sends markers before its ${decided.state} is committed`)
}

/** The leader is about to confirm the marker at `offset`. */
export function verifyMarkerCommitted({ topic, index, committedOffset }: Partition, offset: number): void {
  if (offset < committedOffset) return
  throw new Error(`assertion: ${topic}-${index} confirms the marker at ${offset}, and has committed ${committedOffset}`)
}

export function noteResponse(inspection: Inspection, marker: Marker, partition: string, hasEnded: boolean): void {
  const { decisions, endedPartitions } = inspection.shared(Ledger)
  const decided = decisions.get(marker)
  if (decided === undefined) return
  const ended = endedPartitions.get(decided) ?? new Set()
  endedPartitions.set(decided, hasEnded ? ended.add(partition) : ended)
}

export function verifyEnded(inspection: Inspection, decided: Transaction): void {
  const ended = inspection.shared(Ledger).endedPartitions.get(decided)
  const all = [...decided.partitions].flatMap(([topic, indexes]) => Array.from(indexes, (index) => `${topic}-${index}`))
  const open = all.filter((partition) => ended?.has(partition) === false)
  if (open.length > 0) throw new Error(`assertion: ${decided.transactionalId} completes without its marker in ${open}`)
}
