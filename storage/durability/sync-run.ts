// One fsync of a log's own files. First, in parallel, the segments written since the last one and the index files of
// those that rolled; then the directories with new entries. Nearly always that is a single file, so the run allocates
// nothing per file. A file that cannot be opened can be fsynced by a later run; after a failed fsync it cannot.
//
// Linux reports a writeback error once per handle, to the first fsync that asks. A run that overlaps an earlier one
// therefore opens a handle of its own. An error that precedes this handle has been, or will be, reported to that run.

import { type Disk, DiskError, type DiskFile } from '../../host/disk.ts'
import type { StorageEnvironment } from '../environment.ts'
import { LOG_SUFFIX, parentOf } from '../file-names.ts'
import { type DiskSpace, isDiskFailure, isNoSpace } from '../limits/disk-space.ts'
import type { NextCheckpoint } from '../log/epochs/leader-epoch-cache.ts'
import type { Segment } from '../segment/segment.ts'
import type { DirectorySyncs } from './commit/directory-syncs.ts'
import type { WritePolicy } from './commit/write-policy.ts'
import type { SyncCheck } from './sync-rules.ts'
import type { Unsynced } from './unsynced.ts'

/** The thread pool writes a run's deferred bytes from 16 KiB on. Handing it fewer costs more than writing them. */
const POOL_FROM_BLOCK_COUNT = 4
/** 128 KiB for a split run, unless writes are slow. Its whole round would wait for the trip to the pool and back. */
const SPLIT_POOL_FROM_BLOCK_COUNT = 32

export class SyncRun {
  /** The offset up to which the log is durable if the run succeeds. */
  endOffset: number
  error: DiskError | null = null
  /** Only in the simulation: what must hold if the run succeeds. */
  check: SyncCheck | null = null
  hasEnded = false
  isCapped = false
  /** The run leaves the last bytes of its segment to a journal record (journal/batch-ends.ts). */
  isSplit = false
  readonly covered: Unsynced
  readonly sidePaths: readonly string[]
  readonly #disk: Disk
  readonly #directorySyncs: DirectorySyncs
  readonly #space: DiskSpace
  readonly #policy: WritePolicy
  readonly #done: () => void
  readonly #pinned: Segment[] = []
  #sideFiles: DiskFile[] | null = null
  #epochs: NextCheckpoint | null = null
  #pendingCount = 0
  #areFilesSynced = false
  #isOverlapping = false

  constructor(
    endOffset: number,
    { host, directorySyncs, space, writer }: Pick<StorageEnvironment, 'host' | 'directorySyncs' | 'space' | 'writer'>,
    covered: Unsynced,
    sidePaths: readonly string[],
    done: () => void,
  ) {
    this.endOffset = endOffset
    this.covered = covered
    this.sidePaths = sidePaths
    this.#disk = host.disk
    this.#directorySyncs = directorySyncs
    this.#space = space
    this.#policy = writer.policy
    this.#done = done
  }

  /** The log was truncated during the run. Records appended from `offset` on are not covered by it. */
  cap(offset: number): void {
    if (offset < this.endOffset) this.endOffset = offset
    this.check = null
    this.isCapped = true
  }

