// Transactions against a whole broker: the traps that break clients, by name, what consumers see, and what a restart
// leaves. What each request is answered in each state is compared with Apache Kafka in test/conformance.

import t from 'tap'
import { TransactionVerifier } from '../../../../broker/coordinator/transaction/verifier.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { ZERO_UUID } from '../../../../protocol/wire.ts'
import { batchOf } from '../../../harness/broker.ts'
import {
  add,
  commitOffset,
  committed,
  complete,
  coordinatorOf,
  end,
  fetchOffset,
  GROUP,
  init,
  produce,
  produceBody,
  producersOf,
  ready,
  stateOf,
  TOPIC,
  texts,
  until,
  writeMarker,
} from '../../../harness/transactional-client.ts'
import { get, HTTP_PORT } from '../../metrics/endpoints/scraper.ts'

// Known trap 24.
t.test('a timeout of 0, or beyond transaction.max.timeout.ms, is refused', async (t) => {
  const { client } = await ready(t)
  for (const transactionTimeoutMs of [-1, 0, 900_001]) {
    const response = await client.request('InitProducerId', 4, { transactionalId: 'now', transactionTimeoutMs })
    t.match(response, { errorCode: ErrorCode.INVALID_TRANSACTION_TIMEOUT, producerId: -1n, producerEpoch: -1 })
  }
})

t.test('a zombie producer is fenced, whatever it asks for, by the rules of old clients and of new ones', async (t) => {
  const { world, client } = await ready(t)
  const zombie = await init(world, client, 'now')
  await produce(client, 12, zombie, 0, 'aborted letter')
  const next = await init(world, client, 'now')
  t.equal(await produce(client, 12, next, 0, 'a letter'), ErrorCode.NONE)
  for (const version of [9, 11, 12]) {
    t.equal(await produce(client, version, zombie, 1, 'late'), ErrorCode.INVALID_PRODUCER_EPOCH)
    t.equal(await produce(client, version, zombie, 0, 'late', 1), ErrorCode.INVALID_PRODUCER_EPOCH)
  }
  t.equal(await add(client, 3, zombie, 1), ErrorCode.PRODUCER_FENCED)
  t.equal(await add(client, 1, zombie, 1), ErrorCode.INVALID_PRODUCER_EPOCH)
  for (const version of [3, 4, 5]) {
    t.equal(await commitOffset(client, version, zombie, 9n), ErrorCode.INVALID_PRODUCER_EPOCH)
  }
  for (const version of [4, 5]) t.equal((await end(client, version, zombie, true)).errorCode, ErrorCode.PRODUCER_FENCED)
  t.equal((await end(client, 1, zombie, true)).errorCode, ErrorCode.INVALID_PRODUCER_EPOCH)
  const asked = { transactionTimeoutMs: 60_000, ...zombie }
  t.equal((await client.request('InitProducerId', 4, asked)).errorCode, ErrorCode.PRODUCER_FENCED)
  t.equal((await client.request('InitProducerId', 3, asked)).errorCode, ErrorCode.INVALID_PRODUCER_EPOCH)
  t.equal((await end(client, 5, next, true)).errorCode, ErrorCode.NONE)
  await complete(world, client, 'now')
  t.same(texts(await committed(client)), ['a letter'])
})

t.test("a zombie that recovers does not get its successor's epoch, whatever each of them has done", async (t) => {
  const { world, client } = await ready(t)
  const steps = {
    async nothing() {},
    async open(producer) {
      t.equal(await produce(client, 12, producer, 0, 'a letter'), ErrorCode.NONE)
    },
    async commit(producer) {
      await steps.open(producer)
      t.equal((await end(client, 4, producer, true)).errorCode, ErrorCode.NONE)
      await complete(world, client, producer.transactionalId)
    },
  }
  for (const [before, stepOfZombie] of Object.entries(steps)) {
    for (const [after, stepOfSuccessor] of Object.entries(steps)) {
      const transactionalId = `${before}, then ${after}`
      const zombie = await init(world, client, transactionalId)
      await stepOfZombie(zombie)
      await stepOfSuccessor(await init(world, client, transactionalId))
      const { errorCode } = await client.request('InitProducerId', 4, { transactionTimeoutMs: 60_000, ...zombie })
      t.equal(errorCode, ErrorCode.PRODUCER_FENCED, transactionalId)
    }
  }
})

