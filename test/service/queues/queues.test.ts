import t from 'tap'
import { BROKER } from '../../../broker/api/local-client/local-client.ts'
import { ANY_REVISION, remove } from '../../../broker/coordinator/catalog/entries.ts'
import { RESOURCE } from '../../../broker/metadata/image.ts'
import { Access } from '../../../broker/security/acl/access.ts'
import { startReassignments } from '../../../client/admin/reassignments.ts'
import { BROKER_PRINCIPAL } from '../../../protocol/acl.ts'
import { brokerIdOf } from '../../../protocol/broker-ids.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { CATALOG_TOPIC } from '../../../protocol/internal-topics.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { readRecords } from '../../../protocol/records/record.ts'
import { ACCEPT } from '../../../protocol/share-record-state.ts'
import { QUEUES } from '../../../service/queues/definition.ts'
import { batch, ShareMember } from '../../broker/delivery/share/harness.ts'
import { bodies, failure, QueueCluster, type Received } from './queue-cluster.ts'

const REDRIVE = { redrive_policy: 'enable', max_consume_count: 1 }
const FIFO = { queue_mode: 'FIFO' }

await t.test('one node', async (t) => {
  const cluster = await QueueCluster.start(1)
  const { simulation } = cluster.nodes
  const services = () => cluster.nodes.services(1)

  await t.test('a message is locked, comes again after a failure or a timeout, and ends for one group', async (t) => {
    const { queue, group, groups } = await cluster.createQueue({}, [{ name: 'a' }, { name: 'b' }])
    await cluster.send(queue, [1, 2, 3, 4])
    const first = await cluster.receive(group, 'ack_wait=15')
    t.strictSame(bodies(first), [1, 2, 3, 4])
    t.strictSame(await cluster.receive(group), [])
    t.strictSame((await cluster.ack(group, first.slice(0, 3), ['success', 'fail'])).body, { success: 1, fail: 2 })
    const second = await cluster.receive(group)
    t.strictSame(bodies(second), [2, 3])
    await cluster.ack(group, second)
    t.strictSame(await cluster.counters(queue), [
      { produced: 4, consumed: 3, available: 1, dead: 0, availableDead: 0 },
      { produced: 4, consumed: 0, available: 4, dead: 0, availableDead: 0 },
    ])
    t.strictSame(bodies(await cluster.receive(group, 'time_wait=20')), [4])
    t.strictSame(bodies(await cluster.receive(groups[1]!)), [1, 2, 3, 4])
  })

  await t.test('bad handles get their errors and change nothing', async (t) => {
    const { queue, group, groups } = await cluster.createQueue({}, [{ name: 'a' }, { name: 'b' }])
    await cluster.send(queue, [1, 2, 3])
    const [one, two, three] = (await cluster.receive(group, 'ack_wait=15')) as [Received, Received, Received]
    const changed = Buffer.from(
      Buffer.from(one.handler, 'base64url').toString('latin1').replace(',0,"', ',1,"'),
      'latin1',
    )
    for (const handler of ['', 'x', `${one.handler}!`, changed.toString('base64url')]) {
      t.strictSame(failure(await cluster.ack(group, [{ handler }, one])), [400, 10542209])
    }
    t.strictSame(failure(await cluster.ack(groups[1]!, [one])), [400, 10540004])
    t.strictSame(failure(await cluster.ack(group, [one], ['done'])), [400, 10540003])
    t.strictSame((await cluster.ack(group, [one, { handler: 'x' }])).body, { success: 1, fail: 1 })
    t.strictSame(failure(await cluster.ack(group, [one, two])), [400, 10542209])
    t.strictSame((await cluster.ack(group, [two])).body, { success: 1, fail: 0 })
    await simulation.run(16_000)
    t.strictSame(bodies(await cluster.receive(group)), [3])
    t.strictSame(failure(await cluster.ack(group, [three])), [400, 10542209])
  })

  await t.test('bodies come back as sent, and Kafka clients share the topic and the group', async (t) => {
    const { queue, group, groupId, topic } = await cluster.createQueue(FIFO)
    const body = String.raw`{ "n": 123456789012345678901234567890, "f": 1.10, "s": "\ud800 é😀\u0000" }`
    const attributes = '{"id":9007199254740993}'
    const text = `{"return_id":true,"messages":[{"attributes":${attributes},"tags":["x"],"body":${body}}]}`
    const sent = await cluster.ok('POST', `${queue}/messages`, text)
    const reply = await cluster.call('GET', `${group}/messages`)
    t.ok(reply.text.startsWith(`[{"message":{"body":${body},"attributes":${attributes},"tags":["x"]}`), reply.text)
    t.equal(reply.body[0].message_id, sent.messages[0].id)
    await cluster.ack(group, reply.body, ['fail'])

    const client = await cluster.nodes.connect(1)
    const member = new ShareMember(client, groupId, 'member')
    for (let beat = 0; member.assigned.length === 0 && beat < 10; beat++) {
      await cluster.complete(member.heartbeat([topic]))
      await simulation.run(1000)
    }
    const { records: fetched } = await cluster.complete(member.fetch())
    t.strictSame(
      fetched.map(({ value }) => value),
      [body],
    )
    t.equal(await cluster.complete(member.acknowledge(member.assigned[0]!.topicId, 0, [batch(0, 0, ACCEPT)])), 0)
    t.equal((await cluster.call('POST', `${group}/reset-message-offset`, { position: 'end' })).status, 409)

    const headers = [{ key: 'trace', value: Buffer.from('7') }]
    const produced = [Buffer.from('{"a":1}'), Buffer.from('1},{"x'), Buffer.from([0xff, 0]), null]
    const records = produced.map((value) => ({ key: null, value, headers }))
    await client.produce(topic, buildBatch({ timestamp: 0, records }))
    const common = { attributes: { trace: '7' }, tags: [] }
    t.strictSame(
      (await cluster.receive(group)).map(({ message }) => message),
      [{ body: { a: 1 } }, { body: '1},{"x' }, { body: '/wA=', body_encoding: 'base64' }, { body: null }].map(
        (one) => ({
          ...one,
          ...common,
        }),
      ),
    )

    await cluster.ok('DELETE', group)
    t.equal(
      services()
        .catalog.list(QUEUES)
        .flatMap(({ value }) => value.deletedGroups).length,
      1,
    )
    await cluster.complete(member.leave())
    await simulation.runUntil(() => services().metadata.image.configs.of(RESOURCE.group, groupId).size === 0)
  })

  await t.test('a bad request gets its code and stores nothing', async (t) => {
    const { id, queue, group } = await cluster.createQueue({ name: 'taken', queue_mode: 'KAFKA_HT' })
    const sending = (message: object) => ({ messages: [{ body: 0 }, { body: 1, ...message }] })
    const tagging = (action: string, ...tags: object[]) =>
      ['POST', `/queue/${id}/tags/action`, { action, tags }] as const
    const cases: (readonly [number, string, string, unknown?])[] = [
      [10240017, 'POST', '/queues', { name: 'taken' }],
      [10240007, 'POST', '/queues', { name: 'a b' }],
      [10240011, 'POST', '/queues', { name: 'a'.repeat(65) }],
      [10240011, 'POST', '/queues', {}],
      [10240010, 'POST', '/queues', { name: 'a', description: '<' }],
      [10240013, 'POST', '/queues', { name: 'a', description: 'a'.repeat(161) }],
      [10540001, 'POST', '/queues', { name: 'a', queue_mode: 'AMQP' }],
      [10240022, 'POST', '/queues', { name: 'a', redrive_policy: 'enable' }],
      [10240027, 'POST', '/queues', { name: 'a', queue_mode: 'KAFKA_HA', retention_hours: 73 }],
      [10240028, 'POST', '/queues', { name: 'a', retention_hours: 1 }],
      [10240015, 'GET', '/queues/x'],
      [10240401, 'GET', '/queues/00000000-0000-0000-0000-000000000000'],
      [10240016, 'DELETE', `${queue}/groups/x`],
      [10240405, 'DELETE', `${queue}/groups/g-${id}`],
      [10240012, 'POST', `${queue}/groups`, { groups: [{ name: '' }] }],
      [10240018, 'POST', `${queue}/groups`, { groups: [{ name: 'b' }, { name: 'a' }] }],
      [10240019, 'POST', `${queue}/groups`, { groups: [{ name: 'b' }, { name: 'c' }, { name: 'd' }] }],
      [10240004, 'POST', `${queue}/messages`, sending({ tags: ['a,b'] })],
      [10540010, 'POST', `${queue}/messages`, sending({ delayTime: 5 })],
      [10540010, 'POST', `${queue}/messages`, sending({ delay_time: -1 })],
      [10540010, 'POST', `${queue}/messages`, sending({ body: undefined })],
      [10540011, 'POST', `${queue}/messages`, sending({ body: 'x'.repeat(524_286) })],
      [10540001, 'POST', `${queue}/messages`, '{"messages":[{"body":1,"attributes":{"a":1,"a":2}}]}'],
      [10240014, 'GET', `${group}/messages?max_msgs=501`],
      [10240021, 'GET', `${group}/messages?time_wait=61`],
      [10542206, 'GET', `${group}/messages?ack_wait=14`],
      [10550035, 'GET', `${group}/messages?tag=a&tag_type=xor`],
      [10540001, 'GET', `${group}/deadletters`],
      [10540001, 'POST', `${group}/reset-message-offset`, { position: 'end', timestamp: 1 }],
      [10240040, ...tagging('set', { key: 'k', value: 'v' })],
      [10240035, ...tagging('create', { value: 'v' })],
      [10240038, ...tagging('create', { key: 'k' })],
      [10240044, ...tagging('create', ...Array.from('abcdefghijk', (key) => ({ key, value: '' })))],
      [10240426, ...tagging('delete', { key: 'k' })],
    ]
    for (const [code, method, path, body] of cases) {
      const reply = await cluster.call(method, path, body)
      t.strictSame(failure(reply), [String(code).startsWith('102404') ? 404 : 400, code], reply.text)
    }
    t.strictSame(await cluster.counters(queue), [{ produced: 0, consumed: 0, available: 0, dead: 0, availableDead: 0 }])
    await cluster.ok(...tagging('create', { key: 'k', value: 'v' }, { key: 'l', value: 'w' }))
    await cluster.ok(...tagging('delete', { key: 'l' }))
    t.strictSame(await cluster.ok('GET', `/queue/${id}/tags`), { tags: [{ key: 'k', value: 'v' }] })
    t.strictSame(await cluster.ok('GET', '/queue/tags'), { tags: [{ key: 'k', values: ['v'] }] })
  })

  await t.test('a delayed message is counted, and enters the queue when it is due', async (t) => {
    const { queue, group } = await cluster.createQueue(FIFO)
    await cluster.ok('POST', `${queue}/messages`, {
      messages: [{ body: 'later', delayTime: 20_000.9 }, { body: 'now' }],
    })
    await cluster.ack(group, await cluster.receive(group))
    t.strictSame(await cluster.receive(group, 'time_wait=19'), [])
    const { produced_messages: produced, delayed_messages: delayed } = await cluster.ok('GET', queue)
    t.strictSame([produced, delayed], [1, 1])
    t.strictSame(
      (await cluster.receive(group)).map(({ message }) => message),
      [{ body: 'later', attributes: {}, tags: [] }],
    )
  })

  await t.test('labels are fixed by the first use, and every subscriber of a broadcast gets all', async (t) => {
    const { queue, group, groups } = await cluster.createQueue({}, [{ name: 'a' }, { name: 'b', mode: 'broadcast' }])
    const messages = [['x'], ['x', 'y'], []].map((tags, body) => ({ body, tags }))
    await cluster.ok('POST', `${queue}/messages`, { messages })
    t.strictSame(failure(await cluster.call('GET', `${group}/messages?tag=x&keep_tags=true`)), [400, 10542204])
    t.strictSame(bodies(await cluster.receive(group, 'tag=y&tag=x&tag_type=and')), [1])
    t.strictSame(await cluster.receive(group, 'tag=x&tag=y&tag_type=and'), [])
    t.strictSame(failure(await cluster.call('GET', `${group}/messages`)), [400, 10542204])
    t.strictSame(failure(await cluster.call('GET', `${groups[1]}/messages`)), [400, 10540014])
    for (const name of ['one', 'two']) {
      const received = await cluster.receive(groups[1]!, `client_id=${name}`)
      t.strictSame([bodies(received), (await cluster.ack(groups[1]!, received)).body.success], [[0, 1, 2], 3])
    }
  })

  for (const queue_mode of ['NORMAL', 'KAFKA_HA']) {
    await t.test(`${queue_mode}: no receive gives labels to a group that was created without`, async (t) => {
      const { id } = await cluster.ok('POST', '/queues', { name: queue_mode, queue_mode, groups: [{ name: 'a' }] })
      const queue = `/queues/${id}`
      await cluster.ok('POST', `${queue}/groups`, { groups: [{ name: 'b', tags: [] }] })
      await cluster.ok('POST', `${queue}/messages`, { messages: [{ body: 0 }, { body: 1, tags: ['x'] }] })
      for (const name of ['a', 'b']) {
        const refused = await cluster.call('GET', `${queue}/groups/${name}/messages?tag=x`)
        t.match(refused, { status: 400, text: /create a group/ })
        t.strictSame(bodies(await cluster.receive(`${queue}/groups/${name}`)), [0, 1])
      }
    })
  }

  await t.test('a reset delivers again, and voids the handles', async (t) => {
    const { queue, group } = await cluster.createQueue(FIFO)
    await cluster.send(queue, [0, 1])
    await simulation.run(1000)
    const timestamp = Math.floor(services().host.clock.now())
    await cluster.send(queue, [2])
    const before = await cluster.receive(group)
    const after = async (target: object) => {
      await cluster.ok('POST', `${group}/reset-message-offset`, target)
      return bodies(await cluster.receive(group))
    }
    t.strictSame(await after({ timestamp }), [2])
    t.strictSame(failure(await cluster.ack(group, before)), [400, 10542209])
    t.strictSame(await after({ position: 'end' }), [])
    t.strictSame(await after({ partition: 0, message_offset: 1 }), [1, 2])
    t.strictSame(await after({ position: 'begin' }), [0, 1, 2])
  })

  await t.test('dead letters keep their order and content, and are resent to their group alone', async (t) => {
    const { queue, group, groups } = await cluster.createQueue({ name: 'redriven', ...FIFO, ...REDRIVE }, [
      { name: 'a' },
      { name: 'b' },
    ])
    const large = 'x'.repeat(524_286)
    await cluster.send(queue, [0, 1, 2])
    await cluster.send(queue, [large])
    for (let count = 0; count < 4; count++) {
      await cluster.ack(group, await cluster.receive(group), ['fail'])
      await cluster.ack(groups[1]!, await cluster.receive(groups[1]!))
    }
    const letters = await cluster.ok('GET', `${group}/deadletters`)
    t.strictSame(bodies(letters), [0, 1, 2])
    t.strictSame(letters[1].origin, { cause: 'failed', delivery_count: 1, partition: 0, message_offset: 1 })
    t.strictSame(failure(await cluster.ack(group, letters)), [400, 10540004])
    await cluster.ack(`${group}/deadletters`, letters, ['success', 'fail'])
    t.strictSame((await cluster.counters(queue))[0], {
      produced: 4,
      consumed: 0,
      available: 0,
      dead: 4,
      availableDead: 3,
    })
    const chosen = { messages: [0, 2, 99].map((offset) => ({ partition: 0, message_offset: offset })) }
    t.strictSame(await cluster.ok('POST', `${group}/deadletters/resend`, chosen), { resent: 1, complete: true })
    const startMs = services().host.clock.now()
    t.strictSame(await cluster.ok('POST', `${group}/deadletters/resend`, { rate: 1 }), { resent: 2, complete: true })
    t.ok(services().host.clock.now() - startMs >= 1000, 'on the simulated clock')
    for (const expected of [[2, 1], [large]]) {
      const received = await cluster.receive(group)
      t.ok(JSON.stringify(bodies(received)) === JSON.stringify(expected), 'compared without printing the large body')
      await cluster.ack(group, received)
    }
    t.strictSame(await cluster.receive(groups[1]!), [])
    t.strictSame((await cluster.counters(queue))[0], {
      produced: 7,
      consumed: 3,
      available: 0,
      dead: 4,
      availableDead: 0,
    })
    const series = (await cluster.metrics()).filter((line) => /queue="redriven"(,group="a")?}/.test(line))
    t.strictSame(
      series.map((line) => line.replace(/{.*}/, '')),
      [
        'milena_queue_produced_messages_total 7',
        'milena_queue_delayed_messages 0',
        'milena_queue_consumed_messages 3',
        'milena_queue_available_messages 0',
        'milena_queue_expired_messages_total 0',
        'milena_queue_expired_dead_letters_total 0',
        'milena_queue_dead_letters_total 4',
        'milena_queue_available_dead_letters 0',
        'milena_queue_cancelled_messages_total 0',
        'milena_queue_paused 0',
        'milena_queue_limited 0',
        'milena_queue_oldest_waiting_seconds 0',
      ],
    )
  })

  await t.test('a group of a Kafka queue can be a consumer group, which REST counts and resets', async (t) => {
    const { queue, group, groupId, topic } = await cluster.createQueue({ queue_mode: 'KAFKA_HA', retention_hours: 2 })
    const client = await cluster.nodes.connect(1)
    await cluster.send(queue, [0, 1])
    const partitions = [0, 1, 2].map((partitionIndex) => ({
      partitionIndex,
      committedOffset: 2n,
      committedMetadata: null,
    }))
    const commit = { groupId, generationIdOrMemberEpoch: -1, memberId: '', topics: [{ name: topic, partitions }] }
    await client.request('OffsetCommit', 8, commit)
    t.strictSame(await cluster.counters(queue), [{ produced: 2, consumed: 2, available: 0, dead: 0, availableDead: 0 }])
    t.strictSame(failure(await cluster.call('GET', `${group}/messages`)), [400, 10542204])
    await cluster.ok('POST', `${group}/reset-message-offset`, { position: 'begin' })
    t.strictSame(await cluster.counters(queue), [{ produced: 2, consumed: 0, available: 2, dead: 0, availableDead: 0 }])
    t.equal(services().config.logConfigFor(topic).retentionMs, 7_200_000)
  })

  await t.test('without an authorizer, other projects see a queue only by its policies', async (t) => {
    const { queue, group } = await cluster.createQueue({})
    const as = await cluster.admin.addUser('stranger', 'full', 'other')
    const statuses = async () => [
      (await cluster.call('POST', `${queue}/messages`, { messages: [{ body: 1 }] }, { as })).status,
      (await cluster.call('GET', `${group}/messages`, undefined, { as })).status,
      (await cluster.call('GET', `${queue}/policies`, undefined, { as })).status,
      (await cluster.call('DELETE', queue, undefined, { as })).status,
    ]
    t.strictSame(await statuses(), [404, 404, 404, 404])
    const policies = [
      { effect: 'Allow', users: ['project:other'], actions: ['DMS:*'] },
      { effect: 'Deny', users: ['stranger'], actions: ['DMS:ConsumeMessages'] },
    ]
    await cluster.ok('PUT', `${queue}/policies`, { policies })
    t.strictSame(await cluster.ok('GET', `${queue}/policies`), { policies })
    t.strictSame(await statuses(), [201, 403, 403, 403])
    t.strictSame(await cluster.ok('GET', '/queues', undefined, { as }), { total: 0, queues: [] })
  })

  await t.test('a power loss during a create or a delete leaves the whole queue or nothing', async (t) => {
    const topics = () => [...services().metadata.image.topics.values()].map(({ name }) => name).sort()
    const before = topics()
    const entry = () =>
      services()
        .catalog.list(QUEUES)
        .find(({ value }) => value.name === 'interrupted')?.value
    const crashWhen = async (condition: () => boolean) => {
      await simulation.runUntil(condition)
      cluster.nodes.node(1).crash()
      await cluster.startNode(1)
    }
    void cluster.begin('POST', '/queues', { name: 'interrupted', ...REDRIVE })
    await crashWhen(() => entry() !== undefined)
    await simulation.runUntil(() => entry() !== undefined)
    const queue = `/queues/${entry()!.id}`
    void cluster.begin('POST', `${queue}/groups`, { groups: [{ name: 'a' }] })
    await crashWhen(() => topics().length === before.length + 3)
    await cluster.send(queue, ['kept'])
    const groupId = entry()!.groups[0]!.id
    t.strictSame(bodies(await cluster.receive(`${queue}/groups/${groupId}`)), ['kept'])
    void cluster.begin('DELETE', queue)
    await crashWhen(() => topics().length < before.length + 3)
    await simulation.runUntil(() => services().catalog.isLoaded && entry() === undefined)
    t.strictSame(topics(), before)
    t.equal(services().metadata.image.configs.of(RESOURCE.group, groupId).size, 0)
  })

  await t.test('a power loss during a resend loses no dead letter', async (t) => {
    const { queue, group, topic } = await cluster.createQueue({ ...FIFO, ...REDRIVE })
    await cluster.send(queue, [0, 1, 2])
    for (let count = 0; count < 3; count++) await cluster.ack(group, await cluster.receive(group), ['fail'])
    await simulation.run(1000)
    void cluster.begin('POST', `${group}/deadletters/resend`, { rate: 1 })
    await simulation.runUntil(() => services().replicas.partition(topic, 0)!.log.logEndOffset === 5)
    cluster.nodes.node(1).crash()
    await cluster.startNode(1)
    await cluster.ok('POST', `${group}/deadletters/resend`, {})
    t.strictSame([...new Set(bodies(await cluster.receive(group)))], [0, 1, 2])
  })

  await t.test('a group whose coordinator moves while it is started is not started again later', async (t) => {
    const { sessionless, groups } = services()
    const onStateReplaced = sessionless.onStateReplaced.bind(sessionless)
    const run = groups.run.bind(groups)
    // The state is initialized, and the step that records this in the group fails.
    sessionless.onStateReplaced = (of, partitions) => {
      sessionless.onStateReplaced = onStateReplaced
      groups.run = async (_groupId, _event, onError) => {
        groups.run = run
        return onError(ErrorCode.NOT_COORDINATOR)
      }
      return onStateReplaced(of, partitions)
    }
    const { queue, group } = await cluster.createQueue(FIFO, [{ name: 'a', tags: ['x'] }])
    await cluster.ok('POST', `${queue}/messages`, { messages: [{ body: 1, tags: ['x'] }] })
    t.equal((await cluster.ack(group, await cluster.receive(group, 'tag=x'))).body.success, 1)
    await cluster.ok('POST', `${queue}/groups`, { groups: [{ name: 'b' }] })
    t.strictSame(bodies(await cluster.receive(group, 'tag=x')), [])
  })

  await t.test('a topic stays when its definition is lost rather than deleted', async (t) => {
    const { id, queue, topic } = await cluster.createQueue(REDRIVE)
    const { catalog, sessionless, metadata } = services()
    const onStateReplaced = sessionless.onStateReplaced.bind(sessionless)
    sessionless.onStateReplaced = async (of, partitions) => {
      sessionless.onStateReplaced = onStateReplaced
      await catalog.write([remove(QUEUES, id, ANY_REVISION)])
      await onStateReplaced(of, partitions)
    }
    await cluster.call('POST', `${queue}/groups`, { groups: [{ name: 'b' }] })
    await simulation.run(1000)
    t.strictSame([catalog.get(QUEUES, id), metadata.image.topics.byName(topic)?.name], [undefined, topic])
  })

  await t.test('a waiting poll gets nothing once its user is disabled', async (t) => {
    const { queue, group } = await cluster.createQueue(REDRIVE)
    const as = await cluster.admin.addUser('leaver', 'user')
    const polls = ['messages', 'deadletters'].map((path) =>
      cluster.begin('GET', `${group}/${path}?time_wait=60`, undefined, { as }),
    )
    await simulation.run(1000)
    await cluster.admin.expect(200, 'PATCH', `/v3/users/${as.userId}`, { user: { enabled: false } })
    await cluster.send(queue, ['private'])
    t.strictSame(failure(await cluster.complete(polls[0]!)), [401, 10240101])
    const received = await cluster.receive(group)
    t.strictSame(bodies(received), ['private'], 'the refused delivery is no attempt')
    await cluster.ack(group, received, ['fail'])
    t.strictSame(failure(await cluster.complete(polls[1]!)), [401, 10240101])
  })

  await t.test('a full disk is reported at once', async (t) => {
    const { queue } = await cluster.createQueue(FIFO)
    const { disk } = cluster.nodes.node(1)
    disk.options.capacity = disk.usedSize
    const startMs = services().host.clock.now()
    const reply = await cluster.call('POST', `${queue}/messages`, { messages: [{ body: 'x'.repeat(100_000) }] })
    t.strictSame(failure(reply), [507, 10250004], reply.text)
    t.ok(services().host.clock.now() - startMs < 1000, 'on the simulated clock')
  })
})