  /** Closes the index files before they are renamed or removed. Their fsyncs still complete. */
  closeSideFiles(): void {
    if (this.#sideFiles !== null) for (const file of this.#sideFiles) file.close()
    this.#sideFiles = null
  }

  /** Call it before `start`. The checkpoint is fsynced with the files, and renamed before the directory fsyncs. */
  addEpochs(epochs: NextCheckpoint): void {
    this.#epochs = epochs
    this.covered.addEntries(false)
  }

  /** The log no longer owns its directory, so the checkpoint must not be renamed into it. */
  dropEpochs(): void {
    this.#epochs = null
  }

  /** With `end`, the run has one segment, whose deferred bytes from that position on stay in memory. */
  start(isOverlapping: boolean, end?: number): void {
    this.#isOverlapping = isOverlapping
    this.isSplit = end !== undefined
    // One extra count until all fsyncs have started, because the last completion starts the next phase.
    this.#pendingCount = 1
    for (const segment of this.covered.segments) this.#syncSegment(segment, end ?? segment.output.deferred?.end ?? 0)
    for (const path of this.sidePaths) this.#syncPath(path)
    if (this.#epochs !== null) this.#syncPath(this.#epochs.path)
    this.#onEnded(null)
  }

  /** The deferred bytes below `end` are written first. That takes at most the write in flight and one more. */
  #syncSegment(segment: Segment, end: number): void {
    if (!this.#writeDeferred(segment, end)) return
    if (segment.output.writer?.isWriting) {
      this.#syncAfterWrite(segment, end)
      return
    }
    const file = this.#isOverlapping ? this.#ownHandle(segment) : this.#segmentFile(segment)
    if (file === null) return
    segment.output.dirtySize = 0
    segment.pin()
    this.#pinned.push(segment)
    this.#pendingCount++
    file.sync(this.#onEnded)
    // The fsync still completes after the close.
    if (this.#isOverlapping) file.close()
  }

  #syncAfterWrite(segment: Segment, end: number): void {
    this.#pendingCount++
    segment.output.writer!.afterWrite(() => {
      // The log was closed or emptied meanwhile. Without this fsync, the run makes no record durable.
      if (segment.isReleased) this.cap(0)
      else this.#syncSegment(segment, end)
      this.#onEnded(null)
    })
  }

  /**
   * Bytes that cannot be written stay in memory, so the run is retried unless the disk is broken. A run with a rolled
   * segment may spend the reserve on them: retention cannot free a full disk of that segment until the run succeeds.
   */
  #writeDeferred({ output, directory }: Segment, end: number): boolean {
    const isQuick = this.isSplit && !this.#policy.isPool(Number.POSITIVE_INFINITY)
    const blockCount = isQuick ? SPLIT_POOL_FROM_BLOCK_COUNT : POOL_FROM_BLOCK_COUNT
    const write = (): void => {
      if (output.writer?.isWriting || output.startInPool(blockCount, end)) return
      const startMs = this.#policy.now()
      output.writeDeferredUpTo(end)
      if (isQuick) this.#policy.wroteInLoop(startMs)
    }
    try {
      if (this.covered.segments.length === 1) write()
      else this.#space.spendOn(parentOf(directory), 'segment', write)
      return true
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      if (isDiskFailure(error)) this.#recordError(error)
      else this.postpone(error)
      return false
    }
  }

  #segmentFile(segment: Segment): DiskFile | null {
    try {
      return segment.file()
    } catch (error) {
      if (!isNoSpace(error)) return this.#notOpened(error)
      // Only the creation of a file needs space, so this segment has no records that could be lost.
      this.postpone(error)
      return null
    }
  }

  /** If the file cannot be opened once more, the retry uses the segment's handle. */
  #ownHandle(segment: Segment): DiskFile | null {
    try {
      return this.#disk.open(segment.path(LOG_SUFFIX), 'read')
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.postpone(error)
      return null
    }
  }

  #syncPath(path: string): void {
    const file = this.#sideFile(path)
    if (file === null) return
    this.#sideFiles ??= []
    this.#sideFiles.push(file)
    this.#pendingCount++
    file.sync(this.#onEnded)
  }

  #sideFile(path: string): DiskFile | null {
    try {
      return this.#disk.open(path, 'write')
    } catch (error) {
      return this.#notOpened(error)
    }
  }

  #notOpened(error: unknown): null {
    if (!(error instanceof DiskError)) throw error
    this.#recordError(error)
    return null
  }

  readonly #onEnded = (error: DiskError | null): void => {
    if (error !== null) this.#recordError(error)
    if (--this.#pendingCount > 0) return
    if (this.#areFilesSynced) this.#done()
    else this.#filesSynced()
  }

  #filesSynced(): void {
    this.#areFilesSynced = true
    for (const segment of this.#pinned) segment.unpin()
    this.closeSideFiles()
    if (this.error === null) this.#commitEpochs()
    if (this.error === null && this.covered.directoryCount > 0) this.#syncDirectories()
    else this.#done()
  }

  #commitEpochs(): void {
    try {
      this.#epochs?.commit()
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.postpone(error)
    }
  }

  /** For a failure that has lost no data, such as that of the checkpoint's write: the whole run is retried. */
  postpone(error: DiskError): void {
    this.#recordError(new DiskError('exhausted', error.path, error.message))
  }

  /** Directories are fsynced after the files, so that a durable entry never points to missing data. */
  #syncDirectories(): void {
    this.#pendingCount = this.covered.directoryCount
    for (const directory of this.covered.directories) this.#directorySyncs.sync(directory, this.#onEnded)
  }

  /** A failed fsync takes precedence over a file that could not be opened. */
  #recordError(error: DiskError): void {
    if (this.error === null || this.error.reason === 'exhausted') this.error = error
  }
}
