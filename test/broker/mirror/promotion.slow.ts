import t from 'tap'
import { alterConfigs, describeConfigs, topicResource } from '../../../client/admin/configs.ts'
import { addPartitions, deleteTopic, describeTopic, listTopics } from '../../../client/admin/topics.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { Mirrored } from './mirrored.ts'

const statesOf = ({ topics }) => Object.fromEntries(topics.map(({ name, state }) => [name, state]))
const waitingFor = async (world, pattern) =>
  (await world.until(({ topics }) => pattern.test(topics[0].waitingFor))).topics[0]

/** Begins a transaction on partition 0 of the topics, at a side that is one broker. */
async function begin(side, transactionalId, topics) {
  await side.send('FindCoordinator', { keyType: 1, coordinatorKeys: [transactionalId] })
  await side.world.simulation.run(500)
  const { producerId, producerEpoch } = await side.send('InitProducerId', {
    transactionalId,
    transactionTimeoutMs: 600_000,
  })
  const identity = { transactionalId, producerId, producerEpoch }
  const added = {
    v3AndBelowTransactionalId: transactionalId,
    v3AndBelowProducerId: producerId,
    v3AndBelowProducerEpoch: producerEpoch,
    v3AndBelowTopics: topics.map((name) => ({ name, partitions: [0] })),
  }
  await side.send('AddPartitionsToTxn', added, { maxVersion: 3 })
  return {
    producerId,
    send: (topic, value) => side.produce(topic, [value], { ...identity, transactional: true, baseSequence: 0 }),
    end: (committed) => side.send('EndTxn', { ...identity, committed }, { maxVersion: 3 }),
  }
}

async function mirrored(names, options?) {
  const world = await Mirrored.with(options)
  for (const name of names) await world.source.create(name)
  await world.mirror()
  return { world, source: world.source, target: world.target }
}

t.test('open transactions: a planned promotion waits for them, and tells producers to retry', async (t) => {
  const { world, source, target } = await mirrored(['a', 'b'])
  const transaction = await begin(source, 'tx', ['a'])
  await transaction.send('a', 'late')
  await world.operate('promote')
  await waitingFor(world, /a-0: a transaction of producer 0 is open at the source, from offset 0/)
  t.match(await target.fetch('a', 0, { isolationLevel: 1 }), { highWatermark: 1n, lastStableOffset: 0n })
  const producer = { producerId: 5n, producerEpoch: 0 }
  t.equal((await target.produce('b', ['0'], { ...producer, baseSequence: 0 })).errorCode, ErrorCode.NOT_ENOUGH_REPLICAS)
  await transaction.end(true)
  await world.until(({ state }) => state === 'promoted')
  t.match(await target.fetch('a', 0, { isolationLevel: 1 }), {
    lastStableOffset: 2n,
    abortedTransactions: { length: 0 },
  })
  const overtaking = await target.produce('b', ['1'], { ...producer, baseSequence: 1 })
  t.equal(overtaking.errorCode, ErrorCode.NOT_ENOUGH_REPLICAS, 'the refused batch has to come first')
  t.equal((await target.produce('b', ['0'], { ...producer, baseSequence: 0 })).baseOffset, 0n)
})

t.test('open transactions: a forced promotion aborts and lists them, whenever the cluster crashes', async (t) => {
  for (const delayMs of [0, 3, 6, 10, 15, 25, 110, 130]) {
    const { world, source, target } = await mirrored(['a'], { nodeCount: 3 })
    await source.produce('a', ['before'])
    await (await begin(source, 'tx', ['a'])).send('a', 'open')
    await world.caughtUp()
    world.sourceNode.pause()
    await world.operate('promote', { force: true })
    await world.simulation.run(delayMs)
    for (const id of world.nodeIds) world.takeDown(id, 'crash')
    await world.startAll()
    await world.simulation.run(2000)
    const [{ aborted, partitions }] = (await world.promote({ isForced: true })).topics
    t.same(aborted, [{ partition: 0, producerId: '0', firstOffset: 1 }], `after ${delayMs} ms`)
    t.equal(partitions[0].cutOffset, 2)
    t.equal((await target.produce('a', ['after'])).baseOffset, 3n)
    t.match(await target.fetch('a', 0, { isolationLevel: 1 }), {
      lastStableOffset: 4n,
      abortedTransactions: [{ firstOffset: 1n }],
    })
  }
})

t.test('open transactions: one that has come too early ends, and its marker takes no offset', async (t) => {
  const { world, source, target } = await mirrored(['a'])
  const transaction = await begin(target, 'early', ['a'])
  t.equal((await transaction.send('a', 'x')).errorCode, ErrorCode.POLICY_VIOLATION)
  await transaction.end(false)
  await source.produce('a', ['first'])
  await world.promote()
  const { transactionStates } = await target.send('DescribeTransactions', { transactionalIds: ['early'] })
  t.equal(transactionStates[0].transactionState, 'CompleteAbort')
  t.same(await target.records('a'), await source.records('a'))
})

