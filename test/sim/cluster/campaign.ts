// One run of the cluster campaign. The seed chooses the cluster, a workload and a few kinds of fault. Few kinds in a
// run repeat and overlap more often than all kinds would, which is what reaches rare states (swarm testing).
//
//   start ──▶ ( burst of requests ─ fault ─ wait ─ end some faults ─ wait ) … ──▶ end all faults ──▶ drain ──▶ verify

import { strict as assert } from 'node:assert'
import { SeededRandom } from '../../../host/simulated/random.ts'
import { WORKLOAD_PROPERTIES } from '../../broker/delivery/share/share-workload.ts'
import type { Backend } from '../../harness/cluster.ts'
import { diskOfSeed } from '../disks.ts'
import type { FaultyCluster, PartitionState } from '../faulty-cluster.ts'
import { CampaignCluster, SET_UPS, usesInit } from '../init/campaign-cluster.ts'
import { isWithinModel, SIDES, sideOf } from '../model.ts'
import { rotatingPlacement } from '../placement.ts'
import { absence } from './absence.ts'
import { balancerProperties, loseNode } from './balancing.ts'
import { clockJump, EXPIRY_PROPERTIES } from './clock-faults.ts'
import { startCompacted } from './compacted.ts'
import { compactedOf } from './compacted-log.ts'
import { damagedCheckpoints, damagedTail, deletedFolders, restoredBackup } from './damaged-files.ts'
import { ENDINGS, surviveDeadNode } from './dead-node.ts'
import { startDelay } from './delay.ts'
import {
  ETCD_PROPERTIES,
  etcdAuthChange,
  etcdFull,
  etcdOutage,
  etcdRefusal,
  etcdTimeouts,
  leaseLoss,
} from './etcd-faults.ts'
import { startExpiry } from './expiry.ts'
import * as faults from './faults.ts'
import { startGroups } from './groups/workload.ts'
import { Liveness } from './liveness.ts'
import { startMixedAcks } from './mixed-acks.ts'
import { startOffsets } from './offsets.ts'
import { BurstPace } from './pace.ts'
import { ProblemAudit, WATCHES } from './problem-audit.ts'
import { startQueue } from './queue.ts'
import { MODE_ROWS, modeProperties, withRareModes } from './rare-modes.ts'
import { startRecords, startTrimmedRecords } from './records.ts'
import { type CommittedLogs, ReplicaAudit } from './replica-audit.ts'
import { startResults } from './results.ts'
import { startRetries } from './retries.ts'
import { BIT_FLIPPED, indexRot, liveRot, lostSegment, rot, SEGMENT_DELETED } from './rot.ts'
import { startShareGroup } from './share.ts'
import { firewall, hungDisk } from './sick-nodes.ts'
import { starvation } from './starvation.ts'
import { damageOnDisks } from './stored-logs.ts'
import { startTransactions } from './transactions.ts'
import { expiredLeases, memberKill, voterChange } from './voter-faults.ts'
import type { StartWorkload, Workload } from './workload.ts'

/** A seed draws a row in proportion to its weight. */
export type Choices<T> = Readonly<Record<string, readonly [weight: number, value: T]>>

/** Where the metadata is. An etcd on other machines is what the brokers of a dedicated instance see. */
export const BACKENDS: Choices<Backend> = {
  voters: [14, { voterCount: 3 }],
  oneController: [4, {}],
  oneEtcd: [1, { etcdMembers: 1 }],
  threeEtcds: [1, { etcdMembers: 3 }],
}

/** Whether the controller moves replicas by itself. */
export const BALANCING: Choices<boolean> = { unbalanced: [7, false], balanced: [1, true] }

/** Whether a producer with acks=1 works beside the workload. */
export const ACKS: Choices<boolean> = { acksAll: [2, false], mixedAcks: [1, true] }

export const WORKLOADS: Choices<StartWorkload> = {
  records: [8, startRecords],
  expiry: [1, startExpiry],
  trimmed: [2, startTrimmedRecords],
  retries: [1, startRetries],
  offsets: [3, startOffsets],
  transactions: [3, startTransactions],
  share: [3, startShareGroup],
  queue: [1, startQueue],
  results: [1, startResults],
  delayed: [3, startDelay],
  compacted: [4, startCompacted],
  groups: [4, startGroups],
}

