// One run of the mirror campaign: a move between two clusters (move.ts), with faults in both and between them.
//
//   start ──▶ faults while the mirror copies ──▶ faults while it is promoted ──▶ end all faults ──▶ finish ──▶ verify

import { loadOperatorCalls } from '../../../broker/api/handlers/cluster/milena-call.ts'
import { loadMirrors } from '../../../broker/mirror/on-demand.ts'
import { SeededRandom } from '../../../host/simulated/random.ts'
import { masterKey } from '../../harness/nodes.ts'
import { brokerProperties, type Choices, draw, narrowed, retry, whyNotInSync } from '../cluster/campaign.ts'
import * as faults from '../cluster/faults.ts'
import { BurstPace } from '../cluster/pace.ts'
import { ReplicaAudit } from '../cluster/replica-audit.ts'
import { damageOnDisks } from '../cluster/stored-logs.ts'
import { FaultyCluster } from '../faulty-cluster.ts'
import { EXPLAINED, NO_KEYS, tieringProperties } from '../tiered/campaign.ts'
import { checkMove } from './checks.ts'
import { DIVERGENCES, ENDINGS, FRAGILE_NODE, Move } from './move.ts'
import { ADDED, EVENTS, FRAGILE, forbidWrites, LATE, TABLE, TRIMMED, type World } from './world.ts'

await loadMirrors()
await loadOperatorCalls()

const BACKENDS: Choices<number> = { oneController: [2, 0], oneEtcd: [1, 1] }
const SIZES: Choices<number[]> = { replicated: [4, [1, 2, 3]], single: [1, [1]] }

const ENCRYPTED = { 'milena.encryption.enable': 'true' }
export const TIERED = { 'remote.storage.enable': 'true', 'local.retention.ms': '1', 'milena.remote.max.delay.ms': '0' }
/** The configs of the target's topics. */
const STORAGE: Choices<Record<string, string>> = {
  plain: [5, {}],
  encrypted: [1, ENCRYPTED],
  tiered: [1, TIERED],
  encryptedTiered: [1, { ...ENCRYPTED, ...TIERED }],
}

type Fault = (side: faults.Target, world: World) => ReturnType<faults.Fault>

/** Cuts some or all links between the clusters. */
export const separation: Fault = ({ random }, { source, target }) => {
  const chance = random.pick([0.3, 1])
  const links = source.machines.flatMap((from) => target.machines.map((to) => [from, to] as const))
  return faults.cutAll(
    target,
    links.filter(() => random.chance(chance)),
  )
}

const FAULTS: Choices<Fault> = {
  outage: [6, faults.outage],
  blackout: [2, faults.blackout],
  pause: [2, (side) => faults.pause(side)],
  partition: [5, (side) => (side.cluster.machines.length > 1 ? faults.partition(side) : undefined)],
  separation: [2, separation],
  delay: [2, faults.delay],
  resets: [1, faults.resets],
  fullDisk: [3, faults.fullDisk],
  slowDisk: [2, faults.slowDisk],
  wipe: [2, faults.wipe],
}

/** The names that `only` may have. */
export const MIRROR_ROWS = { ...BACKENDS, ...SIZES, ...STORAGE, ...DIVERGENCES, ...ENDINGS, ...FAULTS }

/** The virtual time that a phase of the move may take once the faults have ended. */
const PHASE_LIMIT_MS = 120_000
const PLACES = [EVENTS, ADDED, TABLE, TRIMMED, LATE, FRAGILE]

/** Returns counts of what happened. Throws if a check fails. `only` narrows each table of which it names a row. */
export async function runMirror(seed: number, only: readonly string[] = [], onLog?: (line: string) => void) {
  const unknown = only.filter((name) => !(name in MIRROR_ROWS))
  if (unknown.length > 0) throw new Error(`the mirror campaign has no row named ${unknown}`)
  const random = new SeededRandom(-seed).fork()
  const drawn: Record<string, number> = {}
  const choose = <T>(choices: Choices<T>): T => {
    const [name, value] = draw(narrowed(choices, only) ?? choices, random)
    drawn[name] = 1
    return value
  }
  const [nodeIds, configs, diverge, end] = [choose(SIZES), choose(STORAGE), choose(DIVERGENCES), choose(ENDINGS)]
  const isTiered = 'remote.storage.enable' in configs
  const world = createWorld(seed, random, choose(BACKENDS), {
    ...propertiesOf(random, nodeIds.length),
    ...(isTiered && tieringProperties(random)),
    ...('milena.encryption.enable' in configs && { 'milena.encryption.key': masterKey(1) }),
  })
  const { source, target } = world
  const kinds = Array.from({ length: random.between(2, 4) }, () => choose(FAULTS))
  target.note(Object.keys(drawn).join(', '))
  try {
    await source.startAll([1, 2, 3])
    await target.startAll(nodeIds)
    for (const id of nodeIds) target.expectErrors(id, new RegExp(`${EXPLAINED.source}|${NO_KEYS.source}`))
    source.expectErrors(FRAGILE_NODE, /fragile/)
    const move = new Move(world)
    await target.runUntilSettled(move.prepare(diverge !== null))
    // The followers of a tiered topic serve only what is on their disks.
    const audit = new ReplicaAudit(target, PLACES, [TABLE], (topic) =>
      topic === TRIMMED.topic || (isTiered && topic !== TABLE.topic) ? Number.POSITIVE_INFINITY : 0,
    )
    target.watch(move.run(configs, diverge, end))
    await injectFaults(move, kinds, audit)
    const counts = await verify(move, audit)
    return { ...drawn, ...counts, events: target.simulation.eventCount }
  } catch (error) {
    const lines = [...source.log().map((line) => line.replace(/^simulation/, 'source')), ...target.log()]
    const timeOf = (line: string) => line.split(' ')[1]!
    for (const line of lines.sort((a, b) => timeOf(a).localeCompare(timeOf(b)))) onLog?.(line)
    source.check()
    throw error
  }
}

