// The commit that Flink repeats when it starts from a savepoint of the source.

import t from 'tap'
import { Broker } from '../../../broker/assembly/broker.ts'
import { errorName } from '../../../protocol/error-codes.ts'
import { AUTHORIZER, add, revoke } from './acl-lines.ts'
import { messagesOf } from './consumers.ts'
import { Mirrored, Side, SOURCE } from './mirrored.ts'
import { ScriptedSource } from './scripted-source.ts'

const UNPROVEN = 'INVALID_PRODUCER_ID_MAPPING'
const STEPS = /new uid.*--allowNonRestoredState/

const refusalIn = (world) => world.lastLogged("a commit of a mirror's source is not confirmed")

async function toCoordinator(side, name, request, options?) {
  const find = () => side.send('FindCoordinator', { key: request.transactionalId, keyType: 1 }, { maxVersion: 3 })
  if ((await find()).errorCode !== 0) await side.world.simulation.run(1000)
  const { nodeId } = await find()
  return await side.run((client) => client.toBroker(nodeId, name, request, options))
}

async function producerAt(side, transactionalId, transactionTimeoutMs = 600_000) {
  const request = { transactionalId, transactionTimeoutMs }
  const { producerId, producerEpoch } = await toCoordinator(side, 'InitProducerId', request)
  return { transactionalId, producerId, producerEpoch }
}

async function begin(source, producer, topics) {
  const added = {
    v3AndBelowTransactionalId: producer.transactionalId,
    v3AndBelowProducerId: producer.producerId,
    v3AndBelowProducerEpoch: producer.producerEpoch,
    v3AndBelowTopics: topics.map((name) => ({ name, partitions: [0] })),
  }
  await source.send('AddPartitionsToTxn', added, { maxVersion: 3 })
}

async function write(source, producer, topics) {
  await begin(source, producer, topics)
  for (const topic of topics) await source.produce(topic, ['x'], { ...producer, transactional: true, baseSequence: 0 })
}

async function end(side, producer, { committed = true, maxVersion = 3 } = {}) {
  const { errorCode } = await toCoordinator(side, 'EndTxn', { ...producer, committed }, { maxVersion })
  await side.world.simulation.run(50)
  return errorName(errorCode)
}

/** The topics `a` and `b` are mirrored, and `left` is not. */
async function mirrored(options?) {
  const world = await Mirrored.with(options)
  const { source, target } = world
  for (const name of ['a', 'b', 'left']) await source.create(name)
  await world.mirror({ exclude: ['left'] })
  const transact = async (id, topics, ending?) => {
    const producer = typeof id === 'string' ? await producerAt(source, id) : id
    await write(source, producer, topics)
    await end(source, producer, ending)
    return producer
  }
  return { world, source, target, transact }
}

t.test('a copied commit can be repeated, and needs no source if it has raised the epoch', async (t) => {
  const { world, target, transact } = await mirrored({ nodeCount: 3 })
  const classic = await transact('sink-0-1', ['a', 'b'])
  const raised = await producerAt(world.source, 'sink-1-1')
  await write(world.source, raised, ['a'])
  for (let count = 0; count < 7; count++) await world.source.produce('a', ['between'])
  await begin(world.source, raised, ['b'])
  await end(world.source, raised, { maxVersion: 5 })
  const other = await transact('other', ['a'])
  await transact('sink-2-1', ['a'], { committed: false })
  const pooled = await transact('sink-2-1', ['b'])
  await world.caughtUp()
  t.equal(await end(target, classic), UNPROVEN, 'not before the promotion')
  await world.promote()
  await producerAt(target, 'sink-2-1')
  const repeatAll = async (side) => [
    await end(side, classic),
    await end(side, raised, { maxVersion: 5 }),
    await end(side, pooled),
    await end(side, other),
  ]
  t.strictSame(await repeatAll(target), ['NONE', 'NONE', 'NONE', 'NONE'])
  t.equal(await end(target, raised), await end(world.source, raised), 'an old request does not match a raised epoch')
  t.equal(await end(target, classic, { committed: false }), UNPROVEN)
  t.equal(await end(target, { ...classic, transactionalId: 'sink-9-9' }), UNPROVEN)
  t.strictSame(await target.range('a'), await world.source.range('a'), 'nothing is written')
  for (const id of world.nodeIds) await world.runUntilSettled(world.brokers.get(id).stop())
  for (const id of world.nodeIds) world.takeDown(id, 'kill')
  await world.startAll()
  await world.simulation.run(10_000)
  world.target = new Side(world, world.bootstrap)
  t.strictSame(await repeatAll(world.target), ['NONE', 'NONE', 'NONE', 'NONE'], 'after a restart')
  await world.operate('delete')
  // Until the deletion has reached its node, a coordinator still asks the source.
  await world.simulation.run(1000)
  t.strictSame(await repeatAll(world.target), [UNPROVEN, 'NONE', UNPROVEN, UNPROVEN])
  t.match(refusalIn(world), { transactionalId: 'other', reason: 'its mirror is deleted', remedy: STEPS })
})

