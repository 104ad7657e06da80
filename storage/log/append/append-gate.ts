// Decides whether a log accepts appends.
//
//   open ──a write fails──► rolled back to writtenEndOffset, rejecting for RETRY_AFTER_MS ──► open
//                             └ no descriptor or space, or a write in flight ──► rejecting, and retrying the rollback
//                             └ the rollback failed ─────┐
//   an fsync fails, or the log directory does ───────────┴──► offline until a restart; reads continue
//   the log closes ──► closed

import { DiskError } from '../../../host/disk.ts'
import type { Clock } from '../../../host/host.ts'
import { LogRateLimiter } from '../../../host/logging/log-rate-limiter.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { DiskReserve } from '../../limits/disk-reserve.ts'
import { type AppendResult, appendError } from './append-result.ts'

/** The default retry backoff of clients. */
const RETRY_AFTER_MS = 100

export interface GatedLog {
  /** Rolls offsets and epochs back to writtenEndOffset. Throws if a file operation fails. */
  rollBackUnwritten(): void
  /** Rolls the producer state back after `rollBackUnwritten`. It needs no fsync, so a full disk allows a retry. */
  rollBackProducers(): void
  /** Rolls back the offsets alone, which needs no file. Appends are rejected until the full rollback follows. */
  hideUnwritten(): void
  /** The log has gone offline. */
  onOffline(error: Error): void
}

export interface WriteFailure {
  readonly message: string
  /** On the monotonic clock. */
  readonly atMs: number
  /** The log's writtenEndOffset at that time. */
  readonly endOffset: number
}

export class AppendGate {
  lastFailure: WriteFailure | null = null
  /** Why the log is offline: an fsync, a rollback or the log directory failed. */
  fault: Error | null = null
  isClosing = false
  readonly #clock: Clock
  readonly #log: GatedLog
  /** null if the log accepts appends even while the reserve of its directory is spent. */
  readonly #reserve: DiskReserve | null
  /** Appends are rejected until this monotonic time; 0 if no write has failed. */
  #refuseUntilMs = 0
  #logLimiter: LogRateLimiter | null = null
  /** Why the rollback after a failed write is still pending. */
  #rollbackFailure: Error | null = null

  constructor(clock: Clock, log: GatedLog, reserve: DiskReserve | null) {
    this.#clock = clock
    this.#log = log
    this.#reserve = reserve
  }

  /** Returns the error for an append, or null if it may proceed. */
  check(): AppendResult | null {
    // Reading the clock costs 100 ns, a tenth of an append, so it is read only after a failure.
    const isTooEarly = this.#refuseUntilMs !== 0 && this.#clock.monotonic() < this.#refuseUntilMs
    if (!isTooEarly && this.#rollbackFailure !== null && this.fault === null) this.#rollBack()
    if (this.fault !== null) return refused(`the log is offline: ${this.fault.message}`)
    if (this.#reserve?.isSpent) return refused('the disk is full')
    if (this.isClosing) return refused('the log is closed')
    const isBlocked = isTooEarly || this.#rollbackFailure !== null
    return isBlocked ? refused(`the last write failed: ${this.lastFailure?.message}`) : null
  }

  /** False while a rollback is pending. */
  get isRolledBack(): boolean {
    return this.#rollbackFailure === null
  }

  /** Limits log lines about failed writes. Created lazily, because most logs never need it. */
  get logLimiter(): LogRateLimiter {
    this.#logLimiter ??= new LogRateLimiter(this.#clock)
    return this.#logLimiter
  }

  /** Rolls the log back to writtenEndOffset. */
  writeFailed({ message }: Error, endOffset: number): void {
    this.lastFailure = { message, atMs: this.#clock.monotonic(), endOffset }
    this.#rollBack()
  }

  #rollBack(): void {
    this.#refuseUntilMs = this.#clock.monotonic() + RETRY_AFTER_MS
    let mayWaitForSpace = false
    try {
      this.#log.rollBackUnwritten()
      mayWaitForSpace = true
      this.#log.rollBackProducers()
      this.#rollbackFailure = null
    } catch (error) {
      this.#rollbackFailure = error instanceof Error ? error : new Error(String(error))
      this.#log.hideUnwritten()
      const reason = error instanceof DiskError ? error.reason : null
      if (reason === 'exhausted' || (reason === 'full' && mayWaitForSpace)) return
      this.fault = this.#rollbackFailure
      this.#log.onOffline(this.fault)
    }
  }

  /** Retries a pending rollback, and throws if it fails again. */
  finishRollback(): void {
    if (this.#rollbackFailure !== null) this.#rollBack()
    if (this.#rollbackFailure !== null) throw this.#rollbackFailure
  }
}

function refused(message: string): AppendResult {
  return appendError(ErrorCode.KAFKA_STORAGE_ERROR, message)
}
