// The interface of a coordinator's state machine, after CoordinatorShard of Apache Kafka. An event reads the state and
// returns an Outcome: records to append, and callbacks for when they are in the log. Durable state changes only in
// replay(), with the same calls in the same order on the leader that appended and on one that loads the log. An event
// may change soft state (waiting requests, timers) directly.

import type { LogFields } from '../../../host/host.ts'

export interface StateMachine<R> {
  /** Applies one record. `producerId` is -1n outside transactions. */
  replay(record: R, offset: number, producerId: bigint): void
  /** Applies the end of a transaction of that producer. */
  replayMarker(producerId: bigint, committed: boolean): void
  /** The log is replayed to its end: arm timers. The outcomes are carried out one after the other. */
  onLoaded(): Outcome<R>[]
}

/** The producer whose transaction the records belong to. */
export interface TransactionProducer {
  readonly producerId: bigint
  readonly producerEpoch: number
}

/** How a transaction ended, as its coordinator says. */
export interface TransactionEnd extends TransactionProducer {
  readonly committed: boolean
  readonly coordinatorEpoch: number
}

export interface Outcome<R> {
  /** Appended as one batch, applied by replay; in several batches when `inPieces`. */
  readonly records: readonly R[]
  /** The records belong to an open transaction of this producer, and count when its marker says so. */
  readonly producer?: TransactionProducer
  /** A marker, appended instead of records. */
  readonly marker?: TransactionEnd
  /** The records need not be atomic. For clean-ups and target assignments, which can have any size. */
  readonly inPieces?: boolean
  /** Whether a batch may start at this record. If omitted, it may start anywhere. */
  beginsPiece?(record: R): boolean
  /** Carried out instead when the records do not fit into one batch. */
  readonly otherwise?: () => Outcome<R>
  /** Runs after the records are replayed, to respond from the new state. It must not throw or append. */
  readonly applied?: () => void
  /** Runs in its own turn once the log is committed through this outcome. Never runs if the shard reloads first. */
  readonly committed?: () => void
  /**
   * Runs if the log rejected the records before any was appended. An outcome without this callback has changed soft
   * state, so its shard discards all state and reloads, as it does after a partial append. As in Kafka, every open
   * request then gets a retriable error.
   */
  readonly refused?: (errorCode: number) => void
}

export const NOTHING: Outcome<never> = { records: [], refused: () => {} }

/** How the records of one internal topic are written; null: a type that this release does not know. */
export interface RecordFormat<R> {
  /** The base sequence of batches without a producer. In Kafka only the transaction coordinator writes none. */
  readonly baseSequence: number
  encode(record: R): { key: Uint8Array; value: Uint8Array | null }
  /** `key` and `value` are views of a reused buffer. Throws MalformedRequest for a damaged record. */
  decode(key: Uint8Array, value: Uint8Array | null): R | null
  describe(key: Uint8Array): LogFields
}
