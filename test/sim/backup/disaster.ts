// The steps of a run with backups: complete points, the loss of all nodes, and the restore.
//
//   restore, with crashes ──▶ verify ──▶ the other nodes join ──▶ the clients go on ──▶ confirm

import { strict as assert } from 'node:assert'
import { RESOURCE } from '../../../broker/metadata/image.ts'
import { type Choices, draw, retry, whyNotInSync } from '../cluster/campaign.ts'
import type { Fault, Target } from '../cluster/faults.ts'
import type { BurstPace } from '../cluster/pace.ts'
import { flakyBucket } from '../tiered/bucket-faults.ts'
import { confirm, destroy, restore } from '../tiered/disaster.ts'
import { awaitNoOrphans } from '../tiered/setting.ts'
import { configure } from '../tiered/topics.ts'
import { ARCHIVE, checkArchive, EXPIRY_MS, hasExpired } from './archive.ts'
import type { Rehearsals } from './rehearsals.ts'
import type { BackupStage, BackupWorkload } from './workload.ts'

const SEARCH_MS = 125_000

export interface Run extends BackupStage, Target {
  readonly pace: BurstPace
  readonly workloads: readonly BackupWorkload[]
  readonly rehearsals: Rehearsals
  readonly faults: Choices<Fault>
}

/** The nodes are lost amid faults and requests. */
export async function loseAllNodes(run: Run): Promise<void> {
  const { cluster, random, pace, workloads, faults } = run
  const ends = []
  for (let left = random.between(0, 2); left > 0; left--) ends.push(await draw(faults, random)[1](run))
  await cluster.simulation.run(2000 * random.fraction())
  await pace.burst(random.between(0, 300))
  for (const one of workloads) one.stop()
  for (const end of ends) end?.()
  destroy(run)
}

/** The archive's producer is at work, so the cluster has something new to save. */
export async function awaitCompletePoint({ cluster, audit }: Run): Promise<void> {
  const nowMs = cluster.clientHost.clock.now()
  await cluster
    .runUntil(() => (audit.points.at(-1)?.completeMs ?? 0) > nowMs)
    .catch((cause: Error) => {
      throw new Error(`waiting for a complete point: ${cause.message}`, { cause })
    })
}

export async function restoreAndResume(run: Run, waitMs: number): Promise<Record<string, number>> {
  const { cluster, random, audit, rehearsals, workloads } = run
  // Without the wait, requests of the lost cluster arrive during the restore, and may drop an older point.
  const isLate = waitMs > 0
  if (isLate) await cluster.simulation.run(waitMs)
  const known = audit.points.filter(({ id }) => rehearsals.momentOf(id) !== undefined)
  const named = isLate && random.chance(0.6) ? { 'milena.remote.restore.point': random.pick(known).id } : null
  await restore(run, flakyBucket(run), { ...named })
  const id = String(cluster.lastLogged('restore: the cluster is restored')!['point'])
  assert.equal(id, named?.['milena.remote.restore.point'] ?? id, 'the named point is restored')
  for (const workload of workloads) await workload.verify({ ...rehearsals.momentOf(id)!, cluster })
  await cluster.startAll()
  for (const workload of workloads) await workload.resume?.()
  const count = await checkArchive(cluster)
  await cluster.runUntil(() => audit.saved(ARCHIVE, 0)!.endOffset === count)
  await retry(cluster, () => whyNotInSync(cluster))
  assert.ok(!(await hasExpired(cluster)), 'no record expires before the restore is confirmed')
  await confirm(run)
  await cluster.simulation.run(1500)
  if (waitMs > EXPIRY_MS) await retry(cluster, async () => (await hasExpired(cluster)) || 'retention has not resumed')
  assert.equal(await checkArchive(cluster), count)
  const takeOvers = cluster.countLogged('restore: this node takes over the partitions of a lost node or disk')
  return { namedPoints: Number(named !== null), takeOvers, records: count }
}

/** A search for orphans spares the kept points. Once those have expired, the bucket holds only what is in use. */
export async function collect(run: Run): Promise<void> {
  const { cluster, audit } = run
  await cluster.simulation.run(SEARCH_MS)
  await configure(cluster, RESOURCE.broker, '', { 'milena.backup.retention.ms': '0' })
  await cluster.runUntil(() => audit.points.length === 1)
  await awaitNoOrphans(run)
}
