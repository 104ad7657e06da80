// Fetches that wait, over a whole broker.

import t from 'tap'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { batchOf, type Client, SimulatedBroker } from '../../../harness/broker.ts'

const TOPIC = 'letters'

t.test('a partition that there is not does not end a fetch that waits for another one', async (t) => {
  const world = await SimulatedBroker.start(t)
  const client = await world.connect()
  await client.createTopic(TOPIC, 2)
  const partitionOf = (partition: number) => ({ partition, fetchOffset: 0n, partitionMaxBytes: 1 << 20 })
  const fetch = (...partitions: number[]) =>
    client.request('Fetch', 12, {
      ...{ maxWaitMs: 500, minBytes: 1, isolationLevel: 0, forgottenTopicsData: [], rackId: '', sessionEpoch: -1 },
      topics: [{ topic: TOPIC, partitions: partitions.map(partitionOf) }],
    })
  const startedAt = world.simulation.nowMs
  const { responses } = await fetch(0, 7)
  t.same(
    responses[0]?.partitions.map(({ partitionIndex, errorCode }) => [partitionIndex, errorCode]),
    [
      [0, ErrorCode.NONE],
      [7, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION],
    ],
  )
  t.ok(world.simulation.nowMs - startedAt >= 500)
  const alone = world.simulation.nowMs
  await fetch(7)
  t.ok(world.simulation.nowMs - alone < 100, 'there is nothing to wait for')
  await world.stop()
})

async function withLetters(t: Parameters<typeof SimulatedBroker.start>[0], size: number, count: number) {
  const world = await SimulatedBroker.start(t)
  const client = await world.connect()
  await client.createTopic(TOPIC, 1, { 'segment.bytes': '1048576' })
  for (let index = 0; index < count; index++) await client.produce(TOPIC, batchOf(['a'.repeat(size)]))
  /** How many bytes, and after how many ms, when 10 s may pass until there are `minBytes`. */
  const fetch = async (by: Client, limits: { minBytes: number; partitionMaxBytes: number; fetchOffset?: bigint }) => {
    const { minBytes, partitionMaxBytes, fetchOffset = 0n } = limits
    const startedAt = world.simulation.nowMs
    const { responses } = await by.request('Fetch', 12, {
      ...{ maxWaitMs: 10_000, minBytes, isolationLevel: 0, forgottenTopicsData: [], rackId: '', sessionEpoch: -1 },
      topics: [{ topic: TOPIC, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes }] }],
    })
    const { errorCode, records } = responses[0]!.partitions[0]!
    return { errorCode, size: records?.length ?? 0, waitedMs: world.simulation.nowMs - startedAt }
  }
  return { world, client, fetch }
}

t.test('what is enough but for a batch that does not fit in is answered at once', async (t) => {
  const { world, client, fetch } = await withLetters(t, 600, 3)
  const { size, waitedMs } = await fetch(client, { minBytes: 1000, partitionMaxBytes: 1000 })
  t.ok(size > 600 && size < 1000)
  t.ok(waitedMs < 100, `${waitedMs} ms`)
  t.ok((await fetch(client, { minBytes: 5000, partitionMaxBytes: 5000 })).waitedMs >= 10_000, 'there is no more')
  await world.stop()
})

t.test('records before damage are read, however many are wanted', async (t) => {
  const { world, fetch } = await withLetters(t, 600_000, 3)
  await world.stop()
  await world.restart()
  const client = await world.connect()
  world.node.disk.fault = (operation, path) => (operation === 'read' && path.endsWith('01.log') ? 'failed' : null)
  const limits = { minBytes: 5_000_000, partitionMaxBytes: 5_000_000 }
  t.match(await fetch(client, limits), { errorCode: ErrorCode.NONE, size: 600_072 })
  t.match(await fetch(client, { ...limits, fetchOffset: 1n }), { errorCode: ErrorCode.KAFKA_STORAGE_ERROR })
  world.node.disk.fault = null
  await world.stop()
})
