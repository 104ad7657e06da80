// A second send with the same de-duplication id stores nothing, wherever it arrives and whatever happens in between.

import t from 'tap'
import { fingerprintOf, sign } from '../../../broker/delivery/deduplication/signed-id.ts'
import { inletName } from '../../../broker/metadata/derived-topics.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { SIGNED_ID_HEADER } from '../../../protocol/records/queue-headers.ts'
import { masterKey } from '../../harness/nodes.ts'
import { seed } from '../../host/implementations.ts'
import { bodies, type CallOptions, QueueCluster } from './queue-cluster.ts'

const FIFO = { queue_mode: 'FIFO' }
const message = (id: string, body: unknown = id, delayMs = 0) => ({ body, deduplication_id: id, delay_time: delayMs })

function helpers(cluster: QueueCluster) {
  const begin = (queue: string, messages: object[], options?: CallOptions) =>
    cluster.begin('POST', `${queue}/messages`, { messages, return_id: true }, options)
  const send = async (queue: string, messages: object[], options?: CallOptions) =>
    (await cluster.ok('POST', `${queue}/messages`, { messages, return_id: true }, options)).messages
  const isDuplicate = async (queue: string, one: object, options?: CallOptions) =>
    (await send(queue, [one], options))[0].duplicate === true
  /** Receives and acknowledges until nothing comes. */
  const drain = async (group: string) => {
    const all: unknown[] = []
    for (let step = 0; step < 200; step++) {
      const received = await cluster.receive(group, 'time_wait=5')
      if (received.length === 0) break
      await cluster.ack(group, received)
      all.push(...bodies(received))
    }
    return all
  }
  return { begin, send, isDuplicate, drain }
}

