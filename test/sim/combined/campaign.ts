// One run of the combined campaign, in which the features, workloads, faults and checkers of the other campaigns meet.
//
//   start ──▶ faults and commands ──▶ finish and verify ──▶ with backups, rehearse a point
//         ──▶ with a restore: lose all nodes ──▶ restore ──▶ promote a standby, perhaps amid faults ──▶ verify again
//         ──▶ with tiering alone, perhaps: lose all nodes ──▶ restore ──▶ the orphans go ──▶ read the tiers again
//
// The row `instance` runs the restore of a dedicated instance instead, whose brokers the service starts.

import { SeededRandom } from '../../../host/simulated/random.ts'
import { withConstants } from '../../harness/constants.ts'
import { EXPIRY_MS } from '../backup/archive.ts'
import {
  awaitCompletePoint,
  type Run as BackupRun,
  collect,
  loseAllNodes,
  restoreAndResume,
} from '../backup/disaster.ts'
import { withFrequentMerges } from '../backup/merges.ts'
import { Rehearsals } from '../backup/rehearsals.ts'
import { slowBarriers } from '../backup/slow-barriers.ts'
import { restoreArchive } from '../backup/topic-restore.ts'
import { loseNode } from '../cluster/balancing.ts'
import { type Choices, grownPartitions, injectFaults, retry, whyNotInSync } from '../cluster/campaign.ts'
import { ENDINGS, surviveDeadNode } from '../cluster/dead-node.ts'
import { Liveness } from '../cluster/liveness.ts'
import { ProblemAudit, WATCHES } from '../cluster/problem-audit.ts'
import { MODE_ROWS, withRareModes } from '../cluster/rare-modes.ts'
import type { ReplicaAudit } from '../cluster/replica-audit.ts'
import type { Workload } from '../cluster/workload.ts'
import type { PartitionState } from '../faulty-cluster.ts'
import { INSTANCE_ROWS, runInstanceRestore } from '../instances/restore.ts'
import { sideOf } from '../model.ts'
import type { TieredPartition } from '../tiered/topics.ts'
import { auditOf, checkEncrypted, checkFiles, lastingPartitions, readLogs } from './checks.ts'
import { drawFaults, FAULT_ROWS } from './faults.ts'
import { FEATURE_NAMES, FEATURES, type Feature, RETENTION } from './features.ts'
import type { Meetings } from './meetings.ts'
import { LATER_PLACES, Mirror, MOVE_ROWS } from './mirror.ts'
import { type CombinedStage, createStage, STAGE_ROWS } from './stage.ts'
import { concludeTiers, ORPHANS, TIERING_ROWS, tierTopics } from './tiering.ts'
import { isInternal } from './topics.ts'
import { deleteShareGroup, startFinishing, startLasting } from './workloads.ts'

/** How many earlier points of each kind a `disaster` rehearses. */
const SAMPLES: Choices<number> = { fewPoints: [19, 1], manyPoints: [1, 12] }

/** The names that `only` may have, unless it has `instance`. */
export const COMBINED_ROWS = {
  ...FEATURES,
  ...FAULT_ROWS,
  ...MOVE_ROWS,
  ...STAGE_ROWS,
  ...TIERING_ROWS,
  ...SAMPLES,
  ...WATCHES,
  ...ENDINGS,
  ...MODE_ROWS,
}

const FULL_LOAD_MS = 20_000

export interface CombinedOptions {
  /** Narrows each table of which it names a row. */
  readonly only?: readonly string[]
  readonly onLog?: ((line: string) => void) | undefined
  /** Gets the features that were at work, if the run passes. */
  readonly meetings?: Meetings
}

type Counts = Record<string, number>

type Run = CombinedStage &
  BackupRun & {
    readonly finishing: Workload
    /** The partitions to which only `finishing` writes. */
    readonly finished: readonly PartitionState[]
    readonly tiered: readonly TieredPartition[]
    readonly mirror: Mirror | null
    /** Both are null beyond the model of faults. */
    readonly liveness: Liveness | null
    readonly problems: ProblemAudit | null
    readonly replicas: ReplicaAudit
  }

/** These features can be on and yet have nothing to do. They meet the others only if this count is above zero. */
const EVIDENCE: Partial<Record<Feature, string>> = {
  compaction: 'compactions',
  tiering: 'manifests',
  mirror: 'copiedOffsets',
  balancing: 'automaticMoves',
}

