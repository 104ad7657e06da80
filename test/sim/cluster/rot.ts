// A rotting disk: one bit of one replica's segment flips while its broker is down. A running broker trusts the bytes
// that it has written, and damage above the checkpointed high watermark looks like a torn write (docs/DURABILITY.md).
// No checksum covers the leader epoch of a batch, so that field is left alone.

import { viewOf } from '../../../protocol/records/batch.ts'
import { BatchCursor } from '../../../protocol/records/cursor.ts'
import { LEADER_EPOCH, MAGIC } from '../../../protocol/records/layout.ts'
import { readOffsetCheckpoint } from '../../../storage/checkpoint.ts'
import { LOG_SUFFIX, REPLICATION_OFFSET_CHECKPOINT } from '../../../storage/file-names.ts'
import { type Fault, outage, type Target } from './faults.ts'

export const BIT_FLIPPED = 'a bit flips'

/** What a broker logs about damage that it has found. */
const DAMAGE = /damage|records are missing|a read failed|not all of the journal fits|its log cannot be loaded yet/

export const rot: Fault = (target) => {
  const { cluster, random } = target
  if (!target.mayDestroyCopy) return outage(target)
  const id = random.pick(cluster.nodeIds)
  cluster.takeDown(id, random.pick(['crash', 'kill', 'stop']))
  if (cluster.stateOf(id) === 'stopping') return () => flipBit(target, id)
  flipBit(target, id)
  return undefined
}

function flipBit(target: Target, id: number): void {
  const { cluster, random } = target
  if (!target.mayDestroyCopy || cluster.stateOf(id) !== 'down') return
  const batches = committedBatches(target, id)
  if (batches.length === 0) return
  target.mayDestroyCopy = false
  const { path, position, size, baseOffset } = random.pick(batches)
  // Often in the first fields, which the checksum does not cover either.
  const byte = random.chance(0.25) ? random.below(LEADER_EPOCH) : random.between(MAGIC, size - 1)
  const bit = random.below(8)
  cluster.note(BIT_FLIPPED, { node: id, path, baseOffset, byte, bit })
  cluster.expectErrors(id, DAMAGE)
  cluster.node(id).disk.flipBit(path, position + byte, bit)
}

function committedBatches({ cluster, partitions }: Target, id: number) {
  const node = cluster.node(id)
  const { disk } = node.restart()
  const highWatermarks = readOffsetCheckpoint(disk, `/data/${REPLICATION_OFFSET_CHECKPOINT}`)
  const batches: { path: string; position: number; size: number; baseOffset: number }[] = []
  for (const { topic, partition } of partitions) {
    const directory = `/data/${topic}-${partition}`
    const highWatermark = highWatermarks.get(topic)?.get(partition) ?? 0
    const files = disk.exists(directory) ? disk.list(directory) : []
    for (const { name } of files.filter(({ name }) => name.endsWith(LOG_SUFFIX))) {
      const path = `${directory}/${name}`
      const bytes = node.disk.bytes(path)
      const cursor = new BatchCursor()
      cursor.reset(bytes, viewOf(bytes), 0, bytes.length)
      while (cursor.next() && cursor.lastOffset < highWatermark) {
        batches.push({ path, position: cursor.position, size: cursor.size, baseOffset: cursor.baseOffset })
      }
    }
  }
  return batches
}
