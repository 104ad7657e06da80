import t from 'tap'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { batchOf, type Client } from '../../../harness/broker.ts'
import { createReplicated, Nodes } from '../../../harness/nodes.ts'

const MEBIBYTE = 1024 * 1024
const LIMIT = 8 * MEBIBYTE
const LIMITED = { 'milena.limit.storage.bytes': String(LIMIT) }
const { NONE, POLICY_VIOLATION: NO_ROOM, COORDINATOR_NOT_AVAILABLE } = ErrorCode

const logsOf = (nodes: Nodes, id: number) => [...nodes.services(id).replicas.directories[0]!.logs()]
const sizeOn = (nodes: Nodes, id = 1) => logsOf(nodes, id).reduce((sum, { size }) => sum + size, 0)
const longId = (index: number) => String(index).padEnd(30_000, 'x')

async function start(properties = {}) {
  const nodes = await Nodes.start(1, {
    ...LIMITED,
    'offsets.topic.replication.factor': '1',
    'transaction.state.log.replication.factor': '1',
    'transaction.state.log.min.isr': '1',
    ...properties,
  })
  const client = await nodes.connect(1)
  await client.createTopic('a')
  for (const keyType of [0, 1]) await client.request('FindCoordinator', 3, { key: 'any', keyType })
  await nodes.simulation.run(1000)
  return { nodes, client }
}

async function commit(client: Client, groupId: string, committedMetadata = '') {
  const topics = [{ name: 'a', partitions: [{ partitionIndex: 0, committedOffset: 0n, committedMetadata }] }]
  const response = await client.request('OffsetCommit', 8, { groupId, memberId: '', topics })
  return response.topics[0]!.partitions[0]!.errorCode
}

async function produce(client: Client, topic: string, size: number) {
  const topicData = [{ name: topic, partitionData: [{ index: 0, records: batchOf(['x'.repeat(size)]) }] }]
  const response = await client.request('Produce', 9, { acks: 1, timeoutMs: 10_000, topicData })
  return response.responses[0]!.partitionResponses[0]!.errorCode
}

/** Resolves to the number of successes, and to the error that ended them. */
async function untilRefused(write: (index: number) => Promise<number>, most = 2000) {
  for (let count = 0; count < most; count++) {
    const errorCode = await write(count)
    if (errorCode !== NONE) return { count, errorCode }
  }
  return { count: most, errorCode: NONE }
}

const initialize = async (client: Client, transactionalId: string) =>
  (await client.request('InitProducerId', 2, { transactionalId, transactionTimeoutMs: 1000 })).errorCode

t.test('transactional ids that have used up their room stall no group, and no id that exists', async (t) => {
  const { nodes, client } = await start()
  t.strictSame([await commit(client, 'old'), await initialize(client, 'old')], [NONE, NONE])
  t.equal((await untilRefused((index) => initialize(client, longId(index)))).errorCode, NO_ROOM)
  await nodes.simulation.run(5000)
  t.strictSame([await commit(client, 'old'), await commit(client, 'new')], [NONE, NONE])
  t.strictSame([await initialize(client, 'old'), await initialize(client, 'new')], [NONE, NO_ROOM])
  t.match(nodes.log(1), /transactional ids have used up their \d+ bytes/)
})

t.test('groups take a quarter of the storage at most, and deleting them makes room', async (t) => {
  const { nodes, client } = await start()
  await commit(client, 'old')
  const { count, errorCode } = await untilRefused((index) => commit(client, longId(index)))
  t.equal(errorCode, NO_ROOM)
  t.ok(sizeOn(nodes) < 0.25 * LIMIT)
  const groupId = 'another'
  const protocols = [{ name: 'range', metadata: new Uint8Array(0) }]
  const join = { groupId, sessionTimeoutMs: 10_000, memberId: '', protocolType: 'consumer', protocols }
  const beat = { groupId, memberId: 'm', memberEpoch: 0, subscribedTopicNames: ['a'] }
  t.equal((await client.request('JoinGroup', 5, join)).errorCode, NO_ROOM)
  const full = { ...beat, rebalanceTimeoutMs: 1000, topicPartitions: [] }
  t.match(await client.request('ConsumerGroupHeartbeat', 1, full), {
    errorCode: NO_ROOM,
    errorMessage: /groups and their offsets have used up/,
  })
  t.not((await client.request('ShareGroupHeartbeat', 1, beat)).errorCode, NONE)
  t.strictSame([await commit(client, 'old'), await initialize(client, 'another')], [NONE, NONE])
  t.equal(await produce(client, 'a', 10), NONE)

  const groupsNames = Array.from({ length: Math.floor(count / 2) }, (_, index) => longId(index))
  const { results } = await client.request('DeleteGroups', 2, { groupsNames })
  t.strictSame([...new Set(results.map((one) => one.errorCode))], [NONE])
  await nodes.simulation.run(120_000)
  t.equal(await commit(client, groupId), NONE)
})

