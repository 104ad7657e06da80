// What is slow, unequal or keeps happening is listed with its reason. A burst and a rolling restart are not.

import t from 'tap'
import { loadOperatorCalls } from '../../../broker/api/handlers/cluster/milena-call.ts'
import { BROKER } from '../../../broker/api/local-client/local-client.ts'
import { alterConfigs } from '../../../client/admin/configs.ts'
import { listProblems } from '../../../client/admin/problems.ts'
import { createTopic } from '../../../client/admin/topics.ts'
import { produceRecords } from '../../../client/records/producer.ts'
import { batchOf, SimulatedBroker } from '../../harness/broker.ts'
import { Nodes } from '../../harness/nodes.ts'

await loadOperatorCalls()

const lineOf = (name, id, { part, detail, cause }) => `${name} ${id} (${part}) ${detail}${cause && ` <- ${cause}`}`

async function single(t, properties = {}) {
  const world = await SimulatedBroker.start(t, { 'group.initial.rebalance.delay.ms': '0', ...properties })
  const { simulation } = world
  const [app, admin] = [await world.connect('app'), await world.connect('admin')]
  await admin.createTopic('orders')
  for (const keyType of [0, 1]) await admin.request('FindCoordinator', 3, { key: 'g', keyType })
  await simulation.run(1000)
  const listedAfter = async (seconds: number): Promise<string[]> => {
    await simulation.run(seconds * 1000)
    const { kinds } = await listProblems({ toBroker: (_id, name, request) => admin.request(name, 0, request) }, [1])
    return kinds.flatMap(({ name, findings }) => findings.map((one) => lineOf(name, one.subjectId, one)))
  }
  const repeat = async (seconds: number, pauseMs: number, step: (round: number) => Promise<unknown>) => {
    for (let round = 0, endMs = simulation.nowMs + seconds * 1000; simulation.nowMs < endMs; round++) {
      await step(round)
      await simulation.run(pauseMs)
    }
  }
  const limit = (key: string, value: number) => {
    const entries = [{ entity: [{ entityType: 'client-id', entityName: 'app' }], ops: [{ key, value, remove: false }] }]
    return admin.request('AlterClientQuotas', 1, { entries, validateOnly: false })
  }
  return { world, simulation, app, listedAfter, repeat, limit }
}

async function cluster(count: number, configs = {}) {
  const nodes = await Nodes.start(count, {})
  const kafka = nodes.localClient(1).as(BROKER)
  const run = (promise) => nodes.simulation.complete(promise)
  await run(createTopic(kafka, { name: 'orders', assignments: [[1, 2, 3].slice(0, count)], configs }))
  const produce = () => run(produceRecords(kafka, 'orders', [{ key: null, value: Buffer.alloc(20_000) }]))
  const listedAfter = async (seconds: number): Promise<string[]> => {
    await nodes.simulation.run(seconds * 1000)
    return (await run(nodes.services(1).problems.ofCluster())).map((one) => lineOf(one.name, one.subject.id, one))
  }
  return { nodes, kafka, run, produce, listedAfter }
}

const send = (app, size: number) => app.produce('orders', batchOf(['x'.repeat(size)]))

await t.test('a client is listed with the quota that keeps throttling it, but not for bursts', async (t) => {
  const { world, app, listedAfter, repeat, limit } = await single(t)
  await limit('producer_byte_rate', 1000)
  await send(app, 100_000)
  t.strictSame(await listedAfter(70), [], 'one large request')
  await listedAfter(40)
  await repeat(120, 12_000, () => send(app, 12_000))
  t.strictSame(await listedAfter(0), [], 'a short wait now and then')
  await repeat(70, 10, () => send(app, 3000))
  t.strictSame(await listedAfter(0), [
    'clients_throttled 1 (producer_byte_rate) client "app" of user ANONYMOUS: the limit is 1000',
  ])
  t.strictSame(await listedAfter(30), [])
  await limit('controller_mutation_rate', 0.2)
  await repeat(80, 10, (round) => {
    const topics = [{ name: `t${round}`, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }]
    return app.request('CreateTopics', 5, { topics, timeoutMs: 1000, validateOnly: false })
  })
  t.match(await listedAfter(0), ['clients_throttled 1 (controller_mutation_rate) client "app"'])
  await world.stop()
})

