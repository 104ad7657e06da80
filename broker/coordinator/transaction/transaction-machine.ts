// The state machine of one shard of `__transaction_state` as the functions of requests see it: its transactional ids,
// and what they stand on. What the log holds changes by replay alone (transaction-state-machine.ts implements this).

import type { Host } from '../../../host/host.ts'
import type { ShardTimers } from '../runtime/shard.ts'
import type { Outcome, TransactionEnd } from '../runtime/state-machine.ts'
import type { TopicPartitions, Transaction } from './transaction.ts'
import type { TransactionConfig } from './transaction-config.ts'
import type { TransactionRecord } from './transaction-records.ts'

export type TransactionOutcome = Outcome<TransactionRecord>

/** How a transaction ended, for the partitions that it has touched. */
export interface Marker extends TransactionEnd {
  /** The transaction version. From EPOCH_BUMP_VERSION on, the marker's epoch is later than that of the records. */
  readonly transactionVersion: number
}

export interface MachineDependencies {
  readonly host: Host
  readonly config: TransactionConfig
  /** Undefined if no id is available; a new block is then being allocated. */
  takeProducerId(): bigint | undefined
  /**
   * One attempt to write a marker, which appends synchronously. Resolves to the partitions that need a retry, once the
   * others have committed or failed.
   */
  writeMarker(marker: Marker, partitions: TopicPartitions): Promise<TopicPartitions>
}

export interface TransactionMachine {
  readonly dependencies: MachineDependencies
  readonly host: Host
  readonly config: TransactionConfig
  readonly timers: ShardTimers<TransactionRecord>
  /** The keys are not always the ids, so a look-up uses `get`. */
  readonly transactions: ReadonlyMap<string, Transaction>

  get(transactionalId: string): Transaction | undefined

  now(): number

  /** Adds partitions that the record of the open transaction lists already, so the log needs no change. */
  addRecorded(transaction: Transaction, partitions: TopicPartitions): void

  /**
   * Calls `run` once, when no transaction of this id is completing. That is during a replay, so it must not start an
   * event. Returns a function that cancels the wait.
   */
  whenIdle(transactionalId: string, run: () => void): () => void
}
