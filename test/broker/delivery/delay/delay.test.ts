// Delayed records, views and the broker's own producer, on simulated nodes.

import t from 'tap'
import { checkDerivedTopics } from '../../../../broker/api/handlers/authorization/derived-topics.ts'
import { loadForwarders } from '../../../../broker/delivery/delay/delay.ts'
import { RUN_ENTRIES } from '../../../../broker/delivery/delay/due-index.ts'
import { delayFamilies } from '../../../../broker/metrics/delay-families.ts'
import { Access } from '../../../../broker/security/acl/access.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { type BatchOptions, buildBatch } from '../../../../protocol/records/builder.ts'
import { MAX_DELAY_MS } from '../../../../protocol/records/queue-headers.ts'
import type { Client } from '../../../harness/broker.ts'
import { createReplicated, Nodes, setConfig, WITH_KEY } from '../../../harness/nodes.ts'

await loadForwarders()

const DELAYED = { 'milena.delay.enable': 'true' }
const INLET = 'jobs.delayed'

type Headers = readonly (readonly [string, string | number])[]

function record(value: string, ...headers: Headers) {
  const encoded = headers.map(([key, text]) => ({ key, value: Buffer.from(String(text)) }))
  return { key: null, value: Buffer.from(value), headers: encoded }
}

const after = (value: string, delayMs: string | number) => record(value, ['dms.delay.ms', delayMs])

async function start(configs: Record<string, string> = DELAYED, properties = {}) {
  const nodes = await Nodes.start(1, properties)
  const client = await nodes.connect(1)
  await client.createTopic('jobs', 1, configs)
  const now = () => nodes.node(1).host.clock.now()
  const send = (topic: string, records: ReturnType<typeof record>[], options: BatchOptions = {}, acks = -1) =>
    client.produce(topic, buildBatch({ timestamp: now(), records, ...options }), { acks })
  const count = (minutes = 0) => nodes.simulation.complete(nodes.services(1).delay.countWaiting('jobs', minutes))
  return { nodes, client, now, send, count, run: (ms: number) => nodes.simulation.run(ms) }
}

async function valuesOf(client: Client, topic: string): Promise<string[]> {
  const values: string[] = []
  for (;;) {
    const { read } = await client.fetch(topic, values.length, { maxWaitMs: 0 })
    if (read.length === 0) return values
    for (const { value } of read) values.push(Buffer.from(value!).toString())
  }
}

async function creationError(client: Client, name: string, configs: Record<string, string>): Promise<string> {
  return await createReplicated(client, name, [1], configs).then(
    () => '',
    (error: Error) => error.message,
  )
}

await t.test('records are released in the order of their due times, without the delay header', async (t) => {
  const { nodes, client, now, send, count, run } = await start()
  const sentAt = now()
  const absolute = record('b', ['x', 1], ['dms.deliver.at', sentAt + 2000], ['dms.tag', 'red'])
  await send(INLET, [after('c', 120_000), absolute, after('a', 1000)], { compression: 'gzip' }, 1)
  await run(900)
  t.strictSame(await valuesOf(client, 'jobs'), [])
  const { buckets, ...total } = await count(1)
  t.strictSame([total, buckets.map((one) => one.count)], [{ count: 3, isExact: true, isAnswered: true }, [2, 1]])
  await run(1200)
  const { read } = await client.fetch('jobs', 0)
  t.strictSame(await valuesOf(client, 'jobs'), ['a', 'b'])
  t.strictSame(
    read.map(({ headers }) => headers.map(({ key }) => key)),
    [[], ['x', 'dms.tag']],
  )
  t.ok(read[1]!.timestamp >= sentAt + 2000)
  const [waiting, , , released] = delayFamilies(nodes.services(1).delay, () => 0)
  t.strictSame([...waiting!.samples()], [{ labels: { topic: 'jobs', partition: 0 }, value: 1 }])
  t.strictSame([...released!.samples()], [{ labels: {}, value: 2 }])
  await run(120_000)
  t.strictSame(await valuesOf(client, 'jobs'), ['a', 'b', 'c'])
  t.equal(nodes.services(1).replicas.partition(INLET, 0)!.log.logStartOffset, 3, 'the inlet is trimmed')
})

