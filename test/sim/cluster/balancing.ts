// The runs in which the controller moves replicas by itself. Its delay is so short that the ordinary faults start
// rebuilds, and interrupt them. After the faults one node stays down until its replicas have been rebuilt.

import { strict as assert } from 'node:assert'
import { listTopics } from '../../../client/admin/topics.ts'
import { WireClient } from '../../../client/connection/wire-client.ts'
import type { SeededRandom } from '../../../host/simulated/random.ts'
import { withConstants } from '../../harness/constants.ts'
import type { Target } from './faults.ts'

const REBUILD_LIMIT_MS = 60_000
const EVENTS_PER_ROUND = 100
const ROUND_MS = 400

export function balancerProperties(random: SeededRandom): Record<string, string> {
  return {
    'milena.auto.balance.enable': 'true',
    'milena.auto.balance.delay.ms': random.pick(['100', '500']),
  }
}

/** Needs the liveness checker's topic. The cluster is in sync at the start, and the node runs again at the end. */
export async function loseNode({ cluster, random, pace }: Target): Promise<void> {
  using _ = withConstants({ maxAutomaticMoves: random.pick([1, 10]) })
  const { simulation, clientHost, bootstrap, nodeIds } = cluster
  const lost = random.pick(cluster.replaceableNodeIds)
  // A node that a reassignment has left without replicas counts as drained, and gets none.
  const used = (await cluster.partitions()).flatMap(({ replicas }) => replicas)
  const spare = nodeIds.filter((id) => id !== lost && used.includes(id))
  cluster.note(`node ${lost} stays down`)
  cluster.takeDown(lost, random.pick(['crash', 'kill', 'stop']))
  const client = new WireClient(clientHost, { bootstrap: bootstrap.filter((_, index) => nodeIds[index] !== lost) })
  for (const endMs = simulation.nowMs + REBUILD_LIMIT_MS; ;) {
    await pace.burst(EVENTS_PER_ROUND)
    await simulation.run(ROUND_MS)
    const topics = await cluster.runUntilSettled(listTopics(client, { includeInternal: true }))
    const left = topics
      .flatMap(({ partitions }) => partitions)
      .filter(({ leader, replicas }) => leader !== null && replicas.includes(lost))
      .filter(({ replicas, isr }) => spare.some((id) => !replicas.includes(id) || !isr.includes(id)))
    if (left.length === 0) break
    assert.ok(simulation.nowMs < endMs, `node ${lost} keeps replicas: ${JSON.stringify(left)}`)
  }
  client.close()
  await cluster.startAll()
}
