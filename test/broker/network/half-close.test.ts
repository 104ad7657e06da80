// A client that closes its sending half right after its requests.

import t from 'tap'
import { batchOf, SimulatedBroker } from '../../harness/broker.ts'

t.test('it gets the responses of a Produce that waits for the disk, of a long poll and of what follows', async (t) => {
  const broker = await SimulatedBroker.start(t)
  const client = await broker.connect()
  await client.createTopic('t')
  const topicData = [{ name: 't', partitionData: [{ index: 0, records: batchOf(['v']) }] }]
  const topics = [{ topic: 't', partitions: [{ partition: 0, fetchOffset: 1n, partitionMaxBytes: 1000 }] }]
  const responses = Promise.all([
    client.send('Produce', 9, { acks: -1, timeoutMs: 10_000, topicData }),
    client.send('Fetch', 4, { maxWaitMs: 60_000, minBytes: 1, maxBytes: 1000, isolationLevel: 0, topics }),
    client.send('ApiVersions', 0, {}),
  ])
  client.end()
  t.has(await broker.simulation.complete(responses), [
    { responses: [{ partitionResponses: [{ errorCode: 0, baseOffset: 0n }] }] },
    { responses: [{ partitions: [{ errorCode: 0, highWatermark: 1n }] }] },
    { errorCode: 0 },
  ])
  await broker.simulation.run(100)
  t.ok(client.isClosed)
})
