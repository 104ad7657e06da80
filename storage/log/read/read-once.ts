// One read of a log as a promise or a value, for all callers but the fetch paths, which cannot afford either.

import { DiskError } from '../../../host/disk.ts'
import { releaseAll } from '../../../host/memory/slab.ts'
import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import { crc32c } from '../../../protocol/records/crc32c.ts'
import type { Log } from '../log.ts'
import type { ReadDone } from './log-reader.ts'

/**
 * Resolves to what `use` returns, and rejects with what it throws. `use` runs as soon as the read ends, before the log
 * can change again. The slices are released when it returns, so it must copy or retain what it keeps.
 */
export function readOnce<Result>(
  read: (done: ReadDone) => void,
  use: (...outcome: Parameters<ReadDone>) => Result,
): Promise<Result> {
  return new Promise((resolve, reject) => {
    read((errorCode, slices, size, nextOffset) => {
      try {
        resolve(use(errorCode, slices, size, nextOffset))
      } catch (error) {
        reject(error)
      } finally {
        releaseAll(slices)
      }
    })
  })
}

type BlockingLog = Pick<Log, 'readSync' | 'logStartOffset' | 'logEndOffset' | 'directory'>

/** Copies the batches from `offset` on, and at least one. Returns null at damage. Throws DiskError. */
export function readBlocking(log: BlockingLog, offset: number, maxSize: number): Uint8Array | null {
  let read = { errorCode: ErrorCode.NONE as number, bytes: new Uint8Array(0) }
  log.readSync(Math.max(offset, log.logStartOffset), maxSize, log.logEndOffset, true, (errorCode, slices) => {
    read = { errorCode, bytes: Buffer.concat(slices) }
    releaseAll(slices)
  })
  if (read.errorCode === ErrorCode.NONE) return read.bytes
  if (read.errorCode === ErrorCode.CORRUPT_MESSAGE) return null
  throw new DiskError('failed', log.directory, `a read has failed with ${errorName(read.errorCode)}`)
}

/** Identifies the batch before this offset where no leader epoch does. Undefined at damage. Throws DiskError. */
export function crcBefore(log: BlockingLog, endOffset: number): number | undefined {
  const batch = readBlocking(log, endOffset - 1, 1)
  return batch === null ? undefined : crc32c(batch)
}