// Known trap 25.
t.test('an EndTxn again is answered like the first, another one is refused', async (t) => {
  const { world, client } = await ready(t)
  const old = await init(world, client, 'old')
  t.equal(await add(client, 0, old, 0), ErrorCode.NONE)
  t.equal(await produce(client, 7, old, 0, 'a letter'), ErrorCode.NONE)
  t.equal((await end(client, 1, old, true)).errorCode, ErrorCode.NONE)
  await complete(world, client, 'old')
  t.equal((await end(client, 1, old, true)).errorCode, ErrorCode.NONE)
  t.equal((await end(client, 1, old, false)).errorCode, ErrorCode.INVALID_TXN_STATE)
  const now = await init(world, client, 'now')
  t.equal(await produce(client, 12, now, 0, 'a letter'), ErrorCode.NONE)
  const next = await end(client, 5, now, true)
  t.match(next, { errorCode: 0, producerId: now.producerId, producerEpoch: now.producerEpoch + 1 })
  await complete(world, client, 'now')
  t.match(await end(client, 5, now, true), { errorCode: 0, producerEpoch: next.producerEpoch })
  t.equal((await end(client, 5, now, false)).errorCode, ErrorCode.INVALID_TXN_STATE)
})

t.test('an old client begins its next transaction at once after the end of the last one', async (t) => {
  const { world, client } = await ready(t)
  const old = await init(world, client, 'old')
  for (const [sequence, committed] of [true, false, true].entries()) {
    t.equal(await add(client, 3, old, 0), ErrorCode.NONE)
    t.equal(await produce(client, 9, old, sequence, 'a letter'), ErrorCode.NONE)
    t.equal((await end(client, 3, old, committed)).errorCode, ErrorCode.NONE)
  }
  const { errorCode } = await client.request('AddOffsetsToTxn', 3, { ...old, groupId: GROUP })
  t.equal(errorCode, ErrorCode.NONE)
})

// Known trap 25.
t.test('a transaction of nothing can be aborted, and its epoch rises', async (t) => {
  const { world, client } = await ready(t)
  const now = await init(world, client, 'now')
  t.match(await end(client, 5, now, false), { errorCode: 0, producerEpoch: now.producerEpoch + 1 })
})

// Known trap 25.
t.test('from Produce v12 and TxnOffsetCommit v5 on partitions need not be added', async (t) => {
  const { world, client } = await ready(t)
  const now = await init(world, client, 'now')
  t.equal(await produce(client, 12, now, 0, 'a letter'), ErrorCode.NONE)
  t.equal(await produce(client, 12, now, 0, 'a letter', 1), ErrorCode.NONE)
  t.equal(await commitOffset(client, 5, now, 3n), ErrorCode.NONE)
  const { transactionStates } = await client.request('DescribeTransactions', 0, { transactionalIds: ['now'] })
  t.same(
    transactionStates[0]!.topics.map(({ topic, partitions }) => [topic, partitions]),
    [
      [TOPIC, [0, 1]],
      ['__consumer_offsets', transactionStates[0]!.topics[1]!.partitions],
    ],
  )
})

// Known trap 25.
t.test('below, they must have been added', async (t) => {
  const { world, client } = await ready(t)
  const old = await init(world, client, 'old')
  t.equal(await produce(client, 9, old, 0, 'a letter'), ErrorCode.INVALID_TXN_STATE)
  t.equal(await produce(client, 11, old, 0, 'a letter'), ErrorCode.TRANSACTION_ABORTABLE)
  t.equal(await commitOffset(client, 3, old, 3n), ErrorCode.INVALID_TXN_STATE)
  t.equal(await commitOffset(client, 4, old, 3n), ErrorCode.TRANSACTION_ABORTABLE)
  t.same(await committed(client), [])
})