t.test('a commit outlasts a short outage of the source, and fails with the remedy during a long one', async (t) => {
  const { world, target, transact } = await mirrored()
  const producer = await transact('sink-0-1', ['a'])
  await world.promote()
  world.sourceNode.kill()
  t.equal(await end(target, producer), UNPROVEN)
  t.match(refusalIn(world), { reason: 'the source cannot be asked', remedy: STEPS })
  const ending = target.client.send('EndTxn', { ...producer, committed: true }, { maxVersion: 3 })
  await world.simulation.run(3000)
  await world.startSource()
  t.equal(errorName((await world.runUntilSettled(ending)).errorCode), 'NONE')
})

t.test('no transaction that was aborted can be committed, with or without the source', async (t) => {
  const { world, source, target, transact } = await mirrored()
  const abort = { committed: false }
  const producers = {
    aborted: await transact('sink-0-1', ['a'], abort),
    raised: await transact('sink-0-2', ['a'], { ...abort, maxVersion: 5 }),
    afterCommit: await transact(await transact('sink-0-3', ['a']), ['b'], abort),
    withoutTrace: await transact(await transact('sink-0-7', ['a']), ['left'], abort),
    beforeCommit: await transact('sink-0-4', ['a'], abort),
    afterRaisedCommit: { ...(await transact('sink-0-5', ['a'], { maxVersion: 5 })), producerEpoch: 1 },
    timedOut: await producerAt(source, 'sink-0-6', 1000),
  }
  await transact('sink-0-4', ['a'])
  await transact(producers.afterRaisedCommit, ['left'], { ...abort, maxVersion: 5 })
  await write(source, producers.timedOut, ['a'])
  // Its successor's marker follows no records, and so looks like a commit that has raised the epoch.
  const replaced = await transact('sink-0-8', ['a'], abort)
  const successor = await producerAt(source, 'sink-0-8')
  await begin(source, successor, ['a', 'b'])
  await end(source, successor)
  await world.promote()
  for (const hasSource of [true, false]) {
    if (!hasSource) world.sourceNode.kill()
    t.equal(await end(target, replaced, { maxVersion: 5 }), 'PRODUCER_FENCED')
    for (const [name, producer] of Object.entries(producers)) {
      for (const maxVersion of [3, 5]) t.equal(await end(target, producer, { maxVersion }), UNPROVEN, name)
    }
  }
})