await t.test("the broker's limits on bandwidth, connections and partitions are named", async (t) => {
  const limits = {
    'milena.limit.bytes.per.second': '1024',
    'max.connection.creation.rate': '1',
    'milena.limit.partitions': '5',
  }
  const { world, app, listedAfter, repeat } = await single(t, limits)
  const topics = [{ name: 'wide', numPartitions: 9, replicationFactor: 1, assignments: [], configs: [] }]
  await repeat(80, 10, async () => {
    for (let count = 0; count < 6; count++) await world.connect()
    await send(app, 3000)
    await app.request('CreateTopics', 5, { topics, timeoutMs: 1000, validateOnly: false })
  })
  const text = (await listedAfter(0)).join('\n')
  t.match(text, '(milena.limit.bytes.per.second) all producers: the limit is 1024')
  t.match(text, '(max.connection.creation.rate) new connections on PLAINTEXT: the limit is 1')
  t.match(text, /POLICY_VIOLATION\) client "app" .*PLAINTEXT: .*\b5\b/)
  await world.stop()
})

await t.test('producers that keep fencing each other are listed with their transactional id', async (t) => {
  const { world, app, listedAfter, repeat } = await single(t)
  const fence = async (transactionalId: string) => {
    const init = { transactionalId, transactionTimeoutMs: 60_000 }
    const { producerId, producerEpoch } = await app.request('InitProducerId', 2, init)
    await app.request('InitProducerId', 2, init)
    await app.request('EndTxn', 2, { transactionalId, producerId, producerEpoch, committed: true })
  }
  await repeat(60, 5000, (round) => fence(`pod-${round}`))
  t.strictSame(await listedAfter(0), [], 'each of a fleet is replaced once')
  await repeat(60, 5000, () => fence('billing'))
  t.match(await listedAfter(0), [/^producers_fenced 1 .* client "app" .*: transactional id "billing"$/])
  t.strictSame(await listedAfter(35), [])
  await world.stop()
})

await t.test('a classic group is listed with the timeout that keeps evicting its members', async (t) => {
  const { world, simulation, app, listedAfter } = await single(t)
  const protocols = [{ name: 'range', metadata: new Uint8Array() }]
  const join = async (client, groupId: string, sessionTimeoutMs: number, rebalanceTimeoutMs: number) => {
    const request = { groupId, sessionTimeoutMs, rebalanceTimeoutMs, memberId: '', protocolType: 'x', protocols }
    const { memberId, generationId } = await client.request('JoinGroup', 3, request)
    await client.request('SyncGroup', 2, { groupId, memberId, generationId, assignments: [] })
    return (reason = null) =>
      client.request('LeaveGroup', 5, { groupId, members: [{ memberId, groupInstanceId: null, reason }] })
  }
  for (let round = 0; round < 4; round++) {
    await join(app, 'silent', 10_000, 300_000)
    const leaveAsJava = await join(app, 'java', 600_000, 300_000)
    const leaves = [
      await join(app, 'mute', 600_000, 300_000),
      await join(app, 'in-time', 600_000, 400_000),
      await join(await world.connect('cron'), 'closing', 600_000, 300_000),
    ]
    await simulation.run(301_000)
    await leaveAsJava('consumer poll timeout has expired.')
    for (const leave of leaves) await leave()
    await listedAfter(0)
  }
  t.match((await listedAfter(0)).sort(), [
    /^members_evicted java \(\) client "app" at \S+: it did not poll within max.poll.interval.ms$/,
    /^members_evicted mute .*left and joined again.*max.poll.interval.ms$/,
    /^members_evicted silent .*session timeout$/,
  ])
  await listedAfter(310)
  t.strictSame(await listedAfter(310), [])
  await world.stop()
})

await t.test('consumers that are killed one after another are not listed, but one that keeps dying is', async (t) => {
  const { world, app, listedAfter, repeat } = await single(t)
  const member = { groupId: 'g', memberEpoch: 0, rebalanceTimeoutMs: 300_000, subscribedTopicNames: ['orders'] }
  const join = (memberId) => app.request('ConsumerGroupHeartbeat', 1, { ...member, memberId, topicPartitions: [] })
  await repeat(40, 11_000, (round) => join(`pod-${round}`))
  t.strictSame(await listedAfter(40), [])
  await repeat(150, 50_000, () => join('dying'))
  t.match(await listedAfter(0), [/^members_evicted g .*session timeout$/])
  await world.stop()
})