for (const how of ['commits', 'aborts'] as const) {
  // Known trap 26.
  t.test(`KAFKA-17754: a delayed EndTxn never ${how} the next transaction`, async (t) => {
    const { world, client } = await ready(t)
    const first = await init(world, client, 'now')
    await produce(client, 12, first, 0, 'one')
    const second = await end(client, 5, first, true)
    t.equal(await produce(client, 12, second, 0, 'two'), ErrorCode.NONE)
    // It was sent in the first transaction, and repeated on another connection, where it took its time.
    const late = await end(client, 5, first, how === 'commits')
    t.equal(late.errorCode, ErrorCode.PRODUCER_FENCED)
    t.equal((await end(client, 4, first, how === 'commits')).errorCode, ErrorCode.PRODUCER_FENCED)
    t.equal(await stateOf(client, 'now'), 'Ongoing')
    t.same(texts(await committed(client)), ['one'])
  })
}

// Known trap 26.
t.test('nor does a delayed batch, or a delayed partition, become part of it (KIP-890)', async (t) => {
  const { world, client } = await ready(t)
  const first = await init(world, client, 'now')
  await produce(client, 12, first, 0, 'one')
  const second = await end(client, 5, first, true)
  t.equal(await produce(client, 12, second, 0, 'two'), ErrorCode.NONE)
  t.equal(await produce(client, 12, first, 1, 'late'), ErrorCode.INVALID_PRODUCER_EPOCH)
  t.equal(await produce(client, 12, first, 1, 'late', 1), ErrorCode.INVALID_PRODUCER_EPOCH)
  t.equal(await add(client, 3, first, 1), ErrorCode.PRODUCER_FENCED)
  t.equal(await commitOffset(client, 5, first, 9n), ErrorCode.INVALID_PRODUCER_EPOCH)
})

// Known trap 26.
t.test('of old clients a batch that is too late is told apart', async (t) => {
  const { world, client } = await ready(t)
  const old = await init(world, client, 'old')
  await add(client, 0, old, 0)
  await produce(client, 9, old, 0, 'one')
  await end(client, 1, old, false)
  await complete(world, client, 'old')
  t.equal(await produce(client, 9, old, 1, 'late'), ErrorCode.INVALID_TXN_STATE)
  const { producers } = await producersOf(client)
  t.equal(producers[0]?.currentTxnStartOffset, -1n, 'nothing hangs')
})

// Known trap 27.
t.test('WriteTxnMarkers is answered when its markers are visible, and may come twice', async (t) => {
  const { world, client } = await ready(t)
  const old = await init(world, client, 'old')
  await add(client, 0, old, 0)
  await produce(client, 9, old, 0, 'aborted letter')
  t.equal(await writeMarker(client, old), ErrorCode.NONE)
  const { highWatermark, lastStableOffset } = await client.fetch(TOPIC, 0, { isolationLevel: 1 })
  t.same([highWatermark, lastStableOffset], [2n, 2n])
  t.equal(await writeMarker(client, old), ErrorCode.NONE)
  t.same(texts(await committed(client)), [])
})

// Known trap 27.
t.test('markers survive a loss of power between the decision and them', async (t) => {
  for (const isCommitted of [true, false]) {
    const { world, client } = await ready(t)
    const now = await init(world, client, 'now')
    await produce(client, 12, now, 0, isCommitted ? 'a letter' : 'aborted letter')
    await commitOffset(client, 5, now, 3n)
    t.equal((await end(client, 5, now, isCommitted)).errorCode, ErrorCode.NONE)
    world.node.crash()
    await world.restart()
    const again = await world.connect()
    await until(world, async () => (await stateOf(again, 'now')).startsWith('Complete'))
    t.same(texts(await committed(again)), isCommitted ? ['a letter'] : [])
    await until(world, async () => (await fetchOffset(again, true)).errorCode === ErrorCode.NONE)
    t.equal((await fetchOffset(again, true)).committedOffset, isCommitted ? 3n : -1n)
  }
})

t.test("KAFKA-19999: under version 2 a marker of the records' own epoch is late, and ends nothing", async (t) => {
  const { world, client } = await ready(t)
  const now = await init(world, client, 'now')
  await produce(client, 12, now, 0, 'a letter')
  const write = async (producerEpoch: number) => {
    const topics = [{ name: TOPIC, partitionIndexes: [0] }]
    const marker = {
      ...now,
      producerEpoch,
      transactionResult: false,
      topics,
      coordinatorEpoch: 0,
      transactionVersion: 2,
    }
    const response = await client.request('WriteTxnMarkers', 2, { markers: [marker] })
    return response.markers[0]!.topics[0]!.partitions[0]!.errorCode
  }
  t.equal(await write(now.producerEpoch), ErrorCode.INVALID_PRODUCER_EPOCH)
  t.equal((await end(client, 5, now, true)).errorCode, ErrorCode.NONE)
  await complete(world, client, 'now')
  t.equal(await write(now.producerEpoch + 1), ErrorCode.NONE, 'repeated, when nothing is open')
  t.same(texts(await committed(client)), ['a letter'])
})

