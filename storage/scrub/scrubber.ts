// The background scrub: reads every segment of every log at a limited rate, so that damage is found and repaired while
// other replicas still have the records.
//
//   start ──▶ wait ──▶ sizing ──▶ pass ──▶ rest ──┐      sizing   the sizes of all logs, and after a start the end of
//                        ▲────────────────────────┘               each segment, which shows the missing ones
//                                                        pass     all batches and indexes (log/repair/segment-check.ts)
//
// A pass begins at least twice per period, so two reads of a segment are less than a period apart even if one pass is
// slower than another. A node with little data rests twenty times as long as its pass took, and so checks more often.

import { DiskError } from '../../host/disk.ts'
import type { Host } from '../../host/host.ts'
import { Task } from '../../host/scheduling/task.ts'
import { checkSegment } from '../cleaner/checked-cleaning.ts'
import { CleaningAborted, Pace } from '../cleaner/pace.ts'
import { partitionDirectoryName } from '../file-names.ts'
import type { Log } from '../log/log.ts'
import type { Segment } from '../segment/segment.ts'
import { segmentAfter, segmentIndexFor } from '../segment/segment-search.ts'
import { StorageFault } from '../storage-fault.ts'
import { readProgress, type ScrubProgress, writeProgress } from './scrub-progress.ts'

const REST_STEP_MS = 10_000
const REST_FACTOR = 20
const USUAL_MIN_REST_MS = 60_000
const MIN_REST_MS = 100
const SAVE_INTERVAL_MS = 10_000
/** Opening a segment's files counts as a read of this size, which throttles a pass over thousands of small logs. */
const SEGMENT_COST = 32 * 1024

export interface ScrubbedDirectory {
  readonly path: string
  readonly isOffline: boolean
  readonly isClosed: boolean
  logs(): Iterable<Log>
}

/** Read at each use, because the period and the rate may change while the broker runs. */
export interface ScrubSettings {
  /** The rest before the first pass, unless half of the period is shorter. */
  readonly startDelayMs: number
  readonly periodMs: number
  readonly maxBytesPerSecond: number
}

export class Scrubber {
  /** Totals since the broker started. `failures` counts the segments that could not be checked. */
  readonly totals = { bytes: 0, passes: 0, failures: 0 }
  readonly #host: Host
  readonly #directories: readonly ScrubbedDirectory[]
  readonly #settings: () => ScrubSettings
  #progress: ScrubProgress | null = null
  #savedMs = 0
  /** What a pass costs, in bytes, as of the last sizing. */
  #passSize = 0
  #areEndsChecked = false
  #rest: { readonly wantedMs: number; readonly passMs: number; restedMs: number }
  readonly #task: Task

  constructor(host: Host, directories: readonly ScrubbedDirectory[], settings: () => ScrubSettings) {
    this.#host = host
    this.#directories = directories
    this.#settings = settings
    this.#rest = { wantedMs: settings().startDelayMs, passMs: 0, restedMs: 0 }
    this.#task = new Task(host, () => this.#step(), 'scrubbing')
  }

  /** No stored byte has gone unread for longer. 0 until the scrub has begun. */
  get uncheckedMs(): number {
    return this.#progress === null ? 0 : Math.max(0, this.#host.clock.now() - this.#progress.coveredMs)
  }

  /** The rate cannot cover the logs within the period, or the scrub has not done so. */
  get isBehind(): boolean {
    const { periodMs, maxBytesPerSecond } = this.#settings()
    return this.#neededBytesPerSecond > maxBytesPerSecond || this.uncheckedMs > periodMs
  }

  /** For the pass under way and the next to end within one period. */
  get #neededBytesPerSecond(): number {
    return Math.ceil((2 * this.#passSize * 1000) / this.#settings().periodMs)
  }

  start(): void {
    this.#task.wake()
  }

  /** A read in flight ends by itself: its segment is released by then. */
  stop(): void {
    this.#task.stop()
  }

  get #restLeftMs(): number {
    const { wantedMs, passMs, restedMs } = this.#rest
    return Math.max(MIN_REST_MS, Math.min(wantedMs, this.#settings().periodMs / 2 - passMs)) - restedMs
  }

  /** Rests in steps, so that a shorter period takes effect. */
  async #step(): Promise<number> {
    const { clock } = this.#host
    if (this.#restLeftMs <= 0) {
      const startMs = clock.monotonic()
      const isComplete = await this.pass()
      const passMs = clock.monotonic() - startMs
      const wantedMs = isComplete ? Math.max(USUAL_MIN_REST_MS, REST_FACTOR * passMs) : REST_STEP_MS
      this.#rest = { wantedMs, passMs, restedMs: 0 }
    }
    const stepMs = Math.min(this.#restLeftMs, REST_STEP_MS)
    this.#rest.restedMs += stepMs
    return stepMs
  }

  /** Runs a pass, or the rest of an interrupted one. Resolves to false if the scrub is stopped. */
  async pass(): Promise<boolean> {
    const isAborted = (): boolean => this.#task.isStopped
    const pace = new Pace(this.#host, () => this.#settings().maxBytesPerSecond, isAborted, this.#task)
    try {
      pace.check()
      const resumed = this.#begin()
      await this.#measureSizes(pace)
      const { failures } = this.totals
      for (const [name, log] of this.#logs()) {
        if (name >= resumed.log) await this.#scrubLog(name, log, name === resumed.log ? resumed.offset : 0, pace)
      }
      const coveredMs = failures === this.totals.failures ? resumed.startMs : resumed.coveredMs
      await this.#save({ startMs: resumed.startMs, coveredMs, log: '', offset: 0 }, true)
      this.totals.passes++
      return true
    } catch (error) {
      if (error instanceof CleaningAborted) return false
      throw error
    }
  }

  #begin(): ScrubProgress {
    const now = this.#host.clock.now()
    const last = this.#progress ?? this.#load() ?? { startMs: now, coveredMs: now, log: '', offset: 0 }
    this.#progress = last.log === '' ? { ...last, startMs: now } : last
    this.#savedMs = this.#host.clock.monotonic()
    return this.#progress
  }

  /** The logs that have files, in the order of their names. */
  #logs(): (readonly [name: string, log: Log])[] {
    return this.#online
      .flatMap((directory) => [...directory.logs()].filter((log) => log.hasDirectory))
      .map((log) => [partitionDirectoryName(log.topic, log.partition), log] as const)
      .sort(([a], [b]) => (a < b ? -1 : 1))
  }

  get #online(): ScrubbedDirectory[] {
    return this.#directories.filter(({ isOffline, isClosed }) => !isOffline && !isClosed)
  }

