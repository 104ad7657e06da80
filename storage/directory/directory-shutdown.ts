// The shutdown of a log directory. The files of all logs are collected first and then fsynced concurrently in the
// thread pool: one after the other, 5,000 recently written logs take 43 s.

import { DiskError } from '../../host/disk.ts'
import type { Host } from '../../host/host.ts'
import { syncDirectories, syncFiles } from '../durability/sync-files.ts'
import { METADATA_LOG } from '../file-names.ts'
import type { Log } from '../log/log.ts'
import type { CheckpointWriter } from './checkpoint-writer.ts'
import { markCleanShutdown } from './clean-shutdown.ts'
import type { DirectoryState } from './directory-state.ts'

/**
 * Writes the clean-shutdown marker only if the next start can do without recovery: every log `isRecovered` and closes
 * cleanly, and so has the metadata log.
 */
export async function shutDown(
  state: DirectoryState,
  checkpointWriter: CheckpointWriter,
  isRecovered: boolean,
  brokerEpoch: number,
): Promise<void> {
  const { host, unclosed } = state.environment
  const isMetadataClosed = ![...unclosed].some((directory) => directory.endsWith(`/${METADATA_LOG}`))
  const areClosed = await closeLogs(host, [...state.logs()], () => state.checkpoints.stop())
  // Kafka may run next, and may be killed while it compacts before it has replaced this checkpoint.
  if (isRecovered && areClosed) state.checkpoints.recoveryPoints.isProvisional = true
  checkpointWriter.writeAll(areClosed)
  const isClean = isRecovered && isMetadataClosed && areClosed && state.fault === null
  // A directory that has failed attempts nothing more, but must not keep its files open.
  if (state.fault !== null) state.journal.close(false)
  const failure = state.attempt('shutdown', () => state.journal.close(isClean))
  // The thread pool may still be writing the journal, and another broker may take the directory once it is unlocked.
  await state.journal.quiet()
  if (isClean && failure === null)
    state.attempt('shutdown', () => markCleanShutdown(host.disk, state.path, brokerEpoch))
}

/** `beforeFinish` runs when the files are fsynced and the logs still open. Resolves to false if any close fails. */
async function closeLogs(
  { disk, logger }: Host,
  logs: readonly Log[],
  beforeFinish: () => Promise<void>,
): Promise<boolean> {
  let isClean = true
  const failed = (path: string, error: DiskError): void => {
    logger.error('a log could not be closed cleanly', { path, error: error.message })
    isClean = false
  }
  const each = (run: (log: Log) => void): void => {
    for (const log of logs) {
      try {
        run(log)
        isClean &&= !log.isOffline
      } catch (error) {
        if (!(error instanceof DiskError)) throw error
        failed(log.directory, error)
      }
    }
  }
  const paths: string[] = []
  each((log) => paths.push(...log.prepareClose()))
  await syncFiles(disk, paths, failed)
  await beforeFinish()
  const directories = new Set<string>()
  each((log) => {
    for (const directory of log.finishClose()) directories.add(directory)
  })
  await syncDirectories(disk, [...directories], failed)
  return isClean
}