await t.test('a bad delay is refused with its reason, and so is a full inlet until it has drained', async (t) => {
  const { client, now, send, run } = await start({ ...DELAYED, 'milena.delay.max.bytes': '1000' })
  const cases = [
    ['jobs', after('x', 1), /must be produced to jobs\.delayed/],
    [INLET, record('x'), /needs the header/],
    [INLET, after('x', -1), /decimal digits/],
    [INLET, after('x', ''), /decimal digits/],
    [INLET, after('x', MAX_DELAY_MS + 1), /366 days/],
    [INLET, record('x', ['dms.deliver.at', now() + 2 * MAX_DELAY_MS]), /366 days/],
    [INLET, record('x', ['dms.delay.ms', 1], ['dms.deliver.at', 1]), /only one/],
  ] as const
  for (const [topic, bad, errorMessage] of cases) {
    t.match(await send(topic, [bad]), { errorCode: ErrorCode.INVALID_RECORD, errorMessage })
  }
  t.equal((await send(INLET, [after('x'.repeat(1000), 500)])).errorCode, ErrorCode.NONE)
  t.match(await send(INLET, [after('y', 1)]), { errorCode: ErrorCode.POLICY_VIOLATION, errorMessage: /max\.bytes/ })
  await run(3000)
  t.equal((await send(INLET, [after('y', 1000)])).errorCode, ErrorCode.NONE)
  await setConfig(client, 'jobs', 'milena.delay.enable', 'false')
  t.match(await send(INLET, [after('z', 1)]), { errorMessage: /enable is false/ })
  await run(2000)
  t.equal((await valuesOf(client, 'jobs')).at(-1), 'y', 'what waits is released after delay is disabled')
})