export const FAULTS: Choices<faults.Fault> = {
  outage: [6, faults.outage],
  absence: [2, absence],
  blackout: [2, faults.blackout],
  pause: [2, faults.pause],
  starvation: [1, starvation],
  partition: [5, faults.partition],
  firewall: [2, firewall],
  delay: [3, faults.delay],
  resets: [1, faults.resets],
  clockJump: [2, clockJump],
  fullDisk: [2, faults.fullDisk],
  hungDisk: [2, hungDisk],
  slowDisk: [2, faults.slowDisk],
  wipe: [1, faults.wipe],
  rot: [2, rot],
  liveRot: [2, liveRot],
  lostSegment: [2, lostSegment],
  indexRot: [1, indexRot],
  damagedTail: [2, damagedTail],
  deletedFolders: [1, deletedFolders],
  damagedCheckpoints: [1, damagedCheckpoints],
  restoredBackup: [1, restoredBackup],
  reassignment: [2, faults.reassignment],
  preferredElection: [1, faults.preferredElection],
}

export const FAULTS_WITH_ETCD: Choices<faults.Fault> = {
  ...FAULTS,
  etcdOutage: [2, etcdOutage],
  etcdTimeouts: [3, etcdTimeouts],
  leaseLoss: [3, leaseLoss],
  etcdFull: [1, etcdFull],
  etcdRefusal: [1, etcdRefusal],
  etcdAuthChange: [1, etcdAuthChange],
}

export const FAULTS_WITH_VOTERS: Choices<faults.Fault> = {
  ...FAULTS,
  memberKill: [2, memberKill],
  expiredLeases: [3, expiredLeases],
  voterChange: [3, voterChange],
}

export const ALL_FAULTS = { ...FAULTS_WITH_ETCD, ...FAULTS_WITH_VOTERS }

export function faultsOf({ etcdMembers, voterCount }: Backend): Choices<faults.Fault> {
  if (voterCount) return FAULTS_WITH_VOTERS
  return etcdMembers ? FAULTS_WITH_ETCD : FAULTS
}

export interface CampaignOptions {
  readonly backends?: Choices<Backend> | undefined
  readonly balancing?: Choices<boolean> | undefined
  readonly acks?: Choices<boolean> | undefined
  /** The named rows, which decide the set-up and the side of the model. */
  readonly only?: readonly string[]
  readonly endings?: Choices<boolean> | undefined
  readonly watches?: Choices<number> | undefined
  readonly workloads?: Choices<StartWorkload> | undefined
  readonly faults?: Choices<faults.Fault> | undefined
  /** Broker properties that override the campaign's own. */
  readonly properties?: Readonly<Record<string, string>>
  /** Gets the log of all nodes and the injected faults if the run fails. */
  readonly onLog?: ((line: string) => void) | undefined
}

/** The named rows of a table; undefined if it has none of them. */
export function narrowed<T>(choices: Choices<T>, names: readonly string[]): Choices<T> | undefined {
  const rows = Object.entries(choices).filter(([name]) => names.includes(name))
  return rows.length > 0 ? Object.fromEntries(rows) : undefined
}

export function without<T>(choices: Choices<T>, names: readonly string[]): Choices<T> {
  return Object.fromEntries(Object.entries(choices).filter(([name]) => !names.includes(name)))
}

/** The named backends, or else the one that a named fault needs, or else all. */
export function backendsFor(names: readonly string[]): Choices<Backend> {
  const special = names.find((name) => name in ALL_FAULTS && !(name in FAULTS))
  const needed = special === undefined ? [] : [special in FAULTS_WITH_VOTERS ? 'voters' : 'threeEtcds']
  return narrowed(BACKENDS, names) ?? narrowed(BACKENDS, needed) ?? BACKENDS
}

