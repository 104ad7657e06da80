// The cluster campaign with tiered topics, and with faults of the bucket among the others.
//
//   cluster/campaign.ts, to its last check ──▶ in some runs disaster.ts ──▶ the orphans go ──▶ read everything again

import { loadTiering } from '../../../broker/assembly/tiering.ts'
import { SeededRandom } from '../../../host/simulated/random.ts'
import { TOPIC as SHARED } from '../../broker/delivery/share/share-workload.ts'
import { masterKey } from '../../harness/nodes.ts'
import { INPUT, OUTPUT, OUTPUT_PARTITIONS } from '../chain.ts'
import { BACKENDS, BALANCING, type Choices, draw, FAULTS, FAULTS_WITH_ETCD, runCampaign } from '../cluster/campaign.ts'
import type { Fault } from '../cluster/faults.ts'
import { startShareGroup } from '../cluster/share.ts'
import { startTransactions } from '../cluster/transactions.ts'
import type { Stage, StartWorkload, Workload } from '../cluster/workload.ts'
import { BucketAudit } from './bucket-audit.ts'
import { bucketOutage, flakyBucket, slowBucket } from './bucket-faults.ts'
import { loseAndRestore } from './disaster.ts'
import { startStream } from './stream.ts'
import { readWhole, type TieredStage, type TieredWorkload, tier } from './topics.ts'
import { startUnclean, uncleanElection } from './unclean.ts'

await loadTiering()

type StartTiered = (stage: TieredStage) => Promise<TieredWorkload>

/** A workload of the cluster campaign, whose topics are tiered once it runs. Takes their partition counts. */
function tiered(start: StartWorkload, counts: Record<string, number>): StartTiered {
  return async (stage) => {
    const workload = await start(stage)
    for (const topic of Object.keys(counts)) await tier(stage, topic)
    const partitions = Object.entries(counts).flatMap(([topic, length]) => {
      return Array.from({ length }, (_, partition) => ({ topic, partition }))
    })
    return { ...workload, partitions }
  }
}

const WORKLOADS: Choices<StartTiered> = {
  plain: [3, (stage) => startStream(stage, 'events', 'none')],
  trimmed: [3, (stage) => startStream(stage, 'events', 'request')],
  aged: [1, (stage) => startStream(stage, 'events', 'age')],
  sized: [1, (stage) => startStream(stage, 'events', 'size')],
  transactions: [3, tiered(startTransactions, { [INPUT]: 1, [OUTPUT]: OUTPUT_PARTITIONS })],
  share: [1, tiered(startShareGroup, { [SHARED]: 1 })],
  unclean: [2, startUnclean],
}

/** Damage to files is aimed at records that are still on disk, and a wrong clock would move the limit of `aged`. */
const LEFT_OUT = /rot$|lostSegment|damaged|deletedFolders|restoredBackup|clockJump/i

const BUCKET_FAULTS: Choices<Fault> = {
  flakyBucket: [8, flakyBucket],
  slowBucket: [4, slowBucket],
  bucketOutage: [3, bucketOutage],
}

export function faultsWithBucket(hasEtcd: boolean): Choices<Fault> {
  return { ...rowsOf(hasEtcd ? FAULTS_WITH_ETCD : FAULTS, (name) => !LEFT_OUT.test(name)), ...BUCKET_FAULTS }
}

const ENDINGS: Choices<boolean> = { surviving: [2, false], restored: [1, true] }

/** The names that `only` may have. */
export const TIERED_ROWS = {
  ...BACKENDS,
  ...WORKLOADS,
  ...faultsWithBucket(true),
  ...ENDINGS,
}

/** An unavailable bucket, catalog or coordinator explains the errors of tiering, but no damage and no bug. */
export const EXPLAINED = /tiered storage: \w+ has failed(?!.*(damaged|assertion|Cannot read|is not a function))/
export const NO_KEYS = /encryption: a topic cannot be served.*the catalog is unavailable/
/** An unclean election may truncate a log below its high watermark. */
const UNCLEAN = /unclean/
const QUICK_PACE_MS = 60
/** Two searches for orphans, after the last late request. */
const ORPHAN_LIMIT_MS = 180_000