await t.test('an inlet follows its topic, and clients can neither change nor forge one', async (t) => {
  const { nodes, client } = await start({})
  const topicOf = (name: string) => nodes.services(1).metadata.image.topics.byName(name)
  const deletion = async (name: string) =>
    (await client.request('DeleteTopics', 5, { topicNames: [name], timeoutMs: 10_000 })).responses[0]!.errorCode
  t.equal(nodes.services(1).delay.forwarders, null, 'nothing runs before the first inlet')
  t.equal(await setConfig(client, 'jobs', 'milena.delay.enable', 'true'), ErrorCode.NONE)
  await setConfig(client, 'jobs', 'milena.flush.on.acks.all', 'false')
  await setConfig(client, 'jobs', 'retention.ms', '1')
  t.match(nodes.services(1).config.logConfigFor(INLET), { flushOnAcksAll: false, retentionMs: -1 })
  const topics = [{ name: 'jobs', count: 3, assignments: null }]
  await client.request('CreatePartitions', 3, { topics, timeoutMs: 10_000, validateOnly: false })
  t.equal(topicOf(INLET)?.partitions.length, 3)
  t.equal(await setConfig(client, INLET, 'retention.ms', '1'), ErrorCode.INVALID_CONFIG)
  t.equal(await deletion(INLET), ErrorCode.INVALID_REQUEST)
  const trim = { topics: [{ name: INLET, partitions: [{ partitionIndex: 0, offset: -1n }] }], timeoutMs: 1000 }
  t.equal(
    (await client.request('DeleteRecords', 2, trim)).topics[0]!.partitions[0]!.errorCode,
    ErrorCode.POLICY_VIOLATION,
  )
  t.equal(await deletion('__milena_moves'), ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  await client.createTopic('mine.delayed')
  t.match(await creationError(client, 'mine', DELAYED), /exists and is not its inlet/)
  t.match(await creationError(client, 'x.delayed', { 'milena.delay.target.id': topicOf('jobs')!.id }), /controller/)
  t.equal(await setConfig(client, 'mine.delayed', 'milena.view.source', 'jobs'), ErrorCode.INVALID_CONFIG)
  for (const source of ['__milena_moves', INLET, 'absent']) {
    t.match(await creationError(client, 'view', { 'milena.view.source': source }), /^view: 40/)
  }
  t.equal(await deletion('jobs'), ErrorCode.NONE)
  t.equal(topicOf(INLET), undefined)
})

await t.test('only committed records are released, and only matching ones reach a view', async (t) => {
  const { nodes, client, send, run } = await start()
  const labels = { 'milena.view.labels': 'a,b', 'milena.view.labels.match': 'and' }
  await client.createTopic('both', 1, { 'milena.view.source': 'jobs', ...labels })
  await client.request('FindCoordinator', 3, { key: 'tx', keyType: 1 })
  await run(1000)
  const init = { transactionalId: 'tx', transactionTimeoutMs: 60_000, producerId: -1n, producerEpoch: -1 }
  const { producerId, producerEpoch } = await client.request('InitProducerId', 4, init)
  const producer = { transactionalId: 'tx', producerId, producerEpoch }
  for (const [baseSequence, committed] of [false, true].entries()) {
    await client.request('AddPartitionsToTxn', 3, {
      v3AndBelowTransactionalId: 'tx',
      v3AndBelowProducerId: producerId,
      v3AndBelowProducerEpoch: producerEpoch,
      v3AndBelowTopics: [{ name: INLET, partitions: [0] }],
    })
    const one = record(String(committed), ['dms.delay.ms', 0], ['dms.tag', 'a'], ['dms.tag', 'b'])
    const timestamp = nodes.node(1).host.clock.now()
    const records = buildBatch({ ...producer, baseSequence, timestamp, transactional: true, records: [one] })
    const topicData = [{ name: INLET, partitionData: [{ index: 0, records }] }]
    const { responses } = await client.request('Produce', 9, { ...producer, acks: -1, timeoutMs: 1000, topicData })
    t.equal(responses[0]!.partitionResponses[0]!.errorCode, ErrorCode.NONE)
    await run(500)
    t.strictSame(await valuesOf(client, 'jobs'), [])
    await client.request('EndTxn', 3, { ...producer, committed })
    await run(500)
  }
  await send('jobs', [record('a', ['dms.tag', 'a']), record('ba', ['dms.tag', 'b'], ['dms.tag', 'a'])])
  await run(500)
  t.strictSame(await valuesOf(client, 'jobs'), ['true', 'a', 'ba'])
  t.strictSame(await valuesOf(client, 'both'), ['true', 'ba'])
  t.match(await send('both', [record('x')]), { errorCode: ErrorCode.INVALID_RECORD, errorMessage: /is a view/ })
})

await t.test('runs on disk are reused after a restart, and a damaged one is built again', async (t) => {
  const { nodes, now, send, count, run } = await start()
  const total = 2 * RUN_ENTRIES + 100
  const delayOf = (index: number) => 60_000 + ((index * 7919) % 4) * 60_000
  const base = now()
  const all = Array.from({ length: total }, (_, index) => index)
  for (let from = 0; from < total; from += 10_000) {
    const part = all.slice(from, from + 10_000)
    await send(
      INLET,
      part.map((index) => record(String(index), ['dms.deliver.at', base + delayOf(index)])),
    )
  }
  await run(70_000)
  const runs = () =>
    nodes
      .node(1)
      .host.disk.list(`/data/${INLET}-0`)
      .filter(({ name }) => name.endsWith('.run'))
  t.equal(runs().length, 2)
  await nodes.stop(1)
  nodes.writeFile(1, `/data/${INLET}-0/due-${RUN_ENTRIES}.run`, 'damaged')
  await nodes.start(1, {})
  await run(5000)
  t.match(await count(), { count: (total * 3) / 4, isExact: true })
  t.equal(nodes.log(1).match(/built again/g)?.length, 1)
  await run(200_000)
  const expected = all.toSorted((a, b) => delayOf(a) - delayOf(b)).join()
  t.ok((await valuesOf(await nodes.connect(1), 'jobs')).join() === expected, 'each record once, in due order')
  t.strictSame(runs(), [])
})

await t.test('inlets without room keep little in memory, and release each record once and in order', async (t) => {
  const { nodes, client, now, send, run } = await start()
  const topics = ['jobs', 'b', 'c']
  for (const topic of topics.slice(1)) await client.createTopic(topic, 1, DELAYED)
  await run(1000)
  const limit = 100_000
  const pool = () => Object.assign(nodes.services(1).delay.forwarders!.memory, { limit })
  pool()
  const all = Array.from({ length: 6000 }, (_, index) => index)
  const base = now()
  const dueOf = (index: number) => base + 60_000 * (1 + ((index * 7919) % 2000))
  const passMinutes = async (minutes: number) => {
    nodes.node(1).clockSkewMs += minutes * 60_000
    await run(5000)
  }
  const records = all.map((index) => record(String(index), ['dms.deliver.at', dueOf(index)]))
  for (const topic of topics) await send(`${topic}.delayed`, records)
  await run(2000)
  t.ok(pool().used < 1.5 * limit, `${pool().used} bytes, where each inlet would take 300 KB`)
  const runs = nodes.node(1).host.disk.list(`/data/${INLET}-0`)
  t.equal(runs.filter(({ name }) => name.endsWith('.run')).length, 1)
  await passMinutes(500)
  const { count, buckets } = await nodes.simulation.complete(nodes.services(1).delay.countWaiting('c', 1))
  t.strictSame([count, buckets.reduce((sum, one) => sum + one.count, 0)], [4500, 4500])
  t.ok(buckets.every((one) => one.count > 0))
  await nodes.start(1, {})
  pool()
  await passMinutes(2000)
  const expected = all.toSorted((a, b) => dueOf(a) - dueOf(b)).join()
  const again = await nodes.connect(1)
  for (const topic of topics) t.ok((await valuesOf(again, topic)).join() === expected, topic)
  t.ok(pool().used < 2000, 'the memory is given back')
  await again.request('DeleteTopics', 5, { topicNames: topics, timeoutMs: 1000 })
  await run(1000)
  t.equal(pool().used, 0)
})

await t.test('a clock that was ahead and has come back releases nothing early', async (t) => {
  const { nodes, client, send, run } = await start()
  await send(INLET, [after('first', 600_000), after('last', MAX_DELAY_MS)])
  nodes.node(1).clockSkewMs = 3_600_000
  await run(2000)
  nodes.node(1).clockSkewMs = 0
  await send(INLET, [after('second', 5000)])
  await run(4000)
  t.strictSame(await valuesOf(client, 'jobs'), ['first'])
  await run(2000)
  t.strictSame(await valuesOf(client, 'jobs'), ['first', 'second'])
})

await t.test('the inlet and the views of an encrypted topic are encrypted', async (t) => {
  const { nodes, client, send, run } = await start({ 'milena.encryption.enable': 'true' }, WITH_KEY)
  await send('jobs', [record('secret-1')])
  await setConfig(client, 'jobs', 'milena.encryption.enable', null)
  await setConfig(client, 'jobs', 'milena.delay.enable', 'true')
  await client.createTopic('view', 1, { 'milena.view.source': 'jobs' })
  await send(INLET, [after('secret-2', 100)])
  await run(3000)
  t.strictSame(await valuesOf(client, 'view'), ['secret-1', 'secret-2'])
  t.strictSame(nodes.filesWith(1, 'secret-'), [])
})

await t.test('an inlet has the ACLs of its topic, and a view is read only by readers of its source', async (t) => {
  const properties = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS',
  }
  const { nodes, client } = await start(DELAYED, properties)
  await client.createTopic('view', 1, { 'milena.view.source': 'jobs' })
  const grants = { ada: ['jobs', 'view'], eve: [INLET, 'view', 'own'] }
  const creations = Object.entries(grants).flatMap(([user, names]) =>
    names.map((resourceName) => {
      const all = { resourceType: 2, resourcePatternType: 3, host: '*', operation: 2, permissionType: 3 }
      return { ...all, resourceName, principal: `User:${user}` }
    }),
  )
  await client.request('CreateAcls', 3, { creations })
  const callerOf = (user: string) => ({
    principal: `User:${user}`,
    clientHost: '127.0.0.1',
    clientPort: 1,
    listener: 'PLAINTEXT',
    clientId: 'test',
  })
  const accessOf = (user: string) => new Access(nodes.services(1), callerOf(user), 'test')
  const rights = (access: Access) => [
    access.allows('write', 'topic', INLET),
    access.allows('read', 'topic', INLET),
    access.allows('read', 'topic', 'view'),
    checkDerivedTopics(access, 'own', [{ name: 'milena.view.source', value: 'jobs' }]),
  ]
  t.strictSame(rights(accessOf('ada')), [true, true, true, true])
  t.strictSame(rights(accessOf('eve')), [false, false, false, false])
  t.notOk(checkDerivedTopics(accessOf('eve'), 'own', [{ name: 'milena.delay.enable', value: 'true' }]))
})

