// The worst case within the model of faults: all machines lose power under load, in any order, and one stays dead.
// Nobody helps. The others must serve every partition, without an unclean election.

import { strict as assert } from 'node:assert'
import { sendOnce } from '../../harness/send-once.ts'
import type { FaultyCluster } from '../faulty-cluster.ts'
import { shuffled, type Target } from './faults.ts'

/** Whether a run's faults are followed by this case. */
export const ENDINGS = { allReturn: [2, false], deadNode: [1, true] } as const

export const UNCLEAN = 'unclean leader election: committed records may be missing'
const LIMIT_MS = 20_000
const ROUND_MS = 500
/** Long enough for a node to be fenced. */
const GAP_MS = 2000

/** The cluster is in sync at the start, and the node runs again at the end. */
export async function surviveDeadNode({ cluster, random, pace }: Target): Promise<void> {
  const { simulation, etcd } = cluster
  const uncleanCount = cluster.countLogged(UNCLEAN)
  const deadId = random.pick(cluster.replaceableNodeIds)
  const pass = async () => {
    await pace.burst(random.between(0, 150))
    if (random.chance(0.3)) await simulation.run(GAP_MS)
  }
  cluster.note(`all machines lose power, and node ${deadId} stays dead`)
  const isAtOnce = random.chance(0.5)
  for (const [place, id] of shuffled(cluster.nodeIds, random).entries()) {
    if (place === 0 || !isAtOnce) await pass()
    cluster.takeDown(id, 'crash')
  }
  etcd?.kill()
  await simulation.run(100)
  etcd?.start()
  const survivors = shuffled(cluster.nodeIds, random).filter((id) => id !== deadId)
  for (const id of survivors) {
    cluster.beginStart(id)
    await simulation.run(random.pick([0, GAP_MS]))
  }
  await cluster.startAll(survivors)
  await serveWithout(cluster, deadId, survivors)
  await pace.burst(random.between(50, 200))
  assert.equal(cluster.countLogged(UNCLEAN), uncleanCount, 'no election is unclean')
  await cluster.startAll()
}

/** Runs the simulation until the other nodes, which have started, serve every partition. */
export async function serveWithout(
  cluster: FaultyCluster,
  deadId: number,
  survivors: readonly number[],
): Promise<void> {
  const { simulation } = cluster
  for (const endMs = simulation.nowMs + LIMIT_MS; ; await simulation.run(ROUND_MS)) {
    const waiting = await waitingPartitions(cluster, survivors)
    if (waiting.length === 0) break
    assert.ok(simulation.nowMs < endMs, `without node ${deadId}, these wait: ${JSON.stringify(waiting)}`)
  }
}

/** A follower joins the ISR only of a leader that serves. */
async function waitingPartitions(cluster: FaultyCluster, survivors: readonly number[]) {
  // Unlike Metadata, this lists the catalog too.
  const request = { topics: [], responsePartitionLimit: 2000, cursor: null }
  const response = await cluster.runUntilSettled(
    sendOnce(cluster, survivors[0]!, 'DescribeTopicPartitions', 0, request),
  )
  if (response === null) return ['no response']
  return response.topics.flatMap(({ name, partitions }) =>
    partitions
      .filter(({ isrNodes }) => isrNodes.length < 2 || isrNodes.some((id) => !survivors.includes(id)))
      .map(({ partitionIndex, leaderId, isrNodes }) => ({ name, partitionIndex, leaderId, isrNodes })),
  )
}
