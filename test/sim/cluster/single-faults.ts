// The checker of causes. It breaks one node, disk or link of a healthy cluster. The list of problems must then have
// one entry, which names what was broken, and all else must stand under that.

import { strict as assert } from 'node:assert'
import type { SeededRandom } from '../../../host/simulated/random.ts'
import { type Listed, problemsAt, textOf } from '../../harness/problems.ts'
import type { FaultyCluster } from '../faulty-cluster.ts'
import { Symptoms } from './symptoms.ts'

const NAMED_WITHIN_MS = 60_000
/** Long enough for most delayed symptoms to appear. */
const STAYS_MS = 25_000
const ROUND_MS = 2500

interface Broken {
  /** Whether a cause names what was broken. */
  fits(cause: Listed): boolean
  repair(): void
}

/** Breaks the node `id`, or its link to `otherId`. */
type SingleFault = (cluster: FaultyCluster, id: number, otherId: number) => Broken

const on =
  (id: number, names: RegExp, text = /^/) =>
  (one: Listed) =>
    one.subjectType === 'node' &&
    one.subjectId === String(id) &&
    names.test(one.name) &&
    text.test(one.part + one.detail)

const asFrozen = (id: number) => on(id, /^broker_(down|silent)$/)

const all = (repairs: readonly (() => void)[]) => () => {
  for (const repair of repairs) repair()
}

function sickDisk(cluster: FaultyCluster, id: number, options: object): () => void {
  const current = cluster.node(id).disk.options
  const before = Object.fromEntries(Object.keys(options).map((key) => [key, current[key]]))
  Object.assign(current, options)
  return () => Object.assign(current, before)
}

export const SINGLE_FAULTS: Readonly<Record<string, SingleFault>> = {
  deadNode(cluster, id) {
    cluster.takeDown(id, 'crash')
    // Without a controller, nobody fences the node.
    return { fits: on(id, /^broker_(down|silent)$/), repair() {} }
  },
  frozenNode(cluster, id) {
    cluster.node(id).pause()
    return { fits: asFrozen(id), repair: () => cluster.node(id).resume() }
  },
  failedDisk(cluster, id) {
    const { disk } = cluster.node(id)
    cluster.expectErrors(id, /input\/output error|offline/)
    disk.fault = (call, path) => (call === 'write' && path.includes('/liveness-') ? 'failed' : null)
    const repair = () => {
      cluster.takeDown(id, 'kill')
      disk.fault = null
    }
    return { fits: on(id, /^log_dir_offline$/, /^\/data/), repair }
  },
  fullDisk(cluster, id) {
    const repair = sickDisk(cluster, id, { capacity: cluster.node(id).disk.usedSize })
    return { fits: on(id, /^disk_unwritable$/, /^\/data/), repair }
  },
  noInodes(cluster, id) {
    return {
      fits: on(id, /^disk_unwritable$/, /^\/data.*inode/),
      repair: sickDisk(cluster, id, { isOutOfInodes: true }),
    }
  },
  slowDisk(cluster, id) {
    return { fits: on(id, /^disk_slow$/, /^\/data/), repair: sickDisk(cluster, id, { syncLatencyMs: [300, 400] }) }
  },
  hungDisk(cluster, id) {
    const node = cluster.node(id)
    node.longestStallMs = 0
    // A few rare fsyncs run on the event loop. A node that hangs in one is frozen, and cannot say why.
    const fits = (cause: Listed) =>
      (node.longestStallMs >= ROUND_MS ? asFrozen(id) : on(id, /^(broker_unhealthy|disk_slow)$/, /fsync/))(cause)
    return { fits, repair: sickDisk(cluster, id, { hangs: 'sync' }) }
  },
  brokenLink(cluster, id, otherId) {
    const { network } = cluster.simulation
    const ends = [cluster.machine(id), cluster.machine(otherId)] as const
    network.partition(...ends)
    const names = (one: number, other: number) => (cause: Listed) =>
      on(one, /^broker_unhealthy$/, new RegExp(`broker ${other}$`))(cause) ||
      (on(one, /^out_of_reach$/)(cause) && cause.part === `voter ${other}`)
    // A node that has lost its link to the controller is fenced, and says so.
    const isCutOff = (cause: Listed) => [id, otherId].some((end) => on(end, /^out_of_reach$/, /controller/)(cause))
    const fits = (cause: Listed) => names(id, otherId)(cause) || names(otherId, id)(cause) || isCutOff(cause)
    return { fits, repair: () => network.heal(...ends) }
  },
  closedPort(cluster, id) {
    const { network } = cluster.simulation
    const address = { host: cluster.machine(id), port: cluster.peerPort }
    const others = cluster.nodeIds.filter((one) => one !== id)
    const repair = all(others.map((one) => network.block(cluster.machine(one), address)))
    return { fits: on(id, /^broker_(unhealthy|silent)$/), repair }
  },
  isolatedNode(cluster, id) {
    const { network } = cluster.simulation
    const own = cluster.machine(id)
    const others = cluster.machines.filter((one) => one !== own)
    for (const other of others) network.partition(own, other)
    const repair = all(others.map((other) => () => network.heal(own, other)))
    return { fits: on(id, /^(broker_down|broker_silent|node_isolated)$/), repair }
  },
}

/** Needs the liveness checker's topic, with three replicas. `isOld` tells the problems that the run has left behind. */
export async function checkCause(
  cluster: FaultyCluster,
  name: string,
  random: SeededRandom,
  isOld = (_: Listed) => false,
): Promise<void> {
  const { simulation, nodeIds } = cluster
  const partitions = (await cluster.partitions()).filter(({ topic }) => topic === 'liveness')
  // A closed port stops no record unless a follower fetches from it.
  const ids = partitions.flatMap(({ leaderId, replicas }) => (name === 'closedPort' ? leaderId : replicas))
  // An only controller that is cut off fences all other nodes, and cannot tell that they still run.
  const id = random.pick(name === 'isolatedNode' ? ids.filter((one) => cluster.replaceableNodeIds.includes(one)) : ids)
  const otherId = random.pick(nodeIds.filter((one) => one !== id))
  cluster.note(`the cause is checked: ${name} on node ${id}, beside node ${otherId}`)
  const { fits, repair } = SINGLE_FAULTS[name]!(cluster, id, otherId)
  const symptoms = new Symptoms(cluster)
  const startMs = simulation.nowMs
  for (let namedMs = Infinity; simulation.nowMs < namedMs + STAYS_MS;) {
    symptoms.probe()
    await simulation.run(ROUND_MS)
    const askedId = random.pick(nodeIds.filter((one) => symptoms.isUp(one)))
    const problems = (await cluster.runUntilSettled(problemsAt(cluster, askedId)))?.filter((one) => !isOld(one))
    if (problems === undefined) continue
    const isNamed = problems[0]?.cause === '' && problems.every((one) => one.cause !== '' || fits(one))
    namedMs = isNamed ? Math.min(namedMs, simulation.nowMs) : Infinity
    assert.ok(
      isNamed || simulation.nowMs < startMs + NAMED_WITHIN_MS,
      `${name} on node ${id}, but node ${askedId} lists: ${textOf(problems)}`,
    )
  }
  repair()
  await cluster.startAll()
}
