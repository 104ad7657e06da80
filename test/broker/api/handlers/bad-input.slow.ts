// Input as nobody should send it, against a whole broker: it is refused, the connection lives, and the next request is
// served. What is wrong with single fields of batches is in data.test.ts, with frames in network/.

import { zstdCompressSync } from 'node:zlib'
import t from 'tap'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { setMaxTimestamp, viewOf } from '../../../../protocol/records/batch.ts'
import { crc32c } from '../../../../protocol/records/crc32c.ts'
import { ATTRIBUTES, CRC, LAST_OFFSET_DELTA, RECORD_COUNT, RECORDS } from '../../../../protocol/records/layout.ts'
import { putVarint } from '../../../../protocol/records/varint.ts'
import { batchOf, SimulatedBroker } from '../../../harness/broker.ts'

const TOPIC = 'q'
const NOTHING_STORED = { highWatermark: 0n, errorCode: 0 }

async function ready(t: Parameters<typeof SimulatedBroker.start>[0], configs: Record<string, string> = {}) {
  const world = await SimulatedBroker.start(t)
  const client = await world.connect()
  await client.createTopic(TOPIC, 1, configs)
  return { world, client }
}

t.test('batches that are cut at any length, and of sizes that they do not have', async (t) => {
  const { client } = await ready(t)
  const whole = batchOf(['a', 'b', 'c'])
  for (let size = 0; size < whole.length; size++) {
    const { errorCode, baseOffset } = await client.produce(TOPIC, whole.slice(0, size))
    t.not(errorCode, ErrorCode.NONE, `${size} bytes`)
    t.equal(baseOffset, -1n)
  }
  for (const size of [-(2 ** 31), -1, 0, 1, RECORDS - 13, whole.length - 11, 2 ** 31 - 1]) {
    const lying = whole.slice()
    new DataView(lying.buffer).setInt32(8, size)
    t.not((await client.produce(TOPIC, lying)).errorCode, ErrorCode.NONE, `a size of ${size}`)
  }
  t.match(await client.fetch(TOPIC, 0), NOTHING_STORED)
  t.equal((await client.produce(TOPIC, whole)).baseOffset, 0n)
})

t.test('record counts that are wrong, under a checksum that is right', async (t) => {
  const keyed = () =>
    batchOf([], { records: ['a', 'b', 'c'].map((key) => ({ key: Buffer.from(key), value: null, headers: [] })) })
  for (const policy of ['delete', 'compact']) {
    const { world, client } = await ready(t, { 'cleanup.policy': policy })
    for (const count of [-1, 0, 1, 2, 4, 2 ** 31 - 1]) {
      const lying = counted(keyed(), count, 2)
      t.not((await client.produce(TOPIC, lying)).errorCode, ErrorCode.NONE, `${count} for 3`)
      // Where records are not looked into, a count and an offset that agree are believed
      // (docs/reference/differences.md).
      if (policy === 'delete') continue
      t.not((await client.produce(TOPIC, counted(keyed(), count, count - 1))).errorCode, ErrorCode.NONE, `${count}`)
    }
    t.match(await client.fetch(TOPIC, 0), NOTHING_STORED)
    t.equal((await client.produce(TOPIC, keyed())).baseOffset, 0n)
    await world.stop()
  }
})

function counted(batch: Uint8Array, count: number, lastOffsetDelta: number): Uint8Array {
  const view = new DataView(batch.buffer, batch.byteOffset, batch.length)
  view.setInt32(RECORD_COUNT, count)
  view.setInt32(LAST_OFFSET_DELTA, lastOffsetDelta)
  view.setUint32(CRC, crc32c(batch, ATTRIBUTES, batch.length))
  return batch
}

t.test('a batch that is larger than the topic takes, compressed or not', async (t) => {
  const { client } = await ready(t, { 'max.message.bytes': '1000' })
  t.equal((await client.produce(TOPIC, batchOf(['x'.repeat(1000)]))).errorCode, ErrorCode.MESSAGE_TOO_LARGE)
  const small = batchOf(['x'.repeat(1000)], { compression: 'gzip' })
  t.equal((await client.produce(TOPIC, small)).errorCode, ErrorCode.NONE, 'what counts is its size as it is sent')
})

t.test('compression bombs: where records are looked into, what comes of them is bounded', async (t) => {
  const { client } = await ready(t, { 'cleanup.policy': 'compact' })
  const value = Buffer.alloc(140 << 20)
  const bomb = batchOf([], { compression: 'zstd', records: [{ key: Buffer.from('k'), value, headers: [] }] })
  t.ok(bomb.length < 100_000)
  const before = process.memoryUsage().rss
  for (let round = 0; round < 2; round++) {
    const { errorCode } = await client.produce(TOPIC, bomb)
    t.equal(errorCode, ErrorCode.MESSAGE_TOO_LARGE)
  }
  t.ok(process.memoryUsage().rss - before < 400 << 20)
  t.match(await client.fetch(TOPIC, 0), NOTHING_STORED)
})