await t.test('three nodes with an authorizer', async (t) => {
  const cluster = await QueueCluster.start(3, {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': 'true',
    'super.users': 'User:ANONYMOUS',
    'milena.queues.max.per.project': '3',
    'share.coordinator.state.topic.replication.factor': '3',
    'share.coordinator.state.topic.min.isr': '2',
    'offsets.topic.replication.factor': '3',
  })
  const { nodes } = cluster

  await t.test('roles and policies become ACLs, and an ACL that denies applies to REST', async (t) => {
    const { queue, group, groupId, topic } = await cluster.createQueue(REDRIVE, undefined, { node: 2 })
    await cluster.admin.addUser('viewer', 'read-only', 'default')
    const as = await cluster.admin.addUser('stranger', 'user', 'other')
    await cluster.admin.link('admin', 'viewer', 'stranger')
    const rights = async (name: string) => {
      await nodes.simulation.run(500)
      const caller = { principal: `User:${name}`, clientHost: '127.0.0.1', clientPort: 0, listener: '', clientId: null }
      const access = new Access(nodes.services(3), caller, 'test')
      return [
        access.allows('describe', 'topic', topic),
        access.allows('write', 'topic', `${topic}.delayed`),
        access.allows('read', 'group', groupId),
        access.allows('read', 'topic', `dlq.${groupId}`),
      ]
    }
    t.strictSame(await rights('admin'), [true, true, true, true])
    t.strictSame(await rights('viewer'), [true, false, false, false])
    t.strictSame(await rights('stranger'), [false, false, false, false])
    t.equal((await cluster.call('GET', queue, undefined, { as })).status, 404)
    const actions = ['DMS:ConsumeMessages', 'DMS:AckMessages']
    await cluster.ok('PUT', `${queue}/policies`, { policies: [{ users: ['stranger'], actions }] })
    t.strictSame(await rights('stranger'), [true, false, true, false])

    const waiting = cluster.begin('GET', `${group}/messages?time_wait=60`, undefined, { as, node: 3 })
    await nodes.simulation.run(500)
    await cluster.ok('PUT', `${queue}/policies`, { policies: [] })
    t.strictSame(await rights('stranger'), [false, false, false, false])
    await cluster.send(queue, ['private'])
    t.equal((await cluster.complete(waiting)).status, 404, 'a poll that was waiting gets nothing')
    t.strictSame(bodies(await cluster.receive(group)), ['private'])

    const denial = { resourceType: 2, resourceName: topic, resourcePatternType: 3, host: '*', operation: 4 }
    const creations = [{ ...denial, principal: 'User:admin', permissionType: 2 }]
    await (await nodes.connect(1)).request('CreateAcls', 3, { creations })
    t.strictSame(failure(await cluster.call('POST', `${queue}/messages`, { messages: [{ body: 1 }] })), [403, 10240309])
    await cluster.ok('DELETE', queue)
    const isOwned = () => [...nodes.services(1).metadata.image.acls.patterns()].some((one) => one.has(BROKER_PRINCIPAL))
    await nodes.simulation.runUntil(() => !isOwned())
  })

  await t.test('names and quotas hold for requests that race at different nodes', async (t) => {
    const race = async (path: string, requests: readonly object[]) => {
      const calls = requests.map((body, at) => cluster.begin('POST', path, body, { node: 1 + (at % 3) }))
      return (await cluster.complete(Promise.all(calls))).map(({ status, body }) => body.code ?? status).sort()
    }
    const named = (names: string) => Array.from(names, (name) => ({ name }))
    t.strictSame(await race('/queues', named('aaa')), [10240017, 10240017, 201])
    t.strictSame(await race('/queues', named('bcde')), [10240020, 10240020, 201, 201])
    const { queues } = await cluster.ok('GET', '/queues')
    const groups = named('abcd').map((group) => ({ groups: [group] }))
    t.strictSame(await race(`/queues/${queues[0].id}/groups`, groups), [10240019, 201, 201, 201])
    t.equal((await cluster.ok('GET', '/quotas/dms')).quotas.resources[0].used, 3)
    for (const { id } of queues) await cluster.ok('DELETE', `/queues/${id}`)
  })

  await t.test("the local client runs a request at another node with its caller's rights", async (t) => {
    const { queue, topic } = await cluster.createQueue(FIFO)
    await cluster.send(queue, [7])
    const { metadata, router } = nodes.services(1)
    const client = nodes.localClient(router.leaderOf(topic, 0) === 1 ? 2 : 1)
    const partitions = [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 1024 }]
    const topics = [{ topicId: metadata.image.topics.byName(topic)!.id, partitions }]
    const fetchAs = async (principal: string) => {
      const request = { maxWaitMs: 0, minBytes: 1, isolationLevel: 0, sessionId: 0, topics, forgottenTopicsData: [] }
      const response = await cluster.complete(client.toLeader({ ...BROKER, principal }, topic, 0, 'Fetch', request))
      const { errorCode, records } = response!.responses[0]!.partitions[0]!
      return [errorCode, readRecords(records ?? new Uint8Array()).map(({ value }) => Buffer.from(value!).toString())]
    }
    t.strictSame(await fetchAs('User:admin'), [ErrorCode.NONE, ['7']])
    t.strictSame(await fetchAs('User:stranger'), [ErrorCode.TOPIC_AUTHORIZATION_FAILED, []])
    await cluster.ok('DELETE', queue)
  })

  await t.test(
    "messages, handles and a creation survive the loss of the queue's and the catalog's leader",
    async (t) => {
      let created = await cluster.createQueue({ queue_mode: 'FIFO' })
      const leaderOf = () => nodes.services(1).router.leaderOf(created.topic, 0)
      // Node 1 is the controller, which has to stay.
      for (let tries = 0; leaderOf() === 1 && tries < 30; tries++) {
        await cluster.ok('DELETE', created.queue)
        created = await cluster.createQueue({ queue_mode: 'FIFO' })
      }
      const { queue, group, topic } = created
      const lost = leaderOf()
      const node = lost === 2 ? 3 : 2
      t.equal(nodes.services(1).metadata.image.topics.partition(topic, 0)!.replicas.length, 3)
      await cluster.send(queue, [0, 1, 2], { node })
      await cluster.ack(group, await cluster.receive(group, 'max_msgs=1', { node: lost }))
      const held = await cluster.receive(group, 'max_msgs=1&ack_wait=300', { node })
      const client = await nodes.connect(1)
      const topics = [{ name: CATALOG_TOPIC, partitions: [{ partitionIndex: 0, replicas: [lost, node, 1] }] }]
      await client.request('AlterPartitionReassignments', 0, { timeoutMs: 10_000, topics })
      const topicPartitions = [{ topic: CATALOG_TOPIC, partitions: [0] }]
      await client.request('ElectLeaders', 2, { electionType: 0, topicPartitions, timeoutMs: 10_000 })
      const { catalog } = nodes.services(lost)
      await nodes.simulation.runUntil(() => catalog.isLeader)
      const creating = cluster.begin('POST', '/queues', { name: 'interrupted' }, { node })
      await nodes.simulation.runUntil(() => catalog.list(QUEUES).some(({ value }) => value.name === 'interrupted'))
      nodes.node(lost).crash()
      await cluster.send(queue, [3], { node })
      t.strictSame((await cluster.ack(group, held)).body, { success: 1, fail: 0 })
      t.strictSame(bodies(await cluster.receive(group, '', { node })), [2, 3])
      t.strictSame(await cluster.counters(queue, { node }), [
        { produced: 4, consumed: 2, available: 2, dead: 0, availableDead: 0 },
      ])
      t.equal((await cluster.complete(creating)).status, 201)
      const later = await cluster.createQueue(REDRIVE, undefined, { node })
      await cluster.send(later.queue, ['with one node down'])
      t.strictSame(bodies(await cluster.receive(later.group)), ['with one node down'])
    },
  )
})

