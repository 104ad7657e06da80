// Snapshots of the metadata log, as files beside it. Source: KIP-630, SnapshotPath, RecordsSnapshotWriter.
//
//   00000000000000001234-0000000005.checkpoint  the state of all records below offset 1234, the last of them of epoch 5
//
//   control batch  SnapshotHeader, KRaftVersion, KRaftVoters    offsets count from 0 and mean nothing
//   batches        the records of the image
//   control batch  SnapshotFooter                               a file without one was cut short
//
// A snapshot is written with the suffix `.part` and then renamed, so a file without that suffix is complete.

import { asDiskError, type Disk, type DiskError } from '../../../host/disk.ts'
import type { Host } from '../../../host/host.ts'
import { TimeBudget } from '../../../host/scheduling/coroutines.ts'
import {
  KRaftVersionRecord,
  SnapshotFooterRecord,
  SnapshotHeaderRecord,
  VotersRecord,
} from '../../../protocol/messages/control-records.ts'
import { isControl } from '../../../protocol/records/batch.ts'
import { buildBatch, type RecordInput } from '../../../protocol/records/builder.ts'
import { controlRecord, controlTypeOf } from '../../../protocol/records/control.ts'
import { cursorOver } from '../../../protocol/records/cursor.ts'
import { readBatch } from '../../../protocol/records/record.ts'
import { readFile, replaceLater } from '../../../storage/checkpoint.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { recordsOf } from '../../metadata/image-records.ts'
import type { EncodedRecord } from '../../metadata/records.ts'
import type { QuorumVoters, SnapshotId } from './quorum.ts'

const SUFFIX = '.checkpoint'
const PART_SUFFIX = '.part'
const NAME = /^(\d{20})-(\d{10})\.checkpoint$/
/** Records per batch of a snapshot; a reader holds one batch in memory at a time. */
const RECORDS_PER_BATCH = 1000
/** A larger file is not accepted as a metadata snapshot. */
const MAX_FILE_SIZE = 1024 * 1024 * 1024

export function snapshotFileName({ endOffset, epoch }: SnapshotId): string {
  return `${String(endOffset).padStart(20, '0')}-${String(epoch).padStart(10, '0')}${SUFFIX}`
}

/** Sorted by end offset. */
export function listSnapshots(disk: Disk, directory: string): SnapshotId[] {
  const found: SnapshotId[] = []
  for (const { name } of disk.list(directory)) {
    const match = NAME.exec(name)
    if (match !== null) found.push({ endOffset: Number(match[1]), epoch: Number(match[2]) })
  }
  return found.sort((left, right) => left.endOffset - right.endOffset || left.epoch - right.epoch)
}

export function voterRecords({ kraftVersion, voters }: QuorumVoters): RecordInput[] {
  return [
    controlRecord('kraftVersion', KRaftVersionRecord.encodeBytes({ version: 0, kraftVersion }, 0)),
    controlRecord('kraftVoters', VotersRecord.encodeBytes({ version: 0, voters }, 0)),
  ]
}

/** The whole snapshot as batches. `timestamp` is that of the last record that it covers. */
export function* snapshotBatches(
  records: Iterable<EncodedRecord>,
  epoch: number,
  timestamp: number,
  now: number,
  voters: QuorumVoters | null,
): IterableIterator<Uint8Array> {
  const header = SnapshotHeaderRecord.encodeBytes({ version: 0, lastContainedLogTimestamp: BigInt(timestamp) }, 0)
  const options = { leaderEpoch: epoch, timestamp: now }
  const first = [controlRecord('snapshotHeader', header), ...(voters === null ? [] : voterRecords(voters))]
  yield buildBatch({ ...options, baseOffset: 0, control: true, records: first })
  let offset = first.length
  let some: { key: null; value: Uint8Array }[] = []
  const batch = (): Uint8Array => {
    const bytes = buildBatch({ ...options, baseOffset: offset, records: some })
    offset += some.length
    some = []
    return bytes
  }
  for (const { bytes } of records) {
    some.push({ key: null, value: bytes })
    if (some.length === RECORDS_PER_BATCH) yield batch()
  }
  if (some.length > 0) yield batch()
  const footer = controlRecord('snapshotFooter', SnapshotFooterRecord.encodeBytes({ version: 0 }, 0))
  yield buildBatch({ ...options, baseOffset: offset, control: true, records: [footer] })
}

/** The batches of the image's snapshot, built without blocking the event loop for long. */
export async function encodeSnapshot(
  host: Pick<Host, 'clock' | 'timers'>,
  image: MetadataImage,
  voters: QuorumVoters | null,
): Promise<Uint8Array[]> {
  const budget = new TimeBudget(host, 'background', 'metadata snapshot')
  const batches: Uint8Array[] = []
  for (const batch of snapshotBatches(recordsOf(image), image.epoch, image.timestamp, host.clock.now(), voters)) {
    batches.push(batch)
    if (budget.isOver) await budget.next()
  }
  return batches
}

/** The snapshot is durable when `done` is called without an error. After an error the partial file is removed. */
export function writeSnapshotFile(
  disk: Disk,
  directory: string,
  name: string,
  batches: readonly Uint8Array[],
  done: (error: DiskError | null) => void,
): void {
  const path = `${directory}/${name}`
  replaceLater(disk, path, PART_SUFFIX, batches)
    .catch((error: unknown) => {
      disk.remove(path + PART_SUFFIX)
      throw error
    })
    .then(() => null, asDiskError)
    .then(done)
}

/** null if the snapshot is missing or incomplete. */
export function readSnapshotFile(disk: Disk, directory: string, id: SnapshotId): Uint8Array | null {
  const bytes = readFile(disk, `${directory}/${snapshotFileName(id)}`, MAX_FILE_SIZE)
  return bytes !== null && isWhole(bytes) ? bytes : null
}

function isWhole(bytes: Uint8Array): boolean {
  const cursor = cursorOver(bytes)
  let last = -1
  while (cursor.next()) {
    if (!cursor.verifyCrc()) return false
    last = cursor.position
  }
  if (cursor.fault !== null || last < 0 || !isControl(cursor.view, last)) return false
  return readBatch(bytes, cursor.view, last).some((record) => controlTypeOf(record.key) === 'snapshotFooter')
}

export function removeSnapshotFile(disk: Disk, directory: string, id: SnapshotId): void {
  disk.remove(`${directory}/${snapshotFileName(id)}`)
}

/** Removes the partial files of snapshots that a crash interrupted. */
export function removePartialSnapshots(disk: Disk, directory: string): void {
  for (const { name } of disk.list(directory)) {
    if (name.endsWith(SUFFIX + PART_SUFFIX)) disk.remove(`${directory}/${name}`)
  }
}
