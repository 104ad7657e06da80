// One loss of the metadata, with check F: the newest metadata that has survived is served afterwards.
//
//   snapshot ──▶ changes ──▶ loss ──▶ nodes start unattended ──▶ operator ──▶ all nodes serve ──▶ confirmation

import { endWaitsOf } from '../../end-waits.ts'
import { commitMore } from '../convergence.ts'
import { CHANGES } from './changes.ts'
import * as losses from './losses.ts'
import { awaitPartitions, confirm, emptyStrangers, OPERATORS } from './operator.ts'
import { pass, type Run, stop, tryStart } from './run.ts'
import { servedStamp, stamp, storedCopies } from './stamps.ts'

/** A change has reached each node's copy after this time. */
const COPY_LAG_MS = 1200
/** Retention and the cleaner have run after this time. */
const DELETION_MS = 1200

/** Adds to `snapshots`. A second loss may return to the snapshot of the first. */
export async function loseMetadata(run: Run, snapshots: losses.Snapshot[]): Promise<void> {
  const { cluster, random } = run
  const { clusterId } = cluster.brokers.get(1)!
  snapshots.push(await snapshotAndChange(run))
  const incident: losses.Incident = { snapshot: random.pick(snapshots), unawareIds: new Set(), areCopiesLost: false }
  cluster.refusals = new Map()
  await run.draw(losses.STATES)(run)
  const loss = run.draw(cluster.etcd === null ? losses.CONTROLLER_LOSSES : losses.ETCD_LOSSES)
  await run.draw(loss.hasBackup ? losses.COMPLICATIONS_WITH_BACKUP : losses.COMPLICATIONS)(run, incident)
  cluster.note(`the snapshot at hand has the stamp ${incident.snapshot.stamp}`)
  loss.strike(run, incident)
  const copies = storedCopies(run)

  await startUnattended(run, incident)
  emptyStrangers(run, clusterId)
  await run.draw(OPERATORS)(run, incident)
  cluster.refusals = null
  await tryStart(run, cluster.nodeIds)
  await cluster.startAll()
  const newest = Math.max(0, ...copies.flatMap((copy) => (copy.id === incident.absentId ? [] : copy.stamp)))
  for (const id of cluster.nodeIds) {
    const served = await servedStamp(run, id)
    if (served < newest) cluster.report('F', `node ${id} has the metadata of ${served} ms, not that of ${newest} ms`)
  }
  await awaitPartitions(run, ({ destroyedCopyCount, topic }) => destroyedCopyCount >= topic.minInsyncReplicas)
  await pass(run, DELETION_MS)
  await commitMore(run, run.workload.lasting)
  if (random.chance(0.7)) await confirm(run)
}

async function snapshotAndChange(run: Run): Promise<losses.Snapshot> {
  const { cluster, random } = run
  const changes = []
  for (let left = random.between(1, 3); left > 0; left--) changes.push(await run.draw(CHANGES)(run))
  const snapshotStamp = await stamp(run)
  await cluster.simulation.run(random.pick([100, COPY_LAG_MS]))
  const snapshot = losses.takeSnapshot(run, snapshotStamp)
  await stamp(run)
  await pass(run, COPY_LAG_MS)
  for (const change of changes) {
    await change()
    await stamp(run)
  }
  // The snapshot, and perhaps the copies, name this node as in sync.
  if (random.chance(0.4)) await stop(run, [random.pick(cluster.replaceableNodeIds)], random.pick(['stop', 'crash']))
  await pass(run, random.pick([0, 2 * COPY_LAG_MS]))
  return snapshot
}

/** The nodes that cannot know of the loss start first. In the end the operator stops all. */
async function startUnattended(run: Run, { unawareIds }: losses.Incident): Promise<void> {
  const { cluster, random, workload } = run
  const sizes = cluster.audits.map(({ topic }) => topic.committed.size)
  workload.mayBeForked = unawareIds.size > 0
  const endsWaits = random.chance(0.6)
  // Each restart makes the log of the fork longer, and raises its epochs.
  for (let left = unawareIds.size > 0 ? random.pick([0, 1, 1, 3]) : 0; left > 0; left--) {
    await stop(run, [...unawareIds])
    if (!(await tryStart(run, [...unawareIds], 5000))) break
    // An operator who does not know that this is a fork lets its replicas lead without the absent ones.
    if (endsWaits)
      await endWaitsOf(
        cluster,
        cluster.audits.map(({ topic }) => topic.name),
      )
    await pass(run, random.pick([300, 2000]))
  }
  if (random.chance(0.6)) await tryStart(run, cluster.nodeIds, 3000)
  await pass(run, random.pick([0, DELETION_MS]))
  await stop(run, cluster.nodeIds, random.pick(['stop', 'stop', 'kill', 'crash']))
  // The last responses reach the writers.
  await pass(run, 50)
  workload.mayBeForked = false
  for (const [index, audit] of cluster.audits.entries()) {
    for (const id of [...audit.topic.committed.keys()].slice(sizes[index])) {
      if (audit.holdersOf(id).every((nodeId) => unawareIds.has(nodeId))) audit.forked.add(id)
    }
  }
}
