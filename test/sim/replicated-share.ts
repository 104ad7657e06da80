// The share-group workload on three brokers with replication factor 3, under overlapping faults (cluster-faults.ts):
// the source partition, the share state, the group and the dead letters change leaders independently.

import { strict as assert } from 'node:assert'
import { ShareWorkload, WORKLOAD_PROPERTIES } from '../broker/share/share-workload.ts'
import { ClusterFaults, NODES, replicatedProperties } from './cluster-faults.ts'
import { FaultyCluster, withCluster } from './faulty-cluster.ts'
import { rotatingPlacement } from './placement.ts'

const RECORDS = 1000
const TIMEOUT_MS = 300_000

export function runReplicatedShareGroup(seed: number, onLog?: (line: string) => void) {
  const cluster = new FaultyCluster({ ...WORKLOAD_PROPERTIES, ...replicatedProperties(seed) }, seed)
  return withCluster(cluster, onLog, async () => {
    const { simulation } = cluster
    const { random } = simulation
    await cluster.startAll(NODES)
    const placement = rotatingPlacement(NODES, random.below(NODES.length))
    await cluster.createCoordinatorTopics(placement)
    // One partition, because the routing client does not split a ShareFetch among leaders.
    const workload = new ShareWorkload(simulation.node('workers').host, cluster.bootstrap, random.fork(), 1)
    await simulation.complete(workload.start(placement))
    await simulation.complete(workload.produce(RECORDS))
    // A slow network makes the work last into the faults.
    simulation.network.latencyMs = [1, 60]
    const injected = new ClusterFaults(cluster)
    await injected.injectSome(() => cluster.check())
    const { faults, ...report } = await simulation.complete(workload.finish(TIMEOUT_MS), 2 * TIMEOUT_MS)
    assert.deepEqual(faults, [])
    return { ...injected.counts, ...report }
  })
}
