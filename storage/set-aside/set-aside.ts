// The records truncated from the logs of one log directory, with a folder for each truncation (description.ts).
//
//   …-delete ── written and fsynced ──▶ …-stray ── retention, deletion of the topic, the operator ──▶ …-delete
//
// A start removes every -delete folder, so a crash leaves a folder either complete or not at all. The log is truncated
// only once the folder is durable. A folder stays when its replica moves to another directory or broker.
//
// Whole stray logs (stray-log.ts) are listed, read and removed here too. They never expire.

import { DiskError } from '../../host/disk.ts'
import { earliestTime } from '../../host/earliest-time.ts'
import { CANCELLED, type Coroutine, cancellable, type IoWait, TimeBudget } from '../../host/scheduling/coroutines.ts'
import { Semaphore } from '../../host/scheduling/semaphore.ts'
import { sleep } from '../../host/scheduling/sleep.ts'
import { ZERO_UUID } from '../../protocol/wire.ts'
import { TMP_SUFFIX } from '../checkpoint.ts'
import { syncOfAll, syncOfDirectory, syncOfPath } from '../durability/sync-files.ts'
import type { StorageEnvironment } from '../environment.ts'
import { join, parentOf, parsePartitionDirectory, RECORDS_FOLDER, uniqueIdOf } from '../file-names.ts'
import type { Segment } from '../segment/segment.ts'
import { StorageFault } from '../storage-fault.ts'
import {
  DESCRIPTION,
  type Description,
  encodeDescription,
  keptPath,
  readDescription,
  type SetAsideReason,
  type Truncation,
} from './description.ts'
import { type KeptBatches, readKept, withSegment } from './kept-batches.ts'
import { piecesFrom, type TruncatedLog } from './log-end.ts'
import { areEqual, type Bytes, inMemory, type Piece, partOf, store } from './pieces.ts'
import { StrayLog, type StrayNote, writeStrayNote } from './stray-log.ts'

/** Each truncation in progress takes up to 2 MiB, and a thread of the pool for each file that it fsyncs. */
const MAX_CONCURRENT_COPIES = 16
const POLL_MS = 5
/** A -delete folder with the name of the real topic would tell the next start that the log was deleted. */
const UNLISTED_TOPIC = '__milena_set_aside'

export interface SetAsideRecords extends Truncation {
  /** The 32 hex digits in the folder's name. */
  readonly id: string
  readonly createdAtMs: number
  /** -1: never. */
  readonly expiresAtMs: number
  readonly size: number
}

export interface SetAsideDirectory {
  readonly environment: StorageEnvironment
  readonly path: string
  readonly isClosed: boolean
  /** The path for a new folder with a unique id. */
  uniquePath(topic: string, partition: number, kind: 'delete' | 'stray'): string
  /** Of the log in this folder; null if it has none. Throws DiskError. */
  topicIdIn(path: string): string | null
}

interface Folder {
  readonly id: string
  readonly path: string
  description: Description
  /** null for a truncation. */
  readonly log: StrayLog | null
  /** One job at a time uses the folder, because it cannot be renamed while one of its files is open. */
  readonly jobs: Semaphore
}

export interface ReturnableLog {
  readonly path: string
  readonly log: StrayLog
  note: StrayNote
}

export class SetAside {
  readonly #directory: SetAsideDirectory
  readonly #environment: StorageEnvironment
  readonly #folders = new Map<string, Folder>()
  readonly #copies = new Semaphore(MAX_CONCURRENT_COPIES)
  /** A repeated truncation waits for the first, whose folder it can then use. */
  readonly #copiesByLog = new WeakMap<TruncatedLog, Semaphore>()
  /** The folders that a truncation is reading or changing. Their removal waits. */
  readonly #busy = new Set<Folder>()
  /** The stray logs that may return, by `topicId-partition`. */
  readonly #returnable = new Map<string, ReturnableLog>()
  readonly #unreadablePaths = new Set<string>()

