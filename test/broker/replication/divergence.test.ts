// A former leader returns with records that no other replica has.

import t from 'tap'
import { batchOf } from '../../harness/broker.ts'
import { FaultyCluster } from '../../sim/faulty-cluster.ts'
import { creatableTopic } from '../../sim/placement.ts'

const PROPERTIES = { 'broker.heartbeat.interval.ms': '300', 'broker.session.timeout.ms': '1500' }
const EPOCH_CHECKPOINT = '/data/t-0/leader-epoch-checkpoint'

/** Node 2 is down with `committed, lost`; node 3 leads with `committed, new, newer`. */
async function diverged(): Promise<FaultyCluster> {
  const cluster = new FaultyCluster(PROPERTIES)
  const { simulation } = cluster
  await cluster.startAll([1, 2, 3])
  const first = await cluster.connect(2)
  const topics = [creatableTopic('t', 1, () => [2, 3])]
  await first.request('CreateTopics', 7, { topics, timeoutMs: 10_000, validateOnly: false })
  await simulation.run(100)
  await first.produce('t', batchOf(['committed']))
  simulation.network.partition('node2', 'node3')
  await first.produce('t', batchOf(['lost']), { acks: 1 })
  cluster.takeDown(2, 'stop')
  await cluster.runUntil(() => cluster.stateOf(2) === 'down')
  await simulation.run(100)
  const second = await cluster.connect(3)
  for (const value of ['new', 'newer']) await second.produce('t', batchOf([value]))
  simulation.network.heal('node2', 'node3')
  return cluster
}

async function valuesAfterRejoining(cluster: FaultyCluster): Promise<string[]> {
  await cluster.startAll()
  await cluster.simulation.run(2000)
  const { read } = await (await cluster.connect(2)).fetch('t', 0, { rackId: 'any' })
  return read.map(({ value }) => Buffer.from(value ?? []).toString())
}

await t.test('KIP-101: a former leader truncates the records that its successor lacks', async (t) => {
  t.strictSame(await valuesAfterRejoining(await diverged()), ['committed', 'new', 'newer'])
})

await t.test('a replica that has lost its leader epochs truncates to its high watermark', async (t) => {
  const cluster = await diverged()
  cluster.node(2).restart().disk.remove(EPOCH_CHECKPOINT)
  t.strictSame(await valuesAfterRejoining(cluster), ['committed', 'new', 'newer'])
})