/** Narrows each table of which a row is named. */
export function onlyRows(names: readonly string[]): CampaignOptions {
  const unknown = names.filter(
    (name) =>
      ![SIDES, MODE_ROWS, BACKENDS, SET_UPS, BALANCING, ACKS, ENDINGS, WATCHES, WORKLOADS, ALL_FAULTS].some(
        (table) => name in table,
      ),
  )
  if (unknown.length > 0) throw new Error(`the campaign has no backend, workload or fault named ${unknown}`)
  return {
    backends: backendsFor(names),
    balancing: narrowed(BALANCING, names),
    acks: narrowed(ACKS, names),
    only: names,
    endings: narrowed(ENDINGS, names),
    watches: narrowed(WATCHES, names),
    workloads: narrowed(WORKLOADS, names),
    faults: narrowed(ALL_FAULTS, names),
  }
}

/** These rows demand progress while something is broken. */
export const WITHIN_ROWS = ['deadNode', 'lastingFaults']

const SESSION_TIMEOUT_MS = 1000
/** Enough for a few replicated writes. */
const BURST_EVENTS = 120
/** The virtual time that the cluster may take to recover once all faults have ended. */
const RECOVERY_LIMIT_MS = 60_000

/** Returns counts of what happened. Throws if a check fails. */
export function runCampaign(seed: number, options: CampaignOptions = {}): Promise<Record<string, number>> {
  const random = new SeededRandom(-seed)
  const [backend, home] = draw(options.backends ?? BACKENDS, random)
  const [name, start] = draw(options.workloads ?? WORKLOADS, random)
  const { only = [] } = options
  const { faultsBeyondModel: beyond = [] } = start
  const isWithin = isWithinModel(seed, only, { within: WITHIN_ROWS, beyond }, 0.7)
  const faultChoices = options.faults ?? without(faultsOf(home), isWithin ? beyond : [])
  // These choices have a generator of their own, so that they do not change the seed's faults.
  const aside = new SeededRandom(seed)
  const [, isBalanced] = draw(options.balancing ?? BALANCING, aside)
  const properties = {
    ...brokerProperties(random),
    ...(home.etcdMembers ? ETCD_PROPERTIES : {}),
    ...(isBalanced && balancerProperties(aside)),
    ...modeProperties(seed, only),
    ...start.properties,
    ...options.properties,
  }
  const cluster = new CampaignCluster(properties, seed, { ...home, isInit: usesInit(seed, only) })
  cluster.diskOptions = diskOfSeed(seed)
  return withRareModes(cluster, only, options.onLog, async () => {
    const { simulation } = cluster
    simulation.network.latencyMs = [0.05, random.pick([0.3, 2, 15])]
    const needsFourth = isBalanced || only.includes('voterChange')
    await cluster.startAll(random.chance(0.15) || needsFourth ? [1, 2, 3, 4] : [1, 2, 3])
    const replicationFactor = random.pick(isWithin ? [3] : [3, 3, 2, 2, 1])
    const placement = rotatingPlacement(cluster.nodeIds, random.below(4), replicationFactor)
    const pace = new BurstPace(simulation)
    cluster.note(`${sideOf(isWithin)}, ${backend}, workload ${name}, replication factor ${replicationFactor}`)
    const stage = { cluster, placement, pace, isWithinModel: isWithin }
    const workload = await start(stage)
    const [, watchMs] = draw(options.watches ?? WATCHES, aside)
    const [, hasAcksOne] = draw(options.acks ?? ACKS, aside)
    const mixed = hasAcksOne ? await startMixedAcks(stage, aside.fork()) : null
    const problems = isWithin ? new ProblemAudit(stage, aside, watchMs) : null
    // Waiting for the checker's writes makes faults last, so the other seeds keep them short and overlapping.
    const liveness = (random.chance(0.4) || watchMs > 0 || isBalanced) && isWithin ? await Liveness.start(stage) : null
    const partitions = await grownPartitions(cluster)
    const compacted = await compactedOf(cluster, partitions)
    const audit = new ReplicaAudit(cluster, partitions, compacted, (topic) => workload.keptOffset?.(topic) ?? 0)
    const target = { ...stage, random, partitions, mayDestroyCopy: replicationFactor > 1, isIntact: true }
    try {
      const injected = await injectFaults(target, faultChoices, pace, { audit, workload, liveness, problems })
      await retry(cluster, async () => whyNotInSync(cluster))
      const hasDeadNode = draw(options.endings ?? ENDINGS, aside)[1] && isWithin
      if (hasDeadNode) {
        await surviveDeadNode(target)
        await retry(cluster, async () => whyNotInSync(cluster))
      }
      if (isBalanced && isWithin) await loseNode(target)
      await mixed?.drain()
      await workload.drain().catch((cause: Error) => {
        throw new Error(`finishing the ${name} workload after the last fault: ${cause.message}`, { cause })
      })
      // Before the replicas are read, so that only the scrub can have found what no client has met.
      await retry(cluster, async () => (await whyNotInSync(cluster)) ?? damageOnDisks(cluster))
      const logs = await retry(cluster, async () => (await whyNotInSync(cluster)) ?? readAll(cluster, audit))
      const truncations = cluster.countLogged("log truncated to match the leader's")
      const bitFlips = cluster.countLogged(BIT_FLIPPED)
      const compactions = cluster.countLogged('log compacted')
      const newCopies = cluster.countLogged('a replica may have missed tombstones, and copies the log anew')
      const automaticMoves = cluster.countLogged('automatic move started')
      const counts = {
        automaticMoves,
        deadNodes: Number(hasDeadNode),
        liveWrites: liveness?.writeCount ?? 0,
        bitFlips,
        deletedSegments: cluster.countLogged(SEGMENT_DELETED),
        repairs: cluster.countLogged('damaged batches were replaced from another replica'),
        truncations,
        compactions,
        trims: cluster.countLogged('deleted records erased'),
        newCopies,
      }
      const verified = { ...workload.verify(logs), ...mixed?.verify(logs), ...cluster.checkAccess() }
      await problems?.checkHealed()
      const drawn = { [sideOf(isWithin)]: 1, [backend]: 1, ...injected }
      return { ...drawn, ...counts, ...verified, ...problems?.counts, events: simulation.eventCount }
    } finally {
      // What a client has found says more than the timeout that it causes.
      workload.check()
      mixed?.check()
    }
  })
}