  constructor(directory: SetAsideDirectory) {
    this.#directory = directory
    this.#environment = directory.environment
  }

  // Listing and reading

  /** Registers a -stray folder of the log directory, if it holds records. */
  found(path: string): void {
    const contents = this.#contentsOf(path)
    if (contents instanceof StrayLog) {
      const { description, note } = contents
      this.#add(path, description, contents)
      if (note?.mayReturn)
        this.#returnable.set(`${description.topicId}-${description.partition}`, { path, log: contents, note })
    } else if (contents !== null) this.#add(path, contents)
  }

  #contentsOf(path: string): Description | StrayLog | null {
    const { disk, logger } = this.#environment.host
    try {
      return readDescription(disk, path) ?? StrayLog.in(this.#environment, path, this.#directory.topicIdIn(path))
    } catch (error) {
      if (!(error instanceof DiskError || error instanceof StorageFault)) throw error
      logger.warn('records that were set aside cannot be listed, and stay on disk', { error: error.message })
      this.#unreadablePaths.add(path)
      return null
    }
  }

  #add(path: string, description: Description, log: StrayLog | null = null): Folder {
    const folder = { id: uniqueIdOf(path), path, description, log, jobs: new Semaphore(1) }
    this.#folders.set(folder.id, folder)
    return folder
  }

  /** Until this has resolved, `list` shows stray logs as empty. */
  async measure(): Promise<void> {
    for (const { log, jobs } of this.#folders.values()) {
      if (log?.isMeasured === false) await this.#logFailure(jobs.run(() => this.#run(log.measuring())))
    }
  }

  /** The folders that `list` lacks, until an operator has removed them. Throws DiskError. */
  get unreadablePaths(): string[] {
    return [...this.#unreadablePaths].filter((path) => this.#environment.host.disk.exists(path))
  }

  /** Oldest first. */
  list(): readonly SetAsideRecords[] {
    const all = [...this.#folders.values()].map((folder) => this.#recordsOf(folder))
    return all.sort((a, b) => a.createdAtMs - b.createdAtMs)
  }

  #recordsOf({ id, log, description: ofTruncation }: Folder): SetAsideRecords {
    const description = log?.description ?? ofTruncation
    const { topic, topicId, partition, fromOffset, endOffset, highWatermark, reason, createdAtMs, files } = description
    const retentionMs = log === null ? this.#environment.options.setAsideRetentionMs(topicId) : -1
    const expiresAtMs =
      retentionMs >= 0 && Number.isSafeInteger(createdAtMs + retentionMs) ? createdAtMs + retentionMs : -1
    const size = files.reduce((sum, file) => sum + file.size, 0)
    const truncation = { topic, topicId, partition, fromOffset, endOffset, highWatermark, reason }
    return { id, ...truncation, createdAtMs, expiresAtMs, size }
  }

  /** `position` is 0 or an earlier `nextPosition`. Rejects with DiskError, whose reason is 'missing' for a wrong id. */
  async read(id: string, position: number, maxBytes: number): Promise<KeptBatches> {
    if (!Number.isSafeInteger(position) || position < 0) throw new RangeError(`${position} is not a position`)
    const folder = this.#folders.get(id)
    if (folder === undefined) throw new DiskError('missing', this.#directory.path, 'has no such records set aside')
    const steps =
      folder.log?.reading(position, maxBytes) ??
      readKept(this.#environment, join(folder.path, RECORDS_FOLDER), folder.description.files, position, maxBytes)
    return await folder.jobs.run(() => this.#run(steps))
  }

  // Setting aside

  /**
   * Durably keeps the batches that hold [fromOffset, endOffset), and leaves the log unchanged. Rejects
   * with DiskError, whose reason is 'exhausted' if the log was closed or truncated meanwhile, or appended to without
   * `mayGrow`, which is for a range in closed segments.
   */
  async keep(
    log: TruncatedLog,
    fromOffset: number,
    reason: SetAsideReason,
    endOffset = log.logEndOffset,
    { mayGrow = false } = {},
  ): Promise<void> {
    const { topic, partition, highWatermark, logEndOffset, truncationCount } = log
    if (fromOffset >= endOffset) return
    const truncation = {
      topic,
      topicId: log.topicId ?? ZERO_UUID,
      partition,
      fromOffset,
      endOffset,
      highWatermark,
      reason,
    }
    const isUnchanged = (): boolean =>
      !log.isEnding && log.truncationCount === truncationCount && (mayGrow || log.logEndOffset === logEndOffset)
    const ofLog = this.#copiesByLog.get(log) ?? new Semaphore(1)
    this.#copiesByLog.set(log, ofLog)
    while (isUnchanged() && log.writtenEndOffset < logEndOffset) await sleep(this.#environment.host.timers, POLL_MS)
    await ofLog.run(() => this.#copies.run(() => this.#run(this.#keepingEnd(log, truncation), isUnchanged)))
  }

  *#keepingEnd(log: TruncatedLog, truncation: Truncation): Coroutine {
    for (;;) {
      const { segments } = log
      try {
        const pieces = yield* piecesFrom(log, truncation.fromOffset, truncation.endOffset)
        if (pieces.length > 0) yield* this.keeping({ ...truncation, fromOffset: pieces[0]!.baseOffset }, pieces)
        return
      } catch (error) {
        // Compaction or retention may have taken a segment away. They come to an end, since nothing is appended.
        if (!(error instanceof DiskError) || log.segments === segments) throw error
      }
    }
  }

  /** Makes the pieces durable, from the disk's reserve if need be. Throws DiskError. */
  *keeping(truncation: Truncation, pieces: readonly Piece[]): Coroutine {
    const { host, space } = this.#environment
    const freeSpaceFor = space.spender(this.#directory.path, 'setAside')
    const files = pieces.map(({ baseOffset, size }) => ({ baseOffset, size }))
    const description = { ...truncation, createdAtMs: host.clock.now(), files }
    for (;;) {
      try {
        if (!(yield* this.#renewing(description, pieces))) yield* this.#creating(description, pieces)
        return yield this.#syncOfRenames()
      } catch (error) {
        if (!freeSpaceFor(error)) throw error
      }
    }
  }

  /** If an interrupted truncation has left a folder with the same bytes, restarts that folder's retention. */
  *#renewing({ topicId, partition, createdAtMs }: Description, pieces: readonly Piece[]): Coroutine<boolean> {
    for (const folder of this.#foldersOf(topicId, partition)) {
      if (!(yield* this.#holds(folder, pieces))) continue
      yield* this.#describing(folder, { ...folder.description, createdAtMs })
      if (this.#folders.has(folder.id)) return true
    }
    return false
  }

  *#holds({ path, description }: Folder, pieces: readonly Piece[]): Coroutine<boolean> {
    const sizes = new Map(description.files.map(({ baseOffset, size }) => [baseOffset, size]))
    for (const piece of pieces) {
      const { baseOffset, size } = piece
      if (sizes.get(baseOffset) !== size || !this.#environment.host.disk.exists(keptPath(path, baseOffset)))
        return false
      if (
        !(yield* withSegment(this.#environment, join(path, RECORDS_FOLDER), baseOffset, (kept) =>
          areEqual(piece, partOf(kept)),
        ))
      )
        return false
    }
    return true
  }

  *#creating(description: Description, pieces: readonly Piece[]): Coroutine {
    const { disk, logger } = this.#environment.host
    const staged = this.#directory.uniquePath(UNLISTED_TOPIC, 0, 'delete')
    const path = this.#directory.uniquePath(description.topic, description.partition, 'stray')
    try {
      disk.makeDirectory(join(staged, RECORDS_FOLDER))
      for (const piece of pieces) yield* store(disk, piece, keptPath(staged, piece.baseOffset))
      yield* store(disk, inMemory(encodeDescription(description)), join(staged, DESCRIPTION))
      // A start recovers one log at a time, and a power failure may have torn thousands.
      const files = [join(staged, DESCRIPTION), ...pieces.map(({ baseOffset }) => keptPath(staged, baseOffset))]
      yield syncOfAll(disk, files, [join(staged, RECORDS_FOLDER), staged])
      disk.rename(staged, path)
    } finally {
      // The next attempt needs the space at once if the disk is full.
      if (!this.#directory.isClosed && disk.exists(staged)) disk.removeDirectory(staged)
    }
    const { createdAtMs: _created, expiresAtMs: _expires, ...fields } = this.#recordsOf(this.#add(path, description))
    logger[fields.fromOffset < fields.highWatermark ? 'warn' : 'info']('records are set aside', fields)
  }

  /**
   * To be run before a segment's file is shortened. A truncation that never took place may have left a hard link to it,
   * which becomes a copy. Throws DiskError.
   */
  *unlinking(topicId: string | null, partition: number, { baseOffset }: Segment): Coroutine {
    const environment = this.#environment
    const { disk } = environment.host
    for (const { path: folder } of this.#foldersOf(topicId, partition)) {
      const path = keptPath(folder, baseOffset)
      if (!disk.exists(path)) continue
      const file = disk.open(path, 'read')
      file.close()
      if (!file.isLinked) continue
      yield* withSegment(environment, parentOf(path), baseOffset, (kept) => this.#staging(path, partOf(kept)))
      yield* this.#replacing(path)
    }
  }

  /** Each folder stays in its place until the next is asked for. */
  *#foldersOf(topicId: string | null, partition: number): Generator<Folder> {
    for (const folder of this.#folders.values()) {
      if (folder.description.partition !== partition || folder.description.topicId !== topicId) continue
      if (folder.log !== null) continue
      this.#busy.add(folder)
      try {
        yield folder
      } finally {
        this.#busy.delete(folder)
      }
    }
  }

  *#describing(folder: Folder, description: Description): Coroutine {
    const path = join(folder.path, DESCRIPTION)
    folder.description = description
    yield* this.#staging(path, inMemory(encodeDescription(description)))
    yield* this.#replacing(path)
  }

  *#staging(path: string, bytes: Bytes): Coroutine {
    const { disk } = this.#environment.host
    disk.remove(path + TMP_SUFFIX)
    yield* store(disk, bytes, path + TMP_SUFFIX)
    yield syncOfPath(disk, path + TMP_SUFFIX)
  }

  *#replacing(path: string): Coroutine {
    const { disk } = this.#environment.host
    disk.rename(path + TMP_SUFFIX, path)
    yield syncOfDirectory(disk, parentOf(path))
  }

  /** Moves the folders of an unused log directory on the same file system into this one. Throws DiskError. */
  takeOver(directory: string): void {
    const { disk } = this.#environment.host
    for (const { name } of disk.list(directory)) {
      const [from, to] = [join(directory, name), join(this.#directory.path, name)]
      if (parsePartitionDirectory(name)?.kind !== 'stray' || this.#contentsOf(from) === null) continue
      disk.rename(from, to)
      this.found(to)
    }
    disk.syncDirectory(this.#directory.path)
  }

  // Stray logs that return

  returnable(topicId: string, partition: number): ReturnableLog | undefined {
    const found = this.#returnable.get(`${topicId}-${partition}`)
    return found !== undefined && this.#folders.has(uniqueIdOf(found.path)) ? found : undefined
  }

  /** The folder has become the partition's log again. */
  returned({ path }: ReturnableLog): void {
    this.#folders.delete(uniqueIdOf(path))
  }

  /** The replica has another log, so its stray one is out of date for good. */
  supersede(topicId: string, partition: number): void {
    const found = this.returnable(topicId, partition)
    this.#returnable.delete(`${topicId}-${partition}`)
    if (found !== undefined) writeStrayNote(this.#environment.host, found.path, { ...found.note, mayReturn: false })
  }

  // Removal

  /** The records leave the list at once. Resolves to false for an unknown id. Rejects with DiskError. */
  async remove(id: string, cause = 'requested'): Promise<boolean> {
    const folder = this.#folders.get(id)
    if (folder === undefined) return false
    const { timers, logger } = this.#environment.host
    this.#folders.delete(id)
    while (this.#busy.has(folder)) await sleep(timers, POLL_MS)
    await folder.jobs.run(() => this.#run(this.#removing(folder)))
    const { topic, partition } = folder.description
    logger.info('records that were set aside are removed', { id, topic, partition, cause })
    return true
  }

  *#removing(folder: Folder): Coroutine {
    const { host, removals } = this.#environment
    const path = this.#directory.uniquePath(UNLISTED_TOPIC, 0, 'delete')
    if (!host.disk.exists(folder.path)) return
    try {
      host.disk.rename(folder.path, path)
    } catch (error) {
      this.#folders.set(folder.id, folder)
      throw error
    }
    yield this.#syncOfRenames()
    removals.add({ path, isDirectory: true, what: 'a set-aside folder', isWanted: () => !this.#directory.isClosed })
  }

  removeExpired(): void {
    if (this.#folders.size === 0) return
    const now = earliestTime(this.#environment.host.clock)
    for (const { id, expiresAtMs } of this.list()) {
      if (expiresAtMs >= 0 && expiresAtMs <= now) void this.#logFailure(this.remove(id, 'retention'))
    }
  }

  removeTopics(isDeleted: (topicId: string) => boolean): void {
    for (const { id, description } of this.#folders.values()) {
      if (isDeleted(description.topicId)) void this.#logFailure(this.remove(id, 'topic deleted'))
    }
  }

  /**
   * Handles the topics that the metadata lacks at a start. They were deleted if it `isContinuous` with what this node
   * knew before. Otherwise it may come from a backup, and their records are left to retention for good.
   */
  async reconcile(hasTopic: (topicId: string) => boolean, isContinuous: boolean): Promise<void> {
    const settle = (folder: Folder): Promise<unknown> => {
      if (isContinuous) return this.remove(folder.id, 'topic deleted')
      const steps = this.#describing(folder, { ...folder.description, isOrphan: true })
      return folder.jobs.run(() => this.#copies.run(() => this.#run(steps)))
    }
    const isUnsettled = ({ description }: Folder): boolean => !description.isOrphan && !hasTopic(description.topicId)
    await Promise.all([...this.#folders.values()].filter(isUnsettled).map((one) => this.#logFailure(settle(one))))
  }

  async #logFailure(change: Promise<unknown>): Promise<void> {
    try {
      await change
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      if (this.#directory.isClosed) return
      this.#environment.host.logger.warn('a set-aside folder cannot be read or changed', { error: error.message })
    }
  }

  /** Thousands of truncations after a failover share the fsyncs of the log directory. */
  #syncOfRenames(): IoWait {
    const { host, directorySyncs } = this.#environment
    const { path } = this.#directory
    directorySyncs.added(path)
    return { inLoop: () => host.disk.syncDirectory(path), inPool: (done) => directorySyncs.sync(path, done) }
  }

  async #run<Result>(steps: Coroutine<Result>, isUnchanged = (): boolean => true): Promise<Result> {
    const isWanted = (): boolean => !this.#directory.isClosed && isUnchanged()
    const budget = new TimeBudget(this.#environment.host, 'bulk', 'setting records aside')
    const result = isWanted() ? await budget.run(cancellable(isWanted, steps)) : CANCELLED
    if (result !== CANCELLED) return result
    throw new DiskError('exhausted', this.#directory.path, 'the log has changed or been closed meanwhile')
  }
}
