// Keeps a window's entries for the next authority, as the share state of a group id that no group has. That state is
// replicated, and fenced by the leader epoch of partition 0. An entry is a state batch:
//
//   offset                        counts the entries; the start offset passes those that have expired
//   deliveryCount                 the version of this format
//   attempt.untilMs               the time of the entry's last grant or refund, on the wall clock
//   attempt.firstDeliveredAtMs    the key
//   attempt.reason                the count of starts, in decimal

import { earliestTime } from '../../../host/earliest-time.ts'
import type { Clock } from '../../../host/host.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { AVAILABLE, type StateBatch } from '../../../protocol/share-record-state.ts'
import type { ShareKey } from '../../coordinator/share/share-machine.ts'
import type { SharePersister } from '../share/share-partition.ts'
import { Starts, type StartWindow } from './start-window.ts'

/** A job starts within this long of its grant: the sum of SEND_LIMIT_MS and START_LIMIT_MS in permits.ts. */
const MAX_START_DELAY_MS = 10_000
const VERSION = 1
/** A coordinator on another broker refuses more than 20,000. */
const MAX_WRITE_BATCHES = 5000

export class StoredStarts {
  readonly #clock: Clock
  readonly #persister: SharePersister
  readonly #key: ShareKey
  readonly #leaderEpoch: number
  readonly #liveIds = new Set<number>()
  readonly #changed = new Set<Starts>()
  #firstId = 0
  #nextId = 0
  #loaded: readonly StateBatch[] = []

  constructor(clock: Clock, persister: SharePersister, key: ShareKey, leaderEpoch: number) {
    this.#clock = clock
    this.#persister = persister
    this.#key = key
    this.#leaderEpoch = leaderEpoch
  }

  /** Resolves to an error code. The read fences the earlier authority. */
  async load(): Promise<number> {
    const { errorCode, startOffset, batches } = await this.#persister.read(this.#key, this.#leaderEpoch)
    this.#loaded = batches
    this.#firstId = startOffset
    this.#nextId = Math.max(startOffset, (batches.at(-1)?.lastOffset ?? -1) + 1)
    return errorCode
  }

  /** Moves what was loaded to the window. No job of an earlier authority's grant may start after `startsEndMs`. */
  restore(window: StartWindow, startsEndMs: number): void {
    const [nowMs, wallMs] = [this.#clock.monotonic(), earliestTime(this.#clock)]
    for (const { firstOffset, lastOffset, deliveryCount, attempt } of this.#loaded) {
      if (attempt === undefined || deliveryCount !== VERSION) continue
      const starts = new Starts(attempt.firstDeliveredAtMs, Number.NEGATIVE_INFINITY)
      starts.id = firstOffset
      starts.lastStartMs = Math.min(startsEndMs, nowMs - (wallMs - attempt.untilMs) + MAX_START_DELAY_MS)
      // The coordinator joins equal neighbours.
      window.restore(starts, (Number(attempt.reason) || 0) * (lastOffset - firstOffset + 1))
      this.#liveIds.add(starts.id)
    }
    this.#loaded = []
  }

  onChanged(starts: Starts): void {
    this.#changed.add(starts)
  }

  onExpired(starts: Starts): void {
    this.#liveIds.delete(starts.id)
  }

  /** Resolves to an error code, once all changes so far are durable. */
  async save(): Promise<number> {
    const untilMs = Math.ceil(this.#clock.now())
    const batches = Array.from(this.#changed, (starts): StateBatch => {
      if (starts.id < 0) {
        starts.id = this.#nextId++
        if (starts.count > 0) this.#liveIds.add(starts.id)
      }
      const { id, key, count } = starts
      const attempt = {
        revision: ++starts.revision,
        holderId: '',
        untilMs,
        firstDeliveredAtMs: key,
        reason: `${count}`,
      }
      return { firstOffset: id, lastOffset: id, deliveryState: AVAILABLE, deliveryCount: VERSION, attempt }
    })
    this.#changed.clear()
    while (this.#firstId < this.#nextId && !this.#liveIds.has(this.#firstId)) this.#firstId++
    const write = {
      stateEpoch: 0,
      leaderEpoch: this.#leaderEpoch,
      startOffset: this.#firstId,
      deliveryCompleteCount: 0,
    }
    do {
      const part = batches.splice(0, MAX_WRITE_BATCHES)
      const { errorCode } = await this.#persister.write(this.#key, { ...write, batches: part })
      if (errorCode !== ErrorCode.NONE) return errorCode
    } while (batches.length > 0)
    return ErrorCode.NONE
  }
}
