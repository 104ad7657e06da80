// One partition's coordinator: a state machine, the log that makes it durable, and the clients that wait.
//
//   loading ──▶ active ──▶ closed          loading: COORDINATOR_LOAD_IN_PROGRESS; failed: NOT_COORDINATOR
//      ▲           │                       an append that fails once its outcome cannot be taken back → loading again
//      └───────────┘ ──▶ failed            (no half-applied state, ever); failed: the log is damaged. A disk that
//                                          fails to read is retried.
//
// An event completes in one turn: state machine → append → replay → responses. Responses wait for the high watermark:
// one set while the log ends at E is sent when everything below E is committed, even if its own event wrote nothing,
// because it may reflect other events' records that a crash could still lose. Source: CoordinatorRuntime of Apache
// Kafka, which rolls back to snapshots of its state; a shard reloads its log instead.

import type { Host } from '../../../host/host.ts'
import { LogRateLimiter } from '../../../host/logging/log-rate-limiter.ts'
import { Backoff } from '../../../host/scheduling/backoff.ts'
import type { Work } from '../../../host/scheduling/scheduler.ts'
import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import { type Codec, NO_PRODUCER_ID } from '../../../protocol/records/layout.ts'
import type { CoordinatorPartition } from './coordinator-partition.ts'
import { LoadFailed, type LoadResult, load } from './load.ts'
import { outcomeBatches } from './outcome-batches.ts'
import { type OpenReply, Reply, type ReplyOwner } from './reply.ts'
import type { Outcome, RecordFormat, StateMachine } from './state-machine.ts'
import { TimerTable } from './timer-table.ts'

type Phase = 'loading' | 'active' | 'failed' | 'closed'

/** Arms a timer of the shard whose firing is an event like a request. */
export type Schedule<R> = (key: string, delayMs: number, event: () => Outcome<R>) => void

/** The shard's services for its state machine. */
export interface ShardTimers<R> {
  schedule: Schedule<R>
  cancel(key: string): void
  /** How many timers are armed. */
  count(): number
  /** What the keys of the armed timers take in the heap, in bytes. */
  keysSize(): number
  /**
   * Runs an event at the end of this turn or, with `work`, when the scheduler has time for it, unless the shard has
   * reloaded by then. Can be called from anywhere.
   */
  post(event: () => Outcome<R>, work?: Work): void
  /** The coordinator epoch, with which logs fence earlier coordinators. */
  readonly leaderEpoch: number
  /** Only for assertions. */
  isCommitted(recordOffset: number): boolean
}

export interface ShardOptions<M extends StateMachine<R>, R> {
  readonly host: Host
  /** For the log lines, e.g. `__consumer_offsets-3`. */
  readonly name: string
  readonly partition: CoordinatorPartition
  readonly format: RecordFormat<R>
  readonly createMachine: (timers: ShardTimers<R>) => M
  readonly compression: () => Codec
  /** How long a response may wait for its records to be committed before the client gets a retriable error. */
  readonly commitTimeoutMs: () => number
}

/** Responses that wait for the high watermark to reach `endOffset`. */
interface Waiting {
  readonly endOffset: number
  readonly since: number
  readonly replies: OpenReply[]
}

export class Shard<M extends StateMachine<R>, R> implements ReplyOwner {
  readonly #options: ShardOptions<M, R>
  readonly #timers: TimerTable
  readonly #unknownTypes = new Set<string>()
  readonly #logLimiter: LogRateLimiter
  #phase: Phase = 'loading'
  #machine: M
  /** Incremented by every reset, so that callbacks from before it can tell that they are stale. */
  #incarnation = 0
  readonly #loadBackoff = new Backoff(LOAD_RETRY)
  /** Where the log ended after our last append, and up to where it is known to be committed. */
  #endOffset = 0
  #committedOffset = 0
  readonly #open = new Set<OpenReply>()
  /** The replies set by the running event. */
  #sent: OpenReply[] = []
  #waiting: Waiting[] = []
  /** Events that wait for the log to be loaded. */
  #postponed: ((machine: M) => Outcome<R>)[] = []
  /** The `committed` callbacks of outcomes, ordered by end offset. */
  #afterCommit: { readonly endOffset: number; readonly run: () => void }[] = []

