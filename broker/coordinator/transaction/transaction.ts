// What a coordinator knows of one transactional id, and the states that it goes through (Kafka: TransactionMetadata,
// TransactionState; KIP-98, KIP-360, KIP-890).
//
//            InitProducerId              AddPartitions            EndTxn               markers written
//   nothing ───────────────▶ Empty ───────────────────▶ Ongoing ─────────▶ PrepareCommit ─────────▶ CompleteCommit
//                              ▲                          │ ▲  ╲ abort, timeout, a new InitProducerId    │
//                              │                          │ │   ╲▶ PrepareAbort ───────────▶ CompleteAbort
//                              └── InitProducerId ────────┼─┴──────── AddPartitions ────────────────┘
//
// Once Prepare is committed the decision stands: what follows is carried out again and again until it is done, also by
// the coordinators after this one. Under transaction version 2 the epoch rises with every decision, so that nothing
// that was sent in one transaction is taken for a part of the next (KAFKA-17754); an epoch that cannot rise any more
// gives way to the first of a new producer id. PrepareEpochFence and Dead are Kafka's names for states between two
// steps, which here are one.

import { textSize } from '../../../host/memory/heap-size.ts'

/** By their ids in the log. */
export const TRANSACTION_STATES = [
  'Empty',
  'Ongoing',
  'PrepareCommit',
  'PrepareAbort',
  'CompleteCommit',
  'CompleteAbort',
  'Dead',
  'PrepareEpochFence',
] as const
export type TransactionState = (typeof TRANSACTION_STATES)[number]

/** Partitions by topic. Immutable: a change replaces the map. */
export type TopicPartitions = ReadonlyMap<string, ReadonlySet<number>>

export interface Transaction {
  readonly transactionalId: string
  readonly producerId: bigint
  /** The producer id before the last step, which a retry may still carry. -1n: none. */
  readonly previousProducerId: bigint
  /** The id that replaces one with exhausted epochs once the transaction is complete. -1n: none. */
  readonly nextProducerId: bigint
  readonly producerEpoch: number
  /** The previous epoch, while its holder may retry the request that bumped it; -1: none. Not persisted. */
  readonly lastProducerEpoch: number
  readonly timeoutMs: number
  readonly state: TransactionState
  readonly partitions: TopicPartitions
  /**
   * The partitions of `__consumer_offsets` in the last transaction, if it was committed. Ongoing records list them in
   * advance, so that adding them again needs no write. A coordinator that loads such a record takes them for added, and
   * at worst sends a marker that ends nothing.
   */
  readonly reserved: TopicPartitions
  /** -1: there is none. */
  readonly startTimestamp: number
  readonly lastUpdateTimestamp: number
  /** The client's transaction version: 0, or 2 if the epoch is bumped with every transaction. */
  readonly clientVersion: number
}

export const NO_PARTITIONS: TopicPartitions = new Map()
export const NO_EPOCH = -1
/** transaction.version from which on epochs rise with every transaction. */
export const EPOCH_BUMP_VERSION = 2
export const MAX_EPOCH = 0x7fff

/** The last epoch is kept for fencing the one before: no client ever gets it. */
export function isExhausted(epoch: number): boolean {
  return epoch >= MAX_EPOCH - 1
}

/** The same with some things changed. Whoever takes a step has been that producer until now. */
export function step(transaction: Transaction, changes: Partial<Transaction>): Transaction {
  return { ...transaction, previousProducerId: transaction.producerId, ...changes }
}

/** The heap size in bytes of a transactional id's state, without the text of the id and the partitions. */
const ID_SIZE = 700
const TOPIC_SIZE = 256
const PARTITION_SIZE = 32

export const idSize = (transactionalId: string): number => ID_SIZE + textSize(transactionalId)

export function partitionsSize(partitions: TopicPartitions): number {
  let size = 0
  for (const [topic, indexes] of partitions) size += TOPIC_SIZE + textSize(topic) + indexes.size * PARTITION_SIZE
  return size
}

export function isDeciding({ state }: Transaction): boolean {
  return state === 'PrepareCommit' || state === 'PrepareAbort'
}

/** EndTxn has already returned the next producer id, which takes effect once the transaction is complete. */
export function isNextIdentity(transaction: Transaction, producerId: bigint, producerEpoch: number): boolean {
  return isDeciding(transaction) && transaction.nextProducerId === producerId && producerEpoch === 0
}

/** The partitions in the transaction's record, to which any later coordinator would send markers. */
export function recordedPartitions({ state, partitions, reserved }: Transaction): TopicPartitions {
  return state === 'Ongoing' && reserved.size > 0 ? withPartitions(partitions, reserved) : partitions
}

export function hasPartition(partitions: TopicPartitions, topic: string, index: number): boolean {
  return partitions.get(topic)?.has(index) === true
}

export function withPartitions(known: TopicPartitions, added: TopicPartitions): TopicPartitions {
  const all = new Map(known)
  for (const [topic, indexes] of added) all.set(topic, new Set([...(known.get(topic) ?? []), ...indexes]))
  return all
}

export function includesAll(known: TopicPartitions, wanted: TopicPartitions): boolean {
  for (const [topic, indexes] of wanted) {
    for (const index of indexes) if (!hasPartition(known, topic, index)) return false
  }
  return true
}
