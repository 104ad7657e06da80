import t from 'tap'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { readRecords } from '../../../protocol/records/record.ts'
import { batchOf, type Client, World } from '../harness.ts'

const RATE = 100_000
const SECONDS = 5
const VALUE_SIZE = 2000
const PROPERTIES = { 'milena.limit.bytes.per.second': String(RATE) }

const produceRequest = (size: number) => ({
  acks: 1,
  timeoutMs: 10_000,
  topicData: [{ name: 'a', partitionData: [{ index: 0, records: batchOf(['x'.repeat(size)]) }] }],
})

const fetchRequest = (offset: number) => ({
  maxWaitMs: 100,
  minBytes: 1,
  maxBytes: 1 << 24,
  topics: [{ topic: 'a', partitions: [{ partition: 0, fetchOffset: BigInt(offset), partitionMaxBytes: 1 << 24 }] }],
  forgottenTopicsData: [],
  isolationLevel: 0,
  rackId: '',
  sessionId: 0,
  sessionEpoch: -1,
})

t.test('producers together, and consumers together, get the bandwidth within 10 %', async (t) => {
  const world = await World.start(t, PROPERTIES)
  const { clock } = world.node.host
  const clients: Client[] = []
  for (let index = 0; index < 4; index++) clients.push(await world.connect(`client-${index}`))
  await clients[0]!.createTopic('a')
  /** `transfer` resolves to the records that one request has moved. */
  const shareOfLimit = async (transfer: (client: Client, count: number) => Promise<number>) => {
    const startedAtMs = clock.monotonic()
    const repeat = async (client: Client) => {
      let count = 0
      while (clock.monotonic() - startedAtMs < SECONDS * 1000) count += await transfer(client, count)
      return count
    }
    const counts = await world.simulation.complete(Promise.all(clients.map(repeat)))
    const size = counts.reduce((sum, count) => sum + count * VALUE_SIZE, 0)
    return size / ((clock.monotonic() - startedAtMs) / 1000) / RATE
  }
  const produced = await shareOfLimit(async (client) => {
    const response = await client.send('Produce', 9, produceRequest(VALUE_SIZE))
    return response?.responses[0]?.partitionResponses[0]?.errorCode === ErrorCode.NONE ? 1 : 0
  })
  t.ok(produced > 0.9 && produced < 1.1, `produced ${produced}`)
  const fetched = await shareOfLimit(async (client, count) => {
    const records = (await client.send('Fetch', 12, fetchRequest(count % 200)))?.responses[0]?.partitions[0]?.records
    return records ? [...readRecords(records)].length : 0
  })
  t.ok(fetched > 0.9 && fetched < 1.1, `fetched ${fetched}`)
  await world.stop()
})

t.test('a new connection for each request does not escape the limit', async (t) => {
  const world = await World.start(t, PROPERTIES)
  await (await world.connect('admin')).createTopic('a')
  const produce = async () => {
    const response = await (await world.connect('p')).request('Produce', 9, produceRequest(9 * RATE))
    return response.responses[0]!.partitionResponses[0]!.errorCode
  }
  const errorCodes: number[] = []
  for (let count = 0; count < 6; count++) errorCodes.push(await produce())
  t.strictSame(errorCodes, [0, 0, 0, 0, ErrorCode.THROTTLING_QUOTA_EXCEEDED, ErrorCode.THROTTLING_QUOTA_EXCEEDED])
  await world.simulation.run(7000)
  t.equal(await produce(), ErrorCode.NONE, 'the refused requests were not charged')
  await world.stop()
})