  constructor(options: ShardOptions<M, R>) {
    this.#options = options
    this.#timers = new TimerTable(options.host)
    this.#logLimiter = new LogRateLimiter(options.host.clock)
    this.#machine = this.#createMachine()
    this.#load()
  }

  get phase(): Phase {
    return this.#phase
  }

  get leaderEpoch(): number {
    return this.#options.partition.leaderEpoch
  }

  stateRefusal(isNew: boolean): string | null {
    return this.#options.partition.stateRefusal?.(isNew) ?? null
  }

  /** The state, once it is fully loaded. */
  get machine(): M | undefined {
    return this.#phase === 'active' ? this.#machine : undefined
  }

  /** The state, if all of it is committed: what is read from it can be sent to a client without waiting. */
  get committedMachine(): M | undefined {
    return this.#committedOffset >= this.#endOffset ? this.machine : undefined
  }

  /** Runs an event, and resolves when its response is safe to send. `onError` turns an error code into a response. */
  run<T>(event: (machine: M, reply: Reply<T>) => Outcome<R>, onError: (errorCode: number) => T): Promise<T> {
    if (this.#phase === 'loading') return Promise.resolve(onError(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS))
    if (this.#phase !== 'active') return Promise.resolve(onError(ErrorCode.NOT_COORDINATOR))
    return new Promise((resolve) => {
      const reply = new Reply<T>(this, resolve, onError)
      this.#open.add(reply)
      this.#execute(() => event(this.#machine, reply))
    })
  }

  /** Runs an event now, or once the log is loaded. It is dropped if the shard closes first. */
  runOnceLoaded(event: (machine: M) => Outcome<R>): void {
    if (this.#phase === 'loading') this.#postponed.push(event)
    else if (this.#phase === 'active') this.#execute(() => event(this.#machine))
  }

  /** The partition is led elsewhere, or the broker stops. */
  close(): void {
    this.#postponed = []
    this.#reset('closed', ErrorCode.NOT_COORDINATOR)
    this.#options.host.failures?.clear(this)
  }

  onSent(reply: OpenReply): void {
    this.#sent.push(reply)
  }

  #execute(event: () => Outcome<R>): void {
    try {
      const outcome = event()
      if (outcome.records.length > 0 || outcome.marker !== undefined) this.#append(outcome)
      else {
        outcome.applied?.()
        if (outcome.committed !== undefined) this.#onceCommitted(outcome.committed)
      }
    } catch (error) {
      // An event that throws is a bug, and may have left the state inconsistent.
      this.#options.host.logger.error('coordinator: an event failed, the state is loaded again', {
        partition: this.#options.name,
        error: error instanceof Error ? (error.stack ?? error.message) : String(error),
      })
      this.#reload(ErrorCode.NOT_COORDINATOR)
      return
    }
    this.#release()
  }

  #append(outcome: Outcome<R>): void {
    const incarnation = this.#incarnation
    const { partition } = this.#options
    const batches = outcomeBatches(this.#options, outcome, partition.maxBatchSize)
    // Sizes are checked first, because a partial append forces a reload, which fails other requests.
    if (batches === null || batches.some(({ batch }) => batch.length > partition.maxBatchSize)) {
      if (outcome.otherwise !== undefined) this.#append(outcome.otherwise())
      else this.#onRefused(outcome, ErrorCode.RECORD_LIST_TOO_LARGE, false)
      return
    }
    for (const [index, { batch, records }] of batches.entries()) {
      const result = partition.append(batch)
      // The append may have discovered a failed log and reset this shard.
      if (this.#incarnation !== incarnation) return
      if (result.errorCode !== ErrorCode.NONE) {
        this.#onRefused(outcome, result.errorCode, index > 0)
        return
      }
      this.#replay(outcome, records, result.baseOffset)
      const endOffset = result.lastOffset + 1
      this.#endOffset = endOffset
      partition.whenCommitted(endOffset, (errorCode) => this.#onCommitted(incarnation, endOffset, errorCode))
    }
    if (this.#incarnation !== incarnation) return
    outcome.applied?.()
    if (outcome.committed !== undefined) this.#onceCommitted(outcome.committed)
  }

  #replay({ marker, producer }: Outcome<R>, records: readonly R[], baseOffset: number): void {
    if (marker !== undefined) this.#machine.replayMarker(marker.producerId, marker.committed)
    const producerId = producer?.producerId ?? NO_PRODUCER_ID
    for (const [index, record] of records.entries()) this.#machine.replay(record, baseOffset + index, producerId)
  }

  #onceCommitted(run: () => void): void {
    this.#afterCommit.push({ endOffset: this.#endOffset, run })
    if (this.#committedOffset >= this.#endOffset) this.#options.host.timers.endOfTurn(() => this.#runCommitted())
  }

  #runCommitted(): void {
    while (this.#afterCommit.length > 0 && this.#afterCommit[0]!.endOffset <= this.#committedOffset) {
      const { endOffset, run } = this.#afterCommit.shift()!
      this.#verifyCommitted(endOffset)
      run()
    }
  }

  #onRefused(outcome: Outcome<R>, errorCode: number, isAppendedInPart: boolean): void {
    this.#warn('coordinator: the log refused records', errorCode)
    if (outcome.refused === undefined || isAppendedInPart) this.#reload(errorCode)
    else outcome.refused(errorCode)
  }

  #warn(what: string, errorCode: number): void {
    const { host, name } = this.#options
    if (this.#logLimiter.take()) host.logger.warn(what, { partition: name, error: errorName(errorCode) })
  }

  /** Ends an event: its responses are delivered when the log is committed up to its current end. */
  #release(): void {
    if (this.#sent.length === 0) return
    const replies = this.#sent
    this.#sent = []
    if (this.#committedOffset >= this.#endOffset) {
      this.#deliver({ endOffset: this.#endOffset, replies })
      return
    }
    this.#waiting.push({ endOffset: this.#endOffset, since: this.#options.host.clock.monotonic(), replies })
    if (this.#waiting.length === 1) this.#watchCommit()
  }

  /** No response or later step may reveal a record that a crash could still lose. */
  #verifyCommitted(endOffset: number): void {
    const { host, partition, name } = this.#options
    host.verify?.(() => {
      if (endOffset <= (partition.committedOffset ?? endOffset)) return
      throw new Error(`assertion: ${name} acts on offset ${endOffset}, and has committed ${partition.committedOffset}`)
    })
  }

  #deliver({ endOffset, replies }: Omit<Waiting, 'since'>): void {
    this.#verifyCommitted(endOffset)
    for (const reply of replies) {
      // A reply that timed out has already been failed.
      if (this.#open.delete(reply)) reply.deliver()
    }
  }

  #onCommitted(incarnation: number, endOffset: number, errorCode: number): void {
    if (this.#incarnation !== incarnation) return
    if (errorCode !== ErrorCode.NONE) {
      this.#warn('coordinator: an append was lost, the state is loaded again', errorCode)
      this.#reload(errorCode)
      return
    }
    this.#committedOffset = Math.max(this.#committedOffset, endOffset)
    while (this.#waiting.length > 0 && this.#waiting[0]!.endOffset <= this.#committedOffset) {
      this.#deliver(this.#waiting.shift()!)
    }
    this.#watchCommit()
    if (this.#afterCommit.length > 0) this.#options.host.timers.endOfTurn(() => this.#runCommitted())
  }

  /** Fails the responses whose records take too long to commit. The records stay in the log. */
  #watchCommit(): void {
    const oldest = this.#waiting[0]
    if (oldest === undefined) return
    const { clock } = this.#options.host
    const timeoutMs = this.#options.commitTimeoutMs()
    this.#timers.schedule(COMMIT_TIMER, Math.max(0, oldest.since + timeoutMs - clock.monotonic()), () => {
      while (this.#waiting.length > 0 && this.#waiting[0]!.since + timeoutMs <= clock.monotonic() + 1) {
        this.#refuse(this.#waiting.shift()!.replies, ErrorCode.REQUEST_TIMED_OUT)
      }
      this.#watchCommit()
    })
  }

  #refuse(replies: Iterable<OpenReply>, errorCode: number): void {
    for (const reply of replies) {
      if (this.#open.delete(reply)) reply.refuse(errorCode)
    }
  }

  #createMachine(): M {
    const incarnation = this.#incarnation
    return this.#options.createMachine({
      schedule: (key, delayMs, event) => this.#timers.schedule(key, delayMs, () => this.#execute(event)),
      cancel: (key) => this.#timers.cancel(key),
      count: () => this.#timers.size,
      keysSize: () => this.#timers.keysSize,
      post: (event, work) => this.#post(incarnation, event, work),
      leaderEpoch: this.leaderEpoch,
      isCommitted: (recordOffset) => recordOffset < this.#committedOffset,
    })
  }

  #post(incarnation: number, event: () => Outcome<R>, work: Work | undefined): void {
    const { timers } = this.#options.host
    const run = (): void => {
      if (this.#incarnation === incarnation && this.#phase === 'active') this.#execute(event)
    }
    if (work === undefined) timers.endOfTurn(run)
    else timers.scheduler.post(work, run)
  }

  #reload(errorCode: number): void {
    this.#reset('loading', errorCode)
    this.#machine = this.#createMachine()
    this.#load()
  }

  #reset(phase: Phase, errorCode: number): void {
    this.#incarnation++
    this.#phase = phase
    this.#timers.cancelAll()
    this.#sent = []
    this.#waiting = []
    this.#afterCommit = []
    this.#refuse([...this.#open], errorCode)
  }

  #load(): void {
    const { host, partition, format } = this.#options
    const incarnation = this.#incarnation
    const startedAt = host.clock.monotonic()
    load({
      host,
      partition,
      machine: this.#machine,
      format,
      onUnknown: (key, offset) => this.#noteUnknown(key, offset),
      isCancelled: () => this.#incarnation !== incarnation,
      done: (result) => {
        if (result instanceof LoadFailed) this.#onLoadFailed(result)
        else this.#onLoaded(incarnation, result, host.clock.monotonic() - startedAt)
      },
    })
  }

  #onLoaded(incarnation: number, { endOffset, recordCount }: LoadResult, tookMs: number): void {
    const { host, partition, name } = this.#options
    this.#phase = 'active'
    this.#loadBackoff.reset()
    host.failures?.clear(this)
    this.#endOffset = endOffset
    this.#committedOffset = partition.logStartOffset
    partition.whenCommitted(endOffset, (errorCode) => this.#onCommitted(incarnation, endOffset, errorCode))
    const fields = { partition: name, records: recordCount, ms: Math.round(tookMs) }
    if (tookMs >= SLOW_LOAD_MS) host.logger.info('coordinator: loaded', fields)
    else host.logger.debug('coordinator: loaded', fields)
    const outcomes = this.#machine.onLoaded()
    for (const outcome of outcomes) {
      if (this.#incarnation === incarnation) this.#execute(() => outcome)
    }
    // If an event causes a reload, the remaining events wait for that load.
    while (this.#incarnation === incarnation && this.#postponed.length > 0) {
      const event = this.#postponed.shift()!
      this.#execute(() => event(this.#machine))
    }
  }

  #onLoadFailed({ isRetriable, message }: LoadFailed): void {
    const fields = { partition: this.#options.name, error: message }
    const { logger, failures } = this.#options.host
    failures?.[isRetriable ? 'failed' : 'stopped'](this, `loading the coordinator of ${fields.partition}`, message)
    this.#reset(isRetriable ? 'loading' : 'failed', ErrorCode.NOT_COORDINATOR)
    if (!isRetriable) {
      logger.error('coordinator: its log is damaged, its groups are not served', fields)
      return
    }
    const delayMs = this.#loadBackoff.next()
    logger.error('coordinator: its log cannot be loaded yet', { ...fields, retryInMs: delayMs })
    this.#timers.schedule(LOAD_TIMER, delayMs, () => {
      this.#machine = this.#createMachine()
      this.#load()
    })
  }

  #noteUnknown(key: Uint8Array, offset: number): void {
    const fields = this.#options.format.describe(key)
    const type = JSON.stringify(fields)
    if (this.#unknownTypes.has(type)) return
    this.#unknownTypes.add(type)
    this.#options.host.logger.warn('coordinator: records of an unknown type are retained but not applied', {
      partition: this.#options.name,
      offset,
      ...fields,
    })
  }
}

const COMMIT_TIMER = 'commit'
const LOAD_TIMER = 'load'
const LOAD_RETRY = { firstMs: 100, maxMs: 10_000 }
/** A load that takes this long is logged, since clients may have noticed it. */
const SLOW_LOAD_MS = 1000