// Known trap 28.
t.test('the oldest versions of all requests make a whole transaction', async (t) => {
  const { world, client } = await ready(t)
  for (const [index, isCommitted] of [true, false, true].entries()) {
    const old = await init(world, client, 'old')
    t.equal(await add(client, 0, old, 0), ErrorCode.NONE)
    const value = isCommitted ? `letter ${index}` : `aborted letter ${index}`
    t.equal(await produce(client, 3, old, 0, value), ErrorCode.NONE)
    const added = await client.request('AddOffsetsToTxn', 0, { ...old, groupId: GROUP })
    t.equal(added.errorCode, ErrorCode.NONE)
    t.equal(await commitOffset(client, 0, old, BigInt(index)), ErrorCode.NONE)
    t.equal((await end(client, 0, old, isCommitted)).errorCode, ErrorCode.NONE)
    await complete(world, client, 'old')
  }
  t.same(texts(await committed(client)), ['letter 0', 'letter 2'])
  await until(world, async () => (await fetchOffset(client, true)).committedOffset === 2n)
})

t.test('a group becomes part of a transaction before anybody has looked for its coordinator', async (t) => {
  const { world, client } = await ready(t, {}, [1])
  const old = await init(world, client, 'old')
  const added = await client.request('AddOffsetsToTxn', 3, { ...old, groupId: GROUP })
  t.equal(added.errorCode, ErrorCode.NONE)
  t.not(await commitOffset(client, 3, old, 7n), ErrorCode.NONE, 'its topic is not there')
  await coordinatorOf(world, client, 0, GROUP)
  await until(world, async () => (await commitOffset(client, 3, old, 7n)) === ErrorCode.NONE)
  t.equal((await end(client, 3, old, true)).errorCode, ErrorCode.NONE)
  await complete(world, client, 'old')
  await until(world, async () => (await fetchOffset(client, true)).committedOffset === 7n)
})

t.test('a consumer of committed records waits for what is open, and for nothing else', async (t) => {
  const { world, client } = await ready(t)
  const [one, two] = [await init(world, client, 'one'), await init(world, client, 'two')]
  await produce(client, 12, one, 0, 'of one')
  await produce(client, 12, two, 0, 'of two')
  await client.produce(TOPIC, batchOf(['of nobody']))
  t.same(await committed(client), [])
  await end(client, 5, two, true)
  await complete(world, client, 'two')
  t.same(await committed(client), [], 'the first is still open')
  await end(client, 5, one, false)
  await complete(world, client, 'one')
  const { abortedTransactions, lastStableOffset, highWatermark } = await client.fetch(TOPIC, 0, { isolationLevel: 1 })
  t.same(abortedTransactions, [{ producerId: one.producerId, firstOffset: 0n }])
  t.equal(lastStableOffset, highWatermark)
})

t.test('what was aborted is told of records that are deleted while they are read', async (t) => {
  const { world, client } = await ready(t, {
    'log.segment.bytes': '1048576',
    'log.retention.check.interval.ms': '10',
    'log.initial.task.delay.ms': '10',
  })
  const identity = await init(world, client, 'now')
  await produce(client, 12, identity, 0, 'aborted letter')
  await end(client, 5, identity, false)
  await complete(world, client, 'now')
  for (let count = 0; count < 4; count++) await client.produce(TOPIC, batchOf(['x'.repeat(400_000)]))
  await world.stop()
  await world.restart()
  const [reader, admin] = [await world.connect(), await world.connect()]
  world.node.disk.options.readLatencyMs = [200, 200]
  const read = committed(reader)
  await world.simulation.run(50)
  const topics = [{ name: TOPIC, partitions: [{ partitionIndex: 0, offset: 5n }] }]
  await admin.request('DeleteRecords', 2, { topics, timeoutMs: 1000 })
  t.notOk(texts(await read).includes('aborted letter'))
})

