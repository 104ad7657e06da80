// Reads a metadata log from its directory without changing a file, so that Kafka can go on with it. The log may be a
// voter's or a broker's, and its end need not be committed.

import type { Disk } from '../../../host/disk.ts'
import { batchLeaderEpoch, isControl } from '../../../protocol/records/batch.ts'
import { SegmentScanner } from '../../../storage/segment/segment-scanner.ts'
import { StorageFault } from '../../../storage/storage-fault.ts'
import { MetadataImage } from '../../metadata/image.ts'
import { MetadataReplay } from '../../metadata/replay.ts'
import { readVoters } from './kafka-voters.ts'
import { readQuorumState } from './local-quorum.ts'
import { checkMetadataLog, hasMetadataLog, segmentFiles } from './log-check.ts'
import type { QuorumVoters } from './quorum.ts'
import { listSnapshots, readSnapshotFile, snapshotFileName } from './snapshot-file.ts'

export interface Voter {
  readonly nodeId: number
  /** null in a static quorum, which knows its voters only by their node ids. */
  readonly directoryId: string | null
}

export interface StoredMetadata {
  /** Lacks the records of an open metadata transaction, which the next controller would abort. */
  readonly image: MetadataImage
  readonly voters: readonly Voter[]
  /** With their addresses. null in a static quorum, whose log has no record of them. */
  readonly recordedVoters: QuorumVoters | null
}

/** null if the directory holds no metadata. @throws {StorageFault} if it is damaged. */
export function readStoredLog(disk: Disk, directory: string): StoredMetadata | null {
  if (!hasMetadataLog(disk, directory)) return null
  const replay = new MetadataReplay(MetadataImage.empty)
  const withVoters: Uint8Array[] = []
  const latest = listSnapshots(disk, directory).at(-1)
  const { endOffset: start = 0, epoch: startEpoch = 0 } = latest ?? {}
  if (latest !== undefined) {
    const bytes = readSnapshotFile(disk, directory, latest)
    if (bytes === null) throw new StorageFault(`${directory}/${snapshotFileName(latest)}`, 'is damaged')
    withVoters.push(bytes)
    if (start > 0) replay.addSnapshot(bytes, latest)
  }
  checkMetadataLog(disk, directory, { cleanShutdown: false, logStartOffset: start, committedOffset: start })
  for (const { bytes, view, at, size, baseOffset, lastOffset } of wholeBatches(disk, directory, start)) {
    if (lastOffset < start) continue
    // A follower that has fetched a snapshot may have stopped before it dropped the log that the snapshot replaces.
    if (batchLeaderEpoch(view, at) < startEpoch) break
    if (baseOffset > replay.offset + 1) {
      throw new StorageFault(directory, `is damaged: it lacks the offsets ${replay.offset + 1} to ${baseOffset - 1}`)
    }
    // The image keeps parts of the batch, and the scanner reuses its buffer.
    const batch = bytes.slice(at, at + size)
    replay.addBatches(batch)
    if (isControl(view, at)) withVoters.push(batch)
  }
  const { image } = replay.publish()
  const recordedVoters = readVoters(withVoters)
  const voters =
    recordedVoters?.voters.map((one) => ({ nodeId: one.voterId, directoryId: one.voterDirectoryId })) ??
    readQuorumState(disk, directory).voterIds.map((nodeId) => ({ nodeId, directoryId: null }))
  return image.metadataVersion === 0 ? null : { image, voters, recordedVoters }
}

/** Ends at the first fault, which `checkMetadataLog` has found to be a torn tail. */
function* wholeBatches(disk: Disk, directory: string, start: number): Iterable<SegmentScanner> {
  const segments = segmentFiles(disk, directory, start)
  let next = segments[0]?.baseOffset
  for (const { path } of segments) {
    const file = disk.open(path, 'read')
    const scanner = new SegmentScanner(file, 0, file.size(), true)
    try {
      while (scanner.next()) {
        if (!scanner.verifyCrc() || scanner.baseOffset !== next) return
        next = scanner.lastOffset + 1
        yield scanner
      }
    } finally {
      scanner.close()
      file.close()
    }
  }
}
