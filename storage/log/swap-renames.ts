// Renames the files of a segment that has replaced others in memory, so that a crash at any moment leaves either the
// old segments or the new one, complete. The names are Kafka's, so either broker can finish the swap (swap-files.ts).
//
//                                the new segment   the old segments                  a crash leaves
//      written and fsynced       00.log.cleaned    00.log          40.log            the old segments
//   1  renamed, directory fsync  00.log.swap       00.log          40.log            the new one
//   2  renamed, directory fsync  00.log.swap       00.log.deleted  40.log.deleted    the new one
//   3  renamed, directory fsync  00.log            00.log.deleted  40.log.deleted    the new one
//   4  the same for its indexes, which a start would take for the old ones beside a .log.swap
//
// No other work meets a swap that is half done: truncation and retention wait for it (LocalLog.swapEndOffset). A swap
// waits for disk space and file descriptors. Any other error takes its log offline until the next start.

import { awaitIo, DiskError, type DiskErrorReason } from '../../host/disk.ts'
import { retry } from '../../host/scheduling/retry.ts'
import { LOG_SUFFIX, parentOf, SEGMENT_SUFFIXES, SWAP_SUFFIX } from '../file-names.ts'
import type { Segment } from '../segment/segment.ts'
import { markSegmentDeleted } from '../segment/segment-files.ts'
import type { LogState } from './log-state.ts'

const RETRY = { firstMs: 5, maxMs: 1000 }

/** The folder of such a log may have been renamed, and its paths may belong to another log. */
const isEnding = ({ isOffline, gate }: LogState): boolean => isOffline || gate.isClosing

/** Resolves to false if the log has been closed or has gone offline meanwhile. */
export async function completeSwap(log: LogState, replacement: Segment, old: readonly Segment[]): Promise<boolean> {
  const { environment, local, producers } = log
  const released = Promise.all(old.map((segment) => new Promise<void>((resolve) => segment.release(resolve))))
  const rename = (suffixes: readonly string[], nameSuffix: string): void => {
    for (const suffix of suffixes) replacement.renameFile(suffix, nameSuffix)
  }
  try {
    await step(log, () => rename(SEGMENT_SUFFIXES, SWAP_SUFFIX))
    await released
    await step(log, () => {
      producers.merged(old)
      for (const segment of old) markSegmentDeleted(environment, segment, log.config.fileDeleteDelayMs)
    })
    await step(log, () => rename([LOG_SUFFIX], ''))
    await step(log, () => rename(SEGMENT_SUFFIXES, ''))
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    log.onFilesUnknown(error)
  }
  if (isEnding(log)) return false
  local.swapEndOffset = 0
  return true
}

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