/** Short timeouts and intervals, so that faults meet them. */
export function brokerProperties(random: SeededRandom): Record<string, string> {
  return {
    ...WORKLOAD_PROPERTIES,
    ...EXPIRY_PROPERTIES,
    'min.insync.replicas': '2',
    'offsets.topic.num.partitions': '1',
    'transaction.state.log.num.partitions': '1',
    'share.coordinator.state.topic.num.partitions': '1',
    'transaction.abort.timed.out.transaction.cleanup.interval.ms': '1000',
    'broker.heartbeat.interval.ms': '400',
    'broker.session.timeout.ms': String(SESSION_TIMEOUT_MS),
    'replica.lag.time.max.ms': random.pick(['700', '700', '2000']),
    'replica.socket.timeout.ms': random.pick(['1000', '5000']),
    'replica.fetch.max.bytes': random.pick(['1', '1048576', '1048576']),
    'replica.high.watermark.checkpoint.interval.ms': random.pick(['300', '700', '5000']),
    'log.flush.offset.checkpoint.interval.ms': random.pick(['900', '60000']),
    'log.cleaner.backoff.ms': random.pick(['500', '3000']),
    'log.cleaner.delete.retention.ms': random.pick(['0', '1000']),
    'log.cleaner.min.cleanable.ratio': random.pick(['0', '0.5']),
    'log.roll.ms': random.pick(['1000', '86400000', '86400000']),
    'milena.scrub.period.ms': random.pick(['2000', '8000']),
    'num.replica.fetchers': random.pick(['1', '1', '2']),
    'milena.erasure.delay.ms': '1000',
    'milena.journal.size': random.pick(['0', '65536']),
    'milena.journal.after.syncs': random.pick(['0', '5']),
    // The workloads write too little to start a second record otherwise.
    'milena.journal.beside.size': '0',
    'metadata.log.max.record.bytes.between.snapshots': random.pick(['1000', '1000000']),
  }
}

