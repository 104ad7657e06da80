// Renames the files of a segment that has replaced others in memory, step by step (swap-steps.ts).
//
// No other work meets a swap that is half done: truncation and retention wait for it (LocalLog.swapEndOffset). A swap
// waits for disk space and file descriptors. Any other error takes its log offline until the next start.

import { awaitIo, DiskError, type DiskErrorReason } from '../../../host/disk.ts'
import { retry } from '../../../host/scheduling/retry.ts'
import { expectSwapped } from '../../durability/sync-rules.ts'
import { DELETED_SUFFIX, join, parentOf, SEGMENT_SUFFIXES, segmentFileName } from '../../file-names.ts'
import type { Segment } from '../../segment/segment.ts'
import { markDeleted } from '../../segment/segment-files.ts'
import type { LogState } from '../log-state.ts'
import { nextSwapStep, type Rename, type Swap } from './swap-steps.ts'

const RETRY = { firstMs: 5, maxMs: 1000 }

/** The folder of such a log may have been renamed, and its paths may belong to another log. */
const isEnding = ({ isOffline, gate }: LogState): boolean => isOffline || gate.isClosing

/** Resolves to false if the log has been closed or has gone offline meanwhile. */
export async function completeSwap(log: LogState, replacement: Segment, old: readonly Segment[]): Promise<boolean> {
  const { local, producers } = log
  const { host } = log.environment
  const released = Promise.all(old.map((segment) => new Promise<void>((resolve) => segment.release(resolve))))
  const files = new SwappedFiles(log, replacement, old)
  try {
    while (!isEnding(log)) {
      const renames = files.nextStep()
      if (renames.length === 0) break
      const discardsOld = renames.some(([, to]) => to.endsWith(DELETED_SUFFIX))
      if (discardsOld) await released
      if (!isEnding(log)) host.verify?.(expectSwapped(host.disk, replacement, files.discarded))
      await step(log, () => {
        if (discardsOld) producers.merged(old)
        for (const [from, to] of renames) files.rename(from, to)
      })
    }
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    log.onFilesUnknown(error)
  }
  if (isEnding(log)) return false
  local.swapEndOffset = 0
  return true
}

/** The names of the files that take part. A folder may have thousands of others, so it is not listed. */
class SwappedFiles implements Swap {
  readonly isDecided = true
  /** The paths that the old files have got. */
  readonly discarded: string[] = []
  readonly #log: LogState
  readonly #replacement: Segment
  /** The old segments, by the names of their files that are left. A segment need not have all of its files. */
  readonly #old: Map<string, Segment>

  constructor(log: LogState, replacement: Segment, old: readonly Segment[]) {
    this.#log = log
    this.#replacement = replacement
    this.#old = new Map(old.flatMap((segment) => namesOf(segment).map((name) => [name, segment])))
  }

  replaces(): boolean {
    return true
  }

  nextStep(): Rename[] {
    return nextSwapStep([...namesOf(this.#replacement), ...this.#old.keys()], this)
  }

  /** Does nothing if the file has been renamed already. Throws DiskError. */
  rename(from: string, to: string): void {
    const { environment, local, config } = this.#log
    const segment = this.#old.get(from)
    if (segment !== undefined) {
      // A reader that has just read the records may still ask for their aborted transactions.
      void segment.indexes.transactions.readableEntries
      markDeleted(environment, join(local.directory, from), config.fileDeleteDelayMs)
      this.#old.delete(from)
      this.discarded.push(join(local.directory, to))
      return
    }
    const suffix = SEGMENT_SUFFIXES[namesOf(this.#replacement).indexOf(from)]
    if (suffix === undefined) return
    this.#replacement.renameFile(suffix, to.slice(segmentFileName(this.#replacement.baseOffset, suffix).length))
  }
}

const namesOf = (segment: Segment): string[] =>
  SEGMENT_SUFFIXES.map((suffix) => segment.path(suffix).slice(segment.directory.length + 1))

/** Makes a change, which must be safe to repeat, and then fsyncs the folder. */
async function step(log: LogState, change: () => void): Promise<void> {
  const { host, space } = log.environment
  const { directory } = log.local
  await retried(log, ['exhausted', 'full'], async () => {
    if (!isEnding(log)) space.spendOn(parentOf(directory), 'segment', change)
  })
  // An fsync reports a lost write only once, so it is repeated only if it could not begin.
  await retried(log, ['exhausted'], async () => {
    if (!isEnding(log)) await awaitIo((done) => host.disk.syncDirectoryLater(directory, done))
  })
}

function retried(log: LogState, transient: readonly DiskErrorReason[], attempt: () => Promise<void>): Promise<void> {
  const { host } = log.environment
  const isRetried = (error: unknown): boolean => {
    if (!(error instanceof DiskError && transient.includes(error.reason))) return false
    host.failures?.repeated('replacing a segment', error, RETRY.maxMs, log.topic)
    return true
  }
  return retry(host, { ...RETRY, isRetried }, attempt)
}
