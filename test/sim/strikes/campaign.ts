// One run of the campaign that strikes at events. The other campaigns cut the power at random times, and seldom meet a
// moment that lasts a millisecond. Several strikes share one start and one final check, which keeps them cheap.
//
//   start ──▶ ( script ─ event ─ power failure ─ lose a node or a disk ─ recover ) … ──▶ drain ──▶ verify

import { strict as assert } from 'node:assert'
import { replicationDefaults } from '../../../broker/config/local-cluster.ts'
import { isReassigning } from '../../../broker/controller/balance/assignments.ts'
import { SeededRandom } from '../../../host/simulated/random.ts'
import {
  BACKENDS,
  brokerProperties,
  type Choices,
  draw,
  grownPartitions,
  narrowed,
  retry,
  whyNotInSync,
} from '../cluster/campaign.ts'
import { compactedOf } from '../cluster/compacted-log.ts'
import { serveWithout, UNCLEAN } from '../cluster/dead-node.ts'
import { shuffled } from '../cluster/faults.ts'
import { BurstPace } from '../cluster/pace.ts'
import { ReplicaAudit } from '../cluster/replica-audit.ts'
import { damageOnDisks } from '../cluster/stored-logs.ts'
import { diskOfSeed } from '../disks.ts'
import { FaultyCluster, withCluster } from '../faulty-cluster.ts'
import { rotatingPlacement } from '../placement.ts'
import { type ClusterEvent, Events } from './events.ts'
import { PLANS, type Plan, type Scene } from './scripts.ts'
import { WORKLOADS } from './workloads.ts'

const SIZES: Choices<number> = { oneNode: [1, 1], threeNodes: [1, 3], fiveNodes: [3, 5] }
const LOSSES: Choices<null> = { allReturn: [1, null], deadNode: [2, null], lostDisk: [2, null] }
const TABLES = [SIZES, BACKENDS, LOSSES, WORKLOADS, PLANS]

const STRIKE_COUNT = 4
/** From an event to the power failure: at once, during the next fsyncs, or after the other nodes have reacted. */
const MAX_DELAYS_MS = [0, 0, 1, 5, 50]

/** No timer ends a wait for a replica. Nothing is damaged, so a scrub would only hide a gap by repairing it. */
const PROPERTIES = {
  'milena.scrub.period.ms': '86400000',
  'replica.lag.time.max.ms': '700',
  'replica.socket.timeout.ms': '1000',
  'log.cleaner.backoff.ms': '200',
  'log.roll.ms': '100',
}

/** Returns counts of what happened. Throws if a check fails. `only` names rows of the tables. */
export function runStrikes(seed: number, only: readonly string[] = [], onLog?: (line: string) => void) {
  const unknown = only.filter((name) => !TABLES.some((table) => name in table))
  if (unknown.length > 0) throw new Error(`the campaign has no row named ${unknown}`)
  const random = new SeededRandom(-seed)
  const rows = <T>(choices: Choices<T>, fits: (value: T) => boolean = () => true): Choices<T> =>
    Object.fromEntries(Object.entries(narrowed(choices, only) ?? choices).filter(([, [, value]]) => fits(value)))
  const isPlanned = (fits: (plan: Plan) => boolean) => Object.keys(rows(PLANS, fits)).length > 0
  const sizes = rows(SIZES, (count) => isPlanned(({ minNodeCount }) => minNodeCount <= count))
  const [size, nodeCount] = draw(sizes, random)
  const [backend, { etcdMembers = 0, voterCount = 0 }] = draw(rows(BACKENDS), random)
  const workloads = rows(WORKLOADS, ({ hasSwaps }) => hasSwaps || isPlanned(({ kind }) => kind !== 'swap'))
  const [name, row] = draw(workloads, random)
  const plans = rows(PLANS, ({ kind, minNodeCount }) => minNodeCount <= nodeCount && (kind !== 'swap' || row.hasSwaps))
  const own = { ...replicationDefaults(nodeCount), ...PROPERTIES, ...row.properties }
  const home = { etcdMembers, voterCount: Math.min(voterCount, nodeCount) }
  const cluster = new FaultyCluster({ ...brokerProperties(random), ...own }, seed, home)
  cluster.diskOptions = { ...diskOfSeed(seed), syncLatencyMs: [0.3, random.pick([3, 20])] }
  return withCluster(cluster, onLog, async () => {
    const { simulation } = cluster
    simulation.network.latencyMs = [0.05, random.pick([0.3, 2])]
    cluster.note(`${size}, ${backend}, workload ${name}`)
    await cluster.startAll(Array.from({ length: nodeCount }, (_, index) => index + 1))
    const placement = rotatingPlacement(cluster.nodeIds, random.below(nodeCount), Math.min(3, nodeCount))
    const stage = { cluster, placement, pace: new BurstPace(simulation), isWithinModel: true }
    const events = new Events(cluster, row.topic)
    const workload = await row.start(stage, random.fork())
    const partitions = nodeCount > 1 ? await grownPartitions(cluster) : await cluster.partitions()
    const compacted = await compactedOf(cluster, partitions)
    const audit = new ReplicaAudit(cluster, partitions, compacted, (topic) => workload.keptOffset?.(topic) ?? 0)
    const target = { ...stage, random, partitions, mayDestroyCopy: false }
    const scene: Scene = { ...target, topic: row.topic, events, faults: new Set(), holdBack: workload.holdBack }
    const counts: Record<string, number> = { [backend]: 1 }
    try {
      await converge(scene)
      for (let left = STRIKE_COUNT; left > 0; left--) {
        const [, plan] = draw(plans, random)
        const event = await awaitEvent(scene, plan)
        const loss = nodeCount > 1 ? draw(rows(LOSSES), random)[0] : 'allReturn'
        await strike(scene, event, loss)
        for (const key of [event?.kind ?? 'missed', loss]) counts[key] = (counts[key] ?? 0) + 1
        await converge(scene)
        audit.sample(random.pick(cluster.nodeIds))
        workload.check()
        assert.equal(cluster.countLogged(UNCLEAN), 0, 'no election is unclean')
      }
      await workload.drain()
      await retry(cluster, () => damageOnDisks(cluster))
      const logs = await retry(cluster, async () => audit.readAll(await cluster.partitions()))
      return { ...counts, ...workload.verify(logs), events: simulation.eventCount }
    } finally {
      // What a client has found says more than the timeout that it causes.
      workload.check()
    }
  })
}

