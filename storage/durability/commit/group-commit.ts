// Group commit, in rounds. All logs that wait when a round begins are fsynced together, `maxConcurrent` at a time;
// later appends belong to the next round. Under more load a round takes longer and each fsync covers more.
//
//   log A   append append ── sync ──────┐ responses ── sync ── …
//   log B          append ── sync ────┐ │           ── sync ── …
//   log C                  append append append     ── sync ── …
//                         └── round 1 ──┘           └─ round 2
//
// Concurrent fsyncs let a journaling file system commit, and flush the device, once for many logs. The work happens at
// the end of each event-loop turn, in this order: completed fsyncs are reported (so their responses leave in one write
// per connection), logs are written, and the next round begins. Measurements: docs/internals/decisions/group-commit.md.
//
// A round lasts as long as its slowest fsync, so slow ones are kept out of it. Background fsyncs (of a rolled segment,
// perhaps with a gigabyte of dirty pages) run outside the rounds, and a round that lasts too long does not delay the
// next. Journal records also run outside the rounds: they are short, and commit no file system metadata. On a slow
// disk, so do the fsyncs that sync-pacer.ts lets overlap.

import type { Timers } from '../../../host/host.ts'

/** Concurrent background fsyncs. They are few, because they compete with awaited fsyncs for the device. */
const MAX_BACKGROUND = 2
/** The next round begins after this time at the latest. A busy round takes 1 to 5 ms; clients notice far more. */
const LONG_ROUND_MS = 20

export interface Syncable {
  /** A caller waits for this sync. Otherwise it runs in the background. */
  readonly isAwaited: boolean
  /** Starts the sync. Must call `ended` with itself, synchronously or later, on success and on failure. */
  startSync(ended: (log: Syncable) => void): void
  /** Called after `ended`, at the end of the event-loop turn. It may call `add` again. */
  finishSync(): void
}

/** Is told when an awaited sync starts, and when any sync is over. */
export interface SyncObserver {
  onSyncStarted(sync: Syncable): void
  onSyncEnded(sync: Syncable): void
}

export class GroupCommit {
  observer: SyncObserver | null = null
  readonly #timers: Timers
  readonly #maxConcurrent: number
  #write: (() => void) | null = null
  /** The logs for the next round. */
  #waiting: Syncable[] = []
  /** How many of `#waiting`, from its start, have been found to be awaited. */
  #checkedCount = 0
  /** The logs of the current round. Those from `#next` on have not started. */
  #round: Syncable[] = []
  #next = 0
  #running = 0
  #ended: Syncable[] = []
  #background: Syncable[] = []
  #runningBackground = 0
  #immediate: Syncable[] = []
  #runningImmediate = 0
  #isWatched = false
  #isScheduled = false
  #isStarting = false
  /** Syncs started since the process began, for metrics and tests. */
  startedCount = 0
  roundCount = 0
  /** The started syncs that were awaited. */
  awaitedCount = 0

  constructor(timers: Timers, maxConcurrent: number) {
    this.#timers = timers
    this.#maxConcurrent = maxConcurrent
  }

  /** A log must not be added again before its sync has started. */
  add(log: Syncable): void {
    this.#waiting.push(log)
    if (this.#isRoundOver || !log.isAwaited) this.#schedule()
    else this.#watchRound()
  }

  /** Starts the sync at the end of this event-loop turn, outside the rounds. */
  addImmediate(sync: Syncable): void {
    this.#immediate.push(sync)
    this.#schedule()
  }

  /** Counts an awaited fsync that runs as a part of another sync. */
  countSync(): void {
    this.startedCount++
    this.awaitedCount++
  }

  /** Moves a queued background sync into the next round, because a caller has begun to wait for it. */
  requestFlush(log: Syncable): void {
    const index = this.#background.indexOf(log)
    if (index < 0) return
    this.#background.splice(index, 1)
    this.add(log)
  }

  /**
   * Runs `write` once at the end of this turn, before a round begins, so that the logs it writes can join that round.
   */
  writeFirst(write: () => void): void {
    this.#write = write
    this.#schedule()
  }

  #schedule(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    this.#timers.endOfTurn(this.#endOfTurn)
  }

