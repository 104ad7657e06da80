// After a crash a segment may end within a batch, whose end is in the journal (durability/journal/batch-ends.ts). A
// start completes that batch in the file before it reads the log, so nothing else needs to know of batch ends. The file
// must have the batch's header, and the checksum there must fit.
//
// An end is not written where a scan of the file finds an intact batch. That makes an outdated end harmless: compaction
// may have put other records in its batch's place, and a producer could make one of those look like the batch's start.

import type { Disk, DiskFile } from '../../../host/disk.ts'
import type { Coroutine } from '../../../host/scheduling/coroutines.ts'
import { cursorOver } from '../../../protocol/records/cursor.ts'
import type { BatchEnd } from '../../durability/journal/batch-ends.ts'
import { syncOfPath } from '../../durability/sync-files.ts'
import { join, LOG_SUFFIX, segmentFileName } from '../../file-names.ts'
import { SegmentScanner } from '../../segment/segment-scanner.ts'

/** Makes each batch whole and durable whose start is in the log's files. Throws DiskError. */
export function* completeBatches(disk: Disk, directory: string, ends: readonly BatchEnd[]): Coroutine {
  for (const [segmentOffset, ofSegment] of Map.groupBy(ends, (end) => end.segmentOffset)) {
    const path = join(directory, segmentFileName(segmentOffset, LOG_SUFFIX))
    if (!disk.exists(path)) continue
    const file = disk.open(path, 'write')
    try {
      // The later end goes first, so that its batch is intact by the time that an outdated end is tried.
      for (const end of ofSegment.toReversed()) {
        if (!isMissingFrom(file, end) || (yield* isInIntactBatch(file, end.batchPosition))) continue
        file.writeSync([end.bytes], end.position)
      }
    } finally {
      file.close()
    }
    yield syncOfPath(disk, path)
  }
}

/** Whether the file has the start of the batch, and not this end behind it. */
function isMissingFrom(file: DiskFile, { offset, batchPosition, position, bytes }: BatchEnd): boolean {
  const startSize = position - batchPosition
  const batch = Buffer.alloc(startSize + bytes.length)
  const readSize = file.readSync(batch, batchPosition)
  if (readSize < startSize || batch.subarray(startSize, readSize).equals(bytes)) return false
  batch.set(bytes, startSize)
  const cursor = cursorOver(batch)
  return cursor.next() && cursor.size === batch.length && cursor.verifyCrc() && cursor.lastOffset >= offset
}

/** Scans from the start of the file, because an index cannot be trusted after a crash. */
function* isInIntactBatch(file: DiskFile, position: number): Coroutine<boolean> {
  const scanner = new SegmentScanner(file, 0, file.size(), true)
  try {
    while (scanner.nextInMemory() || (yield* scanner.nextFromFile())) {
      if (position < scanner.position + scanner.size) return scanner.verifyCrc()
    }
    return false
  } finally {
    scanner.close()
  }
}
