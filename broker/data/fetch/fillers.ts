// Keeps fillers (protocol/records/gaps.ts) from consumers, who see a gap in the offsets instead. kafka-go crashes at
// two empty batches in a row, and KafkaJS repeats a fetch for ever if the response has nothing else.
//
//   log        [0–4] (5–7) (8) [9] (10–13) (14)
//   response   [0–4]           [9]         (14)     the last one stays, or a consumer could not reach the end
//
// Among the batches that a mirror has copied, every empty one counts as a filler. The copy is compacted on its own, so
// it may have those where the source has none.

import { type Chunk, isPart } from '../../../host/file-part.ts'
import { release, retain } from '../../../host/memory/slab.ts'
import { isEmptyBatch } from '../../../protocol/records/batch.ts'
import { type BatchCursor, cursorOver } from '../../../protocol/records/cursor.ts'
import { looksLikeFiller } from '../../../protocol/records/gaps.ts'
import type { Partition } from '../../replication/partition.ts'

export type PartitionConfig = Pick<Partition, 'index'> & { readonly log: Pick<Partition['log'], 'config'> }

export function isCopied({ log: { config }, index }: PartitionConfig, offset: number): boolean {
  const { mirror } = config
  return mirror !== null && (mirror.state !== 'promoted' || offset < (mirror.promotionOffsets[index] ?? 0))
}

/**
 * Whether the batches that were just read from this offset have to be searched. That spares the reads at the end of an
 * ordinary log. Other reads verify or decrypt every batch, which costs far more than the search.
 */
export function mayHaveFillers(partition: Partition, offset: number): boolean {
  // Asking for the cipher would give an empty topic its first key, after which it stays encrypted.
  if (offset >= partition.log.logEndOffset) return false
  const { segments, cipher } = partition.log
  const active = segments[segments.length - 1]!
  return active.hasFillers || offset < active.baseOffset || cipher !== null || isCopied(partition, offset)
}

/** Takes over the chunks. `endOffset` is where the log ends for this consumer. A part of a file has no fillers. */
export function withoutFillers<Given extends Chunk>(
  chunks: readonly Given[],
  partition: PartitionConfig,
  endOffset: number,
) {
  const kept: (Given | Uint8Array)[] = []
  for (const chunk of chunks) {
    if (isPart(chunk)) {
      kept.push(chunk)
      continue
    }
    let start = 0
    for (const cursor = cursorOver(chunk); cursor.next();) {
      if (!isFiller(cursor, partition) || cursor.lastOffset + 1 >= endOffset) continue
      const { position, size } = cursor
      if (position > start) {
        retain(chunk)
        kept.push(chunk.subarray(start, position))
      }
      start = position + size
    }
    if (start === chunk.length) release(chunk)
    else kept.push(start === 0 ? chunk : chunk.subarray(start))
  }
  return kept
}

/** Whether the result of `withoutFillers` is only the filler at the end of the log. */
export function isLastFiller([first]: readonly Chunk[], partition: Partition): boolean {
  if (first === undefined || isPart(first)) return false
  const cursor = cursorOver(first)
  return cursor.next() && isFiller(cursor, partition)
}

export function isFiller(cursor: BatchCursor, partition: PartitionConfig): boolean {
  if (!isEmptyBatch(cursor.view, cursor.position)) return false
  return looksLikeFiller(cursor.size, cursor.maxTimestamp) || isCopied(partition, cursor.lastOffset)
}