  readonly #endOfTurn = (): void => {
    const ended = this.#ended
    const write = this.#write
    this.#ended = []
    this.#write = null
    let index = 0
    try {
      while (index < ended.length) {
        const log = ended[index++]!
        this.observer?.onSyncEnded(log)
        log.finishSync()
      }
      write?.()
    } finally {
      // A bug in one log's listener must not stop the syncs of all others.
      this.#isScheduled = false
      if (index < ended.length) {
        this.#ended = ended.slice(index)
        this.#schedule()
      } else if (this.#write !== null) {
        // Some logs are left to be written in the next turn.
        this.#schedule()
      }
      this.#startWhatIsDue()
    }
  }

  get #isRoundOver(): boolean {
    return this.#running === 0 && this.#next === this.#round.length
  }

  /** Begins the next round after LONG_ROUND_MS if the current one is still running. */
  #watchRound(): void {
    if (this.#isWatched) return
    this.#isWatched = true
    const round = this.roundCount
    this.#timers.after(LONG_ROUND_MS, () => {
      this.#isWatched = false
      if (round === this.roundCount) this.#beginRound()
      else if (this.#waiting.length > 0) this.#watchRound()
    })
  }

  #startWhatIsDue(): void {
    for (let count = this.#immediate.length; count > 0; count--) {
      this.#runningImmediate++
      this.#start(this.#immediate.shift()!, this.#onImmediateEnded)
    }
    this.#startBackground()
    if (this.#isRoundOver) this.#beginRound()
    else this.#startSyncs()
  }

  /** The new round includes the logs of the previous one that have not started. */
  #beginRound(): void {
    if (this.#waiting.length > 0) {
      this.#round = this.#isRoundOver ? this.#waiting : [...this.#round.slice(this.#next), ...this.#waiting]
      this.#waiting = []
      this.#checkedCount = 0
      this.#next = 0
      this.roundCount++
    }
    this.#startSyncs()
  }

  /** Moves the logs that are not awaited to the background queue, and starts as many as the limit allows. */
  #startBackground(): void {
    // A log is checked when it is new and when its round begins. Recovery adds a log in each turn, so checking all of
    // them in every turn would take quadratic time.
    const waiting = this.#waiting
    let count = this.#isRoundOver ? 0 : this.#checkedCount
    for (let index = count; index < waiting.length; index++) {
      const log = waiting[index]!
      if (log.isAwaited) waiting[count++] = log
      else this.#background.push(log)
    }
    if (count < waiting.length) waiting.length = count
    this.#checkedCount = count
    while (this.#runningBackground < MAX_BACKGROUND && this.#background.length > 0) {
      this.#runningBackground++
      this.#start(this.#background.shift()!, this.#onBackgroundEnded)
    }
  }

  /** Syncs outside the rounds share the thread pool, so they count too. They cannot stop a round altogether. */
  get #hasRoom(): boolean {
    return this.#running === 0 || this.#running + this.#runningImmediate < this.#maxConcurrent
  }

  /** Uses a loop and not recursion, because thousands of syncs may complete synchronously. */
  #startSyncs(): void {
    if (this.#isStarting) return
    this.#isStarting = true
    try {
      while (this.#hasRoom && this.#next < this.#round.length) {
        this.#running++
        this.#start(this.#round[this.#next++]!, this.#onEnded)
      }
    } finally {
      this.#isStarting = false
    }
  }

  #start(log: Syncable, ended: (log: Syncable) => void): void {
    this.startedCount++
    if (log.isAwaited) {
      this.awaitedCount++
      this.observer?.onSyncStarted(log)
    }
    try {
      log.startSync(ended)
    } catch (error) {
      // A bug in one log must not stop the syncs of other logs.
      this.observer?.onSyncEnded(log)
      if (ended === this.#onEnded) this.#running--
      else if (ended === this.#onBackgroundEnded) this.#runningBackground--
      else this.#runningImmediate--
      this.#schedule()
      throw error
    }
  }

  readonly #onEnded = (log: Syncable): void => {
    this.#running--
    this.#ended.push(log)
    this.#startSyncs()
    this.#schedule()
  }

  readonly #onImmediateEnded = (sync: Syncable): void => {
    this.#runningImmediate--
    this.#ended.push(sync)
    this.#schedule()
  }

  readonly #onBackgroundEnded = (log: Syncable): void => {
    this.#runningBackground--
    this.#ended.push(log)
    this.#schedule()
  }
}
