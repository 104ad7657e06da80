// How far the scrub has come, in a file of the first log directory that works. Without it, a node that restarts more
// often than a pass takes would check the same logs for ever.
//
//   .milena-scrub    {"version":1,"startMs":1767225600000,"coveredMs":1766900000000,"log":"orders-3","offset":1200}
//
// The file is not fsynced. If it is lost or damaged, a pass begins again.

import { awaitIo, type Disk, withFile } from '../../host/disk.ts'
import { readFile } from '../checkpoint.ts'
import { join } from '../file-names.ts'
import { StorageFault } from '../storage-fault.ts'

const SCRUB_PROGRESS = '.milena-scrub'
const VERSION = 1
/** Every write has this size and stays within a sector, so the file is never truncated and a full disk allows it. */
const FILE_SIZE = 512

export interface ScrubProgress {
  /** When the present pass began, by the wall clock. */
  readonly startMs: number
  /** When the last complete pass began, or else the first: all that is older has been read since. */
  readonly coveredMs: number
  /** The pass takes logs in the order of their names. It has reached this offset of this log; '' between passes. */
  readonly log: string
  readonly offset: number
}

/** null if the directory has no sound file. Throws DiskError. */
export function readProgress(disk: Disk, directory: string): ScrubProgress | null {
  try {
    const bytes = readFile(disk, join(directory, SCRUB_PROGRESS), FILE_SIZE)
    const { version, startMs, coveredMs, log, offset } = { ...JSON.parse(new TextDecoder().decode(bytes ?? undefined)) }
    const isSound =
      version === VERSION && typeof log === 'string' && [startMs, coveredMs, offset].every(Number.isFinite)
    return isSound ? { startMs, coveredMs, log, offset } : null
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof StorageFault) return null
    throw error
  }
}

/** Writes in the thread pool. Rejects with DiskError. */
export function writeProgress(disk: Disk, directory: string, progress: ScrubProgress): Promise<void> {
  const text = `${JSON.stringify({ version: VERSION, ...progress }).padEnd(FILE_SIZE - 1)}\n`
  const path = join(directory, SCRUB_PROGRESS)
  return awaitIo((done) => withFile(disk, path, 'write', (file) => file.write([Buffer.from(text)], 0, done)))
}
