// Decides when a segment that reaches below its log's start is rewritten (trim-segment.ts). DeleteRecords leaves such a
// segment, and so does retention on a follower whose segments begin at other offsets than its leader's.
//
//   the start moves into a segment ────────▶ rolled, if it is active ── a quarter of the delay ──▶ rewritten
//   └──────────────────────── half to all of milena.erasure.delay.ms ────────────────────────────┘
//
// The start of a log that is purged all the time leaves the rolled segment meanwhile, so nothing is rewritten. Each log
// is due at fixed times, twice per delay. That spreads the work, and a restart does not put it off.

import { DiskError } from '../../host/disk.ts'
import { TimeBudget } from '../../host/scheduling/coroutines.ts'
import { Task } from '../../host/scheduling/task.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import type { StorageEnvironment } from '../environment.ts'
import { parentOf } from '../file-names.ts'
import type { Log } from '../log/log.ts'
import type { Visits } from '../log/log-visits.ts'
import { heldFrom } from '../log/removal/holds.ts'
import { segmentIndexFor } from '../segment/segment-search.ts'
import type { CleanedDirectory, CleanerSettings } from './log-cleaner.ts'
import { CleaningAborted, Pace } from './pace.ts'
import { trimSegment } from './trim-segment.ts'

/** An attempt may read a whole segment before it fails. */
const RETRY = { firstMs: 1000, maxMs: 600_000 }

interface TrimmedDirectory extends CleanedDirectory {
  persistLogStartOffsets(): Promise<DiskError | null>
}

/** The deleted records at the beginning of a segment. */
interface Remainder {
  readonly baseOffset: number
  readonly noticedMs: number
  /** The records were deleted before the broker started, at an unknown time. */
  readonly isInherited: boolean
}

export class LogTrimmer {
  readonly #environment: StorageEnvironment
  readonly #directories: ReadonlyMap<TrimmedDirectory, Visits>
  readonly #settings: () => CleanerSettings
  readonly #remainders = new WeakMap<Log, Remainder>()
  /** The logs that start in a batch which cannot be split, with the end of that batch. */
  readonly #blocked = new Map<Log, number>()
  readonly #task: Task
  #pass: Promise<unknown[]> | null = null
  /** The setting as of the last pass. When it changes, the resting logs are examined again. */
  #delayMs = 0
  #isFirstPass = true