/** Returns counts of what happened. Throws if a check fails. `only` narrows each table of which it names a row. */
export function runTiered(seed: number, only: readonly string[] = [], onLog?: (line: string) => void) {
  const unknown = only.filter((name) => !(name in TIERED_ROWS))
  if (unknown.length > 0) throw new Error(`the tiered campaign has no row named ${unknown}`)
  const narrowed = <T>(choices: Choices<T>) =>
    only.some((name) => name in choices) ? rowsOf(choices, (name) => only.includes(name)) : choices
  const random = new SeededRandom(seed).fork().fork()
  const [backend, etcdMembers] = draw(narrowed(BACKENDS), random)
  const [name, start] = draw(narrowed(WORKLOADS), random)
  const [, isRestored] = draw(narrowed(ENDINGS), random)
  const key = random.chance(0.5) ? masterKey(1) : null
  const faults = narrowed({
    ...faultsWithBucket(etcdMembers > 0),
    ...(name === 'unclean' && { uncleanElection: [30, uncleanElection] as const }),
  })
  const patterns = [EXPLAINED, NO_KEYS, ...(name === 'unclean' ? [UNCLEAN] : [])]
  const explained = new RegExp(patterns.map(({ source }) => source).join('|'))
  return runCampaign(seed, {
    backends: { [backend]: [1, etcdMembers] },
    balancing: rowsOf(BALANCING, (row) => row === 'unbalanced'),
    workloads: { [name]: [1, (stage) => startAudited(stage, start, { key, isRestored, explained })] },
    faults,
    properties: { ...tieringProperties(random), ...(key !== null && { 'milena.encryption.key': key }) },
    onLog,
  })
}

export function tieringProperties(random: SeededRandom): Record<string, string> {
  return {
    'remote.log.storage.system.enable': 'true',
    'milena.remote.url': 'https://store/bucket',
    'remote.log.manager.task.interval.ms': random.pick(['200', '500', '500']),
    'remote.log.manager.task.retry.backoff.ms': '100',
    'remote.log.manager.task.retry.backoff.max.ms': '1000',
    'unclean.leader.election.interval.ms': '500',
    'log.segment.delete.delay.ms': random.pick(['0', '1000']),
  }
}

async function startAudited(
  plain: Stage,
  start: StartTiered,
  { key, isRestored, explained }: { key: string | null; isRestored: boolean; explained: RegExp },
): Promise<Workload> {
  const { cluster } = plain
  const { bucket, random } = cluster.simulation
  bucket.pageSize = random.pick([5, 1000, 1000])
  bucket.maxLatenessMs = random.pick([1000, 10_000])
  for (const id of cluster.nodeIds) cluster.expectErrors(id, explained)
  const audit = new BucketAudit(cluster, key)
  // A fetch brings one small object, so clients at their usual pace would take minutes to read all of them.
  let isDraining = false
  const pace = {
    later: (run: () => void) => (isDraining ? cluster.simulation.schedule(QUICK_PACE_MS, run) : plain.pace.later(run)),
  }
  const stage = { ...plain, pace, audit, isEncrypted: key !== null && random.chance(0.7) }
  const workload = await start(stage)
  const { partitions } = workload
  await cluster.runUntil(() => partitions.every(({ topic, partition }) => audit.saved(topic, partition) !== undefined))
  return {
    ...workload,
    drain() {
      isDraining = true
      return workload.drain()
    },
    // Followers serve only what is on their disks.
    keptOffset: (topic) => (partitions.some((one) => one.topic === topic) ? Number.POSITIVE_INFINITY : 0),
    async conclude() {
      const restoredRecords = isRestored ? await loseAndRestore(stage, partitions) : 0
      await awaitNoOrphans(stage)
      for (const source of partitions) await readWhole(stage, source)
      const { deletionCount: deletedObjects } = audit
      const uncleanStarts = cluster.countLogged('a log lacks records of the bucket, and goes on after them')
      const counts = { puts: bucket.counts.put, gets: bucket.counts.get, deletedObjects }
      return { ...counts, uncleanStarts: isRestored ? 0 : uncleanStarts, restores: Number(isRestored), restoredRecords }
    },
  }
}

export async function awaitNoOrphans({ cluster, audit }: TieredStage): Promise<void> {
  const { simulation } = cluster
  for (const endMs = simulation.nowMs + ORPHAN_LIMIT_MS; audit.orphans.length > 0; await simulation.run(1000)) {
    cluster.check()
    if (simulation.nowMs > endMs) throw new Error(`the bucket keeps the orphans ${audit.orphans}`)
  }
}

function rowsOf<T>(choices: Choices<T>, isKept: (name: string) => boolean): Choices<T> {
  return Object.fromEntries(Object.entries(choices).filter(([name]) => isKept(name)))
}
