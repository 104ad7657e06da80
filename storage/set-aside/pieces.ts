// The bytes that a truncation removes, in one piece for each segment, and how they get into a file of their own.
//
//   segments   [ ………│████ ][ ████████ ][ ███ ]
//                     copied   linked      linked
//
// A truncation shortens the first of these files in place and only unlinks the others. So a truncation of any size
// needs at most one segment of free space, unless the file system has no hard links. Everything here throws DiskError.

import { type Disk, DiskError } from '../../host/disk.ts'
import { CANCELLED, type Coroutine } from '../../host/scheduling/coroutines.ts'
import { LOG_SUFFIX, parentOf } from '../file-names.ts'
import { SET_ASIDE_SIZE } from '../limits/disk-reserve.ts'
import type { Boundary } from '../segment/batch-checks.ts'
import { reading } from '../segment/file-reads.ts'
import type { Segment } from '../segment/segment.ts'
import { isUnreadable } from '../segment/segment-damage.ts'
import { visit } from '../segment/segment-visit.ts'
import type { KeptFile } from './description.ts'

const CHUNK_SIZE = 1024 * 1024
/** A copy is fsynced in steps, because one fsync of a gigabyte would delay those of the logs. */
const SYNC_SIZE = 16 * CHUNK_SIZE
/** A large copy leaves this much free for the other logs. */
const SPARE_SIZE = 1024 * 1024
const SECTOR_SIZE = 512

export interface Bytes {
  readonly size: number
  /** Reads up to CHUNK_SIZE bytes. */
  chunkAt(position: number): Coroutine<Uint8Array>
  /** A segment of just these bytes, whose file the truncation leaves unchanged. */
  readonly linkable?: Segment
}

export type Piece = Bytes & KeptFile

export function inMemory(bytes: Uint8Array): Bytes {
  return {
    size: bytes.length,
    *chunkAt(position) {
      yield
      return bytes.subarray(position, position + CHUNK_SIZE)
    },
  }
}

export function partOf(
  segment: Segment,
  from: Boundary = { position: 0, offset: segment.baseOffset },
  endPosition = segment.writtenSize,
): Piece {
  const size = endPosition - from.position
  return {
    baseOffset: from.offset,
    size,
    *chunkAt(position) {
      const chunk = new Uint8Array(Math.min(CHUNK_SIZE, size - position))
      yield* whileInLog(segment, readSectors(segment, chunk, from.position + position))
      return chunk
    },
  }
}

export function wholeOf(segment: Segment): Piece {
  return { ...partOf(segment), linkable: segment }
}

export function* whileInLog<Result>(segment: Segment, steps: Coroutine<Result>): Coroutine<Result> {
  const result = yield* visit(segment, steps)
  if (result !== CANCELLED) return result
  throw new DiskError('exhausted', segment.path(LOG_SUFFIX), 'has left its log while it was being set aside')
}

/** Leaves zeros for the sectors that the medium refuses, which would otherwise prevent the truncation for ever. */
function* readSectors(segment: Segment, target: Uint8Array, position: number): Coroutine {
  if (yield* tryRead(segment, target, position)) return
  if (target.length > SECTOR_SIZE) {
    const half = Math.ceil(target.length / 2)
    yield* readSectors(segment, target.subarray(0, half), position)
    yield* readSectors(segment, target.subarray(half), position + half)
    return
  }
  // If neither end of the file can be read, the whole device may be failing for a while, and the sector be sound.
  const probe = new Uint8Array(1)
  const isKnown = segment.damage.some((damage) => damage.isUnreadable)
  if (!isKnown && !(yield* tryRead(segment, probe, 0))) yield* reading(segment.file(), probe, segment.writtenSize - 1)
  if (!(yield* tryRead(segment, target, position))) target.fill(0)
}

function* tryRead(segment: Segment, target: Uint8Array, position: number): Coroutine<boolean> {
  const file = segment.file()
  try {
    yield* reading(file, target, position)
    return true
  } catch (error) {
    if (isUnreadable(error)) return false
    throw error
  }
}

/** Creates the file. The caller must fsync it. */
export function* store(disk: Disk, bytes: Bytes, path: string): Coroutine {
  if (bytes.linkable !== undefined && tryLink(disk, bytes.linkable, path)) return
  if (bytes.size > SET_ASIDE_SIZE) checkSpace(disk, bytes.size, path)
  const file = disk.open(path, 'write')
  try {
    for (let position = 0; position < bytes.size; position += CHUNK_SIZE) {
      const chunks = [yield* bytes.chunkAt(position)]
      yield { inLoop: () => file.writeSync(chunks, position), inPool: (done) => file.write(chunks, position, done) }
      const end = position + CHUNK_SIZE
      if (end >= bytes.size || end % SYNC_SIZE !== 0) continue
      yield { inLoop: () => file.syncSync(), inPool: (done) => file.sync(done) }
    }
  } finally {
    file.close()
  }
}

/** Its reason is not 'full', because no write has failed and the reserve cannot help. */
export class CopyTooLarge extends DiskError {
  constructor(path: string, neededSize: number) {
    super('exhausted', path, `${neededSize} bytes of disk space must be free to set records aside`)
  }
}

/** Each attempt at a copy that cannot fit would fill the disk, and make the appends of all other logs fail. */
function checkSpace(disk: Disk, size: number, path: string): void {
  const { freeSize, totalSize } = disk.space(parentOf(path))
  if (totalSize > 0 && freeSize < size + SPARE_SIZE) throw new CopyTooLarge(path, size + SPARE_SIZE)
}

function tryLink(disk: Disk, segment: Segment, path: string): boolean {
  // Compaction gives the name of a released segment to another file.
  if (segment.isReleased) return false
  try {
    segment.writeDeferred()
    disk.link(segment.path(LOG_SUFFIX), path)
    return true
  } catch (error) {
    // File systems refuse links with various errors. The copy reports a real failure.
    if (error instanceof DiskError) return false
    throw error
  }
}

/** Whether `test` holds for all chunks. */
export function* everyChunk(bytes: Bytes, test: (chunk: Uint8Array) => boolean): Coroutine<boolean> {
  for (let at = 0; at < bytes.size; at += CHUNK_SIZE) if (!test(yield* bytes.chunkAt(at))) return false
  return true
}

export function* areEqual(a: Bytes, b: Bytes): Coroutine<boolean> {
  if (a.size !== b.size) return false
  for (let at = 0; at < a.size; at += CHUNK_SIZE) {
    if (Buffer.compare(yield* a.chunkAt(at), yield* b.chunkAt(at)) !== 0) return false
  }
  return true
}