function propertiesOf(random: SeededRandom, nodeCount: number): Record<string, string> {
  return {
    ...brokerProperties(random),
    'default.replication.factor': String(nodeCount),
    'offsets.topic.replication.factor': String(nodeCount),
    'min.insync.replicas': String(Math.min(2, nodeCount)),
  }
}

export function createSource({ simulation }: FaultyCluster, random: SeededRandom, nodeCount: number): FaultyCluster {
  // A journal would undo the truncation of FRAGILE. The scrub of the source would only cost time.
  const own = { 'milena.journal.size': '0', 'milena.scrub.period.ms': '86400000' }
  return new FaultyCluster({ ...propertiesOf(random, nodeCount), ...own }, simulation.seed, {
    simulation,
    prefix: 'source',
  })
}

function createWorld(seed: number, random: SeededRandom, etcdMembers: number, properties: Record<string, string>) {
  const target = new FaultyCluster(properties, seed, { etcdMembers })
  const { simulation } = target
  const source = createSource(target, random, 3)
  simulation.network.latencyMs = [0.05, random.pick([0.3, 2, 15])]
  const world = { source, target, random, pace: new BurstPace(simulation) }
  forbidWrites(world)
  return world
}

/** Runs the move to its end. */
async function injectFaults(move: Move, kinds: readonly Fault[], audit: ReplicaAudit): Promise<void> {
  const { world } = move
  const { source, target, random, pace } = world
  const sides = [source, target].map((cluster) => {
    return { cluster, random, pace, partitions: [], mayDestroyCopy: cluster.nodeIds.length > 1 }
  })
  const active = new Set<() => void>()
  const repair = (chance: number) => {
    for (const end of active) if (random.chance(chance) && active.delete(end)) end()
    for (const { cluster } of sides) for (const id of cluster.nodeIds) if (random.chance(chance)) cluster.beginStart(id)
  }
  const wait = async () => {
    await target.simulation.run(random.pick([0, 300, 1000, 2500]) * random.fraction())
    await pace.burst(random.between(0, 300))
  }
  for (const phase of ['copying', 'promoting']) {
    for (let left = random.between(2, 4); left > 0 && move.phase !== 'done'; left--) {
      await (phase === 'promoting' && random.chance(0.6) ? awaitPromotionStep(move) : wait())
      const end = await random.pick(kinds)(sides[Number(random.chance(0.6))]!, world)
      if (end !== undefined) active.add(end)
      await wait()
      audit.sample(random.pick(target.nodeIds))
      repair(0.6)
    }
    if (phase === 'copying' && move.phase !== phase) continue
    target.note('all faults end')
    repair(1)
    for (const { cluster } of sides) await cluster.startAll()
    await awaitEndOf(phase, move)
  }
}

export async function awaitEndOf(phase: string, move: Move): Promise<void> {
  const { target } = move.world
  await target
    .runUntil(() => move.phase !== phase, PHASE_LIMIT_MS)
    .catch((cause) => {
      target.check()
      throw new Error(`the mirror is still ${phase}: ${JSON.stringify(move.operator.lastStatus)}`, { cause })
    })
}

/** The steps of a promotion are short. They follow its request, and the half second for which the source must rest. */
async function awaitPromotionStep({ operator, world: { target, random } }: Move): Promise<void> {
  const { simulation } = target
  const [{ requestCount }, endMs] = [operator, simulation.nowMs + 3000]
  await target.runUntil(() => operator.requestCount > requestCount || simulation.nowMs > endMs)
  await simulation.run(random.pick([0, 500]) + (20 + 20 * simulation.network.latencyMs[1]) * random.fraction())
}

async function verify(move: Move, audit: ReplicaAudit) {
  const { source, target } = move.world
  const mirrored = async () => (await target.partitions()).filter(({ topic }) => !topic.startsWith('__'))
  await retry(source, () => whyNotInSync(source))
  await retry(target, async () => (await whyNotInSync(target)) ?? damageOnDisks(target))
  await retry(target, async () => audit.readAll(await mirrored()))
  const counts = await target.runUntilSettled(checkMove(move, await mirrored()))
  source.check()
  return counts
}
