// Reads the sound batches of records that were set aside. Only the checksum decides: unlike a log, these files may
// have gaps and wrong offsets. Everything here throws DiskError.

import { DiskError } from '../../host/disk.ts'
import type { Coroutine } from '../../host/scheduling/coroutines.ts'
import type { StorageEnvironment } from '../environment.ts'
import { join, LOG_SUFFIX, segmentFileName } from '../file-names.ts'
import { findReadable, findSound } from '../segment/batch-checks.ts'
import { Segment } from '../segment/segment.ts'
import { isUnreadable } from '../segment/segment-damage.ts'
import { SegmentScanner } from '../segment/segment-scanner.ts'
import type { KeptFile } from './description.ts'

export interface KeptBatches {
  /** Whole batches, as they were stored. */
  readonly batches: Uint8Array
  /** -1 at the end. */
  readonly nextPosition: number
  /** The damaged bytes between the batches and `nextPosition`. A read ends at damage, which tells where that is. */
  readonly skippedSize: number
}

/** A position counts through all files. The first batch is returned even if it exceeds `maxSize`. */
export function* readKept(
  environment: StorageEnvironment,
  directory: string,
  files: readonly KeptFile[],
  position: number,
  maxSize: number,
): Coroutine<KeptBatches> {
  const found: Uint8Array[] = []
  let foundSize = 0
  const take = ({ bytes, at, size }: SegmentScanner): boolean => {
    if (foundSize > 0 && foundSize + size > maxSize) return false
    found.push(bytes.slice(at, at + size))
    foundSize += size
    return true
  }
  let next = position
  let fileEnd = 0
  for (const { baseOffset, size } of files) {
    const fileStart = fileEnd
    fileEnd += size
    if (next < fileStart || next >= fileEnd) continue
    const takeAdjacent = (batch: SegmentScanner) => fileStart + batch.position === position + foundSize && take(batch)
    const scan = (kept: Segment) => eachSound(kept, next - fileStart, Math.min(size, kept.size), takeAdjacent)
    next = fileStart + ((yield* withSegment(environment, directory, baseOffset, scan)) ?? size)
  }
  const nextPosition = next < fileEnd ? next : -1
  return { batches: Buffer.concat(found), nextPosition, skippedSize: next - position - foundSize }
}

/** Opens a segment file for the duration of `use`. */
export function* withSegment<Result>(
  environment: StorageEnvironment,
  directory: string,
  baseOffset: number,
  use: (kept: Segment) => Coroutine<Result>,
): Coroutine<Result> {
  const path = join(directory, segmentFileName(baseOffset, LOG_SUFFIX))
  if (!environment.host.disk.exists(path)) throw new DiskError('missing', path, 'has been removed')
  const kept = new Segment(environment, directory, baseOffset)
  try {
    return yield* use(kept)
  } finally {
    kept.abandon()
  }
}

/** Visits the sound batches in [from, to). Returns the position of the first that `take` refuses, or null. */
export function* eachSound(
  segment: Segment,
  from: number,
  to: number,
  take: (batch: SegmentScanner) => boolean,
): Coroutine<number | null> {
  for (let position = from; position < to;) {
    const scanner = new SegmentScanner(segment.file(), position, to, true)
    const damage = () => ({ position: scanner.position, offset: segment.baseOffset })
    segment.pin()
    try {
      while ((scanner.nextInMemory() || (yield* scanner.nextFromFile())) && scanner.verifyCrc()) {
        if (!take(scanner)) return scanner.position
      }
      position = (yield* findSound(segment, damage(), to, Number.POSITIVE_INFINITY))?.position ?? to
    } catch (error) {
      if (!isUnreadable(error)) throw error
      position = (yield* findReadable(segment, damage(), to, Number.POSITIVE_INFINITY))?.position ?? to
    } finally {
      scanner.close()
      segment.unpin()
    }
  }
  return null
}