  constructor(
    environment: StorageEnvironment,
    directories: readonly TrimmedDirectory[],
    settings: () => CleanerSettings,
  ) {
    const { host } = environment
    this.#environment = environment
    this.#directories = new Map(directories.map((directory) => [directory, directory.visits.forJob()]))
    this.#settings = settings
    const step = async (): Promise<number> => {
      this.#pass = this.#visitDue()
      const errors = await this.#pass
      if (errors.length > 0) throw errors[0]
      return settings().backoffMs
    }
    this.#task = new Task(host, step, {
      job: 'erasing deleted records',
      retry: RETRY,
      log: (error) => host.logger.warn('deleted records cannot be erased yet', { error: String(error) }),
    })
  }

  /** These logs keep deleted records until their start reaches the offset. */
  get blocked(): ReadonlyMap<Log, number> {
    return this.#blocked
  }

  start(): void {
    this.#task.schedule(this.#settings().backoffMs)
  }

  /** Once this resolves, the trimmer does no more I/O. */
  async stop(): Promise<void> {
    this.#task.stop()
    await this.#pass
  }

  /** Resolves to the errors, because one log must not hold up the others. */
  async #visitDue(): Promise<unknown[]> {
    const { host, options } = this.#environment
    const budget = new TimeBudget(host, 'background', 'erasure')
    const errors: unknown[] = []
    if (this.#delayMs !== options.erasureDelayMs) for (const visits of this.#directories.values()) visits.wakeAll()
    this.#delayMs = options.erasureDelayMs
    for (const [log, endOffset] of this.#blocked) {
      if (log.isEnding || log.logStartOffset >= Math.min(endOffset, log.logEndOffset)) this.#blocked.delete(log)
    }
    for (const [directory, visits] of this.#directories) {
      for (const log of visits.due(host.clock.now())) {
        if (budget.isOver) await budget.next()
        if (this.#task.isStopped || directory.isClosed) break
        try {
          if (this.#prepare(log, visits)) await this.#trim(log, directory)
        } catch (error) {
          if (!(error instanceof CleaningAborted) && !log.isEnding) errors.push(error)
        }
      }
    }
    this.#isFirstPass = false
    return errors
  }

  /** Lets the log rest, or rolls it. Returns true if its first segment is to be rewritten now. Throws DiskError. */
  #prepare(log: Log, visits: Visits): boolean {
    const nowMs = this.#environment.host.clock.now()
    const remainder = this.#remainderOf(log, nowMs)
    if (remainder === null) {
      visits.rest(log)
      return false
    }
    const isActive = remainder.baseOffset === log.segments.at(-1)!.baseOffset
    const dueMs = scheduledMsOf(log, remainder, this.#delayMs) - (isActive ? this.#delayMs / 4 : 0)
    if (nowMs < dueMs) visits.rest(log, dueMs)
    else if (!isActive) return mayTrim(log)
    else if (log.isCleanable) log.integrity.tryRoll()
    return false
  }

  #remainderOf(log: Log, nowMs: number): Remainder | null {
    const { segments, logStartOffset, logEndOffset } = log
    const { baseOffset } = segments[segmentIndexFor(segments, logStartOffset)]!
    // Retention deletes a segment that has nothing but deleted records.
    if (baseOffset >= logStartOffset || logStartOffset === logEndOffset) return null
    let remainder = this.#remainders.get(log)
    if (remainder?.baseOffset !== baseOffset) {
      remainder = { baseOffset, noticedMs: nowMs, isInherited: this.#isFirstPass }
      this.#remainders.set(log, remainder)
    }
    return logStartOffset < (this.#blocked.get(log) ?? 0) ? null : remainder
  }

  async #trim(log: Log, directory: TrimmedDirectory): Promise<void> {
    const { host, space } = this.#environment
    const { truncationCount, logStartOffset } = log
    const old = log.segments[0]!
    const freeSize = space.reserveOf(parentOf(log.directory))?.recentFreeSize(host.clock.monotonic())
    if (freeSize !== undefined && freeSize < 2 * old.size) {
      throw new DiskError('full', log.directory, 'the disk has too little space for a copy of the first segment')
    }
    const isAborted = (): boolean =>
      this.#task.isStopped || directory.isClosed || !log.isCleanable || log.truncationCount !== truncationCount
    const pace = new Pace(host, () => this.#settings().maxBytesPerSecond, isAborted, this.#task)
    const error = (await directory.persistLogStartOffsets()) ?? (await directory.persistRecoveryPoint(log))
    if (error !== null) throw error
    pace.resumed()
    await log.integrity.exclusively(async () => {
      const { baseOffset, endOffset } = await trimSegment(log, old, logStartOffset, pace)
      if (baseOffset < logStartOffset) this.#blocked.set(log, endOffset)
      if (baseOffset > old.baseOffset) host.logger.info('deleted records erased', { log: log.directory, baseOffset })
    })
  }
}

function scheduledMsOf({ directory }: Log, { noticedMs, isInherited }: Remainder, delayMs: number): number {
  const periodMs = delayMs / 2
  const phaseMs = (crc32c(Buffer.from(directory)) / 2 ** 32) * periodMs
  const earliestMs = isInherited ? noticedMs : noticedMs + periodMs
  return Math.ceil((earliestMs - phaseMs) / periodMs) * periodMs + phaseMs
}

/** The first segment holds the log's start, is committed and fsynced, and nothing needs its deleted records. */
function mayTrim(log: Log): boolean {
  const { segments, logStartOffset, highWatermark, recoveryPoint } = log
  const endOffset = segments[1]!.baseOffset
  const isSettled = endOffset <= Math.min(highWatermark, recoveryPoint)
  return logStartOffset < endOffset && isSettled && log.isCleanable && heldFrom(log.holds, 'files') >= logStartOffset
}