t.test('a commit is judged by its own source, although another source has the same producer ids', async (t) => {
  const { world, target, transact } = await mirrored()
  const properties = {
    listeners: 'PLAINTEXT://other:9092',
    'log.dirs': '/data',
    'transaction.state.log.num.partitions': '1',
  }
  await world.runUntilSettled(Broker.start({ host: world.simulation.node('other').host, properties }))
  const other = new Side(world, [{ host: 'other', port: 9092 }])
  await other.create('c')
  await world.operate('create', { name: 'second', settings: { source: ['other:9092'] }, login: {} })
  const [abort, raise] = [{ committed: false }, { maxVersion: 5 }]
  const producers = []
  for (const [index, ending] of [{}, raise, abort].entries()) {
    const own = await transact(`sink-0-${index}`, ['a'], ending)
    const foreign = await producerAt(other, `other-${index}`)
    t.equal(foreign.producerId, own.producerId)
    await write(other, foreign, ['c'])
    await end(other, foreign, ending === abort ? raise : abort)
    producers.push({ own, foreign })
  }
  const [classic, raised, aborted] = producers
  // Both sources have given one id to this transactional id, and the second has a later transaction without a trace.
  const [ownTwin, twin] = [await transact('twin', ['a']), await producerAt(other, 'twin')]
  t.strictSame(twin, ownTwin)
  await write(other, twin, ['c'])
  await end(other, twin)
  await begin(other, twin, ['c'])
  await world.promote()
  const repeatOwn = async () => [
    await end(target, classic.own),
    await end(target, raised.own, raise),
    await end(target, aborted.own, raise),
  ]
  t.strictSame(await target.range('c'), await other.range('c'))
  t.strictSame(await repeatOwn(), ['NONE', 'NONE', UNPROVEN], 'while the other source is still mirrored')
  await world.operate('promote', { name: 'second', topics: null, force: false })
  await world.simulation.run(10_000)
  t.strictSame([await end(target, classic.foreign), await end(target, aborted.foreign, raise)], [UNPROVEN, 'NONE'])
  t.equal(await end(target, twin), UNPROVEN, 'one of two sources that have the producer does not confirm it')
  world.simulation.node('other').kill()
  t.strictSame(await repeatOwn(), ['NONE', 'NONE', UNPROVEN], 'without the other source')
  world.sourceNode.kill()
  t.equal(await end(target, aborted.own, raise), UNPROVEN, 'without any source')
})

t.test('a forced promotion proves no commit, because it can split a transaction', async (t) => {
  const { world, target, transact } = await mirrored()
  const [both, one] = [await transact('sink-0-1', ['a', 'b']), await transact('sink-1-1', ['a'])]
  await world.promote({ topics: ['a'] })
  await world.promote({ topics: ['b'], isForced: true })
  t.strictSame([await end(target, both), await end(target, one)], [UNPROVEN, 'NONE'])
})

t.test('the caller needs Write on the transactional id and on the topic', async (t) => {
  const { world, target, transact } = await mirrored({
    properties: { ...AUTHORIZER, 'allow.everyone.if.no.acl.found': 'true' },
  })
  const producer = await transact('sink-0-1', ['a'])
  await world.promote()
  t.equal(await end(target, producer), 'NONE')
  for (const [line, error] of [
    ['allow * describe transactionalId sink-0-1', 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED'],
    ['allow * read topic a', UNPROVEN],
  ]) {
    await add(target, line)
    t.equal(await end(target, producer), error)
    await revoke(target, line)
  }
})

t.test('a check gives the steps for Flink if one of its sinks runs at the source', async (t) => {
  const world = await Mirrored.with()
  for (const id of ['other', 'totals-0-7']) {
    await producerAt(world.source, id)
    const check = await world.operate('check', { settings: { source: SOURCE } })
    t.equal(messagesOf(check).includes('--allowNonRestoredState'), id !== 'other')
  }
})

t.test('a check gives those steps too if the source hides its transactions, or is too old to show them', async (t) => {
  const hiding = await Mirrored.with({ sourceProperties: { ...AUTHORIZER, 'allow.everyone.if.no.acl.found': 'true' } })
  await add(hiding.source, 'deny * all transactionalId *')
  const { world: old } = await ScriptedSource.with()
  for (const [world, source] of [
    [hiding, SOURCE],
    [old, ['scripted:9092']],
  ]) {
    const { findings } = await world.operate('check', { settings: { source } })
    t.match(
      findings.filter(({ subject }) => subject === 'transactional ids'),
      [{ level: 'warning', message: STEPS }],
    )
  }
})
