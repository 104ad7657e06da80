// A leader that is cut off from the cluster sends its clients away, and no other does.

import t from 'tap'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { batchOf } from '../../harness/broker.ts'
import { Replicated } from './replicated.ts'

await t.test('only a leader that has lost both its controller and all followers disconnects clients', async (t) => {
  const cluster = await Replicated.with([2, 3])
  const { simulation } = cluster
  const client = await cluster.connect(2)
  simulation.network.partition('node1', 'node2')
  simulation.network.partition('node1', 'node3')
  await simulation.run(60_000)
  t.notOk(client.isClosed, 'without a controller, an idle follower is proof enough of the network')

  simulation.network.partition('node2', 'node3')
  await simulation.run(10_000)
  t.ok(client.isClosed, 'cut off from both')
  const { errorCode } = await (await cluster.connect(2)).fetch('t', 0)
  t.equal(errorCode, 0, 'a client that returns is served')

  simulation.network.heal('node1', 'node2')
  await simulation.run(30_000)
  const later = await cluster.connect(2)
  await simulation.run(60_000)
  t.notOk(later.isClosed, 'with a controller, a silent follower is no reason')
})

await t.test('a leader that may have been replaced does not tell a producer that its sequence is wrong', async (t) => {
  const cluster = await Replicated.with([2, 3])
  const client = await cluster.connect(2)
  const produce = async (baseSequence) => {
    const batch = batchOf(['a'], { producerId: 7n, producerEpoch: 0, baseSequence })
    return (await client.produce('t', batch)).errorCode
  }
  t.equal(await produce(0), ErrorCode.NONE)
  await cluster.simulation.run(10_000)
  t.equal(await produce(5), ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)
  cluster.simulation.network.partition('node2', 'node1')
  cluster.simulation.network.partition('node2', 'node3')
  t.equal(await produce(5), ErrorCode.NOT_LEADER_OR_FOLLOWER)
})
