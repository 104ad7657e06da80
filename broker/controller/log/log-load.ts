// How a new controller gets its image. The broker of its node has usually applied nearly all of the log, so only the
// rest is replayed, and the two share their images' memory.

import { batchCrc, batchLeaderEpoch, viewOf } from '../../../protocol/records/batch.ts'
import { BatchCursor } from '../../../protocol/records/cursor.ts'
import { RESTORE_FEATURE } from '../../metadata/features.ts'
import { MetadataImage } from '../../metadata/image.ts'
import type { LogMark } from '../../metadata/observer.ts'
import { newRecord } from '../../metadata/records.ts'
import { MetadataReplay } from '../../metadata/replay.ts'
import type { Quorum } from './quorum.ts'
import type { LoadedSizes } from './snapshotter.ts'

/** Only for a log that Milena has written, in which no metadata transaction spans batches. */
export interface AppliedMetadata {
  readonly image: MetadataImage
  readonly mark: LogMark
}

interface LoadedLog {
  readonly replay: MetadataReplay
  readonly sizes: LoadedSizes
  /** The snapshot or the log after it has a record of RESTORE_FEATURE. */
  readonly hasRestoreRecord: boolean
}

/** Most batches are not decoded here, so their bytes are searched. A false match only costs a snapshot. */
const RESTORE_START = newRecord('FeatureLevelRecord', 0, { name: RESTORE_FEATURE.name, featureLevel: 1 }).bytes
const startsRestore = ({ buffer, byteOffset, length }: Uint8Array): boolean =>
  Buffer.from(buffer, byteOffset, length).indexOf(RESTORE_START) >= 0

export function loadLog(quorum: Quorum, applied?: AppliedMetadata): LoadedLog {
  const latest = quorum.latestSnapshot
  const bytes = latest === null ? null : quorum.readSnapshot(latest)
  const { logStartOffset } = quorum
  if (bytes === null && logStartOffset > 0) {
    throw new Error(
      `assertion: the metadata log begins at offset ${logStartOffset}, without a snapshot of the earlier records`,
    )
  }
  const snapshotEnd = bytes === null ? 0 : latest!.endOffset
  const isContinued = applied !== undefined && applied.mark.endOffset >= snapshotEnd && isPrefixOf(quorum, applied)
  const replay = new MetadataReplay(isContinued ? applied.image : MetadataImage.empty)
  if (!isContinued && bytes !== null) replay.addSnapshot(bytes, latest!)
  let logSize = 0
  let hasRestoreRecord = bytes !== null && startsRestore(bytes)
  quorum.replay(Math.max(logStartOffset, snapshotEnd), (batches) => {
    logSize += batches.length
    hasRestoreRecord ||= startsRestore(batches)
    replay.addBatches(batches)
  })
  return { replay, sizes: { snapshot: bytes?.length ?? 0, log: logSize }, hasRestoreRecord }
}

/** A log that was rolled back may have grown to the same offset and epoch again, so the last batch is compared. */
function isPrefixOf(quorum: Quorum, { image, mark }: AppliedMetadata): boolean {
  if (image.offset + 1 !== mark.endOffset || image.offset < quorum.logStartOffset) return false
  if (mark.endOffset > quorum.logEndOffset) return false
  let isSame = false
  quorum.replay(image.offset, (bytes) => {
    const cursor = new BatchCursor()
    cursor.reset(bytes, viewOf(bytes), 0, bytes.length)
    while (cursor.next()) {
      const { lastOffset, view, position } = cursor
      if (lastOffset !== image.offset) continue
      isSame = batchLeaderEpoch(view, position) === mark.epoch && batchCrc(view, position) === mark.batch?.crc
    }
  })
  return isSame
}