/** Returns counts of what happened. Throws if a check fails. */
export async function runCombined(seed: number, { only = [], onLog, meetings }: CombinedOptions = {}): Promise<Counts> {
  const isInstance = only.includes('instance')
  const unknown = only.filter((name) => !(name in (isInstance ? INSTANCE_ROWS : COMBINED_ROWS)))
  if (unknown.length > 0) throw new Error(`the combined campaign has no row named ${unknown}`)
  if (isInstance) return await runInstanceRestore(seed, only, onLog)
  const stage = createStage(seed, new SeededRandom(-seed).fork(), only)
  using _ = withConstants(only.includes('disaster') ? { backupCheckIntervalMs: 2000 } : {})
  const features = FEATURE_NAMES.filter((name) => stage.has[name])
  const run = () => withFrequentMerges(seed, () => play(stage, only))
  const counts = await withRareModes(stage.cluster, only, onLog, run).catch((cause: Error): Counts => {
    throw new Error(`${sideOf(stage.isWithinModel)}, ${stage.backendName}, with ${features}: ${cause.stack}`, { cause })
  })
  meetings?.add(features.filter((name) => !(name in EVIDENCE) || counts[EVIDENCE[name]!]! > 0))
  return { [sideOf(stage.isWithinModel)]: 1, [stage.backendName]: 1, ...counts }
}

async function play(stage: CombinedStage, only: readonly string[]): Promise<Counts> {
  const { cluster, has, pace } = stage
  let manifests = 0
  stage.audit.onManifest = (_, { extents }) => {
    if (extents.length > 0) manifests++
  }
  const run = await start(stage, only)
  const endSlowBarriers = slowBarriers(cluster, pace)
  try {
    const survived = await survive(run)
    if (stage.isDisaster) await restoreBeside(run)
    const restored = has.restore ? await loseAndRestore(run, endSlowBarriers) : {}
    endSlowBarriers()
    if (has.backups && !has.restore) await run.rehearsals.sample(1, 1)
    const tiers = has.tiering && !has.backups ? await concludeTiers(run, run.tiered) : {}
    const work = {
      compactions: cluster.countLogged('log compacted'),
      trims: cluster.countLogged('deleted records erased'),
      automaticMoves: cluster.countLogged('automatic move started'),
      ...cluster.checkAccess(),
    }
    return { ...survived, ...restored, ...tiers, ...work, manifests, events: cluster.simulation.eventCount }
  } finally {
    endSlowBarriers()
    // What a client has found says more than the timeout that it causes.
    for (const workload of [run.finishing, ...run.workloads]) workload.check()
  }
}

async function start(stage: CombinedStage, only: readonly string[]): Promise<Run> {
  const { cluster, has, isWithinModel } = stage
  await cluster.startAll(stage.nodeIds)
  const finishing = await startFinishing(stage)
  const finished = (await cluster.partitions()).filter(({ topic }) => !isInternal(topic))
  const workloads = await startLasting(stage)
  const tiered = has.tiering ? await tierTopics(stage, finishing) : []
  const mirror = has.mirror ? await Mirror.start(stage) : null
  const liveness = isWithinModel ? await Liveness.start(stage, has.encryption) : null
  // Lasting faults make a run with all its workloads take half a minute, so they have to be asked for.
  const watchMs = only.includes('lastingFaults') ? stage.choose(WATCHES) : 0
  const partitions = await grownPartitions(cluster)
  return {
    ...stage,
    finishing,
    finished,
    workloads,
    tiered,
    mirror,
    liveness,
    partitions,
    mayDestroyCopy: partitions.every(({ replicas }) => replicas.length > 1),
    isIntact: true,
    replicas: await auditOf(cluster, partitions, finishing.keptOffset, LATER_PLACES),
    rehearsals: new Rehearsals(stage, workloads, stage.rehearsalProperties),
    faults: drawFaults(stage, mirror, only),
    problems: isWithinModel ? new ProblemAudit(stage, new SeededRandom(cluster.simulation.seed), watchMs) : null,
  }
}

