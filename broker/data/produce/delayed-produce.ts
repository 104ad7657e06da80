// A produce request whose appends wait to be committed (Kafka: DelayedProduce). It responds once, when every append is
// committed or has failed, or at the client's timeout. An append that times out stays in the log, unacknowledged.
//
// The timeout starts when the connection's earlier requests have their responses. Kafka reads a request only then, so
// clients expect the whole timeout for each request, however many they have sent ahead.
//
//   DelayedProduce ◀── ProducedPartition ──▶ Partition, by the offset that it waits for
//     #pendingCount      its response
//
// The response objects are themselves the waiters, so a request needs no further allocation and no closure per
// partition.

import { ErrorCode } from '../../../protocol/error-codes.ts'
import { ACKS_ALL, type OffsetWaiter } from '../../replication/leader/leader.ts'
import type { Partition } from '../../replication/partition.ts'
import { Deadline, type Deadlines } from '../../replication/waiting/deadlines.ts'

const NONE: readonly never[] = []
/** The shortest timeout. Kafka never waits with one replica, so clients may send 0; Milena waits for the disk. */
const MIN_TIMEOUT_MS = 1000

/** One partition of a produce request; fields as in ProduceResponse. */
export class ProducedPartition implements OffsetWaiter {
  readonly index: number
  errorCode: number = ErrorCode.NONE
  errorMessage: string | null = null
  baseOffset = -1
  logAppendTimeMs = -1
  logStartOffset = -1
  recordErrors: readonly { batchIndex: number; batchIndexErrorMessage: string | null }[] = NONE
  currentLeader: { leaderId: number; leaderEpoch: number } | undefined = undefined
  /** Its append is not committed yet. */
  isPending = false
  /** Its append has not reached the leader's disk yet. */
  awaitsDisk = false
  readonly #request: DelayedProduce

  constructor(index: number, request: DelayedProduce) {
    this.index = index
    this.#request = request
  }

  onOffset(errorCode: number): void {
    if (!this.isPending) return
    this.isPending = false
    // A duplicate whose offset the log has forgotten is committed now. Clients take this error code for success.
    const isOldDuplicate = errorCode === ErrorCode.NONE && this.baseOffset < 0
    this.errorCode = isOldDuplicate ? ErrorCode.DUPLICATE_SEQUENCE_NUMBER : errorCode
    this.#request.leaveDisk(this, false)
    this.#request.countDown()
  }

  onAwaitingFollowers(): void {
    this.#request.leaveDisk(this, true)
  }
}

export interface ProducedTopic {
  readonly name: string
  readonly topicId: string
  readonly partitionResponses: readonly ProducedPartition[]
}

export abstract class DelayedProduce extends Deadline {
  /** Set before `respondWhenDone`. */
  responses: readonly ProducedTopic[] = NONE
  readonly #deadlines: Deadlines
  /** The pending partitions, plus one until `respondWhenDone` is called. */
  #pendingCount = 1
  #timeoutMs = MIN_TIMEOUT_MS
  /** How long the request waited for the leader's disk, and then for the followers. Both are set before `onDone`. */
  protected diskMs = 0
  protected replicationMs = 0
  #unstoredCount = 0
  #awaitsFollowers = false
  /** When the present wait began; -1 while the request is appending. */
  #waitingSinceMs = -1

  constructor(deadlines: Deadlines) {
    super()
    this.#deadlines = deadlines
  }

  /** Called once, after `respondWhenDone`, when every partition has its final error code. */
  protected abstract onDone(): void

  /** Calls `onHead`, now or later. A request that came by no connection has none ahead of it. */
  protected awaitHead(): void {
    this.onHead()
  }

  /** Starts the timeout. */
  onHead(): void {
    if (this.#pendingCount > 0) this.#deadlines.add(this, this.#timeoutMs)
  }

  /** Waits until the records below `endOffset` are visible (acks=all) or written (acks=1). */
  awaitAppend(partition: Partition, endOffset: number, requiredAcks: number, produced: ProducedPartition): void {
    this.#pendingCount++
    produced.isPending = true
    this.#unstoredCount++
    produced.awaitsDisk = true
    if (requiredAcks === ACKS_ALL) partition.whenCommitted(endOffset, produced)
    else partition.whenWritten(endOffset, produced)
  }

  /** Marks a partition whose append has not been made yet. `resume` must follow. */
  postpone(produced: ProducedPartition): void {
    this.#pendingCount++
    produced.isPending = true
  }

  /** False if the client has already received an error for the partition, in which case nothing is appended. */
  resume(produced: ProducedPartition, append: () => void): boolean {
    if (!produced.isPending) return false
    produced.isPending = false
    produced.errorCode = ErrorCode.UNKNOWN_SERVER_ERROR
    try {
      append()
    } finally {
      this.#waitingSinceMs = this.#deadlines.nowMs
      this.countDown()
    }
    return true
  }

  respondWhenDone(timeoutMs: number): void {
    this.#timeoutMs = Math.max(timeoutMs, MIN_TIMEOUT_MS)
    if (this.#pendingCount > 1) {
      this.#waitingSinceMs = this.#deadlines.nowMs
      this.awaitHead()
    }
    this.countDown()
  }

  /** For ProducedPartition. */
  leaveDisk(produced: ProducedPartition, awaitsFollowers: boolean): void {
    if (!produced.awaitsDisk) return
    produced.awaitsDisk = false
    this.#awaitsFollowers ||= awaitsFollowers
    if (--this.#unstoredCount === 0) this.diskMs += this.#endWait()
  }

  #endWait(): number {
    const sinceMs = this.#waitingSinceMs
    if (sinceMs < 0) return 0
    this.#waitingSinceMs = this.#deadlines.nowMs
    return this.#waitingSinceMs - sinceMs
  }

  /** For ProducedPartition. */
  countDown(): void {
    this.#pendingCount--
    if (this.#pendingCount > 0) return
    if (this.list !== null) this.#deadlines.remove(this)
    if (this.#awaitsFollowers) this.replicationMs = this.#endWait()
    this.onDone()
  }

  override onDue(): void {
    for (const { partitionResponses } of this.responses) {
      for (const produced of partitionResponses) produced.onOffset(ErrorCode.REQUEST_TIMED_OUT)
    }
  }
}
