import t from 'tap'
import { batchOf, SimulatedBroker } from '../../../harness/broker.ts'
import { joined, prepareGroup } from './harness.ts'

t.test('what a member still has is there for others when the end of its session is answered', async (t) => {
  for (const how of ['ShareFetch', 'ShareAcknowledge']) {
    const world = await SimulatedBroker.start(t)
    const client = await world.connect()
    const topicId = await client.createTopic('q')
    await prepareGroup(world, client, 'g')
    const a = await joined(world, client, 'g', 'a', ['q'])
    const b = await joined(world, await world.connect(), 'g', 'b', ['q'])
    for (const member of [a, b]) await world.simulation.complete(member.fetch())
    await client.produce('q', batchOf(['one', 'two']))
    t.equal((await world.simulation.complete(a.fetch())).records.length, 2)
    a.epoch = -1
    world.node.disk.options.syncLatencyMs = [500, 500]
    if (how === 'ShareFetch') await world.simulation.complete(a.fetch())
    else await world.simulation.complete(a.acknowledge(topicId, 0, []))
    const { records } = await world.simulation.complete(b.fetch({ maxWaitMs: 0 }))
    t.equal(records.length, 2, how)
    await world.stop()
  }
})