await t.test('a node without a service listener reconciles the queues when it leads the catalog', async (t) => {
  const cluster = await QueueCluster.start(1)
  await cluster.startNode(2)
  await cluster.createQueue({}, undefined, { node: 2 })
  await cluster.nodes.stop(1)
  await cluster.startNode(1, { 'milena.service.listeners': '' })
  const { catalog } = cluster.nodes.services(1)
  await cluster.nodes.simulation.runUntil(() => catalog.isLeader)
  // The reconciler is imported in real time.
  await import('../../../service/queues/reconcile/reconciler.ts')
  const { queue, group } = await cluster.createQueue({}, undefined, { node: 2 })
  await cluster.send(queue, [1], { node: 2 })
  t.strictSame(bodies(await cluster.receive(group, '', { node: 2 })), [1])
})

await t.test('a node reports the queues that its further cores lead', async (t) => {
  const cluster = await QueueCluster.start(1)
  const core = brokerIdOf(1, 1)
  await cluster.nodes.start(2, { 'node.id': String(core), 'milena.core.role': 'staying' })
  const { topic } = await cluster.createQueue({ ...FIFO, name: 'moved' })
  const move = { topic, partition: 0, from: [1], to: [core] }
  await cluster.complete(startReassignments(cluster.nodes.localClient(1).as(BROKER), [move]))
  await cluster.nodes.simulation.runUntil(() => cluster.nodes.services(1).router.leaderOf(topic, 0) === core, 60_000)
  await cluster.nodes.simulation.run(1000)
  t.match((await cluster.metrics()).join('\n'), /^milena_queue_produced_messages_total{.*queue="moved"} 0$/m)
})