async function survive(run: Run): Promise<Counts> {
  const { cluster, has, finishing, mirror, liveness, problems, replicas, isWithinModel } = run
  // The faults of a disaster must meet points that are based on a complete one.
  if (run.isDisaster) await awaitCompletePoint(run)
  const checkers = { audit: replicas, workload: finishing, liveness, problems }
  const injected = await injectFaults(run, run.faults, run.pace, checkers)
  if (mirror?.awaitsFaults) {
    await mirror.awaitCopy()
    await injectFaults(run, run.faults, run.pace, checkers)
  }
  // With one batch per fetch on a slow network, several workloads write as fast as a follower can copy.
  const fullLoadMs = run.properties['replica.fetch.max.bytes'] === '1' ? FULL_LOAD_MS : Infinity
  const awaitInSync = () => run.pace.easing(fullLoadMs, () => retry(cluster, () => whyNotInSync(cluster)))
  await awaitInSync()
  const deadNodes = Number(run.choose<boolean>(ENDINGS) && isWithinModel)
  if (deadNodes > 0) await surviveDeadNode(run).then(awaitInSync)
  if (has.balancing && isWithinModel) await loseNode(run)
  await finishing.drain()
  const moved = mirror?.isStandby ? await mirror.awaitCopy() : await mirror?.finish()
  if (has.backups) await awaitCompletePoint(run)
  if (has.restore) checkEncrypted(run)
  else {
    for (const workload of run.workloads) workload.stop()
    await checkFiles(run)
  }
  const resting = has.restore ? run.finished : [...run.partitions, ...LATER_PLACES]
  const verified = finishing.verify(await readLogs(cluster, replicas, resting))
  await checkHealed(run, has.restore ? [] : run.workloads)
  const faults = Object.values(injected).reduce((a, b) => a + b)
  return { faults, deadNodes, liveWrites: liveness?.writeCount ?? 0, ...verified, ...moved, ...problems?.counts }
}

/** The running cluster gets a rehearsal beside it, and one of its topics back. */
async function restoreBeside(run: Run): Promise<void> {
  const { random, rehearsals, audit, properties } = run
  const keepsPoints = !('milena.backup.retention.ms' in properties)
  if (keepsPoints && random.chance(0.3)) await rehearsals.rehearse(rehearsals.momentOf(audit.points.at(-1)!.id)!)
  if (random.chance(1 / 3)) await restoreArchive(run)
}

async function loseAndRestore(run: Run, endSlowBarriers: () => void): Promise<Counts> {
  const { cluster, random, finishing, mirror, audit, rehearsals, isDisaster } = run
  const finishedMs = audit.points.at(-1)!.completeMs!
  await loseAllNodes(run)
  endSlowBarriers()
  const rehearsed = await (isDisaster ? rehearsals.sample(run.choose(SAMPLES)) : rehearsals.sample(1, 1))
  if (isDisaster) Object.assign(run.properties, RETENTION.restored)
  const waitMs = isDisaster ? 2 * EXPIRY_MS : cluster.simulation.bucket.maxLatenessMs + 1000
  const restored = await restoreAndResume(run, random.chance(0.55) ? waitMs : 0)
  const { point } = rehearsals.momentOf(String(cluster.lastLogged('restore: the cluster is restored')!['point']))!
  // An older point lacks some of the finished work, so only the lasting workloads can judge it.
  const hasAll = point.completeMs! >= finishedMs
  mirror?.onRestored()
  if (random.chance(0.4)) {
    // Some partitions may not have their second replica yet.
    run.mayDestroyCopy = false
    await injectFaults(run, run.faults, run.pace, { audit: null, workload: finishing, liveness: null })
  }
  const moved = hasAll || mirror?.isStandby ? await mirror?.finish() : await mirror?.afterOlderPoint()
  await checkFiles(run)
  if (hasAll) finishing.verify(await readLogs(cluster, run.replicas, run.finished))
  const partitions = await lastingPartitions(cluster)
  const keptOffset = (topic: string) => (finishing.keptOffset!(topic) > 0 ? Number.POSITIVE_INFINITY : 0)
  await readLogs(cluster, await auditOf(cluster, partitions, keptOffset), partitions)
  if (run.has.shareGroups && !hasAll) await deleteShareGroup(cluster)
  await checkHealed(run, run.workloads)
  if (isDisaster && run.choose(ORPHANS)) await collect(run)
  return { restores: 1, ...rehearsed, ...restored, ...moved }
}

/** Records that nobody consumes are a problem, so the groups that have stopped get their consumers back. */
async function checkHealed({ problems, mirror }: Run, stopped: Run['workloads']): Promise<void> {
  for (const workload of stopped) await workload.consume?.()
  const resume = mirror?.avoidProblems()
  await problems?.checkHealed()
  resume?.()
  for (const workload of stopped) workload.stop()
}
