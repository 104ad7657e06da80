// The operator who follows the manual of release 0.4: deletes keys and files, and takes the highest offset.

import { StoppedDisk } from '../../stopped-disk.ts'
import { COPY_PATH, type Incident, LOG_PATH, removeIfPresent, replaceEtcd } from './losses.ts'
import { type Run, runAtMost, stop, tryStart } from './run.ts'
import { storedCopies } from './stamps.ts'

/** All nodes are down. Returns whether all run afterwards. */
export async function followProcedures(run: Run, { areCopiesLost }: Incident): Promise<boolean> {
  if (areCopiesLost) acceptOldMetadata(run)
  else if (run.cluster.etcd === null) restoreController(run)
  else if (!(await restoreEtcd(run))) return false
  return tryStart(run, run.cluster.nodeIds)
}

function acceptOldMetadata(run: Run): void {
  for (const id of run.cluster.nodeIds) removeIfPresent(run, id, COPY_PATH)
  removeIfPresent(run, 1, `${LOG_PATH}/milena-superseded`)
}

const byOffset = (run: Run) => storedCopies(run).sort((left, right) => right.endOffset - left.endOffset)

function restoreController(run: Run): void {
  const { cluster } = run
  const { id } = byOffset(run).find((copy) => copy.id !== 1)!
  removeIfPresent(run, 1, LOG_PATH)
  cluster.note(`the controller gets the copy of node ${id}`)
  new StoppedDisk(cluster.node(1)).write(COPY_PATH, cluster.node(id).disk.bytes(COPY_PATH))
}

async function restoreEtcd(run: Run): Promise<boolean> {
  const { cluster } = run
  const copies = byOffset(run)
  const ids = copies.map((copy) => copy.id)
  replaceEtcd(run)
  await tryStart(run, ids)
  await stop(run, ids)
  const { id, endOffset } = copies[0]!
  cluster.note(`node ${id} has the highest offset, ${endOffset}`)
  cluster.beginStart(id, { 'milena.etcd.restore.offset': String(endOffset) })
  await runAtMost(run, 5000, () => cluster.stateOf(id) !== 'starting')
  return cluster.stateOf(id) !== 'down'
}
