// Checks the metadata log before it is opened. Opening truncates a log at its first invalid batch. That is right for a
// tail torn by a crash, but a flipped bit before valid records would drop topics, and all their partitions would be
// marked stray. This check distinguishes the two cases, and leaves damage to the operator.
//
//   batch │ batch │ bat                 torn: the end did not reach the disk
//   batch │ batch │ ✗ 0000              torn: a sector of it did not
//   batch │ batch │ ✗ 0000 │ batch      torn: the disk wrote the next one first
//   batch │ batch │ ✗ │                 damage: all of it was written, and has changed since
//   batch │ ✗ 0000 │ LeaderChange       damage: the leader of that epoch had recovered and fsynced the log
//   batch │ ✗ 0000 │ batch    damage if a snapshot of a later offset exists: those records were committed
//   ✗ anywhere after a clean stop       damage: everything was fsynced

import { type Disk, fileSize } from '../../../host/disk.ts'
import { batchBaseOffset, batchSize, isControl, verifyCrc, viewOf } from '../../../protocol/records/batch.ts'
import { BATCH_LENGTH, LOG_OVERHEAD, MAGIC, RECORDS } from '../../../protocol/records/layout.ts'
import { readFile } from '../../../storage/checkpoint.ts'
import { LOG_SUFFIX, offsetOfFileName } from '../../../storage/file-names.ts'
import { SegmentScanner } from '../../../storage/segment/segment-scanner.ts'
import { StorageFault } from '../../../storage/storage-fault.ts'
import { listSnapshots } from './snapshot-file.ts'

/** The smallest unit that a disk writes atomically. */
const SECTOR_SIZE = 512
const OFFSET_SIZE = 8

export interface LogCheck {
  readonly cleanShutdown: boolean
  /** Records below this offset are not needed: a snapshot older than the newest covers them. */
  readonly logStartOffset: number
  /** Records below this offset were committed: the newest snapshot covers them. */
  readonly committedOffset: number
}

interface SegmentFile {
  readonly path: string
  readonly baseOffset: number
}

interface Fault {
  readonly reason: string
  readonly position: number
  /** The offset of the first record that cannot be read. */
  readonly offset: number
  /** `changed`: a torn write cannot explain it. `short`: the end of the file may not have reached the disk. */
  readonly kind: 'changed' | 'short' | 'other'
}

/** Whether the directory holds any metadata. The storage tool's bootstrap snapshot does not count. */
export function hasMetadataLog(disk: Disk, directory: string): boolean {
  if (!disk.exists(directory)) return false
  if (listSnapshots(disk, directory).some(({ endOffset }) => endOffset > 0)) return true
  return segmentFiles(disk, directory, 0).some((segment) => fileSize(disk, segment.path) > 0)
}

/** @throws StorageFault when records that were committed cannot be read. */
export function checkMetadataLog(disk: Disk, directory: string, check: LogCheck): void {
  const segments = segmentFiles(disk, directory, check.logStartOffset)
  let next = segments[0]?.baseOffset ?? 0
  for (const [index, segment] of segments.entries()) {
    const bytesBefore = index === 0 ? 0 : fileSize(disk, segments[index - 1]!.path)
    if (segment.baseOffset !== next) {
      const reason = `ends at offset ${next}, and the next segment begins at ${segment.baseOffset}`
      const fault = { reason, position: bytesBefore, offset: next, kind: 'short' } as const
      refuseDamage(disk, segments.slice(index - 1), fault, check)
      return
    }
    const result = scan(disk, segment)
    if (typeof result !== 'number') {
      refuseDamage(disk, segments.slice(index), result, check)
      return
    }
    next = result
  }
}

/** Throws unless the fault is a torn tail. `segments` starts with the segment that has the fault. */
function refuseDamage(disk: Disk, segments: readonly SegmentFile[], fault: Fault, check: LogCheck): void {
  const [segment, ...later] = segments
  const { path } = segment!
  const bytes = readFrom(disk, path)
  const view = viewOf(bytes)
  const here = nextValid(bytes, view, fault.position, fault.offset)
  const follows = here !== null || later.some((one) => firstValid(disk, one, fault.offset) !== null)
  const wasCommitted =
    check.cleanShutdown || (follows && (fault.offset < check.committedOffset || hasLeaderChange(disk, segments, fault)))
  const isTorn =
    (fault.kind === 'short' && here === null && !hasOnlyWrongLength(bytes, fault.position)) ||
    (fault.kind !== 'changed' && isLostWrite(bytes, fault.position, here ?? bytes.length, fault.offset))
  if (isTorn && !wasCommitted) return
  const where = follows ? 'before valid batches' : 'though it was written'
  const found = `${fault.reason}, at position ${fault.position}, ${where}`
  const cut = `truncate -s ${fault.position} ${path}${later.length > 0 ? ', and move the later .log files away' : ''}`
  const what = `save the log, and discard the metadata from offset ${fault.offset} on (topics, settings) with: ${cut}`
  throw new StorageFault(path, `is damaged: it ${found}; run milena metadata recover, or without a copy, ${what}`)
}