// Known trap 32.
t.test('the latest offset for readers of committed records is the last stable one', async (t) => {
  const { world, client } = await ready(t)
  const latest = async (isolationLevel: number, timestamp = -1n, partitionIndex = 0) => {
    const partitions = [{ partitionIndex, timestamp }]
    const topics = [{ name: TOPIC, partitions }]
    const response = await client.request('ListOffsets', 8, { replicaId: -1, isolationLevel, topics })
    return response.topics[0]?.partitions[0]?.offset
  }
  const one = await init(world, client, 'one')
  await client.produce(TOPIC, batchOf(['of nobody']))
  await produce(client, 12, one, 0, 'of one')
  t.same([await latest(0), await latest(1)], [2n, 1n])
  await produce(client, 12, one, 0, 'of one', 1)
  t.same([await latest(0, -3n, 1), await latest(1, -3n, 1)], [0n, -1n], 'nor is the newest record told of')
  await end(client, 5, one, true)
  await complete(world, client, 'one')
  t.same([await latest(0), await latest(1)], [3n, 3n])
})

// Known trap 16.
for (const minBytes of [1, 300])
  t.test(`a fetch that waits for ${minBytes} bytes is woken by the marker`, async (t) => {
    const { world, client } = await ready(t)
    const reader = await world.connect()
    const one = await init(world, client, 'one')
    await produce(client, 12, one, 0, 'of one'.padEnd(300))
    const waiting = reader.send('Fetch', 11, {
      ...{ maxWaitMs: 60_000, minBytes, isolationLevel: 1, forgottenTopicsData: [], rackId: '' },
      topics: [{ topic: TOPIC, partitions: [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 1 << 20 }] }],
    })
    const startedAt = world.node.host.clock.monotonic()
    await end(client, 5, one, true)
    const response = await world.simulation.complete(waiting)
    t.ok((response?.responses[0]?.partitions[0]?.records?.length ?? 0) > 0)
    t.ok(world.node.host.clock.monotonic() - startedAt < 1000)
  })

// Known trap 20.
t.test('offsets of an open transaction are unstable: UNSTABLE_OFFSET_COMMIT, or those of before', async (t) => {
  const { world, client } = await ready(t)
  const now = await init(world, client, 'now')
  t.equal(await commitOffset(client, 5, now, 3n), ErrorCode.NONE)
  t.match(await fetchOffset(client, true), { errorCode: ErrorCode.UNSTABLE_OFFSET_COMMIT, committedOffset: -1n })
  t.match(await fetchOffset(client, false), { errorCode: 0, committedOffset: -1n })
  const next = await end(client, 5, now, true)
  await until(world, async () => (await fetchOffset(client, true)).committedOffset === 3n)
  t.equal(await commitOffset(client, 5, next, 4n), ErrorCode.NONE)
  await end(client, 5, next, false)
  await until(world, async () => (await fetchOffset(client, true)).errorCode === ErrorCode.NONE)
  t.equal((await fetchOffset(client, true)).committedOffset, 3n)
})

t.test('batches that are sent one behind the other stay in order, also while the coordinator is asked', async (t) => {
  const { world, client } = await ready(t)
  let now = await init(world, client, 'now')
  for (let round = 0; round < 3; round++) {
    const identity = now
    const sent = [0, 1, 2, 3, 4].map((sequence) =>
      client.send('Produce', 12, produceBody(identity, sequence, `letter ${round}${sequence}`)),
    )
    const results = await world.simulation.complete(Promise.all(sent))
    t.same(
      results.map((response) => response?.responses[0]?.partitionResponses[0]?.errorCode),
      [0, 0, 0, 0, 0],
    )
    now = await end(client, 5, identity, true)
  }
  await complete(world, client, 'now')
  const expected = [0, 1, 2].flatMap((round) => [0, 1, 2, 3, 4].map((sequence) => `letter ${round}${sequence}`))
  t.same(texts(await committed(client)), expected)
})

t.test(
  'a transaction that takes longer than its producer has said is aborted, and the producer shut out',
  async (t) => {
    const { world, client } = await ready(t)
    const now = await init(world, client, 'now', 3000)
    await produce(client, 12, now, 0, 'aborted letter')
    await world.simulation.run(10_000)
    t.equal(await stateOf(client, 'now'), 'CompleteAbort')
    t.equal(await produce(client, 12, now, 1, 'aborted letter'), ErrorCode.INVALID_PRODUCER_EPOCH)
    t.equal((await end(client, 5, now, true)).errorCode, ErrorCode.PRODUCER_FENCED)
    const { lastStableOffset } = await client.fetch(TOPIC, 0, { isolationLevel: 1 })
    t.equal(lastStableOffset, 2n)
  },
)