t.test('a header that claims more records than there is room for takes no offsets', async (t) => {
  const { client } = await ready(t)
  for (const compression of ['none', 'zstd'] as const) {
    const batch = counted(batchOf(['x'], { compression }), 0x7fffffff, 0x7ffffffe)
    t.equal((await client.produce(TOPIC, batch)).errorCode, ErrorCode.INVALID_RECORD, compression)
  }
  t.match(await client.fetch(TOPIC, 0), NOTHING_STORED)
})

t.test('a name that would be longer in the response than a name can be', async (t) => {
  const { world, client } = await ready(t)
  const stranger = await world.connect()
  const partition = { index: 0, records: batchOf(['x']) }
  const topicData = [
    { name: TOPIC, partitionData: [partition] },
    { name: '~'.repeat(11_000), partitionData: [partition] },
  ]
  const frame = stranger.frame('Produce', 9, { acks: -1, timeoutMs: 1000, topicData })
  stranger.write(frame.map((byte) => (byte === 0x7e ? 0xff : byte)))
  await world.simulation.run(100)
  t.ok(stranger.isClosed)
  t.match(world.logLines(), /string of 11000 bytes that are not UTF-8/)
  t.equal((await client.produce(TOPIC, batchOf(['y']))).errorCode, ErrorCode.NONE, 'others are served')
})

t.test('a million records with a wrong type of timestamp are not blamed one by one', async (t) => {
  const { client } = await ready(t, { 'message.timestamp.type': 'LogAppendTime' })
  const batch = batchOf(['x'.repeat(10_000)], { logAppendTime: 1, compression: 'gzip' })
  const topicData = [{ name: TOPIC, partitionData: [{ index: 0, records: counted(batch, 1_000_000, 999_999) }] }]
  const response = await client.request('Produce', 9, { acks: -1, timeoutMs: 1000, topicData })
  const partition = response.responses[0]!.partitionResponses[0]!
  t.equal(partition.errorCode, ErrorCode.INVALID_TIMESTAMP)
  t.ok(partition.recordErrors.length <= 100)
})

t.test('a few bytes that ask for kilobytes, again and again, do not take all memory', async (t) => {
  const { world, client } = await ready(t)
  const group = { groupId: 'g', memberId: '', generationIdOrMemberEpoch: -1 }
  const committed = { partitionIndex: 0, committedOffset: 1n, committedMetadata: 'm'.repeat(4096) }
  const { simulation } = world
  for (let response = ErrorCode.NOT_COORDINATOR as number; response !== ErrorCode.NONE; await simulation.run(100)) {
    await client.request('FindCoordinator', 4, { keyType: 0, coordinatorKeys: ['g'] })
    const topics = [{ name: TOPIC, partitions: [committed] }]
    response = (await client.request('OffsetCommit', 8, { ...group, topics })).topics[0]!.partitions[0]!.errorCode
  }
  const greedy = await world.connect()
  const topics = [{ name: TOPIC, partitionIndexes: Array.from({ length: 100_000 }, () => 0) }]
  t.equal(
    await simulation.complete(greedy.send('OffsetFetch', 7, { groupId: 'g', topics, requireStable: false })),
    null,
  )
  t.equal((await client.produce(TOPIC, batchOf(['y']))).errorCode, ErrorCode.NONE, 'others are served')
})

t.test('a batch of nothing but millions of records is looked into without making them', async (t) => {
  const { client } = await ready(t, { 'max.message.bytes': '50000000' })
  const count = 12_000_000
  const room = Buffer.alloc(10 * count)
  let size = 0
  for (let index = 0; index < count; index++) {
    // Length, attributes, timestamp and offset delta, no key, no value, no headers.
    const end = putVarint(room, size + 3, index)
    room[end] = 1
    room[end + 1] = 1
    putVarint(room, size, end + 2 - size)
    size = end + 3
  }
  const plain = room.subarray(0, size)
  const small = batchOf(['x'], { compression: 'zstd' })
  const bomb = counted(Buffer.concat([small.subarray(0, RECORDS), zstdCompressSync(plain)]), count, count - 1)
  const view = viewOf(bomb)
  view.setInt32(8, bomb.length - 12)
  setMaxTimestamp(bomb, view, 0, -1)
  const before = process.memoryUsage().heapUsed
  t.equal((await client.produce(TOPIC, bomb)).errorCode, ErrorCode.NONE)
  const partitions = [{ partitionIndex: 0, timestamp: 1n }]
  await client.request('ListOffsets', 7, { replicaId: -1, topics: [{ name: TOPIC, partitions }] })
  t.ok(process.memoryUsage().heapUsed - before < 100_000_000)
})