  async #measureSizes(pace: Pace): Promise<void> {
    let size = 0
    for (const [, log] of this.#logs()) {
      for (const segment of [...log.segments]) {
        const isUnchecked = !this.#areEndsChecked && segment !== log.segments.at(-1)
        await this.#attempt(log, segment, pace, async () => {
          size += segment.size + SEGMENT_COST
          if (isUnchecked) await pace.run(log.integrity.checkEnd(segment))
        })
        if (isUnchecked) await pace.throttle(SEGMENT_COST)
      }
      if (log.segments.length > 1 && !log.isEnding) log.integrity.segmentList.begin()
    }
    this.#areEndsChecked = true
    this.#passSize = size
    if (!this.isBehind) return
    const { periodMs, maxBytesPerSecond } = this.#settings()
    const neededBytesPerSecond = this.#neededBytesPerSecond
    const fields = { size, periodMs, uncheckedMs: this.uncheckedMs, maxBytesPerSecond, neededBytesPerSecond }
    this.#host.logger.warn('the scrub does not cover all logs within its period', fields)
  }

  /** Goes by offsets, because retention, compaction and truncation change the segments meanwhile. */
  async #scrubLog(name: string, log: Log, fromOffset: number, pace: Pace): Promise<void> {
    const { logEndOffset } = log
    let offset = Math.max(fromOffset, log.logStartOffset)
    while (offset < Math.min(logEndOffset, log.logEndOffset) && !log.isEnding) {
      await this.#save({ ...this.#progress!, log: name, offset }, false)
      const segment = log.segments[segmentIndexFor(log.segments, offset)]!
      offset = segmentAfter(log.segments, segment)?.baseOffset ?? logEndOffset
      await this.#attempt(log, segment, pace, () =>
        checkSegment(log, segment, pace, (size) => {
          this.totals.bytes += size
        }),
      )
      await pace.throttle(SEGMENT_COST)
    }
  }

  async #attempt(log: Log, segment: Segment, pace: Pace, check: () => Promise<void>): Promise<void> {
    if (pace.isOver) await pace.pause()
    pace.check()
    if (log.isEnding || segment.isReleased) return
    const wasIdle = !segment.isFileOpen
    try {
      await check()
    } catch (error) {
      if (!(error instanceof DiskError || error instanceof StorageFault)) throw error
      if (log.isEnding || segment.isReleased) return
      this.totals.failures++
      const fields = { log: log.directory, offset: segment.baseOffset, error: error.message }
      this.#host.logger.warn('a segment could not be scrubbed', fields)
    } finally {
      // The scrub must not push the files of busy logs out of the limit of open files.
      if (wasIdle) segment.closeIdleFile()
    }
  }

  #load(): ScrubProgress | null {
    const [directory] = this.#online
    try {
      return directory === undefined ? null : readProgress(this.#host.disk, directory.path)
    } catch (error) {
      this.#progressFailed(error)
      return null
    }
  }

  async #save(progress: ScrubProgress, isAtEnd: boolean): Promise<void> {
    const { disk, clock } = this.#host
    const [directory] = this.#online
    this.#progress = progress
    const isDue = isAtEnd ? this.#passSize > 0 : clock.monotonic() - this.#savedMs >= SAVE_INTERVAL_MS
    if (!isDue || directory === undefined || this.#task.isStopped) return
    this.#savedMs = clock.monotonic()
    await writeProgress(disk, directory.path, progress).catch((error: unknown) => this.#progressFailed(error))
  }

  #progressFailed(error: unknown): void {
    if (!(error instanceof DiskError)) throw error
    this.#host.logger.warn('the progress of the scrub is not kept', { error: error.message })
  }
}
