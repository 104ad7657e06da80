// The two calls that nodes make to the catalog's leader.

import { array, bool, bytes, int16, int32, int64, string, uuid, versions } from '../../../protocol/schema.ts'
import { privateCall } from '../../network/peers/private-calls.ts'

/** Committed batches from an offset on. It waits up to `maxWaitMs` for the first. */
export const ReadCatalog = privateCall(
  'ReadCatalog',
  versions(0, 0, { flexible: 0 }),
  { topicId: uuid(), offset: int64(), maxWaitMs: int32() },
  {
    errorCode: int16(),
    batches: bytes(),
    nextOffset: int64(),
    /** Every write that was acknowledged before this response lies below this offset. */
    currentOffset: int64(),
  },
)

export const WriteCatalog = privateCall(
  'WriteCatalog',
  versions(0, 0, { flexible: 0 }),
  {
    writeId: string(),
    timeoutMs: int32(),
    conditions: array({ kind: string(), key: string(), revision: int64() }),
    /** The batch to append (format.ts); null if the write only checks. */
    batch: bytes({ nullable: true }),
  },
  {
    errorCode: int16(),
    isConflict: bool(),
    /** A view that has reached this offset holds the write, or the entry that it conflicts with. */
    endOffset: int64(),
  },
)
