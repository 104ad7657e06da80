// Looks at the files of replicas on the simulated disks, past the brokers' caches and their own checks.

import type { SimulatedDisk } from '../../../host/simulated/disk.ts'
import { batchLeaderEpoch, viewOf } from '../../../protocol/records/batch.ts'
import { BatchCursor } from '../../../protocol/records/cursor.ts'
import {
  LEADER_EPOCH_CHECKPOINT,
  LOG_START_OFFSET_CHECKPOINT,
  LOG_SUFFIX,
  offsetOfFileName,
} from '../../../storage/file-names.ts'
import { SEGMENT_LIST } from '../../../storage/log/recovery/segment-list.ts'
import type { FaultyCluster, PartitionState } from '../faulty-cluster.ts'

type PartitionId = Pick<PartitionState, 'topic' | 'partition'>

export interface StoredBatch {
  readonly position: number
  readonly size: number
  readonly baseOffset: number
  readonly lastOffset: number
  /** -1 for a message of the old formats. */
  readonly epoch: number
}

export interface StoredSegment {
  readonly path: string
  readonly baseOffset: number
  /** The base offset of the next segment; Infinity for the last. */
  readonly endOffset: number
}

/** The batches from `position` on, up to the first that is not whole or fails its checksum. */
export function storedBatches(bytes: Uint8Array, position = 0): StoredBatch[] {
  const view = viewOf(bytes)
  const cursor = new BatchCursor()
  const batches: StoredBatch[] = []
  cursor.reset(bytes, view, position, bytes.length)
  while (cursor.next() && cursor.verifyCrc()) {
    const { position, size, baseOffset, lastOffset } = cursor
    batches.push({ position, size, baseOffset, lastOffset, epoch: batchLeaderEpoch(view, position) })
  }
  return batches
}

/** The log directories of a node with several disks. They lie below /data, so a wipe or a snapshot takes both. */
export const SEVERAL_DISKS = ['/data/a', '/data/b']

export const logDirOf = (disk: SimulatedDisk, { topic, partition }: PartitionId): string =>
  SEVERAL_DISKS.find((path) => disk.names(path).includes(`${topic}-${partition}`)) ?? '/data'

export const folderOf = (disk: SimulatedDisk, id: PartitionId): string =>
  `${logDirOf(disk, id)}/${id.topic}-${id.partition}`

export function storedSegments(disk: SimulatedDisk, partition: PartitionId): StoredSegment[] {
  const folder = folderOf(disk, partition)
  const names = disk.names(folder).filter((name) => offsetOfFileName(name, LOG_SUFFIX) >= 0)
  const bases = names.map((name) => offsetOfFileName(name, LOG_SUFFIX))
  return names.map((name, index) => {
    return {
      path: `${folder}/${name}`,
      baseOffset: bases[index]!,
      endOffset: bases[index + 1] ?? Number.POSITIVE_INFINITY,
    }
  })
}

function linesOf(disk: SimulatedDisk, folder: string, name: string): string[] {
  return disk.names(folder).includes(name) ? String(Buffer.from(disk.bytes(`${folder}/${name}`))).split('\n') : []
}

export function checkpointed(disk: SimulatedDisk, name: string, { topic, partition }: PartitionId): number {
  const lines = linesOf(disk, logDirOf(disk, { topic, partition }), name)
  const line = lines.find((each) => each.startsWith(`${topic} ${partition} `))
  return Number(line?.split(' ')[2] ?? 0)
}

/** What is wrong with the files of some replica, from the log start offset on. The replicas must be in sync. */
export async function damageOnDisks(cluster: FaultyCluster): Promise<string | undefined> {
  for (const state of await cluster.partitions()) {
    const disks = state.replicas.map((id) => cluster.node(id).disk)
    const startOffset = Math.max(...disks.map((disk) => checkpointed(disk, LOG_START_OFFSET_CHECKPOINT, state)))
    const epochs = new Map<number, number>()
    const ends = disks.map((disk) => endOrProblem(disk, state, startOffset, epochs))
    if (ends.every((end) => typeof end === 'number' && end === ends[0])) continue
    return `the files of ${state.topic}-${state.partition} on nodes ${state.replicas} end at: ${ends.join('; ')}`
  }
  return undefined
}

/** `epochs` collects the leader epoch of each base offset, from all replicas. */
function endOrProblem(disk: SimulatedDisk, partition: PartitionId, startOffset: number, epochs: Map<number, number>) {
  const segments = storedSegments(disk, partition).filter(({ endOffset }) => endOffset > startOffset)
  if ((segments[0]?.baseOffset ?? 0) > startOffset) return `nothing before ${segments[0]!.path}`
  const stated = linesOf(disk, folderOf(disk, partition), LEADER_EPOCH_CHECKPOINT)
    .slice(2, -1)
    .map((line) => line.split(' ').map(Number))
  let offset = startOffset
  for (const { path, baseOffset, endOffset } of segments) {
    const bytes = disk.bytes(path)
    let position = baseOffset < startOffset ? positionOfStart(bytes, startOffset) : 0
    offset = baseOffset
    for (const batch of storedBatches(bytes, position)) {
      const epoch = epochs.get(batch.baseOffset) ?? batch.epoch
      if (batch.baseOffset < offset || batch.lastOffset >= endOffset || batch.epoch !== epoch) break
      // The checkpoint may lag behind the log. If it is ahead, followers are told to cut what they have just fetched.
      const later = stated.find(([statedEpoch, start]) => statedEpoch! > epoch && start! <= batch.baseOffset)
      if (later !== undefined) return `epoch ${later.join(' from ')} over a batch of epoch ${epoch} in ${path}`
      epochs.set(batch.baseOffset, epoch)
      position += batch.size
      offset = batch.lastOffset + 1
    }
    if (position < bytes.length) return `damage at ${position} of ${path}`
    const listed = linesOf(disk, folderOf(disk, partition), SEGMENT_LIST).map((line) => line.split(' ').map(Number))
    const isCompacted = listed.some(
      ([base, size, end]) => base === baseOffset && size === position && end! >= endOffset,
    )
    if (offset < endOffset && Number.isFinite(endOffset) && !isCompacted) return `a gap after ${path}`
  }
  return Math.max(offset, startOffset)
}

/** Deleted records need no repair, so this finds the batch at the log start offset without reading them. */
function positionOfStart(bytes: Uint8Array, startOffset: number): number {
  const view = viewOf(bytes)
  const cursor = new BatchCursor()
  for (let position = bytes.length - 1; position >= 0; position--) {
    cursor.reset(bytes, view, position, bytes.length)
    if (!cursor.next() || cursor.magic !== 2 || cursor.baseOffset > startOffset || !cursor.verifyCrc()) continue
    return cursor.lastOffset < startOffset ? position + cursor.size : position
  }
  return 0
}
