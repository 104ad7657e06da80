// What is produced and not appended at once stays in order.

import t from 'tap'
import type { Host } from '../../../../host/host.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { batchCodec, batchSize, viewOf } from '../../../../protocol/records/batch.ts'
import { RECORDS } from '../../../../protocol/records/layout.ts'
import { batchOf, type Client, SimulatedBroker } from '../../../harness/broker.ts'
import * as transactional from '../../../harness/transactional-client.ts'
import { compressedBatch } from '../../../protocol/records/unusual-batches.ts'

const { TOPIC } = transactional
const LARGE = 100_000

async function ready(t: Parameters<typeof SimulatedBroker.start>[0], compression: string) {
  const world = await SimulatedBroker.start(t)
  const client = await world.connect()
  await client.createTopic(TOPIC, 1, { 'compression.type': compression })
  return { world, client }
}

/** The pool takes a millisecond less for each that is asked of it. */
function slowPool({ node }: SimulatedBroker, delayMs = 20): { callCount: number } {
  const pool = { callCount: 0 }
  const offload: Host['offload'] = async (_inPool, runBlocking) => {
    pool.callCount++
    await new Promise<void>((resolve) => node.host.timers.after(delayMs--, resolve))
    return runBlocking()
  }
  Object.assign(node.host, { offload })
  return pool
}

function request(records: Uint8Array, acks: number) {
  return { acks, timeoutMs: 10_000, topicData: [{ name: TOPIC, partitionData: [{ index: 0, records }] }] }
}

async function codecs(client: Client): Promise<(string | undefined)[]> {
  const { records } = await client.fetch(TOPIC, 0)
  const view = viewOf(records!)
  const found: (string | undefined)[] = []
  for (let position = 0; position < view.byteLength; position += batchSize(view, position)) {
    found.push(batchCodec(view, position))
  }
  return found
}

t.test('batches that are compressed at the same time are appended in the order of their requests', async (t) => {
  for (const acks of [-1, 1]) {
    const { world, client } = await ready(t, 'gzip')
    slowPool(world)
    const producer = { producerId: 7n, producerEpoch: 0 }
    const values = ['a', 'b', 'c', 'd'].map((letter, index) => letter.repeat(index === 2 ? 1 : LARGE))
    const responses = values.map((value, baseSequence) =>
      client.send('Produce', 9, request(batchOf([value], { ...producer, baseSequence }), acks)),
    )
    const partitions = (await world.simulation.complete(Promise.all(responses))).map(
      (response) => response?.responses[0]?.partitionResponses[0],
    )
    t.same(
      partitions.map((partition) => [partition?.errorCode, partition?.baseOffset]),
      [0n, 1n, 2n, 3n].map((offset) => [ErrorCode.NONE, offset]),
    )
    const { read } = await client.fetch(TOPIC, 0)
    t.same(
      read.map(({ value }) => Buffer.from(value!).toString()),
      values,
    )
    t.same(await codecs(client), ['gzip', 'gzip', 'gzip', 'gzip'])
    await world.stop()
  }
})

t.test('a batch that has the codec waits for those before it', async (t) => {
  const { world, client } = await ready(t, 'zstd')
  slowPool(world)
  const batches = [batchOf(['a'.repeat(LARGE)]), batchOf(['b'], { compression: 'zstd' })]
  const responses = batches.map((batch) => client.send('Produce', 9, request(batch, -1)))
  await world.simulation.complete(Promise.all(responses))
  const { read } = await client.fetch(TOPIC, 0)
  t.same(
    read.map(({ value }) => value?.length),
    [LARGE, 1],
  )
  await world.stop()
})

t.test('what is too large under its new codec is refused', async (t) => {
  const { world, client } = await ready(t, 'uncompressed')
  const batch = batchOf(['a'.repeat(9_000_000)], { compression: 'gzip' })
  t.ok(batch.length > 8000 && batch.length < 1_000_000)
  t.match(await client.produce(TOPIC, batch), { errorCode: ErrorCode.MESSAGE_TOO_LARGE })
  await world.stop()
})

/** A compressed batch that is small on the wire and large enough for the pool once it is decompressed. */
function inTransaction(identity: transactional.Identity, baseSequence: number, value: string) {
  const { transactionalId, producerId, producerEpoch } = identity
  const options = { transactional: true, producerId, producerEpoch, baseSequence, compression: 'zstd' } as const
  return { ...request(batchOf([value], options), -1), transactionalId }
}

const HUGE = 'h'.repeat(2_000_000)

t.test('batches of a transaction are validated in the pool too, and stay in order', async (t) => {
  const { world, client } = await transactional.ready(t)
  const pool = slowPool(world)
  const identity = await transactional.init(world, client, 'payments')
  const values = [`a${HUGE}`, 'b', `c${HUGE}`, 'd']
  const sent = values.map((value, sequence) => client.send('Produce', 12, inTransaction(identity, sequence, value)))
  const responses = await world.simulation.complete(Promise.all(sent))
  t.strictSame(
    responses.map((response) => response?.responses[0]?.partitionResponses[0]?.baseOffset),
    [0n, 1n, 2n, 3n],
  )
  t.equal(pool.callCount, 2)
  t.equal((await transactional.end(client, 5, identity, true)).errorCode, ErrorCode.NONE)
  await transactional.complete(world, client, 'payments')
  t.strictSame(
    transactional.texts(await transactional.committed(client)).map((value) => value[0]),
    ['a', 'b', 'c', 'd'],
  )
  await world.stop()
})

