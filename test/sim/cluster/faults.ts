// The faults of the cluster campaign. They overlap, and none of them may lose an acknowledged record.

import { strict as assert } from 'node:assert'
import type { SeededRandom } from '../../../host/simulated/random.ts'
import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import type { FaultyCluster, PartitionState } from '../faulty-cluster.ts'
import { connectTo, type Requester } from '../routing-client.ts'
import type { BurstPace } from './pace.ts'
import { JUSTIFIED_REFUSAL } from './refused-moves.ts'

export interface Target {
  readonly cluster: FaultyCluster
  readonly random: SeededRandom
  readonly pace: BurstPace
  readonly partitions: readonly PartitionState[]
  /** Every committed record has at least two copies until one is destroyed, so that is allowed once in a run. */
  mayDestroyCopy: boolean
  /** Within the model of faults, every partition keeps three replicas. */
  readonly isWithinModel: boolean
  /** No fault has struck yet, so all replicas are in sync. */
  isIntact?: boolean
}

/** The function that ends a fault, unless it ends by itself. The campaign restarts nodes that are down. */
export type EndFault = (() => void) | undefined

/** A fault that takes several steps runs the simulation between them. */
export type Fault = (target: Target) => EndFault | Promise<EndFault>

export const MAX_DELAY_MS = 3000

const SEGMENT = /(?<!__cluster_metadata)-\d+\/\d+\.log$/

export const outage: Fault = ({ cluster, random }) => {
  const id = random.pick(cluster.nodeIds)
  const how = random.pick(['crash', 'kill', 'stop'] as const)
  cluster.takeDown(id, how)
  // A machine without power does not refuse connections either, so only a timeout reveals its failure.
  if (how !== 'crash' || random.chance(0.5)) return undefined
  const others = cluster.machines.filter((name) => name !== cluster.machine(id))
  return cutAll(
    cluster,
    others.map((other) => [other, cluster.machine(id)]),
  )
}

/** All machines lose power. */
export const blackout: Fault = ({ cluster }) => {
  for (const id of cluster.nodeIds) cluster.takeDown(id, 'crash')
  cluster.etcd?.kill()
  return () => cluster.etcd?.start()
}

export function pause({ cluster, random }: Target, id = random.pick(cluster.nodeIds)): EndFault {
  cluster.note(`pause node ${id}`)
  cluster.node(id).pause()
  return () => {
    cluster.note(`resume node ${id}`)
    cluster.node(id).resume()
  }
}

/** Cuts a node off from some or all other machines, in one direction or both. Clients still reach it. */
export const partition: Fault = ({ cluster, random }) => {
  const one = cluster.machine(random.pick(cluster.nodeIds))
  const others = shuffled(cluster.machines, random).filter((name) => name !== one)
  const ways = random.pick(['both', 'both', 'in', 'out'])
  const links = others.slice(random.chance(0.5) ? 0 : random.below(others.length)).flatMap((other) => {
    const [outward, inward]: [Link, Link] = [
      [one, other],
      [other, one],
    ]
    return ways === 'both' ? [outward, inward] : [ways === 'in' ? inward : outward]
  })
  return cutAll(cluster, links)
}

type Link = readonly [from: string, to: string]

export function cutAll(cluster: FaultyCluster, links: readonly Link[]): () => void {
  const { network } = cluster.simulation
  const names = links.map((link) => link.join('>')).join(' ')
  cluster.note(`cut ${names}`)
  for (const link of links) network.cut(...link)
  return () => {
    cluster.note(`heal ${names}`)
    for (const link of links) network.heal(...link)
  }
}

/** Some connections from or to one machine stall, so that their messages arrive after later ones. */
export const delay: Fault = ({ cluster, random }) => {
  const { network } = cluster.simulation
  const [one, ...others] = shuffled([...cluster.machines, 'client'], random) as [string, ...string[]]
  const delayMs = Math.ceil(MAX_DELAY_MS * random.fraction())
  const isOutward = random.chance(0.6)
  cluster.note(`delay connections ${isOutward ? 'from' : 'to'} ${one} by ${delayMs} ms`)
  for (const other of others) network.delay(isOutward ? one : other, isOutward ? other : one, delayMs, 0.5)
  return undefined
}

export const resets: Fault = ({ cluster, random }) => {
  const { network } = cluster.simulation
  network.resetChance = random.pick([0.01, 0.05])
  cluster.note(`connections are reset with chance ${network.resetChance}`)
  return () => {
    network.resetChance = 0
  }
}

