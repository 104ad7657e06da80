// Two brokers with replication factor 1, placed so that every step between a coordinator and a partition crosses the
// network, under the transaction and the share-group workload. Each node goes down at least once.

import { strict as assert } from 'node:assert'
import { DEAD_LETTERS, ShareWorkload, TOPIC, WORKLOAD_PROPERTIES } from '../broker/share/share-workload.ts'
import { INPUT, OUTPUT } from './chain.ts'
import { ChainWorkload } from './chain-workload.ts'
import { FaultyCluster, withCluster } from './faulty-cluster.ts'
import type { Placement } from './placement.ts'

const PROPERTIES = {
  ...WORKLOAD_PROPERTIES,
  'offsets.topic.num.partitions': '1',
  'transaction.state.log.num.partitions': '1',
  'share.coordinator.state.topic.num.partitions': '1',
  'transaction.abort.timed.out.transaction.cleanup.interval.ms': '500',
  'broker.heartbeat.interval.ms': '300',
  'broker.session.timeout.ms': '1500',
}
const SHARE_RECORDS = 400
const SHARE_TIMEOUT_MS = 600_000

type OnLog = (line: string) => void

/** Verification, AddPartitionsToTxn for the offsets, and all markers are remote. */
export function runRemoteTransactions(seed: number, onLog?: OnLog) {
  const cluster = new FaultyCluster(PROPERTIES, seed)
  return withCluster(cluster, onLog, async () => {
    const { simulation } = cluster
    const { random } = simulation
    const { near, far, placement } = await start(cluster, ['__transaction_state'])
    const workload = new ChainWorkload((name) => simulation.node(name).host, cluster.bootstrap, random.fork())
    await simulation.complete(workload.start(placement))
    const victims = [near, far, random.pick([near, far])]
    for (const id of victims) {
      const { transactions } = workload
      await cluster.runUntil(() => workload.transactions > transactions || workload.isDone)
      await simulation.run(random.pick([20, 100, 500]) * random.fraction())
      workload.check()
      await restart(cluster, id)
    }
    workload.finish()
    await cluster.runUntil(() => workload.isDone)
    // A duplicate may arrive late.
    await simulation.run(5000)
    const report = workload.verify()
    await assertLeaders(cluster, { __transaction_state: far, __consumer_offsets: near, [INPUT]: near, [OUTPUT]: near })
    return { crashes: victims.length, ...report }
  })
}

/** Share state, lag and dead letters are remote for the leader of the source topic. */
export function runRemoteShareGroup(seed: number, onLog?: OnLog) {
  const cluster = new FaultyCluster(PROPERTIES, seed)
  return withCluster(cluster, onLog, async () => {
    const { simulation } = cluster
    const { random } = simulation
    const { near, far, placement } = await start(cluster, ['__share_group_state', '__consumer_offsets', DEAD_LETTERS])
    const workload = new ShareWorkload(simulation.node('workers').host, cluster.bootstrap, random.fork())
    await simulation.complete(workload.start(placement))
    await simulation.complete(workload.produce(SHARE_RECORDS))
    const victims = random.chance(0.5) ? [near, far] : [far, near]
    for (const [index, id] of victims.entries()) {
      // There are at least as many deliveries as records.
      const deliveries = (index * SHARE_RECORDS) / 2 + random.between(1, SHARE_RECORDS / 2)
      await cluster.runUntil(() => workload.deliveries >= deliveries)
      await simulation.run(20 * random.fraction())
      await restart(cluster, id)
    }
    const { faults, ...report } = await simulation.complete(workload.finish(SHARE_TIMEOUT_MS), 2 * SHARE_TIMEOUT_MS)
    assert.deepEqual(faults, [])
    assert.ok(report.deadLetters > 0, 'some records are dead letters')
    const leaders = { __share_group_state: far, __consumer_offsets: far, [DEAD_LETTERS]: far, [TOPIC]: near }
    await assertLeaders(cluster, leaders)
    return { crashes: victims.length, ...report }
  })
}

/** `farTopics` go on one node and all others on the other. The seed's parity decides which has the controller. */
async function start(cluster: FaultyCluster, farTopics: readonly string[]) {
  const [near, far] = cluster.simulation.seed % 2 === 0 ? ([1, 2] as const) : ([2, 1] as const)
  const placement: Placement = (topic) => [farTopics.includes(topic) ? far : near]
  await cluster.startAll([1, 2])
  await cluster.createCoordinatorTopics(placement)
  return { near, far, placement }
}

async function restart(cluster: FaultyCluster, id: number): Promise<void> {
  const { random } = cluster.simulation
  cluster.takeDown(id, random.pick(['crash', 'crash', 'kill', 'stop']))
  await cluster.simulation.run(random.pick([0, 300, 3000]) * random.fraction())
  await cluster.startAll()
}

async function assertLeaders(cluster: FaultyCluster, expected: Readonly<Record<string, number>>): Promise<void> {
  const partitions = await cluster.partitions()
  for (const [name, nodeId] of Object.entries(expected)) {
    const nodes = partitions.filter(({ topic }) => topic === name).flatMap((one) => [one.leaderId, ...one.replicas])
    assert.deepEqual([...new Set(nodes)], [nodeId], `${name} is on node ${nodeId} alone`)
  }
}
