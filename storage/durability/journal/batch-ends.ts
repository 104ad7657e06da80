// A busy log on a disk at its limit fsyncs only the whole blocks of its segment, and journals the bytes behind them.
// No block is then written twice, so each fsync is one write of the device, and the journal repeats less than a block.
//
//   blocks    │         │         │         │         │
//   batches   ═══ a ════════╪══ b ═══════╪═ c ══╪═ d ╡
//   segment   ══════════════════════════════╡              fsynced
//   journal                                 ╞═══╪════╡     the end of c, and an ordinary entry for d
//
// After a crash the segment may end within c. A start completes that batch in the file before it reads the log, so
// nothing else needs to know of batch ends. The file must have the batch's header, and the checksum there must fit.
// Ends below the checkpointed recovery point are not used. Only there can compaction have put other records in the
// batch's place, and a producer could make one of those look like its start.

import { type Disk, withFile } from '../../../host/disk.ts'
import type { Coroutine } from '../../../host/scheduling/coroutines.ts'
import { cursorOver } from '../../../protocol/records/cursor.ts'
import { join, LOG_SUFFIX, segmentFileName } from '../../file-names.ts'
import { syncOfPath } from '../sync-files.ts'

export interface BatchEnd {
  /** The offset at which the log ended before the batch. */
  readonly offset: number
  /** The base offset of the batch's segment. */
  readonly segmentOffset: number
  /** The position of the batch in its segment. */
  readonly batchPosition: number
  /** The position of `bytes` in that segment. */
  readonly position: number
  readonly bytes: Uint8Array
}

/** Makes each batch whole and durable whose start is in the log's files. Throws DiskError. */
export function* completeBatches(disk: Disk, directory: string, ends: readonly BatchEnd[]): Coroutine {
  const written = new Set<string>()
  for (const { offset, segmentOffset, batchPosition, position, bytes } of ends) {
    const path = join(directory, segmentFileName(segmentOffset, LOG_SUFFIX))
    if (!disk.exists(path)) continue
    const startSize = position - batchPosition
    const batch = new Uint8Array(startSize + bytes.length)
    const start = batch.subarray(0, startSize)
    if (withFile(disk, path, 'read', (file) => file.readSync(start, batchPosition)) < startSize) continue
    batch.set(bytes, startSize)
    const cursor = cursorOver(batch)
    if (!cursor.next() || cursor.size < batch.length || !cursor.verifyCrc() || cursor.lastOffset < offset) continue
    withFile(disk, path, 'write', (file) => file.writeSync([bytes], position))
    written.add(path)
  }
  for (const path of written) yield syncOfPath(disk, path)
}