/** Runs the plan's script until the time to strike. Returns null if the script has ended without enough events. */
async function awaitEvent(scene: Scene, { kind, script, maxCount }: Plan): Promise<ClusterEvent | null> {
  const { cluster, random, pace, events } = scene
  const { simulation } = cluster
  const delayMs = random.pick(MAX_DELAYS_MS) * random.fraction()
  let left = random.between(1, maxCount)
  let struck: ClusterEvent | null = null
  cluster.note(`await ${kind} number ${left}`)
  events.listener = (event) => {
    if (event.kind !== kind || --left !== 0) return
    cluster.note(kind, { ...event })
    simulation.schedule(delayMs, () => {
      struck = event
    })
  }
  for (const step of script(scene)) {
    if ('burst' in step) await pace.burst(step.burst, () => struck !== null)
    else {
      let isOver = false
      simulation.schedule(step.ms, () => {
        isOver = true
      })
      await cluster.runUntil(() => struck !== null || isOver || step.until?.() === true)
    }
    if (struck !== null) break
  }
  events.listener = () => {}
  if (left <= 0) await cluster.runUntil(() => struck !== null)
  return struck
}

/** Cuts the power of all nodes, or sometimes only of the event's. All nodes run again in the end. */
async function strike(scene: Scene, event: ClusterEvent | null, loss: string): Promise<void> {
  const { cluster, random, events, faults } = scene
  const { simulation, etcd } = cluster
  const isLocal = typeof event?.nodeId === 'number' && loss === 'allReturn' && random.chance(0.3)
  for (const id of isLocal ? [event.nodeId] : cluster.nodeIds) cluster.takeDown(id, 'crash')
  if (!isLocal) etcd?.kill()
  for (const end of faults) end()
  faults.clear()
  // The replicas that are in sync have the records that the others lack.
  const { leader, isr } = events.state
  const suspects = random.pick([[leader], isr, cluster.nodeIds]).filter((id) => cluster.replaceableNodeIds.includes(id))
  const lostId = loss === 'allReturn' ? null : random.pick(suspects.length > 0 ? suspects : cluster.replaceableNodeIds)
  if (loss === 'lostDisk') cluster.wipe(lostId!)
  await simulation.run(100)
  if (!isLocal) etcd?.start()
  const returning = shuffled(cluster.nodeIds, random).filter((id) => loss !== 'deadNode' || id !== lostId)
  const gapMs = random.pick([0, 0, 1500])
  for (const id of returning) {
    cluster.beginStart(id)
    await simulation.run(random.pick([0, gapMs]))
  }
  await cluster.startAll(returning)
  if (loss === 'deadNode') await serveWithout(cluster, lostId!, returning)
  await cluster.startAll()
}

function converge({ cluster, events }: Scene): Promise<unknown> {
  return retry(cluster, async () => {
    const reason = await whyNotInSync(cluster)
    if (reason !== undefined) return reason
    const { state } = events
    const isSettled = state !== undefined && !isReassigning(state) && state.isr.length === state.replicas.length
    return isSettled ? null : `not settled: ${JSON.stringify(state)}`
  })
}
