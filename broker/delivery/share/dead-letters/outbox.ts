// The records that leave a share partition for another topic: dead letters, and messages that are moved to a queue. A
// job that is acknowledged with a result takes the same steps, and its result is the copy.
//
//   get a token ──▶ commit it in the records' state ──▶ append with it ──▶ complete the records
//   (copy/target.ts)
//
// A record with an idempotency token is neither delivered nor copied again until the target has said whether it has
// that token's batch. After a crash, the next leader asks. So a record is in one place, and is completed only after its
// copy is committed. The same write makes ARCHIVING durable, so no leader confirms a success once a letter may exist.

import type { Clock, Timers } from '../../../../host/host.ts'
import { Backoff } from '../../../../host/scheduling/backoff.ts'
import { sleep } from '../../../../host/scheduling/sleep.ts'
import { FINISHING } from '../../../../protocol/copy-token.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import type { OffsetRange } from '../../../../protocol/offset-ranges.ts'
import { NO_TOKEN, type StateBatch } from '../../../../protocol/share-record-state.ts'
import { resetCountOf } from '../../../../protocol/share-removals.ts'
import { owningGroup } from '../../../../protocol/subscribers.ts'
import type { Partition } from '../../../replication/partition.ts'
import { type CopyResult, copyResult } from '../../copy/calls.ts'
import type { Copy, CopySender } from '../../copy/copy-sender.ts'
import type { RemovalTracker } from '../expiry/removal-tracker.ts'
import type { InFlightRecords } from '../in-flight/in-flight-records.ts'
import { type Ending, type InFlightRun, isFinishing } from '../in-flight/in-flight-run.ts'
import { queueStateBatches, stateBatches } from '../in-flight/stored-runs.ts'
import type { DeadLetter, DeadLetters } from './dead-letters.ts'

const RETRY = { firstMs: 20, maxMs: 2000 }
/** The jobs that are finished within this time share their last write, so that it delays few others' fsyncs. */
const GATHER_MS = 20

/** The members of SharePartition that its outbox uses. */
interface Owner {
  readonly key: { readonly groupId: string }
  readonly partition: Partition
  readonly records: InFlightRecords | null
  readonly settings: { readonly maxDeliveryCount: number }
  followLogStart(): void
  watchLocks(): void
  wake(): void
}

export interface OutboxParts {
  readonly host: { readonly clock: Clock; readonly timers: Timers }
  readonly share: Owner
  readonly records: InFlightRecords
  readonly tracker: Pick<RemovalTracker, 'note' | 'removals'>
  readonly copySender: CopySender
  readonly deadLetters: DeadLetters
  /** Resolves to an error code once the batches are durable. */
  readonly write: (batches: readonly StateBatch[]) => Promise<number>
  /** Keeps the share partition loaded until the work has ended, and fences it if that rejects. */
  readonly track: (work: Promise<unknown>) => void
}

export class Outbox {
  readonly #parts: OutboxParts
  #isWritingLetters = false
  /** The jobs that are finished with results, and whose stored state still has their tokens. */
  readonly #finished: StateBatch[] = []
  /** The loaded runs whose tokens are not closed yet. */
  readonly #inDoubt: Set<InFlightRun>

  constructor(parts: OutboxParts) {
    this.#parts = parts
    this.#inDoubt = new Set([...parts.records.leaving].filter(({ token }) => token !== NO_TOKEN))
    for (const [token, runs] of Map.groupBy(this.#inDoubt, (run) => run.token)) parts.track(this.#recover(token, runs))
  }

  /** Must be called when records may have become dead letters. Those that come during a write share the next. */
  writeLetters(): void {
    if (this.#isWritingLetters || this.#parts.records.leaving.size === 0) return
    this.#isWritingLetters = true
    this.#parts.track(this.#writeAllLetters())
  }

  /** Moves locked records. `isHeld` says whether the caller still has their locks, which it keeps after an error. */
  move(offsets: readonly number[], isHeld: () => boolean, copy: Copy): Promise<CopyResult> {
    const moving = this.#copy(rangesOf(offsets), isHeld, copy)
    this.#parts.track(moving)
    return moving
  }

  /**
   * Acknowledges locked records, and appends their results with a token that the caller has got: both or neither.
   * Resolves without the last write, because the committed copy makes every later leader complete the records.
   */
  finish(offsets: readonly number[], token: string, copy: Copy): Promise<CopyResult> {
    const runs = this.#parts.records.leave(rangesOf(offsets), FINISHING + token)
    const appended = this.#append(runs, token, copy)
    this.#parts.track(
      appended.then(({ errorCode }) =>
        errorCode === ErrorCode.NONE ? this.#completeSoon(runs) : this.#keep(runs, true),
      ),
    )
    return appended
  }

  get #isFenced(): boolean {
    return this.#parts.share.records === null
  }

  async #recover(token: string, runs: readonly InFlightRun[]): Promise<void> {
    // A worker outlives a leader, and repeats its acknowledgement.
    const isHeld = token.startsWith(FINISHING)
    if (await this.#isStored(isHeld ? token.slice(FINISHING.length) : token)) await this.#complete(runs)
    else await this.#keep(runs, isHeld)
    for (const run of runs) this.#inDoubt.delete(run)
    this.writeLetters()
  }

  async #writeAllLetters(): Promise<void> {
    const { share, records, tracker, deadLetters } = this.#parts
    const isWanted = (offset: number): boolean => {
      share.followLogStart()
      return !this.#isFenced && offset >= records.startOffset
    }
    for (let letters = this.#letters(); letters.length > 0; letters = this.#letters()) {
      await deadLetters.write(letters, {
        isWanted,
        copy: (ranges, copy) => this.#copy(ranges, () => isWanted(ranges[0]!.firstOffset), copy),
        drop: (ranges) => {
          tracker.note(ranges, 'rejected')
          return this.#complete(records.leave(ranges, NO_TOKEN))
        },
      })
    }
    this.#isWritingLetters = false
  }

