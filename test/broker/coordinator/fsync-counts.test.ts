// How many fsyncs a transaction and a job wait for, one after the other, on three nodes.
// docs/internals/decisions/coordinator-waits.md lists them.

import { strict as assert } from 'node:assert'
import t from 'tap'
import { fsyncsInARow } from '../../harness/fsyncs-in-a-row.ts'
import { createReplicated } from '../../harness/nodes.ts'
import {
  add,
  commitOffset,
  coordinatorOf,
  end,
  GROUP,
  init,
  produce,
  TOPIC,
} from '../../harness/transactional-client.ts'
import { QueueCluster } from '../../service/queues/queue-cluster.ts'
import { connectTo } from '../../sim/routing-client.ts'

/** Long beside the network's latency. */
const FSYNC_MS = 20
const SERIES_LENGTH = 4
const TOLERANCE = 0.1

const cluster = await QueueCluster.start(3, {
  'milena.queues.partitions': '1',
  'offsets.topic.replication.factor': '3',
  'transaction.state.log.replication.factor': '3',
  'share.coordinator.state.topic.replication.factor': '3',
})
const { nodes } = cluster
const { simulation } = nodes
const machines = [1, 2, 3].map((id) => nodes.node(id))

const direct = await nodes.connect(1)
await createReplicated(direct, TOPIC, [2, 3, 1])
await coordinatorOf(nodes, direct, 0, GROUP)
await coordinatorOf(nodes, direct, 1, 'any')
await simulation.run(1000)
const router = await connectTo(simulation.node('client').host, [{ host: 'node1', port: 9092 }], 'test')
const client = { request: (...request) => simulation.complete(router.send(...request)) }

/** Returns a function that runs the producer's next transaction. */
async function producer(version: 1 | 2, hasOffsets: boolean) {
  let identity = await init(nodes, client, `v${version} ${hasOffsets}`)
  let sequence = 0
  return async () => {
    if (version === 1) assert.equal(await add(client, 3, identity, 0), 0)
    assert.equal(await produce(client, version === 1 ? 9 : 12, identity, version === 1 ? sequence++ : 0, 'x'), 0)
    if (hasOffsets && version === 1) {
      assert.equal((await client.request('AddOffsetsToTxn', 3, { ...identity, groupId: GROUP })).errorCode, 0)
    }
    if (hasOffsets) assert.equal(await commitOffset(client, version === 1 ? 3 : 5, identity, 1n), 0)
    identity = await end(client, version === 1 ? 3 : 5, identity, true)
    assert.equal(identity.errorCode, 0)
  }
}

/** Counts a series, since a pause before a transaction would hide the markers of the last one. */
async function countOf(operation: () => Promise<void>): Promise<number> {
  const series = async () => {
    for (let done = 0; done < SERIES_LENGTH; done++) await operation()
  }
  await operation()
  const count = await fsyncsInARow(simulation, machines, series, { fsyncMs: FSYNC_MS, rounds: 3 })
  return Math.ceil(count / SERIES_LENGTH - TOLERANCE)
}

for (const version of [1, 2] as const) {
  await t.test(`a transaction of version ${version} waits for four fsyncs, and for five with offsets`, async (t) => {
    t.equal(await countOf(await producer(version, false)), 4)
    t.equal(await countOf(await producer(version, true)), 5)
  })
}

await t.test('a job waits for two fsyncs', async (t) => {
  const { queue, group } = await cluster.createQueue({})
  const job = async () => {
    await cluster.send(queue, ['job'])
    const received = await cluster.receive(group, 'max_msgs=1&time_wait=10')
    assert.equal((await cluster.ack(group, received)).body.success, 1)
  }
  t.equal(await countOf(job), 2)
  t.equal(await countOf(() => simulation.run(600).then(job)), 2, 'also after its lease has run out')
})
