// One run of the backup campaign, on a cluster that has backups or only tiers.
//
//   faults ──▶ complete points resume ──▶ more faults, amid which all nodes are lost ──▶ rehearse some earlier points
//          ──▶ restore, with crashes ──▶ verify ──▶ the other nodes join ──▶ the clients go on ──▶ confirm

import { strict as assert } from 'node:assert'
import { RESOURCE } from '../../../broker/metadata/image.ts'
import { SeededRandom } from '../../../host/simulated/random.ts'
import {
  BACKENDS,
  brokerProperties,
  type Choices,
  draw,
  injectFaults,
  narrowed,
  retry,
  whyNotInSync,
} from '../cluster/campaign.ts'
import { ETCD_PROPERTIES } from '../cluster/etcd-faults.ts'
import type { Fault, Target } from '../cluster/faults.ts'
import { BurstPace } from '../cluster/pace.ts'
import { startQueue } from '../cluster/queue.ts'
import { type FaultyCluster, withCluster } from '../faulty-cluster.ts'
import { CampaignCluster, SET_UPS, usesInit } from '../init/campaign-cluster.ts'
import { MASTER_KEY } from '../init/settings.ts'
import { rotatingPlacement } from '../placement.ts'
import { BucketAudit } from '../tiered/bucket-audit.ts'
import { flakyBucket, refusedTopics } from '../tiered/bucket-faults.ts'
import { confirm, destroy, restore } from '../tiered/disaster.ts'
import { awaitNoOrphans, EXPLAINED, faultsWithBucket, NO_KEYS, tieringProperties } from '../tiered/setting.ts'
import { configure } from '../tiered/topics.ts'
import { ARCHIVE, checkArchive, EXPIRY_MS, hasExpired, startArchive } from './archive.ts'
import { crashedMerge, withFrequentMerges } from './merges.ts'
import { startPipeline } from './pipelines.ts'
import { startJobs } from './queue.ts'
import { Rehearsals } from './rehearsals.ts'
import { slowBarriers } from './slow-barriers.ts'
import { restoreArchive } from './topic-restore.ts'
import type { BackupStage, BackupWorkload } from './workload.ts'

const MODES: Choices<boolean> = { backups: [3, true], tieringOnly: [1, false] }

const WORKLOADS: Choices<(stage: BackupStage) => Promise<BackupWorkload>> = {
  exactlyOnce: [3, (stage) => startPipeline(stage, true)],
  atLeastOnce: [1, (stage) => startPipeline(stage, false)],
  queue: [1, startJobs],
}

/** How many earlier points of each kind are rehearsed. */
const SAMPLES: Choices<number> = { fewPoints: [19, 1], manyPoints: [1, 12] }
/** Whether the run waits for the search for orphans, which takes virtual minutes. */
const ENDINGS: Choices<boolean> = { confirmed: [19, false], collected: [1, true] }

const faultsOf = (hasEtcd: boolean): Choices<Fault> => ({
  ...faultsWithBucket(hasEtcd),
  refusedTopics: [10, refusedTopics],
  crashedMerge: [10, crashedMerge],
})

/** The names that `only` may have. */
export const BACKUP_ROWS = {
  ...BACKENDS,
  ...SET_UPS,
  ...MODES,
  ...WORKLOADS,
  ...SAMPLES,
  ...ENDINGS,
  ...faultsOf(true),
}

/** The new nodes would delete every record at once, if the topics did not keep the lost nodes' setting. */
const RETENTION = { lost: { 'log.retention.ms': '-1' }, restored: { 'log.retention.ms': '1000' } }
/** One of this many seeds brings a topic back into the running cluster. */
const TOPIC_RESTORE_PERIOD = 3
const SEARCH_MS = 125_000

export interface Run extends BackupStage, Target {
  readonly pace: BurstPace
  readonly workloads: readonly BackupWorkload[]
  readonly rehearsals: Rehearsals
  readonly faults: Choices<Fault>
}