t.test('a promotion waits while the source is written to, and can be withdrawn', async (t) => {
  const { world, source, target } = await mirrored(['a'])
  await world.operate('promote')
  for (let round = 0; round < 20; round++) {
    await source.produce('a', [`${round}`])
    await world.simulation.run(200)
  }
  t.match((await world.operate('describe')).topics[0], {
    state: 'promoting',
    waitingFor: /stop its producers|yet to arrive/,
  })
  await world.operate('cancelPromotion')
  await world.simulation.run(3000)
  t.equal((await target.produce('a', ['x'])).errorCode, ErrorCode.POLICY_VIOLATION)
  await world.operate('pause')
  await source.produce('a', ['during the pause'])
  await world.simulation.run(2000)
  t.match(await world.operate('describe'), { state: 'paused', lag: 1 })
  await source.create('newest')
  t.same(statesOf(await world.promote()), { a: 'promoted', newest: 'promoted' })
  t.same(await target.records('a'), await source.records('a'))
})

t.test('some topics are promoted while others go on, and deleting the mirror keeps all', async (t) => {
  const { world, source, target } = await mirrored(['a', 'b'])
  await t.rejects(world.promote({ topics: ['c*'] }), /has no topic c\*/)
  t.same(statesOf(await world.promote({ topics: ['a'] })), { a: 'promoted', b: 'mirroring' })
  await target.run(deleteTopic, 'a')
  await source.produce('b', ['x'])
  await world.simulation.run(5000)
  t.same(
    (await target.run(listTopics)).map(({ name }) => name),
    ['b'],
    'a promoted topic is not copied again',
  )
  await world.operate('delete')
  await world.simulation.run(1000)
  t.same(await world.operate('list'), [])
  t.equal((await target.produce('b', ['y'])).baseOffset, 1n)
})

t.test(
  'forgotten producers: topics and partitions that the source gets after the promotion are reported',
  async (t) => {
    const { world, source } = await mirrored(['a'])
    const errorsOf = ({ findings }) => findings.filter(({ level }) => level === 'error').map(({ message }) => message)
    t.same(errorsOf(await world.promote()), [])
    await source.run(addPartitions, 'a', 2)
    await source.create('tomorrow')
    world.takeDown(1, 'kill')
    await world.startAll()
    t.match(errorsOf(await world.operate('describe')).sort(), [
      /because only the source has it/,
      /partitions from 1 on/,
    ])
    await world.operate('update', { settings: { exclude: ['a', 'tomorrow'] } })
    t.same(errorsOf(await world.operate('describe')), [])
  },
)

t.test('configs: effective values and new partitions follow, and no config changes a copied batch', async (t) => {
  const world = await Mirrored.with({
    sourceProperties: { 'log.retention.hours': '2400' },
    properties: { 'log.cleanup.policy': 'compact' },
  })
  const { source, target } = world
  const resource = topicResource('a')
  const overrides = async () =>
    Object.fromEntries(
      (await target.run(describeConfigs, resource))
        .filter((one) => one.isOverride)
        .map(({ name, value }) => [name, value]),
    )
  await source.create('a', { 'unclean.leader.election.enable': 'true', 'segment.ms': '7000000' })
  await source.produce('a', ['x'.repeat(5000)], { timestamp: 1234 })
  const later = { 'max.message.bytes': '1000', 'compression.type': 'gzip', 'message.timestamp.type': 'LogAppendTime' }
  await source.run(alterConfigs, resource, later)
  await world.mirror()
  await world.caughtUp()
  const effective = { 'cleanup.policy': 'delete', 'retention.ms': '8640000000', 'retention.bytes': '-1' }
  t.same(await overrides(), { ...effective, ...later, 'segment.ms': '7000000' })
  t.same((await target.fetch('a', 0)).records.subarray(16), (await source.fetch('a', 0)).records.subarray(16))
  await t.rejects(target.run(addPartitions, 'a', 2), /grows with its source/)
  for (const value of [null, '{}'])
    await t.rejects(target.run(alterConfigs, resource, { 'milena.mirror': value }), /milena.mirror/)
  await t.rejects(target.create('forged', { 'milena.mirror': '{}' }), /Unknown topic config/)
  await t.rejects(target.run(alterConfigs, resource, { 'milena.delay.enable': 'true' }), /it is mirrored/)
  await target.send('AlterConfigs', {
    resources: [{ resourceType: 2, resourceName: 'a', configs: [{ name: 'cleanup.policy', value: 'delete' }] }],
  })
  t.equal(
    (await target.produce('a', ['x'])).errorCode,
    ErrorCode.POLICY_VIOLATION,
    'replacing all configs keeps the link',
  )
  await source.run(alterConfigs, resource, { 'segment.ms': null })
  await source.run(addPartitions, 'a', 2)
  await source.produce('a', ['new'], { partition: 1 })
  await world.promote()
  t.same(await overrides(), { ...effective, ...later })
  t.same(await target.records('a', 1), await source.records('a', 1))
  t.ok((await target.run(describeTopic, 'a')).partitions[1].leaderEpoch > 100_000)
})

t.test('a throttle limits the bytes per second, and gives a time left', async (t) => {
  const world = await Mirrored.with()
  await world.source.create('a')
  for (let count = 0; count < 100; count++) await world.source.produce('a', ['x'.repeat(10_000)])
  await world.mirror({ throttle: 20_000 })
  await world.simulation.run(20_000)
  const { lag, progress, timeLeftMs } = await world.operate('describe')
  t.ok(lag > 50 && lag < 65, `lag ${lag}`)
  t.equal(progress, 1 - lag / 100)
  t.ok(timeLeftMs > 20_000 && timeLeftMs < 40_000, `${timeLeftMs} ms of virtual time`)
  await world.operate('update', { settings: { throttle: null } })
  await world.simulation.run(1500)
  t.equal((await world.operate('describe')).lag, 0)
})