await t.test("the broker's producer shares batches, isolates a bad send, and survives a failover", async (t) => {
  const nodes = await Nodes.start(3, {})
  const client = await nodes.connect(1)
  await createReplicated(client, 'jobs', [2, 1, 3], DELAYED)
  await nodes.simulation.run(500)
  const { producer, replicas } = nodes.services(1)
  const sendAll = (topic: string, records: ReturnType<typeof record>[]) =>
    Promise.all(records.map((one) => producer.send(topic, 0, [one], 60_000)))
  const mixed = await nodes.simulation.complete(sendAll('jobs', [record('a'), after('bad', 1), record('b')]))
  t.strictSame(
    mixed.map(({ errorCode, baseOffset }) => [errorCode, baseOffset]),
    [
      [0, 0],
      [ErrorCode.INVALID_RECORD, -1],
      [0, 1],
    ],
  )
  const sending = sendAll('jobs', [record('c'), record('d')])
  // The leader dies when this follower has the batch, and before it can respond.
  await nodes.simulation.runUntil(() => replicas.partition('jobs', 0)!.log.logEndOffset > 2)
  t.equal(replicas.partition('jobs', 0)!.log.logEndOffset, 4, 'both sends are in one batch')
  nodes.node(2).crash()
  const results = await nodes.simulation.complete(sending)
  t.strictSame(
    results.map(({ baseOffset }) => baseOffset),
    [2, 3],
  )
  t.strictSame(await valuesOf(client, 'jobs'), ['a', 'b', 'c', 'd'])
})