/** Returns counts of what happened. Throws if a check fails. `only` narrows each table of which it names a row. */
export function runBackup(seed: number, only: readonly string[] = [], onLog?: (line: string) => void) {
  const unknown = only.filter((name) => !(name in BACKUP_ROWS))
  if (unknown.length > 0) throw new Error(`the backup campaign has no row named ${unknown}`)
  const random = new SeededRandom(-seed).fork()
  const choose = <T>(choices: Choices<T>) => draw(narrowed(choices, only) ?? choices, random)
  const [[backend, etcdMembers], [name, start]] = [choose(BACKENDS), choose(WORKLOADS)]
  const [[, sampleCount], [, isCollected]] = [choose(SAMPLES), choose(ENDINGS)]
  const isBackup = choose(MODES)[1] || name === 'queue'
  const isInit = usesInit(seed, only)
  const key = random.chance(0.5) || isInit ? MASTER_KEY : null
  const keepsPoints = isBackup && random.chance(0.6)
  const common = {
    ...backupProperties(random, isBackup, keepsPoints),
    ...(name === 'queue' && startQueue.properties),
    ...(key !== null && { 'milena.encryption.key': key }),
  }
  const properties = { ...common, ...(etcdMembers > 0 && ETCD_PROPERTIES), ...RETENTION.lost }
  const cluster = new CampaignCluster(properties, seed, { etcdMembers, isInit })
  const pace = new BurstPace(cluster.simulation)
  const endSlowBarriers = slowBarriers(cluster, pace)
  const play = async () => {
    cluster.note(`${backend}, workload ${name}`, { isBackup, keepsPoints })
    const stage = { ...(await startCluster(cluster, key, random)), pace, isBackup }
    const workloads = [await startArchive(stage), await start(stage)]
    const rehearsals = new Rehearsals(stage, workloads, { ...common, ...RETENTION.restored })
    const faults = narrowed(faultsOf(etcdMembers > 0), only) ?? faultsOf(etcdMembers > 0)
    const run = { ...stage, random, workloads, rehearsals, faults, partitions: await cluster.partitions() }
    try {
      const injected = await liveAndDie(run, keepsPoints && random.chance(0.3))
      endSlowBarriers()
      const rehearsed = await rehearsals.sample(sampleCount)
      Object.assign(properties, RETENTION.restored)
      const restored = await restoreAndResume(run, random.chance(0.6) ? 2 * EXPIRY_MS : 0)
      if (isCollected) await collect(run)
      const counts = { deletedObjects: stage.audit.deletionCount, events: cluster.simulation.eventCount }
      const kind = { [name]: 1, tieringOnly: Number(!isBackup), ...cluster.checkAccess() }
      return { ...kind, ...injected, ...rehearsed, ...restored, ...counts }
    } finally {
      // What a client has found says more than the timeout that it causes.
      for (const workload of workloads) workload.check()
    }
  }
  return withFrequentMerges(seed, () => withCluster(cluster, onLog, play)).finally(endSlowBarriers)
}

function backupProperties(random: SeededRandom, isBackup: boolean, keepsPoints: boolean): Record<string, string> {
  return {
    ...brokerProperties(random),
    ...tieringProperties(random),
    'remote.log.manager.task.interval.ms': random.pick(['500', '1000']),
    'log.cleaner.backoff.ms': random.pick(['100', '500']),
    'milena.scrub.period.ms': '86400000',
    'milena.erasure.delay.ms': '200',
    // No fault loses an object, so a loss that the check reports fails the run as an unexplained error.
    'milena.backup.check.interval.ms': '2000',
    'milena.backup.check.read.interval.ms': '5000',
    'milena.backup.enable': String(isBackup),
    ...(!keepsPoints && { 'milena.backup.retention.ms': random.pick(['0', '3000']) }),
  }
}

async function startCluster(cluster: FaultyCluster, key: string | null, random: SeededRandom) {
  const { bucket, network } = cluster.simulation
  bucket.pageSize = random.pick([5, 1000, 1000])
  bucket.maxLatenessMs = random.pick([1000, 10_000])
  network.latencyMs = [0.05, random.pick([0.3, 2, 8])]
  const audit = new BucketAudit(cluster, key)
  await cluster.startAll([1, 2, 3])
  for (const id of cluster.nodeIds) cluster.expectErrors(id, new RegExp(`${EXPLAINED.source}|${NO_KEYS.source}`))
  // With one replica, a node that is down makes the points partial while the other partitions go on.
  const replicationFactor = random.pick([3, 3, 2, 1])
  const placement = rotatingPlacement(cluster.nodeIds, random.below(3), replicationFactor)
  const isEncrypted = key !== null && random.chance(0.5)
  return { cluster, audit, placement, isEncrypted, mayDestroyCopy: replicationFactor > 1 }
}

async function liveAndDie(run: Run, isRehearsed: boolean): Promise<Record<string, number>> {
  const { cluster, pace, rehearsals, faults, audit } = run
  await awaitCompletePoint(run)
  const workload = { eventsPerOperation: 300, check: () => cluster.check() }
  const injected = await injectFaults(run, faults, pace, { audit: null, workload, liveness: null })
  await awaitCompletePoint(run)
  if (isRehearsed) await rehearsals.rehearse(rehearsals.momentOf(audit.points.at(-1)!.id)!)
  if (cluster.simulation.seed % TOPIC_RESTORE_PERIOD === 0) await restoreArchive(run)
  const lastCount = await loseAllNodes(run)
  return { faults: Object.values(injected).reduce((a, b) => a + b, lastCount), liveRehearsals: Number(isRehearsed) }
}

/** The nodes are lost amid faults and requests. Resolves to the number of those faults. */
export async function loseAllNodes(run: Run): Promise<number> {
  const { cluster, random, pace, workloads, faults } = run
  const ends = []
  for (let left = random.between(0, 2); left > 0; left--) ends.push(await draw(faults, random)[1](run))
  await cluster.simulation.run(2000 * random.fraction())
  await pace.burst(random.between(0, 300))
  for (const one of workloads) one.stop()
  for (const end of ends) end?.()
  destroy(run)
  return ends.length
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
async function collect(run: Run): Promise<void> {
  const { cluster, audit } = run
  await cluster.simulation.run(SEARCH_MS)
  await configure(cluster, RESOURCE.broker, '', { 'milena.backup.retention.ms': '0' })
  await cluster.runUntil(() => audit.points.length === 1)
  await awaitNoOrphans(run)
}