t.test('consumers go on committing when producers have filled the storage', async (t) => {
  const { nodes, client } = await start()
  t.equal((await untilRefused(() => produce(client, 'a', 500_000))).errorCode, ErrorCode.POLICY_VIOLATION)
  const slowCommit = async () => {
    await nodes.simulation.run(100)
    return await commit(client, longId(0).slice(0, 4000), 'x'.repeat(4000))
  }
  t.strictSame(await untilRefused(slowCommit, 800), { count: 800, errorCode: NONE })
  t.ok(sizeOn(nodes) < 1.5 * LIMIT)
})

t.test('the retry of a batch that has filled the storage succeeds', async (t) => {
  const { client } = await start({ 'milena.limit.storage.bytes': String(MEBIBYTE) })
  const send = async (baseSequence: number) => {
    const records = batchOf(['x'.repeat(600_000)], { producerId: 7n, producerEpoch: 0, baseSequence })
    const { errorCode, baseOffset } = await client.produce('a', records)
    return [errorCode, Number(baseOffset)]
  }
  const results: number[][] = []
  for (const sequence of [0, 1, 2, 1]) results.push(await send(sequence))
  t.strictSame(results, [
    [NONE, 0],
    [NONE, 1],
    [NO_ROOM, -1],
    [NONE, 1],
  ])
})

t.test('small segments count with their files', async (t) => {
  const { nodes, client } = await start({ 'milena.limit.storage.bytes': String(MEBIBYTE) })
  await client.createTopic('small', 1, { 'segment.ms': '1', 'index.interval.bytes': '0' })
  const slowProduce = async () => {
    await nodes.simulation.run(100)
    const records = batchOf(['x'], { timestamp: nodes.node(1).host.clock.now() })
    const topicData = [{ name: 'small', partitionData: [{ index: 0, records }] }]
    const response = await client.request('Produce', 9, { acks: 1, timeoutMs: 10_000, topicData })
    return response.responses[0]!.partitionResponses[0]!.errorCode
  }
  const { count, errorCode } = await untilRefused(slowProduce, 200)
  t.equal(errorCode, ErrorCode.POLICY_VIOLATION)
  t.ok(count >= 64 && count < 80, `${count} segments`)
  t.equal(logsOf(nodes, 1).find(({ topic }) => topic === 'small')!.config.indexIntervalBytes, 1024)
})

t.test('a follower stops copying far beyond its limit, and catches up when there is room', async (t) => {
  const nodes = await Nodes.start(1, {})
  await nodes.start(2, LIMITED)
  const client = await nodes.connect(1)
  for (const name of ['a', 'b']) await createReplicated(client, name, [1, 2])
  for (let count = 0; count < 30; count++) await produce(client, count < 16 ? 'a' : 'b', 1_000_000)
  await nodes.simulation.run(5000)
  t.ok(sizeOn(nodes, 2) > LIMIT && sizeOn(nodes, 2) < LIMIT + 12 * MEBIBYTE, `${sizeOn(nodes, 2)} bytes`)
  await client.request('DeleteTopics', 4, { topicNames: ['a'], timeoutMs: 10_000 })
  await nodes.simulation.run(20_000)
  t.equal(sizeOn(nodes, 2), sizeOn(nodes, 1))
})

t.test('a full heap refuses records and state, but garbage does not', async (t) => {
  const nodes = new Nodes()
  const heap = { liveSize: 0, garbageSize: 0 }
  const collect = () => Object.assign(heap, { garbageSize: 0 })
  const oldSize = () => heap.liveSize + heap.garbageSize
  Object.assign(nodes.node(1).host, { heap: { maxSize: () => 2 ** 30, oldSize, collect } })
  await nodes.start(1, { ...LIMITED, 'milena.limit.heap.bytes': '1000000', 'offsets.topic.replication.factor': '1' })
  const client = await nodes.connect(1)
  await client.createTopic('a')
  await client.request('FindCoordinator', 3, { key: 'any', keyType: 0 })
  const errorsWith = async (liveSize: number, garbageSize: number, afterMs = 35_000) => {
    Object.assign(heap, { liveSize: liveSize * 1000, garbageSize: garbageSize * 1000 })
    await nodes.simulation.run(afterMs)
    return [await commit(client, 'group'), await produce(client, 'a', 10)]
  }
  const { KAFKA_STORAGE_ERROR } = ErrorCode
  t.strictSame(await errorsWith(1000, 0), [NONE, KAFKA_STORAGE_ERROR], 'the groups are not what has filled it')
  t.strictSame(await errorsWith(1200, 0), [COORDINATOR_NOT_AVAILABLE, KAFKA_STORAGE_ERROR])
  t.strictSame(await errorsWith(800, 0), [NONE, NONE])
  t.strictSame([await commit(client, longId(0)), await commit(client, 'new')], [NONE, NO_ROOM])
  t.strictSame(await errorsWith(800, 400, 2000), [NONE, NONE], 'a group that exists goes on')
  t.strictSame(await errorsWith(1000, 0), [COORDINATOR_NOT_AVAILABLE, KAFKA_STORAGE_ERROR])
  t.strictSame(await errorsWith(500, 500), [NONE, NONE])
  for (const round of [1, 2]) t.strictSame(await errorsWith(500, 500, 2000), [NONE, NONE], `more garbage ${round}`)
})
