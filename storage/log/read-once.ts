// One read of a log as a promise, for all callers but the fetch paths, which cannot afford one.

import { releaseAll } from '../../host/memory/slab.ts'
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