  /** None while one is in doubt, because the others would overtake it. */
  #letters(): DeadLetter[] {
    const { share, records, tracker } = this.#parts
    if (this.#isFenced || [...this.#inDoubt].some(({ isMoving }) => !isMoving)) return []
    const runs = [...records.leaving].filter(
      (run) => !run.isPending && !run.isMoving && run.last >= records.startOffset,
    )
    return runs
      .sort((a, b) => a.first - b.first)
      .map(({ first, last, deliveryCount, ending, reason }) => ({
        groupId: owningGroup(share.key.groupId),
        partition: share.partition,
        firstOffset: Math.max(first, records.startOffset),
        lastOffset: last,
        deliveryCount,
        ending,
        failureReason: reason,
        resetCount: resetCountOf(tracker.removals),
        reason: messageOf(ending, deliveryCount < share.settings.maxDeliveryCount),
      }))
  }

  async #copy(ranges: readonly OffsetRange[], mayLeave: () => boolean, copy: Copy): Promise<CopyResult> {
    const { records, copySender } = this.#parts
    const token = await copySender.issue(copy)
    if (typeof token === 'number') return copyResult(token)
    if (this.#isFenced || !mayLeave()) return copyResult(ErrorCode.OFFSET_NOT_AVAILABLE)
    const runs = records.leave(ranges, token)
    const result = await this.#append(runs, token, copy)
    await (result.errorCode === ErrorCode.NONE ? this.#complete(runs) : this.#keep(runs, true))
    return result
  }

  async #append(runs: readonly InFlightRun[], token: string, copy: Copy): Promise<CopyResult> {
    const saved = copyResult(await this.#save(runs))
    if (saved.errorCode !== ErrorCode.NONE) return saved
    const result = await this.#parts.copySender.append(token, copy)
    return result.errorCode !== ErrorCode.NONE && (await this.#isStored(token)) ? saved : result
  }

  /** Waits for the target however long that takes. False also once the share partition is fenced. */
  async #isStored(token: string): Promise<boolean> {
    for (const backoff = new Backoff(RETRY); !this.#isFenced;) {
      const isStored = await this.#parts.copySender.close(token)
      if (isStored !== null) return isStored
      await sleep(this.#parts.host.timers, backoff.next())
    }
    return false
  }

  async #complete(runs: readonly InFlightRun[]): Promise<void> {
    const { share, records, tracker } = this.#parts
    tracker.note(stateBatches(runs.filter((run) => run.isMoving && !isFinishing(run))), 'moved')
    for (const run of runs) records.archive(run)
    await this.#saveEnded(stateBatches(runs))
    records.advance()
    share.wake()
  }

  async #completeSoon(runs: readonly InFlightRun[]): Promise<void> {
    const { host, records } = this.#parts
    const isFirst = this.#finished.length === 0
    for (const run of runs) records.archive(run)
    this.#finished.push(...stateBatches(runs))
    records.advance()
    if (!isFirst) return
    await sleep(host.timers, GATHER_MS)
    await this.#saveEnded(this.#finished.splice(0).sort((a, b) => a.firstOffset - b.firstOffset))
  }

  /** The write is repeated, because the target does not keep the evidence of a copy for ever. */
  async #saveEnded(batches: readonly StateBatch[]): Promise<void> {
    const { host, write } = this.#parts
    for (const backoff = new Backoff(RETRY); !this.#isFenced && (await write(batches)) !== ErrorCode.NONE;) {
      await sleep(host.timers, backoff.next())
    }
  }

  /** If the write fails, the next leader closes the token again, with the same result. */
  async #keep(runs: readonly InFlightRun[], isHeld: boolean): Promise<void> {
    const { share, records } = this.#parts
    if (this.#isFenced) return
    for (const run of runs) records.stay(run, isHeld)
    const saved = this.#save(runs)
    share.watchLocks()
    share.wake()
    await saved
  }

  #save(runs: readonly InFlightRun[]): Promise<number> {
    const { host, share, write } = this.#parts
    return write(queueStateBatches(runs, host.clock, share.settings.maxDeliveryCount))
  }
}

function messageOf(ending: Ending, hasAttemptsLeft: boolean): string {
  if (ending === 'expired') return 'Offset expired before its next delivery.'
  if (ending === 'rejected' || hasAttemptsLeft) return 'Offset rejected by client.'
  return 'Offset delivery count exceeded the threshold.'
}

function rangesOf(offsets: readonly number[]): OffsetRange[] {
  const ranges: { firstOffset: number; lastOffset: number }[] = []
  for (const offset of offsets.toSorted((a, b) => a - b)) {
    const last = ranges.at(-1)
    if (last?.lastOffset === offset - 1) last.lastOffset = offset
    else ranges.push({ firstOffset: offset, lastOffset: offset })
  }
  return ranges
}
