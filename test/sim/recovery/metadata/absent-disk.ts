// A node starts while a disk is not mounted. When the disk returns, it hides what was written to its mount point.

import { StoppedDisk } from '../../stopped-disk.ts'
import { awaitPartitions } from './operator.ts'
import { FIRST_DISK, pass, type Run, stop, tryStart } from './run.ts'

export async function absentDisk(run: Run): Promise<void> {
  const { cluster, random, workload } = run
  const id = random.pick(random.pick(workload.lasting).replicas)
  const directory = random.pick(run.directories)
  const audits = cluster.auditsOf(id)
  const hasMetadata = !cluster.replaceableNodeIds.includes(id) && directory === FIRST_DISK
  await stop(run, random.pick([[id], cluster.nodeIds]), random.pick(['stop', 'crash']))
  const contents = StoppedDisk.copyOf(cluster, id, directory)
  cluster.note(`${directory} of node ${id} is not mounted`)
  cluster.destroy(id, audits, (disk) => disk.restore(new Map(), directory))
  cluster.refusals = new Map()
  workload.mayBeReplaced = hasMetadata
  if (random.chance(0.5)) await tryStart(run, [id], 3000)
  // A second start finds a mount point that the first one may have formatted.
  for (let left = random.pick([1, 1, 2]); left > 0; left--) {
    await tryStart(run, cluster.nodeIds, 3000)
    await pass(run, random.pick([0, 1000, 2500]))
    await stop(run, hasMetadata ? cluster.nodeIds : [id], random.pick(['stop', 'crash']))
  }
  await pass(run, 50)
  cluster.note(`${directory} of node ${id} is mounted`)
  cluster.destroy(id, audits, (disk) => disk.restore(contents, directory))
  for (const audit of audits) if (audit.topic.replicas.length === 1) audit.afterReturn(id)
  cluster.refusals = null
  workload.mayBeReplaced = false
  await cluster.startAll()
  await awaitPartitions(run, (audit) => audit.hasErasedRecords)
}
