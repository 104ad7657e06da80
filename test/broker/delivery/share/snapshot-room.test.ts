// test/release/large-share-state.ts shows that Kafka needs this room, and uses it.

import t from 'tap'
import { SHARE_TOPIC } from '../../../../protocol/internal-topics.ts'
import { ACCEPT, RELEASE } from '../../../../protocol/share-record-state.ts'
import { batchOf } from '../../../harness/broker.ts'
import { acknowledge, batch, joined, startQueue, values } from './harness.ts'

const STEP = 14_000

t.test("the state topic's max.message.bytes grows ahead of a queue group's state", async (t) => {
  const { world, client, topicId } = await startQueue(t, { 'milena.retry.delay.ms': '3600000' })
  const member = await joined(world, client, 'g', 'a', ['q'])
  const types = Array.from({ length: STEP }, (_, index) => (index % 2 === 0 ? RELEASE : ACCEPT))
  const limits: unknown[] = []
  for (const first of [0, STEP]) {
    await client.produce('q', batchOf(values(first, STEP)))
    await world.simulation.complete(member.fetchUnread({ maxRecords: STEP, batchSize: STEP }))
    t.equal(await acknowledge(world, member, topicId, batch(first, first + STEP - 1, ...types)), 0)
    await world.simulation.run(100)
    const resources = [{ resourceType: 2, resourceName: SHARE_TOPIC, configurationKeys: ['max.message.bytes'] }]
    const { results } = await client.request('DescribeConfigs', 4, { resources })
    limits.push(results[0]?.configs[0]?.value)
  }
  t.strictSame(limits, ['1048588', '2097152'])
  await world.stop()
})
