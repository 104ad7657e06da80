// A broker inside a test that has put timers of its own in the place of Node's, as Jest does.

import t from 'tap'
import { Broker } from '../../broker/assembly/broker.ts'
import { realHost } from '../../host/real/host.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { batchOf } from '../harness/broker.ts'
import { WireClient } from '../harness/wire-client.ts'

const NAMES = ['setTimeout', 'setInterval', 'setImmediate', 'queueMicrotask'] as const

t.test('it answers while the time of the test stands still', async (t) => {
  const broker = await Broker.start()
  t.teardown(() => broker.stop())
  const { network } = realHost()
  const client = new WireClient(await network.connect(broker.listeners[0]!.address), 'test')
  const topic = { name: 'letters', numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }
  await client.send('CreateTopics', 7, { topics: [topic], timeoutMs: 10_000, validateOnly: false })
  const own = NAMES.map((name) => globalThis[name])
  const standStill = (times: readonly unknown[]) => {
    for (const [index, name] of NAMES.entries()) Object.assign(globalThis, { [name]: times[index] })
  }
  standStill(NAMES.map(() => () => {}))
  try {
    const partitionData = [{ index: 0, records: batchOf(['a letter']) }]
    const body = { acks: -1, timeoutMs: 10_000, topicData: [{ name: topic.name, partitionData }] }
    const response = await client.send('Produce', 9, body)
    t.equal(response?.responses[0]?.partitionResponses[0]?.errorCode, ErrorCode.NONE)
    const partitions = [{ partition: 0, fetchOffset: 1n, partitionMaxBytes: 1000 }]
    const limits = { maxWaitMs: 10_000, minBytes: 1, isolationLevel: 0, forgottenTopicsData: [], rackId: '' }
    const waiting = client.send('Fetch', 12, {
      ...limits,
      sessionEpoch: -1,
      topics: [{ topic: topic.name, partitions }],
    })
    const other = new WireClient(await network.connect(broker.listeners[0]!.address), 'other')
    await other.send('Produce', 9, body)
    t.ok((await waiting)?.responses[0]?.partitions[0]?.records?.length)
    other.close()
  } finally {
    standStill(own)
  }
  client.close()
})