for (const side of ['leader', 'follower']) {
  await t.test(`a ${side}'s throttle is the cause of a replica that stays out of sync`, async (t) => {
    const [replicas, rate] = ['replicas', 'rate'].map((name) => `${side}.replication.throttled.${name}`)
    const { nodes, kafka, run, produce, listedAfter } = await cluster(3, { [replicas]: '*' })
    await run(alterConfigs(kafka, { type: 'broker', name: '' }, { [rate]: '100' }))
    await nodes.stop(3)
    for (let count = 0; count < 30; count++) await produce()
    await nodes.start(3, { 'replica.fetch.max.bytes': '1000' })
    t.match(await listedAfter(45), [
      `replicas_throttled orders (broker 3) ${rate}=100 on broker ${side === 'leader' ? 1 : 3}`,
      /^under_replicated orders .* <- replicas_throttled$/,
    ])
    await run(alterConfigs(kafka, { type: 'topic', name: 'orders' }, { [replicas]: null }))
    t.strictSame(await listedAfter(15), [])
  })
}

await t.test('a broker that keeps being fenced is listed with its reason, but not one that is restarted', async (t) => {
  const { nodes, listedAfter } = await cluster(3)
  for (let round = 0; round < 3; round++) {
    await nodes.stop(3)
    await nodes.start(3, {})
    t.strictSame(await listedAfter(15), [])
  }
  for (let round = 0; round < 3; round++) {
    t.strictSame(await listedAfter(10), [])
    nodes.node(3).pause()
    await nodes.simulation.run(20_000)
    nodes.node(3).resume()
  }
  t.match(await listedAfter(10), [/^broker_flapping 3 \(\) its process has stood still for \d+ s$/])
  t.strictSame(await listedAfter(60), [])
})

await t.test('defaults are compared by the values that take effect', async (t) => {
  const { nodes, kafka, run, listedAfter } = await cluster(3)
  await nodes.stop(2)
  await nodes.start(2, { 'log.retention.hours': '1', 'log.roll.ms': '604800000', 'num.replica.fetchers': '2' })
  t.strictSame(await listedAfter(10), [
    'defaults_differ  (log.retention.ms) log.retention.hours=1 on broker 2; log.retention.hours=168 on brokers 1, 3',
  ])
  await run(alterConfigs(kafka, { type: 'broker', name: '' }, { 'log.retention.ms': '86400000' }))
  t.strictSame(await listedAfter(5), [])
  await run(alterConfigs(kafka, { type: 'broker', name: '1' }, { 'message.max.bytes': '5000' }))
  t.match(await listedAfter(5), ['message.max.bytes=5000 on broker 1;'])
})

await t.test("the operating system's error is listed with its path, and no other logged text is", async (t) => {
  const { nodes, produce, listedAfter } = await cluster(1)
  const { disk } = nodes.node(1)
  const failFor = async (reason: string) => {
    disk.fault = (call, path) => (call === 'write' && path.includes('/orders-0/') ? reason : null)
    for (
      const endMs = nodes.simulation.nowMs + 25_000;
      nodes.simulation.nowMs < endMs;
      await nodes.simulation.run(1000)
    ) {
      await t.rejects(produce())
    }
    return (await listedAfter(0)).join('\n')
  }
  for (let round = 0; round < 3; round++) {
    nodes.services(1).host.logger.error('saving failed', { error: 'key s3cret: /etc/a: EACCES: permission denied' })
    nodes.services(1).host.logger.error('parsing failed', { error: 'unexpected s3cret' })
    await nodes.simulation.run(50_000)
  }
  t.strictSame(await listedAfter(0), [
    'errors_repeating 1 (saving failed) /etc/a: EACCES: permission denied',
    'errors_repeating 1 (parsing failed) ',
  ])
  await produce()
  disk.options.capacity = 2 ** 32
  const atQuota = await failFor('full')
  t.match(atQuota, /^disk_unwritable 1 .* has free space, but writes fail: no space/m)
  t.match(atQuota, /^log_io_failing 1 \(writing logs\) \S+orders-0\S+: no space.* <- disk_unwritable$/m)
  t.match(await failFor('denied'), /^log_dir_offline 1 \S+ \S+orders-0\S+: permission denied$/m)
})
