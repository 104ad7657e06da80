// The layout of a folder of records that were set aside, and the file that describes them.
//
//   <topic>-<partition>.<32 hex digits>-stray/
//     milena-set-aside                      a line of JSON, and a line with its CRC-32
//     records/00000000000000001200.log      the batches as they were stored, with one file for each segment
//
// Kafka opens a -stray folder as a log (LogManager.loadLog). It would truncate segments there at their first damage,
// and delete them once the partition's log start offset has passed them. It does not look into the subfolder.

import type { Disk } from '../../host/disk.ts'
import { checksumOf, readTextFile } from '../checkpoint.ts'
import { join, LOG_SUFFIX, RECORDS_FOLDER, segmentFileName } from '../file-names.ts'
import { StorageFault } from '../storage-fault.ts'

const VERSION = 1
export const DESCRIPTION = 'milena-set-aside'

/**
 * - `diverged`: the leader's log has other records at these offsets, or none.
 * - `damaged`: the log was truncated at damage, at a torn write or at a gap.
 * - `replaced`: the log was replaced by a copy, or restarted at another offset.
 * - `unreplayed`: the journal held the records, and they did not fit the log.
 * - `stray`: a whole log that belongs to no replica of this broker (stray-log.ts).
 */
export type SetAsideReason = 'diverged' | 'damaged' | 'replaced' | 'unreplayed' | 'stray'

export interface Truncation {
  readonly topic: string
  readonly topicId: string
  readonly partition: number
  readonly fromOffset: number
  /** Exclusive. Damaged bytes at the end may have held later offsets. */
  readonly endOffset: number
  /** The replica's own, which may lag: records above it may have been acknowledged too. */
  readonly highWatermark: number
  readonly reason: SetAsideReason
}

export interface KeptFile {
  readonly baseOffset: number
  /** A hard link to the active segment grows beyond this if the truncation does not take place. */
  readonly size: number
}

export interface Description extends Truncation {
  readonly createdAtMs: number
  readonly files: readonly KeptFile[]
  /** Metadata that may have been restored from a backup has lacked the topic, so its absence proves no deletion. */
  readonly isOrphan?: true
}

export function keptPath(folder: string, baseOffset: number): string {
  return join(join(folder, RECORDS_FOLDER), segmentFileName(baseOffset, LOG_SUFFIX))
}

export const encodeDescription = (description: Description): Uint8Array => encodeChecked(description)

export function encodeChecked(fields: object): Uint8Array {
  const line = JSON.stringify({ version: VERSION, ...fields })
  return Buffer.from(`${line}\n${checksumOf(line)}\n`)
}

/** Returns null for a -stray folder that holds a whole log. Throws DiskError or StorageFault. */
export function readDescription(disk: Disk, folder: string): Description | null {
  return readChecked(disk, join(folder, DESCRIPTION))
}

/** Returns null if the file is missing. Throws DiskError or StorageFault. */
export function readChecked<Fields>(disk: Disk, path: string): Fields | null {
  const text = readTextFile(disk, path)
  if (text === null) return null
  const [line = '', checksum] = text.split('\n')
  if (checksum !== checksumOf(line)) throw new StorageFault(path, 'has a wrong checksum')
  if (!line.startsWith(`{"version":${VERSION},`)) throw new StorageFault(path, `is not of version ${VERSION}`)
  return JSON.parse(line)
}
