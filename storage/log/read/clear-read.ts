// Reading for consumers from a log that may hold sealed batches. Opening only shrinks a batch, so a read stays within
// its size limit, and bytes from the disk are opened in place. Those of the tail cache are shared with followers.

import { isExclusive, release, releaseAll, retain, type SlabPool } from '../../../host/memory/slab.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { batchLastOffset, batchSize, viewOf } from '../../../protocol/records/batch.ts'
import { CorruptBatch } from '../../../protocol/records/errors.ts'
import { hasSealed, isSealed, SEALED_OVERHEAD } from '../../../protocol/records/sealed.ts'
import { KeyUnavailable, type LogCipher, required, whenKeysLoaded } from '../../log-cipher.ts'
import type { ReadDone } from './log-reader.ts'

/** A smaller result is not worth a slab of its own. */
const POOLED_FROM_SIZE = 16 * 1024

interface Opened {
  /** The batches before the first that could not be opened; retained. */
  readonly bytes: Uint8Array
  /** The offset after them, if that is not the end of what was read. */
  readonly nextOffset: number
  readonly error: KeyUnavailable | CorruptBatch | null
}

type Read = (opensSealed: boolean, done: ReadDone) => void

/**
 * The first read leaves the verification of sealed batches to their authentication tags. If a batch does not open, it
 * is read again with its checksum, which reports and repairs damage, after waiting for a key that is missing.
 */
export function readInClear(log: { readonly cipher: LogCipher | null }, slabs: SlabPool, read: Read, done: ReadDone) {
  const onRead =
    (isFirst: boolean): ReadDone =>
    (errorCode, slices, size, nextOffset) => {
      if (!slices.some((slice) => hasSealed(viewOf(slice)))) {
        done(errorCode, slices, size, nextOffset)
        return
      }
      const opened = openAll(log.cipher, slices, targetFor(slices, size, slabs))
      const { bytes, error } = opened
      releaseAll(slices)
      // After some batches, the next read begins at the error.
      if (error === null || (bytes.length > 0 && !isFirst)) {
        done(ErrorCode.NONE, [bytes], bytes.length, error === null ? nextOffset : opened.nextOffset)
        return
      }
      release(bytes)
      const lacksKey = error instanceof KeyUnavailable
      if (!isFirst) done(lacksKey ? ErrorCode.KAFKA_STORAGE_ERROR : ErrorCode.CORRUPT_MESSAGE, [], 0, 0)
      else if (lacksKey) void whenKeysLoaded(log).then(() => read(false, onRead(false)))
      else read(false, onRead(false))
    }
  read(true, onRead(true))
}

/** The result is retained. */
function targetFor(slices: readonly Uint8Array[], size: number, slabs: SlabPool): Uint8Array {
  const first = slices[0]!
  if (slices.length > 1 || !isExclusive(first))
    return size < POOLED_FROM_SIZE ? Buffer.allocUnsafe(size) : slabs.take(size)
  retain(first)
  return first
}

/** Runs a search that opens batches; if it lacks a key, once more after the keys are loaded. */
export async function withKeys<T>(log: { readonly cipher: LogCipher | null }, search: () => Promise<T>): Promise<T> {
  try {
    return await search()
  } catch (error) {
    if (!(error instanceof KeyUnavailable)) throw error
    await whenKeysLoaded(log)
    return await search()
  }
}

function openAll(cipher: LogCipher | null, slices: readonly Uint8Array[], target: Uint8Array): Opened {
  let filled = 0
  let nextOffset = 0
  try {
    for (const slice of slices) {
      const view = viewOf(slice)
      for (let position = 0; position < slice.length;) {
        const stored = slice.subarray(position, position + batchSize(view, position))
        const needsKey = isSealed(view, position)
        const size = needsKey ? Math.max(0, stored.length - SEALED_OVERHEAD) : stored.length
        // Read first, because the target may overlap the batch.
        const lastOffset = batchLastOffset(view, position)
        if (needsKey) required(cipher).open(stored, target.subarray(filled, filled + size))
        else target.set(stored, filled)
        filled += size
        position += stored.length
        nextOffset = lastOffset + 1
      }
    }
    return { bytes: target.subarray(0, filled), nextOffset, error: null }
  } catch (error) {
    if (!(error instanceof KeyUnavailable || error instanceof CorruptBatch)) throw error
    return { bytes: target.subarray(0, filled), nextOffset, error }
  }
}
