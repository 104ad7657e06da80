// Files of one broker change while it is down, mostly after a power failure of all machines: no running replica then
// vouches for the records, and the damaged one may be the first to be elected. Each fault uses up the one copy that a
// run may destroy.
//
// Such a loss may leave no trace. If a second replica were behind and the third absent, that would be two losses, and
// no broker could know the right log. So these faults strike only as a run's first; the recovery campaign has the rest.

import { viewOf } from '../../../protocol/records/batch.ts'
import { BatchCursor } from '../../../protocol/records/cursor.ts'
import { LEADER_EPOCH, MAGIC } from '../../../protocol/records/layout.ts'
import { LOG_SUFFIX } from '../../../storage/file-names.ts'
import { StoppedDisk } from '../stopped-disk.ts'
import { blackout, type Fault, outage, type Target } from './faults.ts'
import { expectDamage } from './rot.ts'
import { folderOf } from './stored-logs.ts'

const DERIVED_FILE = /(checkpoint|\.crc|\.snapshot|partition\.metadata|\.milena-journal-\d|\.kafka_cleanshutdown)$/

type Change = (disk: StoppedDisk, target: Target, id: number) => void

/** `prepare` runs when the fault begins, and the change that it returns when the broker is down. */
function whileDown(prepare: (target: Target, id: number) => Change): Fault {
  return async (target) => {
    const { cluster, random, pace } = target
    if (!target.mayDestroyCopy || !target.isIntact) return random.pick([outage, blackout])(target)
    target.mayDestroyCopy = false
    const id = random.pick(cluster.replaceableNodeIds)
    const change = prepare(target, id)
    await pace.burst(random.between(0, 400))
    const isBlackout = random.chance(0.75)
    const restorePower = isBlackout ? blackout(target) : undefined
    if (!isBlackout) cluster.takeDown(id, random.pick(['crash', 'kill', 'stop', 'stop']))
    await cluster.runUntil(() => cluster.stateOf(id) === 'down')
    expectDamage(cluster, id)
    change(new StoppedDisk(cluster.node(id)), target, id)
    return restorePower
  }
}

const foldersOf = ({ cluster, partitions }: Target, id: number) =>
  partitions.map((one) => folderOf(cluster.node(id).disk, one))

/** In each log, one of the last batches has a flipped bit, or is gone with those behind it. */
export const damagedTail = whileDown(() => (disk, target, id) => {
  const { cluster, random } = target
  for (const folder of foldersOf(target, id)) {
    const path = disk.files(folder).findLast((one) => one.endsWith(LOG_SUFFIX) && disk.read(one).length > 0)
    if (path === undefined) continue
    const bytes = disk.read(path)
    const batches: { position: number; size: number }[] = []
    const cursor = new BatchCursor()
    cursor.reset(bytes, viewOf(bytes), 0, bytes.length)
    while (cursor.next()) batches.push({ position: cursor.position, size: cursor.size })
    if (batches.length === 0) continue
    const { position, size } = random.pick(batches.slice(-4))
    const isCut = random.chance(0.25)
    // A change in the epoch's lowest byte may give an epoch that the partition has had. That costs no record, but
    // replicas are compared byte for byte.
    const byte = random.chance(0.4) ? random.below(LEADER_EPOCH + 3) : random.between(MAGIC, size - 1)
    cluster.note(isCut ? 'a log loses its end' : 'a bit flips in the end of a log', { path, position, byte })
    disk.write(path, isCut ? bytes.subarray(0, position) : flipped(bytes, position + byte, random.below(8)))
  }
})

export const deletedFolders = whileDown(() => (disk, target, id) => {
  for (const folder of foldersOf(target, id).filter(() => target.random.chance(0.7))) {
    target.cluster.note('a folder is deleted', { folder })
    disk.remove(folder)
  }
})

/** Checkpoints, snapshots and the journal are deleted, damaged, or replaced by what they held earlier. */
export const damagedCheckpoints = whileDown(({ cluster }, id) => {
  const earlier = StoppedDisk.copyOf(cluster, id)
  return (disk, { random }) => {
    for (const path of disk.files('/data')) {
      if (!DERIVED_FILE.test(path) || path.includes('__cluster_metadata') || random.chance(0.6)) continue
      const bytes = disk.read(path)
      const how = bytes.length === 0 ? 'deleted' : random.pick(['deleted', 'damaged', 'damaged', 'stale'])
      cluster.note(`a file is ${how}`, { path })
      if (how === 'deleted') disk.remove(path)
      else if (how === 'stale') disk.write(path, earlier.get(path) ?? bytes)
      else disk.write(path, flipped(bytes, random.below(Math.min(bytes.length, 4096)), random.below(3)))
    }
  }
})

/** The directory goes back to a snapshot that was taken while the broker ran. */
export const restoredBackup = whileDown(({ cluster }, id) => {
  const backup = StoppedDisk.copyOf(cluster, id)
  return (disk) => {
    cluster.note(`node ${id} is restored from a backup`)
    disk.restore(backup)
    cluster.undoCleanStop(id)
  }
})

function flipped(bytes: Uint8Array, position: number, bit: number): Uint8Array {
  return bytes.with(position, bytes[position]! ^ (1 << bit))
}
