// Appending to a log. An append is synchronous and touches memory only: it assigns offsets, and updates the indexes,
// the producer state and the tail cache. LogWrites writes the bytes at the end of the event-loop turn.
// Source: UnifiedLog.append.

import { DiskError } from '../../../host/disk.ts'
import { release } from '../../../host/memory/slab.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import * as batch from '../../../protocol/records/batch.ts'
import { RECORDS } from '../../../protocol/records/layout.ts'
import { hasSealed, SEALED_OVERHEAD } from '../../../protocol/records/sealed.ts'
import { segmentOverhead } from '../../limits/append-limit.ts'
import type { LogCipher } from '../../log-cipher.ts'
import { quotaError } from '../log-quota.ts'
import type { LogState } from '../log-state.ts'
import { mirrorError } from '../mirrored-log.ts'
import { finishFailedTruncation } from '../removal/log-truncation.ts'
import { findSkippedBatches } from '../repair/skipped-batches.ts'
import { assignOffsets, followerOffsets, noteBatches } from './append-assign.ts'
import { type AppendResult, appendError, appended } from './append-result.ts'
import { type AppendOrigin, acceptProduced, isClient } from './append-validator.ts'

export function appendAsLeader(
  log: LogState,
  records: Uint8Array,
  leaderEpoch: number,
  origin: AppendOrigin,
  hasOtherReplicas: boolean,
): AppendResult {
  const { config } = log
  const now = log.environment.host.clock.now()
  const { cipher } = log
  const rejection =
    mirrorError(log.topic, config, origin) ??
    log.gate.check() ??
    truncationError(log) ??
    limitError(log, records) ??
    (cipher && keyError(log, cipher, records))
  if (rejection !== null) {
    // A producer does not send a batch again after a final error, so its next batch must not wait for that.
    if (rejection.errorCode !== ErrorCode.POLICY_VIOLATION) log.producers.refused(records)
    return rejection
  }
  const given = batch.viewOf(records)
  const bytes = origin === 'client' ? acceptProduced(records, given, config, now) : records
  if (!(bytes instanceof Uint8Array)) return bytes
  const view = bytes === records ? given : batch.viewOf(bytes)
  try {
    if (batch.hasProducerId(view, 0) && origin !== 'mirror') {
      const wait = hasOtherReplicas && isClient(origin) ? repairError(log, bytes) : null
      const response = wait ?? log.producers.check(bytes, view, origin)
      if (response !== null) return response
    }
    const overQuota = config.quota !== null && isClient(origin) ? quotaError(log, config.quota) : null
    if (overQuota !== null) return overQuota
    const keepsTime = origin === 'controller' || origin === 'mirror'
    const logAppendTimeMs = config.messageTimestampType === 'LogAppendTime' && !keepsTime ? now : -1
    const baseOffset = log.local.logEndOffset
    const lastOffset = assignOffsets(bytes, view, baseOffset, leaderEpoch, logAppendTimeMs)
    if (cipher === null || batch.isControl(view, 0)) appendAssigned(log, bytes, view, baseOffset, lastOffset)
    else appendSealed(log, cipher, bytes, baseOffset, lastOffset)
    return appended(baseOffset, lastOffset, logAppendTimeMs, false)
  } catch (error) {
    return appendFailed(log, error)
  }
}

/** Loads the producer state, which may reveal the damage. Throws DiskError. */
function repairError(log: LogState, bytes: Uint8Array): AppendResult | null {
  if (!log.local.snapshots.isIncomplete(log.producers.state)) return null
  findSkippedBatches(log)
  log.producers.refused(bytes)
  return appendError(ErrorCode.NOT_ENOUGH_REPLICAS, 'the leader waits for the repair of its log; see milena doctor')
}

/** Whether a client's batch, which need not be valid, is the retry of one that the log holds. */
export function isRetry(log: LogState, records: Uint8Array): boolean {
  const view = batch.viewOf(records)
  if (records.length < RECORDS || !batch.hasProducerId(view, 0) || batch.isControl(view, 0)) return false
  if (log.gate.check() !== null) return false
  try {
    return log.producers.checkSequence(records, view, 'client')?.duplicate === true
  } catch (error) {
    appendFailed(log, error)
    return false
  }
}

export function appendAsFollower(log: LogState, records: Uint8Array): AppendResult {
  const rejection = log.gate.check() ?? truncationError(log) ?? limitError(log, null)
  if (rejection !== null) return rejection
  const view = batch.viewOf(records)
  const result = followerOffsets(records, view, log.local.logEndOffset)
  if (result.errorCode !== ErrorCode.NONE || result.baseOffset < 0) return result
  const { cipher } = log
  const problem = cipher?.copyProblem ?? null
  if (problem !== null) return encryptionError(log, problem)
  if (cipher === null && hasSealed(view)) log.environment.ciphers?.onSealedCopied(log)
  try {
    // An epoch that this replica began as a leader, without appending, is not part of the leader's history.
    log.epochs.truncateFromEnd(log.local.logEndOffset)
    log.producers.forgetAwaited()
    appendAssigned(log, records, view, result.baseOffset, result.lastOffset)
    return result
  } catch (error) {
    return appendFailed(log, error)
  }
}

