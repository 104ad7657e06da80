// A rotting disk. Once in a run, one replica's committed records suffer: a bit flips in any field of a batch, or a
// closed segment is deleted. The broker may be running or down. Indexes are no copy of anything, and rot at any time.

import { BATCH_LENGTH, MAGIC, RECORDS } from '../../../protocol/records/layout.ts'
import * as names from '../../../storage/file-names.ts'
import { type Fault, outage, type Target } from './faults.ts'
import { checkpointed, type StoredBatch, type StoredSegment, storedBatches, storedSegments } from './stored-logs.ts'

export const BIT_FLIPPED = 'a bit flips'
export const SEGMENT_DELETED = 'a segment is deleted'

/** What a broker logs about damage that it has found. */
export const DAMAGE = new RegExp(
  [
    'damage|must be repaired|(records are|a segment is) missing|not all of the journal fits',
    'a read failed|its log cannot be loaded yet|CORRUPT_MESSAGE|the source records cannot be read',
    'was changed, or was sealed with another key',
  ].join('|'),
)

export function expectDamage(cluster: Target['cluster'], id: number): void {
  cluster.faultyDiskIds.add(id)
  cluster.expectErrors(id, DAMAGE)
}

interface Victim extends StoredSegment {
  readonly logStartOffset: number
  readonly highWatermark: number
}

type Harm = (target: Target, id: number) => void

export const rot = whileDown(flipBit)
export const liveRot = whileRunning(flipBit)
export const lostSegment: Fault = (target) => target.random.pick([whileDown, whileRunning])(deleteSegment)(target)

export const indexRot: Fault = (target) => {
  const { cluster, random } = target
  const id = random.pick(cluster.nodeIds)
  const { disk } = cluster.node(id)
  const paths = victimsOf(target, id)
    .flatMap((victim) => filesOf(target, id, victim, [names.OFFSET_INDEX_SUFFIX, names.TIME_INDEX_SUFFIX]))
    .filter((path) => disk.file(path).size > 0)
  if (paths.length === 0) return undefined
  const path = random.pick(paths)
  cluster.note('an index rots', { node: id, path })
  disk.flipBit(path, random.below(disk.file(path).size), random.below(8))
  return undefined
}

function whileRunning(harm: Harm): Fault {
  return (target) => {
    if (!target.mayDestroyCopy) return outage(target)
    harm(target, target.random.pick(target.cluster.nodeIds))
    return undefined
  }
}

function whileDown(harm: Harm): Fault {
  return (target) => {
    const { cluster, random } = target
    if (!target.mayDestroyCopy) return outage(target)
    const id = random.pick(cluster.nodeIds)
    cluster.takeDown(id, random.pick(['crash', 'kill', 'stop']))
    const strike = () => {
      if (target.mayDestroyCopy && cluster.stateOf(id) === 'down') harm(target, id)
    }
    if (cluster.stateOf(id) === 'stopping') return strike
    strike()
    return undefined
  }
}

function victimsOf({ cluster, partitions }: Target, id: number): Victim[] {
  const { disk } = cluster.node(id)
  return partitions.flatMap((partition) => {
    const logStartOffset = checkpointed(disk, names.LOG_START_OFFSET_CHECKPOINT, partition)
    const highWatermark = checkpointed(disk, names.REPLICATION_OFFSET_CHECKPOINT, partition)
    return storedSegments(disk, partition).map((segment) => ({ ...segment, logStartOffset, highWatermark }))
  })
}

function filesOf({ cluster }: Target, id: number, { path, baseOffset }: Victim, suffixes: readonly string[]): string[] {
  const folder = names.parentOf(path)
  const present = cluster.node(id).disk.names(folder)
  const wanted = suffixes.map((suffix) => names.segmentFileName(baseOffset, suffix))
  return wanted.filter((name) => present.includes(name)).map((name) => names.join(folder, name))
}

function flipBit(target: Target, id: number): void {
  const { cluster, random } = target
  const { disk } = cluster.node(id)
  const places = victimsOf(target, id).flatMap((victim) =>
    storedBatches(disk.bytes(victim.path)).flatMap((batch, index, all) => {
      if (batch.baseOffset < victim.logStartOffset || batch.lastOffset >= victim.highWatermark) return []
      return { victim, batch, before: all[index - 1], after: all[index + 1] }
    }),
  )
  if (places.length === 0) return
  const place = random.pick(places)
  const { victim, batch } = place
  // Half of the time in the fields that the checksum does not cover.
  const endByte = random.pick([MAGIC + 1, MAGIC + 1, RECORDS, batch.size])
  const [byte, bit] = [random.below(endByte), random.below(8)]
  if (mayLeaveNoTrace(place, byte)) return
  target.mayDestroyCopy = false
  cluster.note(BIT_FLIPPED, { node: id, path: victim.path, baseOffset: batch.baseOffset, byte, bit })
  expectDamage(cluster, id)
  disk.flipBit(victim.path, batch.position + byte, bit)
}

interface Place {
  readonly victim: Victim
  readonly batch: StoredBatch
  readonly before: StoredBatch | undefined
  readonly after: StoredBatch | undefined
}

/**
 * Two flips can turn one valid log into another, and docs/internals/replication.md lists them among its limits: a batch
 * moves within a gap that compaction has left, or to a neighbouring leader epoch.
 */
function mayLeaveNoTrace({ victim, batch, before, after }: Place, byte: number): boolean {
  if (byte === MAGIC - 1) return before?.epoch !== batch.epoch || after?.epoch !== batch.epoch
  if (byte < BATCH_LENGTH - 2 || byte >= BATCH_LENGTH) return false
  const from = before === undefined ? victim.baseOffset : before.lastOffset + 1
  const to = after?.baseOffset ?? Math.min(victim.endOffset, victim.highWatermark)
  return from < batch.baseOffset || batch.lastOffset + 1 < to
}

function deleteSegment(target: Target, id: number): void {
  const { cluster, random } = target
  const closed = victimsOf(target, id).filter(
    (one) => one.logStartOffset < one.endOffset && one.endOffset <= one.highWatermark,
  )
  if (closed.length === 0) {
    flipBit(target, id)
    return
  }
  const victim = random.pick(closed)
  target.mayDestroyCopy = false
  cluster.note(SEGMENT_DELETED, { node: id, path: victim.path })
  expectDamage(cluster, id)
  const suffixes = random.chance(0.5) ? names.SEGMENT_SUFFIXES : [names.LOG_SUFFIX]
  for (const path of filesOf(target, id, victim, suffixes)) cluster.node(id).disk.unlink(path)
}
