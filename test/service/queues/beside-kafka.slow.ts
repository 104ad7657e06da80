// Queues in a cluster that still has a broker of Apache Kafka, which serves no private call.

import t from 'tap'
import { inletName } from '../../../broker/metadata/derived-topics.ts'
import { QueueCluster } from './queue-cluster.ts'

for (const role of ['follows', 'leads']) {
  await t.test(`a FIFO queue takes messages while Kafka ${role} its inlet`, async (t) => {
    const cluster = await QueueCluster.start(2, { 'default.replication.factor': '2' })
    const { queue, topic } = await cluster.createQueue({ queue_mode: 'FIFO' })
    await cluster.nodes.simulation.run(1000)
    const { leader, isr } = cluster.nodes.services(1).metadata.image.topics.partition(inletName(topic), 0)!
    const follower = isr.find((id) => id !== leader)!
    const [node, kafka] = role === 'follows' ? [leader, follower] : [follower, leader]
    await cluster.send(queue, ['first'], { node })
    await cluster.nodes.simulation.run(1000)
    const { metadata, privateCalls: calls } = cluster.nodes.services(node)
    Object.assign(metadata.image.brokers.get(kafka)!, { features: [] })
    const attempt = calls.attempt.bind(calls)
    // That node may lead the catalog too, so only the calls about the inlet fail.
    calls.attempt = async (id, call, ...rest) =>
      id === kafka && ['ReadWaitingKeys', 'ReadInletEpoch'].includes(call.name) ? null : attempt(id, call, ...rest)
    const sent = await cluster.call('POST', `${queue}/messages`, { messages: [{ body: 'second' }] }, { node })
    t.equal(sent.status, 201)
  })
}