t.test('what hangs, written without verification, is found and ended by tools', async (t) => {
  const { world, client } = await ready(t, { 'transaction.partition.verification.enable': 'false' })
  const old = await init(world, client, 'old')
  t.equal(await produce(client, 9, old, 0, 'aborted letter'), ErrorCode.NONE)
  const hanging = (await producersOf(client)).producers[0]!
  t.match(hanging, { producerId: old.producerId, producerEpoch: old.producerEpoch, currentTxnStartOffset: 0n })
  t.equal(await writeMarker(client, old), ErrorCode.NONE)
  t.equal((await producersOf(client)).producers[0]!.currentTxnStartOffset, -1n)
})

t.test('a topic that is deleted does not hold up the end of its transactions', async (t) => {
  const { world, client } = await ready(t)
  const now = await init(world, client, 'now')
  await produce(client, 12, now, 0, 'a letter')
  await client.request('DeleteTopics', 6, { topics: [{ name: TOPIC, topicId: ZERO_UUID }], timeoutMs: 10_000 })
  await end(client, 5, now, true)
  await complete(world, client, 'now')
  t.equal(await stateOf(client, 'now'), 'CompleteCommit')
})

t.test('an acks=0 batch of a stranger to the transaction closes its connection', async (t) => {
  const { world, client } = await ready(t)
  const old = await init(world, client, 'old')
  const stranger = await world.connect()
  void stranger.send('Produce', 9, { ...produceBody(old, 0, 'a letter'), acks: 0 })
  await until(world, async () => stranger.isClosed)
  t.ok(stranger.isClosed)
})

t.test('old clients: what was in flight behind the first batch of a partition is not taken without it', async (t) => {
  const { world, client } = await ready(t)
  const producer = await init(world, client, 'now')
  t.equal(await produce(client, 9, producer, 0, 'first'), ErrorCode.INVALID_TXN_STATE)
  await add(client, 3, producer, 0)
  t.equal(await produce(client, 9, producer, 1, 'second'), ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)
  t.equal(await produce(client, 9, producer, 0, 'first'), ErrorCode.NONE)
  t.equal(await produce(client, 9, producer, 1, 'second'), ErrorCode.NONE)
})

t.test('a partition whose producers cannot be read has an error of its own', async (t) => {
  const { world, client } = await ready(t)
  const before = await init(world, client, 'now')
  await produce(client, 12, before, 0, 'a letter')
  await end(client, 5, before, true)
  await complete(world, client, 'now')
  client.close()
  await world.stop()
  await world.restart()
  const again = await world.connect()
  await coordinatorOf(world, again, 1, 'now')
  const now = await init(world, again, 'now')
  const { disk } = world.node
  disk.fault = (operation, path) => (operation === 'open' && path.includes('letters-0') ? 'exhausted' : null)
  const { topicData, ...request } = produceBody(now, 0, 'a letter')
  const { records } = topicData[0]!.partitionData[0]!
  const partitionData = [0, 1].map((index) => ({ index, records: records.slice() }))
  const response = await again.request('Produce', 12, { ...request, topicData: [{ ...topicData[0]!, partitionData }] })
  disk.fault = null
  const codes = response.responses[0]!.partitionResponses.map(({ errorCode }) => errorCode)
  t.same(codes, [ErrorCode.KAFKA_STORAGE_ERROR, ErrorCode.NONE])
})

t.test('batches that wait for the coordinator count as memory of requests', async (t) => {
  const { world, client } = await ready(t, {
    'queued.max.request.bytes': '1000000',
    'milena.http.listeners': `http://broker:${HTTP_PORT}`,
  })
  const now = await init(world, client, 'now')
  world.node.disk.options.syncLatencyMs = [60_000, 60_000]
  for (let sequence = 0; sequence < 10; sequence++)
    client.send('Produce', 12, produceBody(now, sequence, 'x'.repeat(500_000))).catch(() => {})
  await world.simulation.run(2000)
  const metrics = await get(world, '/metrics')
  const requests = Number(/milena_memory_used_bytes\{kind="requests"\} (\d+)/.exec(metrics)?.[1])
  t.ok(requests >= 1_000_000 && requests < 3_000_000, `${requests} bytes are held`)
})