function truncationError(log: LogState): AppendResult | null {
  try {
    finishFailedTruncation(log)
    return null
  } catch (error) {
    return appendFailed(log, error)
  }
}

/** A leader's transaction markers pass, so that transactions end. `records` is null for a follower. */
function limitError(log: LogState, records: Uint8Array | null): AppendResult | null {
  const refusal = log.limit?.refusal(log.topic) ?? null
  if (refusal === null || (records !== null && isMarker(records))) return null
  return appendError(ErrorCode.KAFKA_STORAGE_ERROR, refusal)
}

const isMarker = (records: Uint8Array): boolean =>
  records.length >= RECORDS && batch.isControl(batch.viewOf(records), 0)

/** Transaction markers hold no user data. They stay in the clear, so that transactions end without a key. */
function keyError(log: LogState, cipher: LogCipher, records: Uint8Array): AppendResult | null {
  if (isMarker(records)) return null
  const problem = cipher.appendProblem
  if (problem === null) return null
  void cipher.loadKeys()
  return encryptionError(log, problem)
}

function encryptionError({ topic, partition }: LogState, problem: string): AppendResult {
  return appendError(ErrorCode.KAFKA_STORAGE_ERROR, `encryption of ${topic}-${partition}: ${problem}`)
}

/** The segment, the journal and the tail cache get only the sealed copy. */
function appendSealed(
  log: LogState,
  cipher: LogCipher,
  clear: Uint8Array,
  baseOffset: number,
  lastOffset: number,
): void {
  if (batch.batchSize(batch.viewOf(clear), 0) !== clear.length) {
    throw new Error(`assertion: several batches are appended at once to the encrypted ${log.local.directory}`)
  }
  const sealed = log.environment.host.slabs.cut(clear.length + SEALED_OVERHEAD)
  try {
    cipher.seal(clear, sealed)
    appendAssigned(log, sealed, batch.viewOf(sealed), baseOffset, lastOffset)
  } finally {
    release(sealed)
  }
}

function appendAssigned(
  log: LogState,
  bytes: Uint8Array,
  view: DataView,
  baseOffset: number,
  lastOffset: number,
): void {
  const { local, config } = log
  const { limit } = log
  if (log.truncation !== null) throw new Error(`assertion: ${local.directory} is appended to during a truncation`)
  if (local.isRollDue(config, bytes.length, batch.batchMaxTimestamp(view, 0), lastOffset)) {
    if (!local.isActiveEmpty) {
      local.beginSegment(config, log.producers.snapshotLater())
      limit?.charge(log.topic, segmentOverhead(log.producers.snapshotSize))
    }
  }
  limit?.charge(log.topic, bytes.length)
  const segment = local.active
  const producers = log.producers.state
  segment.append(bytes)
  noteBatches(bytes, view, segment, segment.size - bytes.length, log.epochs, producers, config.indexIntervalBytes)
  local.logEndOffset = lastOffset + 1
  local.tail.append(bytes, baseOffset, lastOffset + 1)
  log.writes.schedule()
  if (log.producers.lacksSequences) findSkippedBatches(log)
  if (local.logEndOffset - local.sync.durableEndOffset >= config.flushMessages) log.requestSync()
}

function appendFailed(log: LogState, error: unknown): AppendResult {
  if (!(error instanceof DiskError)) throw error
  log.writeFailed(error)
  return appendError(ErrorCode.KAFKA_STORAGE_ERROR, error.message)
}

/** Starts a new segment at the log end, unless the active one is empty. Throws DiskError. */
export function roll(log: LogState): void {
  log.truncation?.finish()
  log.gate.finishRollback()
  log.writeNow()
  if (log.local.isActiveEmpty) return
  log.local.roll(log.config, log.producers.snapshotLater())
  // The rolled segment is fsynced in the background, unless an append waits for it.
  log.local.sync.queue()
}

/** As `roll`, for background work. A new log gets the fsync of its directory instead. Throws DiskError. */
export function rollUnlessBlocking(log: LogState): void {
  const { local } = log
  try {
    if (local.sync.needsDirectorySync) local.sync.requestDirectorySync()
    else roll(log)
  } catch (error) {
    if (error instanceof DiskError && local.segments.some(({ hasUnwritten }) => hasUnwritten)) log.writeFailed(error)
    throw error
  }
}