/** Either no file can grow, or some writes to segments fail. */
export const fullDisk: Fault = ({ cluster, random }) => {
  const id = random.pick(cluster.nodeIds)
  const { disk } = cluster.node(id)
  const chance = random.pick([0, 0, 0.1, 1])
  cluster.note(`the disk of node ${id} is full${chance > 0 ? ` for segments, with chance ${chance}` : ''}`)
  cluster.faultyDiskIds.add(id)
  if (chance === 0) disk.options.capacity = disk.usedSize
  else disk.fault = (call, path) => (call === 'write' && SEGMENT.test(path) && random.chance(chance) ? 'full' : null)
  return () => {
    cluster.note(`the disk of node ${id} has space`)
    delete disk.options.capacity
    disk.fault = null
  }
}

/** Slow fsyncs widen the window in which a power failure finds records written but not durable. */
export const slowDisk: Fault = ({ cluster, random }) => {
  const ids = random.chance(0.5) ? cluster.nodeIds : [random.pick(cluster.nodeIds)]
  const disks = ids.map((id) => cluster.node(id).disk.options)
  const latencyMs = random.pick([30, 300, 1500])
  cluster.note(`an fsync on nodes ${ids} takes up to ${latencyMs} ms`)
  const slow = { syncLatencyMs: [1, latencyMs], cacheLatencyMs: [0.001, random.pick([0.01, latencyMs / 100])] }
  for (const options of disks) Object.assign(options, slow)
  return () => {
    cluster.note(`nodes ${ids} fsync fast`)
    for (const options of disks) Object.assign(options, { syncLatencyMs: [0.3, 3], cacheLatencyMs: [0.001, 0.01] })
  }
}

export const wipe: Fault = (target) => {
  const { cluster, random } = target
  if (!target.mayDestroyCopy) return outage(target)
  target.mayDestroyCopy = false
  cluster.wipe(random.pick(cluster.replaceableNodeIds))
  return undefined
}

/** The request was not decided, or was refused for the state that the partition is in. */
const ADMIN_ERRORS: ReadonlySet<number> = new Set([
  ErrorCode.NONE,
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.NOT_CONTROLLER,
  ErrorCode.NO_REASSIGNMENT_IN_PROGRESS,
  ErrorCode.ELECTION_NOT_NEEDED,
  ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE,
])

function checkAdminResult({ errorCode, errorMessage }: { errorCode: number; errorMessage: string | null }): void {
  const isExpected =
    ADMIN_ERRORS.has(errorCode) || errorMessage === JUSTIFIED_REFUSAL || errorMessage?.includes('no space left')
  assert.ok(isExpected, `an admin request fails with ${errorName(errorCode)}: ${errorMessage}`)
}

function administer(cluster: FaultyCluster, run: (client: Requester) => Promise<void>): undefined {
  const connected = connectTo(cluster.clientHost, cluster.bootstrap, 'admin')
  cluster.watch(connected.then((client) => run(client).finally(() => client.close())))
}

/** Gives partitions two or three replicas in a new order, or cancels their reassignments. */
export const reassignment: Fault = ({ cluster, random, partitions, isWithinModel }) => {
  const chosen = shuffled(partitions, random).slice(0, random.between(1, partitions.length))
  return reassign(cluster, chosen, () =>
    random.chance(0.15) ? null : shuffled(cluster.nodeIds, random).slice(0, random.between(isWithinModel ? 3 : 2, 3)),
  )
}

/** `replicasOf` is called for each partition; null cancels its reassignment. */
export function reassign(
  cluster: FaultyCluster,
  chosen: readonly PartitionState[],
  replicasOf: () => number[] | null,
): undefined {
  const topics = Array.from(
    Map.groupBy(chosen, ({ topic }) => topic),
    ([name, ofTopic]) => ({
      name,
      partitions: ofTopic.map(({ partition: partitionIndex }) => {
        const replicas = replicasOf()
        cluster.note(`reassign ${name}-${partitionIndex} to ${replicas}`)
        return { partitionIndex, replicas }
      }),
    }),
  )
  return administer(cluster, async (client) => {
    const response = await client.send('AlterPartitionReassignments', 0, { timeoutMs: 2000, topics })
    if (response === null) return
    for (const result of [response, ...response.responses.flatMap((one) => one.partitions)]) checkAdminResult(result)
  })
}

export const preferredElection: Fault = ({ cluster }) => {
  cluster.note('elect preferred leaders')
  return administer(cluster, async (client) => {
    const response = await client.send('ElectLeaders', 2, { electionType: 0, topicPartitions: null, timeoutMs: 2000 })
    for (const result of response?.replicaElectionResults.flatMap((one) => one.partitionResult) ?? []) {
      checkAdminResult(result)
    }
  })
}

export function shuffled<T>(values: readonly T[], random: SeededRandom): T[] {
  const left = [...values]
  return values.flatMap(() => left.splice(random.below(left.length), 1))
}
