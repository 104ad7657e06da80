// The state machine of one shard of `__transaction_state`: its transactional ids, and how records change them. What
// requests do lies in init-producer-id.ts, add-partitions.ts and end-transaction.ts; what happens by itself, in
// completion.ts (markers) and expiry.ts (timeouts, ids that nobody uses).

import type { Host } from '../../../host/host.ts'
import { textKey } from '../../../host/memory/text-key.ts'
import type { ShardTimers } from '../runtime/shard.ts'
import { NOTHING, type StateMachine } from '../runtime/state-machine.ts'
import { writeMarkers } from './completion.ts'
import { scheduleExpiry, scheduleTimeouts } from './expiry.ts'
import {
  idSize,
  isDeciding,
  partitionsSize,
  type TopicPartitions,
  type Transaction,
  withPartitions,
} from './transaction.ts'
import type { TransactionConfig } from './transaction-config.ts'
import type { MachineDependencies, TransactionMachine, TransactionOutcome } from './transaction-machine.ts'
import type { TransactionRecord } from './transaction-records.ts'
import { noteReplayed } from './transaction-rules.ts'

/** A key is a second copy of its id after a load, so a long id has a digest for a key. */
const MAX_KEY_LENGTH = 256

/** Keeps the text of a long id outside the heap, so that a broker can load more of them than its heap would hold. */
function packed({ transactionalId, ...rest }: Transaction): Transaction {
  const bytes = new TextEncoder().encode(transactionalId)
  return {
    ...rest,
    get transactionalId() {
      return Buffer.from(bytes.buffer).toString()
    },
  }
}

const sizeOf = (one: Transaction | null | undefined): number =>
  one ? idSize(one.transactionalId) + partitionsSize(one.partitions) + partitionsSize(one.reserved) : 0

export class TransactionStateMachine implements TransactionMachine, StateMachine<TransactionRecord> {
  readonly dependencies: MachineDependencies
  readonly timers: ShardTimers<TransactionRecord>
  readonly transactions = new Map<string, Transaction>()
  /** What `transactions` takes in the heap, in bytes. */
  heapSize = 0
  /** Batches that wait for the transaction before their own to be complete, by transactional id. */
  readonly #idleWaiters = new Map<string, Set<() => void>>()

  constructor(dependencies: MachineDependencies, timers: ShardTimers<TransactionRecord>) {
    this.dependencies = dependencies
    this.timers = timers
  }

  get host(): Host {
    return this.dependencies.host
  }

  get config(): TransactionConfig {
    return this.dependencies.config
  }

  now(): number {
    return this.host.clock.now()
  }

  replay({ transactionalId, transaction }: TransactionRecord, offset: number): void {
    this.host.verify?.((inspection) => noteReplayed(inspection, transaction, offset))
    this.#set(transactionalId, transaction)
    if (transaction === null || !isDeciding(transaction)) this.#notifyIdle(transactionalId)
  }

  /** Nobody writes to this log in transactions. */
  replayMarker(): void {}

  onLoaded(): TransactionOutcome[] {
    scheduleTimeouts(this)
    scheduleExpiry(this)
    // These transactions are decided, but may lack markers. The loaded log's tail, and a decision in it, may not be
    // committed yet, and markers must wait until it is.
    const decided = [...this.transactions.values()].filter(isDeciding)
    const carryOut = (): void => {
      for (const transaction of decided) writeMarkers(this, transaction, transaction.partitions)
    }
    return [{ ...NOTHING, committed: carryOut }]
  }

  addRecorded(transaction: Transaction, added: TopicPartitions): void {
    const partitions = withPartitions(transaction.partitions, added)
    this.#set(transaction.transactionalId, { ...transaction, partitions })
  }

  #set(transactionalId: string, transaction: Transaction | null): void {
    const key = textKey(transactionalId, MAX_KEY_LENGTH)
    this.heapSize += sizeOf(transaction) - sizeOf(this.transactions.get(key))
    if (transaction === null) this.transactions.delete(key)
    // While markers are written, the object must stay the one that was decided.
    else
      this.transactions.set(key, key === transactionalId || isDeciding(transaction) ? transaction : packed(transaction))
  }

  get(transactionalId: string): Transaction | undefined {
    return this.transactions.get(textKey(transactionalId, MAX_KEY_LENGTH))
  }

  whenIdle(transactionalId: string, run: () => void): () => void {
    const waiters = this.#idleWaiters.get(transactionalId) ?? new Set()
    this.#idleWaiters.set(transactionalId, waiters.add(run))
    return () => {
      waiters.delete(run)
      if (waiters.size === 0 && this.#idleWaiters.get(transactionalId) === waiters) {
        this.#idleWaiters.delete(transactionalId)
      }
    }
  }

  #notifyIdle(transactionalId: string): void {
    const waiters = this.#idleWaiters.get(transactionalId)
    if (waiters === undefined) return
    this.#idleWaiters.delete(transactionalId)
    for (const run of waiters) run()
  }
}