interface Checkers {
  readonly audit: ReplicaAudit | null
  readonly workload: Pick<Workload, 'eventsPerOperation' | 'check'>
  readonly liveness: Liveness | null
  readonly problems?: ProblemAudit | null
}

/** Returns how many faults of each kind were injected. All have ended, and all nodes run. */
export async function injectFaults(
  target: faults.Target,
  choices: Choices<faults.Fault>,
  pace: BurstPace,
  { audit, workload, liveness, problems }: Checkers,
): Promise<Record<string, number>> {
  const { cluster, random } = target
  const { simulation } = cluster
  const kinds = Array.from({ length: random.between(2, 4) }, () => draw(choices, random))
  const counts: Record<string, number> = {}
  const active = new Set<() => void>()
  const repair = (chance: number) => {
    for (const end of active) if (random.chance(chance) && active.delete(end)) end()
    for (const id of cluster.nodeIds) if (random.chance(chance)) cluster.beginStart(id)
  }
  // Either the next step meets the reaction to this one, or the timeouts expire first.
  const wait = async () => {
    if (random.chance(0.5)) await simulation.run(SESSION_TIMEOUT_MS * (0.5 + 1.2 * random.fraction()))
    await pace.burst(random.between(0, workload.eventsPerOperation ?? BURST_EVENTS))
  }
  await pace.burst(random.between(0, 200))
  for (let left = random.between(3, 7); left > 0; left--) {
    const [name, inject] = random.pick(kinds)
    counts[name] = (counts[name] ?? 0) + 1
    const goOn = workload.lineUp && (await workload.lineUp(() => pace.burst(BURST_EVENTS)))
    const end = await inject(target)
    target.isIntact = false
    cluster.onFault()
    goOn?.()
    if (end !== undefined) active.add(end)
    await wait()
    if (random.chance(0.6)) await liveness?.check()
    if (liveness !== null) await problems?.checkFaults()
    if (random.chance(0.3)) continue
    audit?.sample(random.pick(cluster.nodeIds))
    repair(0.7)
    await wait()
    cluster.check()
    workload.check()
  }
  cluster.note('all faults end')
  repair(1)
  await cluster.startAll()
  return counts
}

/** An internal topic that was created before all nodes had registered gets its other replicas some seconds later. */
export function grownPartitions(cluster: FaultyCluster): Promise<PartitionState[]> {
  return retry(cluster, async () => {
    const partitions = await cluster.partitions()
    const young = partitions.filter(({ topic, isr }) => topic.startsWith('__milena_') && isr.length < 3)
    return young.length > 0 ? `too few replicas: ${JSON.stringify(young)}` : partitions
  })
}

export async function whyNotInSync(cluster: FaultyCluster): Promise<string | undefined> {
  const partitions = await cluster.partitions()
  const lagging = partitions.filter(({ leaderId, replicas, isr }) => leaderId < 0 || isr.length < replicas.length)
  return lagging.length > 0 ? `not in sync: ${JSON.stringify(lagging)}` : undefined
}

async function readAll(cluster: FaultyCluster, audit: ReplicaAudit): Promise<CommittedLogs | string> {
  return audit.readAll(await cluster.partitions())
}

/** Repeats an attempt for as long as it returns a reason. */
export async function retry<T>(cluster: FaultyCluster, attempt: () => Promise<T | string>): Promise<T> {
  const { simulation } = cluster
  const endMs = simulation.nowMs + RECOVERY_LIMIT_MS
  for (let pauseMs = 100; ; pauseMs *= 1.5) {
    const result = await attempt()
    if (typeof result !== 'string') return result
    cluster.check()
    assert.ok(simulation.nowMs < endMs, `no progress after the last fault: ${result}`)
    await simulation.run(pauseMs)
  }
}

export function draw<T>(choices: Choices<T>, random: SeededRandom): readonly [name: string, value: T] {
  return random.pick(
    Object.entries(choices).flatMap(([name, [weight, value]]) => Array(weight).fill([name, value] as const)),
  )
}
