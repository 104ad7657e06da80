// Compaction decodes every batch. Decompressing 1 MB and recompressing what remains takes gzip about 200 ms, which
// would block the event loop. So both are offloaded, and the cleaner works on the uncompressed batch.

import type { Host } from '../../host/host.ts'
import * as batch from '../../protocol/records/batch.ts'
import { isForPool } from '../../protocol/records/compression.ts'
import type { Codec } from '../../protocol/records/layout.ts'
import { RECORDS } from '../../protocol/records/layout.ts'
import { recompressBatch, recompressInPool } from '../../protocol/records/recompress.ts'
import type { BatchAt } from '../log-cipher.ts'

/** The codec to offload; null if the batch can be decoded in place. */
export function codecToSpare({ view, position }: BatchAt): Codec | null {
  if (batch.batchMagic(view, position) < 2) return null
  const codec = batch.batchCodec(view, position) ?? 'none'
  return isForPool(codec, batch.batchSize(view, position)) ? codec : null
}

/** Rejects with a CorruptBatch. */
export async function underCodec(host: Host, { bytes, view, position }: BatchAt, codec: Codec): Promise<BatchAt> {
  const changed = await host.offload(
    (nextTurn) => recompressInPool(bytes, view, position, codec, nextTurn),
    () => recompressBatch(bytes, view, position, codec),
  )
  return { bytes: changed, view: batch.viewOf(changed), position: 0 }
}

/** Whether the batch has records, and so anything to compress. */
export const hasRecords = (bytes: Uint8Array): boolean => bytes.length > RECORDS
