// Moves of many partitions, and the fsyncs with which they block the event loop.

import type { Test } from 'tap'
import type { Disk } from '../../../../host/disk.ts'
import { batch } from '../../../harness/log-dirs.ts'
import { Moving, SOURCE, TARGET } from './moving.ts'

/** A swap that has to end at once, or the start of a broker, makes up to this many, whatever the number of moves. */
const MAX_SYNCS_AT_ONCE = 20

/** Counts the fsyncs on the event loop. The result returns the most in one turn since its last call. */
export function watchSyncs({ simulation, node }: Moving): () => number {
  const disk: Disk = node.host.disk
  let count = 0
  let most = 0
  const reset = () => {
    count = 0
  }
  const counted =
    (sync) =>
    (...values) => {
      // The scheduler's jobs run after the turn's last callback, and still count.
      if (count === 0) simulation.endOfTurn(() => simulation.schedule(0, reset))
      most = Math.max(most, ++count)
      sync(...values)
    }
  const open = disk.open.bind(disk)
  disk.syncDirectory = counted(disk.syncDirectory.bind(disk))
  disk.open = (path, mode) => {
    const file = open(path, mode)
    file.syncSync = counted(file.syncSync.bind(file))
    return file
  }
  return () => {
    const found = most
    most = 0
    return found
  }
}

/** All partitions of `many` lie in the source. Every tenth has records, of which every other one has lost its first. */
export async function withMany(count: number) {
  const moving = await Moving.with({ log: 'empty' })
  const indexes = Array.from({ length: count }, (_, index) => index)
  for (const index of indexes) moving.replicas.placement.moves.prefer('many', index, moving.replicas.directories[0]!)
  await moving.client.createTopic('many', count)
  const filled = indexes.filter((index) => index % 10 === 0)
  for (const index of filled) await moving.client.produce('many', batch('v', 3), { index })
  const partitions = filled
    .filter((index) => index % 20 === 0)
    .map((partitionIndex) => ({ partitionIndex, offset: 1n }))
  await moving.client.request('DeleteRecords', 2, { topics: [{ name: 'many', partitions }], timeoutMs: 1000 })
  const moveAll = (path: string) =>
    moving.client.request('AlterReplicaLogDirs', 2, {
      dirs: [{ path, topics: [{ name: 'many', partitions: indexes }] }],
    })
  return { moving, moveAll, logCounts: () => moving.replicas.directories.map(({ logCount }) => logCount) }
}

/** Begins, cancels, resumes and finishes so many moves. */
export async function checkManyMoves(t: Test, count: number): Promise<void> {
  const { moving, moveAll, logCounts } = await withMany(count)
  const { simulation, nodes } = moving
  const copyCount = () => moving.node.disk.names(TARGET).filter((name) => name.endsWith('-future')).length
  const untilQueued = () => simulation.runUntil(() => copyCount() > count / 2)
  let mostSyncs = watchSyncs(moving)
  await moveAll(TARGET)
  await untilQueued()
  t.ok(mostSyncs() <= 2, 'begun')
  await moveAll(SOURCE)
  await moving.untilMoved()
  t.equal(copyCount(), 0)
  t.ok(mostSyncs() <= MAX_SYNCS_AT_ONCE, 'cancelled')
  await moveAll(TARGET)
  await untilQueued()
  await nodes.stop(1)
  const started = nodes.launch(1, moving.properties)
  mostSyncs = watchSyncs(moving)
  await simulation.complete(started)
  await simulation.run(1)
  t.ok(mostSyncs() <= MAX_SYNCS_AT_ONCE, 'resumed')
  await moving.untilMoved()
  t.equal(mostSyncs(), 2, 'a move blocks only for the fsyncs of its two renames')
  t.strictSame(logCounts(), [1, count])
}