await t.test('one node', async (t) => {
  const cluster = await QueueCluster.start(1)
  const { nodes } = cluster
  const { simulation } = nodes
  const { begin, send, isDuplicate, drain } = helpers(cluster)

  for (const mode of ['NORMAL', 'FIFO', 'KAFKA_HA']) {
    await t.test(`${mode}: a duplicate gets the id of the first, also once that is consumed`, async (t) => {
      const { queue, group } = await cluster.createQueue({ queue_mode: mode })
      const [first] = await send(queue, [message('a', 1)])
      const received = await cluster.receive(group)
      t.match(received[0], { message_id: first.id, message: { body: 1, deduplication_id: 'a' } })
      t.match(first.id, /^[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/)
      await cluster.ack(group, received)
      t.strictSame(await send(queue, [message('a', 2)]), [{ ...first, duplicate: true }])
      await cluster.startNode(1)
      t.strictSame(await send(queue, [message('a', 3)]), [{ ...first, duplicate: true }])
      t.strictSame(await drain(group), [])
    })
  }

  await t.test('within one request and between concurrent ones, in order with messages that have no id', async (t) => {
    const { queue, group } = await cluster.createQueue(FIFO)
    const results = await send(queue, [message('a', 1), { body: 2 }, message('a', 3), message('b', 4), { body: 2 }])
    t.strictSame(results[2], { ...results[0], duplicate: true })
    const all = await cluster.complete(Promise.all([5, 5, 5].map((body) => begin(queue, [message('c', body)]))))
    t.strictSame(all.map(({ body }) => body.messages[0].duplicate).sort(), [true, true, undefined])
    t.strictSame(await drain(group), [1, 2, 4, 2, 5])
  })

  await t.test('the window counts from the first send', async (t) => {
    const { queue, group } = await cluster.createQueue({ ...FIFO, deduplication_window: 20 })
    await send(queue, [message('a', 1)])
    await simulation.run(15_000)
    t.ok(await isDuplicate(queue, message('a', 2)))
    await simulation.run(6000)
    t.notOk(await isDuplicate(queue, message('a', 3)))
    await cluster.startNode(1)
    t.ok(await isDuplicate(queue, message('a', 4)))
    t.strictSame(await drain(group), [1, 3])
  })

  await t.test('a longer window applies to the ids that still count, and brings back no others', async (t) => {
    const { queue } = await cluster.createQueue({ ...FIFO, deduplication_window: 5 })
    await send(queue, [message('expired')])
    await simulation.run(6000)
    await send(queue, [message('open')])
    await cluster.ok('PATCH', queue, { deduplication_window: 3600 })
    await simulation.run(6000)
    t.strictSame(
      [await isDuplicate(queue, message('expired')), await isDuplicate(queue, message('open'))],
      [false, true],
    )
  })

  await t.test('an id outlasts a retention that is shorter than the window', async (t) => {
    const { queue, group, topic } = await cluster.createQueue({
      ...FIFO,
      retention_seconds: 60,
      deduplication_window: 700,
    })
    const logStart = () => nodes.services(1).replicas.partition(topic, 0)!.log.logStartOffset
    await send(queue, [message('a')])
    await simulation.run(600_000)
    await cluster.startNode(1)
    t.ok(await isDuplicate(queue, message('a')))
    t.strictSame(await drain(group), [])
    await cluster.ok('PATCH', queue, { deduplication_window: 60 })
    await simulation.run(60_000)
    t.equal(logStart(), 1)
  })

  await t.test('delayed and immediate messages share their ids, before and after the release', async (t) => {
    const { queue, group } = await cluster.createQueue(FIFO)
    const [delayed] = await send(queue, [message('late', 'late', 20_000), message('now')])
    const repeat = () => send(queue, [message('late', 0), message('late', 0, 1), message('now', 0, 1)])
    const ids = (await repeat()).map(({ id }: { id: string }) => id)
    t.strictSame(ids.slice(0, 2), [delayed.id, delayed.id])
    await cluster.startNode(1)
    await repeat()
    t.strictSame(await drain(group), ['now'])
    await simulation.run(30_000)
    await cluster.startNode(1)
    t.equal((await repeat())[0].id, delayed.id)
    t.strictSame(await drain(group), ['late'])
  })

  await t.test('a delayed message whose commit has timed out is found by its retry', async (t) => {
    const { queue, group, topic } = await cluster.createQueue(FIFO)
    await send(queue, [message('first', 'first', 1)])
    const inlet = nodes.services(1).replicas.partition(inletName(topic), 0)!
    inlet.whenCommitted = () => delete inlet.whenCommitted
    await cluster.complete(begin(queue, [message('second', 'second', 1)]))
    t.notOk(Object.hasOwn(inlet, 'whenCommitted'), 'one commit was never reported')
    t.ok(await isDuplicate(queue, message('second', 'again', 1)))
    t.strictSame(await drain(group), ['first', 'second'])
  })

  await t.test('a resent dead letter is not a duplicate', async (t) => {
    const { queue, group } = await cluster.createQueue({ redrive_policy: 'enable', max_consume_count: 1 })
    await send(queue, [message('a')])
    await cluster.ack(group, await cluster.receive(group), ['fail'])
    await simulation.run(1000)
    t.equal((await cluster.ok('POST', `${group}/deadletters/resend`, {})).resent, 1)
    t.strictSame(await drain(group), ['a'])
  })

  await t.test("a queue's settings give a message its id and its delay", async (t) => {
    const { queue, group } = await cluster.createQueue({ ...FIFO, deduplicate_by_content: true, delay_time: 20_000 })
    await send(queue, [{ body: 1 }, { body: 1 }, { body: 2 }, message('own', 1)])
    t.strictSame(await drain(group), [1])
    await simulation.run(20_000)
    t.strictSame(await drain(group), [1, 2])
  })

  await t.test("neither another project nor a Kafka producer can take a sender's id", async (t) => {
    const { queue, group, topic } = await cluster.createQueue(FIFO)
    const stranger = await cluster.admin.addUser('stranger', 'user', 'other')
    const policies = [{ effect: 'Allow', users: ['project:other'], actions: ['DMS:*'] }]
    await cluster.ok('PUT', `${queue}/policies`, { policies })
    await send(queue, [message('a', 'stranger')], { as: stranger })
    const { metadata, producer, host } = nodes.services(1)
    const signer = { secret: '', topicId: metadata.image.topics.byName(topic)!.id }
    const fingerprint = fingerprintOf(signer, [cluster.admin.projectId, 'a', ''])
    const { text } = sign(signer, { fingerprint, sentAtMs: Math.floor(host.clock.now()) })
    const records = [text, 'x'.repeat(text.length), ''].map((signedId) => ({
      key: null,
      value: Buffer.from('0'),
      headers: [{ key: SIGNED_ID_HEADER, value: Buffer.from(signedId) }],
    }))
    t.equal((await cluster.complete(producer.send(topic, 0, records))).errorCode, ErrorCode.NONE)
    await cluster.startNode(1)
    await send(queue, [message('a', 'owner')])
    t.strictSame(await drain(group), ['stranger', 0, 0, 0, 'owner'])
  })

  await t.test('a purge forgets the ids, and a write that has failed leaves none', async (t) => {
    const { queue, group } = await cluster.createQueue(FIFO)
    await send(queue, [message('purged')])
    await cluster.ok('POST', `${queue}/purge`)
    t.notOk(await isDuplicate(queue, message('purged')))
    // A busy log would defer the write, and keep the record until the disk has room.
    await simulation.run(1000)
    const { disk } = nodes.node(1)
    disk.options.capacity = disk.usedSize
    const large = 'x'.repeat(100_000)
    for (const delayMs of [0, 1]) {
      t.equal((await cluster.complete(begin(queue, [message(`${delayMs}`, large, delayMs)]))).status, 507)
    }
    disk.options.capacity = undefined
    await simulation.run(30_000)
    await send(queue, [message('0'), message('1', '1', 1)])
    t.strictSame(await drain(group), ['purged', '0', '1'])
  })

  await t.test('an id has 1 to 128 characters', async (t) => {
    const { queue } = await cluster.createQueue({})
    for (const id of ['', 'x'.repeat(129)]) t.equal((await cluster.complete(begin(queue, [message(id)]))).status, 400)
  })
})

await t.test('a project gets a share of the ids, and duplicates succeed beyond it', async (t) => {
  const cluster = await QueueCluster.start(1, { 'milena.queues.max.deduplication.ids': '100' })
  const { begin, send, isDuplicate } = helpers(cluster)
  const ten = (name: string) => Array.from({ length: 10 }, (_, at) => message(`${name}${at}`))
  const { queue } = await cluster.createQueue({ ...FIFO, deduplication_window: 30 })
  for (const name of 'abcde') await send(queue, ten(name))
  const refused = await cluster.complete(begin(queue, [message('more')]))
  t.equal(refused.status, 429)
  t.match(refused.text, /has 50 de-duplication ids .* milena\.queues\.max\.deduplication\.ids=100/)
  t.ok(await isDuplicate(queue, message('a0')))
  t.has(cluster.nodes.services(1).deduplication.use, { usage: 1, refusalCount: 1 })
  const quiet = await cluster.createQueue(FIFO)
  t.match(await send(quiet.queue, ten('q')), { length: 10 }, 'a busy queue slows only its own senders')
  const as = await cluster.admin.addUser('neighbour', 'full', 'other')
  const other = await cluster.createQueue(FIFO, undefined, { as })
  t.notOk(await isDuplicate(other.queue, message('a0'), { as }))
  await cluster.nodes.simulation.run(32_000)
  t.notOk(await isDuplicate(queue, message('more')))
})

await t.test('a request takes one id, however many messages it has', async (t) => {
  const cluster = await QueueCluster.start(1, { 'milena.queues.max.deduplication.ids': '100' })
  const { queue } = await cluster.createQueue({})
  const messages = Array.from({ length: 500 }, (_, body) => ({ body }))
  const sendAll = async () => {
    const ids = []
    for (const request_id of 'abc') {
      const sent = await cluster.ok('POST', `${queue}/messages`, { request_id, messages, return_id: true })
      ids.push(...sent.messages.map(({ id }) => id))
    }
    return ids
  }
  const ids = await sendAll()
  t.equal(new Set(ids).size, 1500)
  await cluster.startNode(1)
  t.strictSame(await sendAll(), ids)
  t.equal((await cluster.ok('GET', `${queue}/jobs/${ids[777]}`)).message.body, 277)
  t.equal((await cluster.ok('GET', `${queue}/groups`)).groups[0].available_messages, 1500)
})

await t.test('a node that has stood still for the window stores nothing that has waited for it', async (t) => {
  const cluster = await QueueCluster.start(1)
  const { begin, send, drain } = helpers(cluster)
  const { queue, group } = await cluster.createQueue({ deduplication_window: 5 })
  await send(queue, [message('before')])
  cluster.nodes.node(1).pause()
  const waiting = begin(queue, [message('a', 'abandoned')])
  await cluster.nodes.simulation.run(6000)
  cluster.nodes.node(1).resume()
  t.match(await cluster.complete(waiting), { status: 503, text: /deduplication_window/ })
  await cluster.nodes.simulation.run(4000)
  await send(queue, [message('a', 'repeated')])
  t.strictSame((await drain(group)).sort(), ['before', 'repeated'])
})

await t.test('an id from a clock that was ahead still counts, and lets the later ones expire', async (t) => {
  const cluster = await QueueCluster.start(1, { 'milena.queues.max.deduplication.ids': '10' })
  const { send, isDuplicate } = helpers(cluster)
  const { queue } = await cluster.createQueue({ ...FIFO, deduplication_window: 5 })
  const node = cluster.nodes.node(1)
  node.clockSkewMs += 600_000
  await send(queue, [message('ahead')])
  node.clockSkewMs -= 600_000
  for (const round of 'abc') {
    t.match(await send(queue, [message(`${round}1`), message(`${round}2`), message(`${round}3`)]), { length: 3 })
    await cluster.nodes.simulation.run(12_000)
  }
  t.ok(await isDuplicate(queue, message('ahead')))
})

await t.test('three nodes', async (t) => {
  const cluster = await QueueCluster.start(3, { 'share.coordinator.state.topic.replication.factor': '3' })
  const { nodes } = cluster
  const { simulation } = nodes
  const { begin, send, isDuplicate, drain } = helpers(cluster)
  const leaderOf = (topic: string) => nodes.services(1).router.leaderOf(topic, 0)
  const others = (id: number) => [1, 2, 3].filter((other) => other !== id).map((other) => `node${other}`)

  await t.test('a first that is not committed confirms no duplicate, and does not count once it is lost', async (t) => {
    let created = await cluster.createQueue(FIFO)
    for (let left = 20; left > 0 && leaderOf(created.topic) === 1; left--) created = await cluster.createQueue(FIFO)
    const { queue, group, topic } = created
    const node = leaderOf(topic)
    await send(queue, [message('kept')], { node })
    for (const other of others(node)) simulation.network.partition(`node${node}`, other)
    const cutOff = await cluster.complete(begin(queue, [message('a', 'lost')], { node }))
    t.equal(cutOff.status, 503, 'the retries of the node itself have found the id')
    await simulation.run(15_000)
    t.not(leaderOf(topic), node)
    t.strictSame([await isDuplicate(queue, message('kept')), await isDuplicate(queue, message('a'))], [true, false])
    for (const other of others(node)) simulation.network.heal(`node${node}`, other)
    await simulation.run(15_000)
    t.ok(await isDuplicate(queue, message('a', 'again'), { node }))
    t.strictSame(await drain(group), ['kept', 'a'])
  })

  await t.test(`each id is stored once through crashes and partitions (seed ${seed})`, async (t) => {
    const { queue, group } = await cluster.createQueue({ deduplication_window: 3600 })
    const { random } = simulation.node('client').host
    const below = (end: number) => random.fill(new Uint8Array(1))[0]! % end
    const answers = new Map<string, Set<string>>()
    const sendSome = async (round: number, node: number) => {
      const messages = [0, 1, 2].map(() => `${round - below(2)}.${below(6)}`)
      const delayed = messages.map((id) => message(id, id, [0, 1, 9000][below(3)]))
      const { status, body } = await begin(queue, delayed, { node })
      if (status !== 201) return
      for (const [at, { state, id }] of body.messages.entries()) {
        if (state === 0) answers.set(messages[at]!, (answers.get(messages[at]!) ?? new Set()).add(id))
      }
    }
    for (let round = 1; round <= 4; round++) {
      const victim = 2 + (round % 2)
      const sends = [1, 5 - victim, 1, 5 - victim].map((node) => sendSome(round, node))
      await simulation.run(below(12))
      if (below(2) === 0) nodes.node(victim).crash()
      else for (const other of others(victim)) simulation.network.partition(`node${victim}`, other)
      sends.push(sendSome(round, 1))
      await simulation.run(12_000)
      sends.push(sendSome(round, 5 - victim))
      for (const other of others(victim)) simulation.network.heal(`node${victim}`, other)
      await cluster.startNode(victim)
      await cluster.complete(Promise.all(sends))
      await simulation.run(10_000)
    }
    const stored = await drain(group)
    t.ok(answers.size > 4)
    t.strictSame(stored.toSorted(), [...new Set(stored)].sort(), 'no id is stored twice')
    t.strictSame(new Set(answers.keys()).difference(new Set(stored)), new Set(), 'every confirmed id is stored')
    t.strictSame(new Set([...answers.values()].map(({ size }) => size)), new Set([1]), 'with one message id')
  })
})

await t.test('a send with an id waits while the key of an encrypted queue is loaded', async (t) => {
  const cluster = await QueueCluster.start(1, {
    'milena.encryption.key': masterKey(1),
    'milena.encryption.enable': 'true',
  })
  const { isDuplicate, drain } = helpers(cluster)
  const { queue, group } = await cluster.createQueue({})
  t.equal(await isDuplicate(queue, message('now')), false)
  t.equal(await isDuplicate(queue, message('later', 'later', 1000)), false)
  t.strictSame(await drain(group), ['now', 'later'])
})