/** In order, from the one that holds `logStartOffset`. */
export function segmentFiles(disk: Disk, directory: string, logStartOffset: number): SegmentFile[] {
  const all = disk
    .list(directory)
    .map(({ name }) => ({ path: `${directory}/${name}`, baseOffset: offsetOfFileName(name, LOG_SUFFIX) }))
    .filter(({ baseOffset }) => baseOffset >= 0)
    .sort((left, right) => left.baseOffset - right.baseOffset)
  const first = all.findLastIndex(({ baseOffset }) => baseOffset <= logStartOffset)
  return all.slice(Math.max(0, first))
}

/** The offset after the segment's last batch, or its first fault. */
function scan(disk: Disk, { path, baseOffset: start }: SegmentFile): number | Fault {
  const file = disk.open(path, 'read')
  const scanner = new SegmentScanner(file, 0, file.size(), true)
  try {
    let offset = start
    while (scanner.next()) {
      const { position } = scanner
      if (!scanner.verifyCrc()) {
        return { reason: 'has a batch whose checksum does not match', position, offset, kind: 'other' }
      }
      // A damaged magic byte can make a batch look like a compressed message, whose first offset cannot be read.
      const { baseOffset } = scanner
      if (baseOffset !== offset) {
        // The checksum does not cover the offset. Unwritten bytes are zeros, so a lower offset may be a torn write.
        const reason = `has offset ${baseOffset} where ${offset} belongs`
        return { reason, position, offset, kind: baseOffset > offset ? 'changed' : 'other' }
      }
      offset = scanner.lastOffset + 1
    }
    const { fault, position } = scanner
    if (fault === null) return offset
    const kind = fault === 'truncated' ? 'short' : 'other'
    return { reason: `has no whole batch (${fault})`, position, offset, kind }
  } finally {
    scanner.close()
    file.close()
  }
}

const readFrom = (disk: Disk, path: string): Uint8Array => readFile(disk, path, Number.POSITIVE_INFINITY)!

/** Searches byte by byte from `position` for the next valid batch whose records come after `offset`. */
function nextValid(bytes: Uint8Array, view: DataView, position: number, offset: number): number | null {
  for (let at = position; at + RECORDS <= bytes.length; at++) if (isValid(bytes, view, at, offset)) return at
  return null
}

function isValid(bytes: Uint8Array, view: DataView, at: number, offset: number): boolean {
  if (bytes[at + MAGIC] !== 2) return false
  const size = batchSize(view, at)
  if (size < RECORDS || at + size > bytes.length) return false
  return batchBaseOffset(view, at) > offset && verifyCrc(bytes, view, at)
}

/** Whether the rest of the file is one valid batch with a wrong length field. */
function hasOnlyWrongLength(bytes: Uint8Array, position: number): boolean {
  const batch = bytes.slice(position)
  if (batch.length < RECORDS) return false
  const view = viewOf(batch)
  view.setInt32(BATCH_LENGTH, batch.length - LOG_OVERHEAD)
  return verifyCrc(batch, view, 0)
}

function firstValid(disk: Disk, { path }: SegmentFile, offset: number): number | null {
  const bytes = readFrom(disk, path)
  return nextValid(bytes, viewOf(bytes), 0, offset)
}

/** Whether a leader epoch begins after the fault. */
function hasLeaderChange(disk: Disk, segments: readonly SegmentFile[], fault: Fault): boolean {
  return segments.some(({ path }, index) => {
    const bytes = readFrom(disk, path)
    const view = viewOf(bytes)
    let at = nextValid(bytes, view, index === 0 ? fault.position : 0, fault.offset)
    while (at !== null) {
      if (isControl(view, at)) return true
      at = nextValid(bytes, view, at + batchSize(view, at), fault.offset)
    }
    return false
  })
}

/**
 * Whether something between `from` and `to` never reached the disk: a whole sector of zeros, or zeros from where the
 * batch at `offset` was to begin up to the sector's end.
 */
function isLostWrite(bytes: Uint8Array, from: number, to: number, offset: number): boolean {
  let start = from
  while (start < to) {
    // The sector may reach past `to`: a batch whose offset's leading zeros lie in a lost sector is still valid.
    const end = Math.min(start - (start % SECTOR_SIZE) + SECTOR_SIZE, bytes.length)
    const size = end - start
    // The first bytes of a batch are zeros anyway: the high bytes of its offset.
    const isSignificant = start > from || size > OFFSET_SIZE || offset >= 2 ** (8 * (OFFSET_SIZE - size))
    if (isSignificant && bytes.subarray(start, end).every((byte) => byte === 0)) return true
    start = end
  }
  return false
}