t.test('a batch whose transaction ends during its validation is not appended behind the marker', async (t) => {
  for (const bumpsEpoch of [true, false]) {
    for (const isFirst of [true, false]) {
      const { world, client } = await transactional.ready(t)
      const other = await world.connect()
      slowPool(world, 2000)
      const version = bumpsEpoch ? 12 : 9
      const identity = await transactional.init(world, client, 'payments')
      if (!bumpsEpoch) await transactional.add(client, 3, identity, 0)
      if (!isFirst) await transactional.produce(client, version, identity, 0, 'aborted')
      const late = client.send('Produce', version, inTransaction(identity, isFirst ? 0 : 1, HUGE))
      await world.simulation.run(200)
      t.equal((await transactional.end(other, bumpsEpoch ? 5 : 3, identity, false)).errorCode, ErrorCode.NONE)
      await transactional.complete(world, other, 'payments')
      // Without an epoch bump, the producer's next transaction looks the same to the coordinator.
      if (!bumpsEpoch) t.equal(await transactional.add(other, 3, identity, 0), ErrorCode.NONE)
      const response = await world.simulation.complete(late)
      t.equal(
        response?.responses[0]?.partitionResponses[0]?.errorCode,
        bumpsEpoch ? ErrorCode.INVALID_PRODUCER_EPOCH : ErrorCode.INVALID_TXN_STATE,
      )
      t.equal((await client.fetch(TOPIC, 0)).highWatermark, isFirst ? 1n : 2n, 'the marker is the last record')
      await world.stop()
    }
  }
})

t.test('a malformed batch in the pool is refused as a small one is, and the next is appended', async (t) => {
  const { world, client } = await ready(t, 'producer')
  const pool = slowPool(world)
  const plain = batchOf([HUGE]).subarray(RECORDS)
  const batches = [compressedBatch('gzip', { records: plain, count: 2 }), batchOf(['next'])]
  const sent = batches.map((batch) => client.send('Produce', 9, request(batch, -1)))
  const responses = await world.simulation.complete(Promise.all(sent))
  t.strictSame(
    responses.map((response) => response?.responses[0]?.partitionResponses[0]?.errorCode),
    [ErrorCode.INVALID_RECORD, ErrorCode.NONE],
  )
  t.equal(pool.callCount, 1)
  await world.stop()
})

t.test('a request whose batches take long to look into goes on in later turns, in order', async (t) => {
  const { world, client } = await ready(t, 'producer')
  const { clock } = world.node.host
  const monotonic = clock.monotonic.bind(clock)
  let calls = 0
  Object.assign(clock, { monotonic: () => monotonic() + 10 * calls++ })
  const values = Array.from({ length: 8 }, (_, index) => `${index}`)
  const partitionData = values.map((value) => ({ index: 0, records: batchOf([value], { compression: 'gzip' }) }))
  const topicData = [{ name: TOPIC, partitionData }]
  const slow = client.send('Produce', 9, { acks: -1, timeoutMs: 10_000, topicData })
  const next = client.send('Produce', 9, request(batchOf(['next']), -1))
  const [response] = await world.simulation.complete(Promise.all([slow, next]))
  t.same(
    response?.responses[0]?.partitionResponses.map(({ errorCode, baseOffset }) => [errorCode, baseOffset]),
    values.map((_, index) => [ErrorCode.NONE, BigInt(index)]),
  )
  const { read } = await client.fetch(TOPIC, 0)
  t.same(
    read.map(({ value }) => Buffer.from(value!).toString()),
    [...values, 'next'],
  )
  await world.stop()
})

t.test('damage is told, and harms nothing behind it', async (t) => {
  const { world, client } = await ready(t, 'zstd')
  slowPool(world)
  const wrongChecksum = batchOf(['a'.repeat(LARGE)])
  wrongChecksum[LARGE]! ^= 1
  const batches = [wrongChecksum, batchOf(['b'.repeat(LARGE)])]
  const responses = batches.map((batch) => client.send('Produce', 9, request(batch, -1)))
  const errors = (await world.simulation.complete(Promise.all(responses))).map(
    (response) => response?.responses[0]?.partitionResponses[0]?.errorCode,
  )
  t.same(errors, [ErrorCode.CORRUPT_MESSAGE, ErrorCode.NONE])
  await world.stop()
})

t.test('what was refused for being late is not appended later', async (t) => {
  const { world, client } = await ready(t, 'zstd')
  slowPool(world, 20_000)
  t.match(await client.produce(TOPIC, batchOf(['a'.repeat(LARGE)])), { errorCode: ErrorCode.REQUEST_TIMED_OUT })
  await world.simulation.run(20_000)
  t.same((await client.fetch(TOPIC, 0)).read, [])
  await world.stop()
})