t.test('a topic that is named twice is added with all its partitions', async (t) => {
  const { world, client } = await ready(t)
  const old = await init(world, client, 'old')
  await client.request('AddPartitionsToTxn', 3, {
    v3AndBelowTransactionalId: old.transactionalId,
    v3AndBelowProducerId: old.producerId,
    v3AndBelowProducerEpoch: old.producerEpoch,
    v3AndBelowTopics: [0, 1].map((index) => ({ name: TOPIC, partitions: [index] })),
  })
  for (const index of [0, 1]) t.equal(await produce(client, 9, old, 0, 'a letter', index), ErrorCode.NONE)
})

t.test('a batch is refused if its transaction ends while another partition is verified', async (t) => {
  const { world, client } = await ready(t)
  const other = await world.connect()
  const old = await init(world, client, 'old')
  await add(client, 3, old, 0, 1)
  await produce(client, 9, old, 0, 'aborted letter')
  const { verify } = TransactionVerifier.prototype
  const ended = Promise.withResolvers<void>()
  TransactionVerifier.prototype.verify = function (...asked) {
    TransactionVerifier.prototype.verify = verify
    return verify.apply(this, asked).finally(() => ended.promise)
  }
  const body = produceBody(old, 1, 'late letter')
  body.topicData[0]!.partitionData.push(...produceBody(old, 0, 'late letter', 1).topicData[0]!.partitionData)
  const sending = client.send('Produce', 9, body)
  await world.simulation.run(100)
  await end(other, 3, old, false)
  await complete(world, other, 'old')
  ended.resolve()
  const { responses } = await world.simulation.complete(sending)
  t.same(
    responses[0]!.partitionResponses.map(({ errorCode }) => errorCode),
    [ErrorCode.INVALID_TXN_STATE, ErrorCode.INVALID_TXN_STATE],
  )
  t.match(await client.fetch(TOPIC, 0, { isolationLevel: 1 }), { lastStableOffset: 2n, highWatermark: 2n })
})

t.test('a topic that appears while the coordinator is asked takes no batch that the end would not reach', async (t) => {
  const { world, client } = await ready(t)
  const other = await world.connect()
  const results = new Set<number>()
  let now = await init(world, client, 'now')
  for (let delayMs = 0; delayMs < 20; delayMs++) {
    const name = `late-${delayMs}`
    const topics = [{ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }]
    const creating = other.send('CreateTopics', 7, { topics, timeoutMs: 10_000, validateOnly: false })
    await world.simulation.run(delayMs / 4)
    const body = produceBody(now, 0, 'a letter')
    const topicData = [...body.topicData, { ...body.topicData[0]!, name }]
    const { responses } = await client.request('Produce', 12, { ...body, topicData })
    const errorCode = responses[1]!.partitionResponses[0]!.errorCode
    results.add(errorCode)
    now = await end(client, 5, now, true)
    await complete(world, client, 'now')
    await world.simulation.complete(creating)
    const { highWatermark, lastStableOffset } = await client.fetch(name, 0, { isolationLevel: 1 })
    t.same([lastStableOffset, highWatermark], errorCode === ErrorCode.NONE ? [2n, 2n] : [0n, 0n], name)
  }
  // A request may also overtake the creation of its topic.
  results.delete(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  t.same(results, new Set([ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.NONE]), 'in between, and before')
})

t.test('a producer of newer rules that was shut out by one of older rules does not get its epoch', async (t) => {
  const { world, client } = await ready(t)
  const first = await init(world, client, 'both')
  const second = await init(world, client, 'both')
  t.equal(await add(client, 3, second, 0), ErrorCode.NONE)
  t.equal(await produce(client, 9, second, 0, 'aborted'), ErrorCode.NONE)
  t.equal((await end(client, 4, second, false)).errorCode, ErrorCode.NONE)
  await complete(world, client, 'both')
  t.equal((await end(client, 5, first, false)).errorCode, ErrorCode.PRODUCER_FENCED)
  await world.stop()
})
