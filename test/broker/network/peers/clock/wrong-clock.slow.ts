// One node's clock is days off, in simulated clusters. The topic `t` keeps its records for a day.

import t from 'tap'
import { loadOperatorCalls } from '../../../../../broker/api/handlers/cluster/milena-call.ts'
import { loadForwarders } from '../../../../../broker/delivery/delay/delay.ts'
import { examineProblems } from '../../../../../cli/doctor/problems.ts'
import { confirmClock } from '../../../../../client/admin/clock.ts'
import { WireClient } from '../../../../../client/connection/wire-client.ts'
import { ErrorCode } from '../../../../../protocol/error-codes.ts'
import { MOVES_TOPIC } from '../../../../../protocol/internal-topics.ts'
import { DELIVER_AT_HEADER } from '../../../../../protocol/records/queue-headers.ts'
import { batchOf, SimulatedBroker } from '../../../../harness/broker.ts'
import { Nodes, writeFile } from '../../../../harness/nodes.ts'
import { EXPIRY_PROPERTIES } from '../../../../sim/cluster/clock-faults.ts'
import { creatableTopic } from '../../../../sim/placement.ts'
import { Replicated } from '../../../replication/replicated.ts'

await loadForwarders()
await loadOperatorCalls()

const DAY_MS = 86_400_000
const WRONG_MS = 10 * DAY_MS
const RETAINED = { 'retention.ms': String(DAY_MS), 'message.timestamp.type': 'LogAppendTime' }
const PROPERTIES = { ...EXPIRY_PROPERTIES, 'milena.http.listeners': 'http://0.0.0.0:9100' }

const alarmsOf = (cluster: Replicated) =>
  cluster.nodeIds.map((id) => cluster.logLines(id).filter((line) => /WARN.*clock/.test(line)).length)

async function produce(cluster: Replicated, id: number, value: string): Promise<void> {
  const { errorCode } = await (await cluster.connect(id)).produce('t', batchOf([value]))
  if (errorCode !== ErrorCode.NONE) throw new Error(`node ${id} refuses a record with error ${errorCode}`)
}

async function get(cluster: Replicated, id: number, target: string) {
  const request = { method: 'GET', target, headers: {}, body: Buffer.of(), signal: new AbortController().signal }
  const { status, body } = await cluster.runUntilSettled(cluster.node(id).http.call(9100, request))
  return { status, text: Buffer.concat(body).toString() }
}

for (const errorMs of [WRONG_MS, -WRONG_MS]) {
  const off = errorMs > 0 ? 'ahead' : 'behind'

  await t.test(`a leader whose clock jumps ${off} loses nothing, raises the alarm and goes on serving`, async (t) => {
    const cluster = await Replicated.with([2, 3, 1], RETAINED, PROPERTIES)
    await produce(cluster, 2, 'before')
    cluster.node(2).clockSkewMs = errorMs
    await produce(cluster, 2, 'at once')
    await cluster.simulation.run(5000)
    await produce(cluster, 2, 'later')
    t.strictSame(alarmsOf(cluster), [0, 1, 0])
    t.match(cluster.logLines(2).join('\n'), new RegExp(`clock is wrong.* ${off}Ms=86[34]\\d{6}\\b`))
    const { text } = await get(cluster, 2, '/metrics')
    t.match(text, /^milena_clock_alarm 1$/m)
    t.equal(Math.round(Number(/^milena_clock_offset_seconds (.*)$/m.exec(text)![1])), errorMs / 1000)
    t.equal((await get(cluster, 2, '/readyz')).status, 200)

    cluster.node(2).clockSkewMs = 0
    await cluster.simulation.run(2000)
    t.match((await get(cluster, 2, '/metrics')).text, /^milena_clock_alarm 0$/m)
    for (const id of cluster.nodeIds) t.strictSame(await cluster.valuesAt(id), ['before', 'at once', 'later'])
  })

  await t.test(`a node that starts before all others with its clock ${off} loses nothing`, async (t) => {
    const cluster = await Replicated.with([1], RETAINED, PROPERTIES)
    await produce(cluster, 1, 'before')
    for (const id of cluster.nodeIds) cluster.takeDown(id, 'crash')
    cluster.node(1).clockSkewMs = errorMs
    await cluster.startAll([1])
    await produce(cluster, 1, 'alone')
    await cluster.simulation.run(70_000)
    t.strictSame(alarmsOf(cluster), [1, 0, 0])
    await cluster.startAll([2])
    await cluster.simulation.run(3000)
    await produce(cluster, 1, 'one against one')
    await cluster.startAll([3])
    await cluster.simulation.run(3000)
    t.strictSame(await cluster.valuesAt(1), ['before', 'alone', 'one against one'])
  })

  await t.test(`a coordinator whose clock is ${off} keeps offsets and transactional ids`, async (t) => {
    const cluster = await Replicated.with([2], {}, PROPERTIES)
    const client = await cluster.connect(2)
    const topics = ['__consumer_offsets', '__transaction_state'].map((name) => ({
      ...creatableTopic(name, 1, () => [2]),
      configs: [{ name: 'cleanup.policy', value: 'compact' }],
    }))
    await client.request('CreateTopics', 7, { topics, timeoutMs: 10_000, validateOnly: false })
    await cluster.simulation.run(500)
    const ids = ['before', 'during']
    for (const id of ids) {
      const partitions = [{ partitionIndex: 0, committedOffset: 7n, committedMetadata: null }]
      const member = { groupId: id, generationIdOrMemberEpoch: -1, memberId: '', groupInstanceId: null }
      await client.request('OffsetCommit', 8, { ...member, topics: [{ name: 't', partitions }] })
      await client.request('InitProducerId', 2, { transactionalId: id, transactionTimeoutMs: 10_000 })
      cluster.node(2).clockSkewMs = id === 'before' ? errorMs : 0
      await cluster.simulation.run(3000)
    }
    const kept = async () => {
      const request = { groups: ids.map((groupId) => ({ groupId, topics: null })), requireStable: false }
      const { groups } = await client.request('OffsetFetch', 8, request)
      const { transactionStates } = await client.request('DescribeTransactions', 0, { transactionalIds: ids })
      return [...groups.map(({ topics }) => topics.length > 0), ...transactionStates.map((one) => one.errorCode === 0)]
    }
    t.strictSame(await kept(), [true, true, true, true])
    for (const id of cluster.nodeIds) cluster.node(id).clockSkewMs = WRONG_MS
    await cluster.simulation.run(3000)
    t.strictSame(await kept(), [false, false, false, false], 'until their time has come')
  })

  await t.test(`a node that restarts with its clock ${off} releases a delayed record on time`, async (t) => {
    const cluster = await Replicated.with([2], { 'milena.delay.enable': 'true' }, PROPERTIES)
    const { clock } = cluster.clientHost
    const dueMs = clock.now() + 20_000
    const headers = [{ key: DELIVER_AT_HEADER, value: Buffer.from(String(dueMs)) }]
    const batch = batchOf([], { records: [{ key: null, value: Buffer.from('job'), headers }] })
    t.equal((await (await cluster.connect(2)).produce('t.delayed', batch)).errorCode, ErrorCode.NONE)
    cluster.takeDown(2, 'kill')
    cluster.node(2).clockSkewMs = errorMs
    await cluster.startAll()
    await cluster.simulation.run(dueMs - clock.now() - 500)
    t.strictSame(await cluster.valuesAt(2), [])
    await cluster.simulation.run(1000)
    t.strictSame(await cluster.valuesAt(2), ['job'])
  })
}

await t.test('a node with a wrong clock still applies retention, by the time of the others', async (t) => {
  const cluster = await Replicated.with([2], { ...RETAINED, 'retention.ms': '10000' }, PROPERTIES)
  cluster.node(2).clockSkewMs = -WRONG_MS
  await produce(cluster, 2, 'a')
  const start = async () => (await (await cluster.connect(2)).fetch('t', 1)).logStartOffset
  await cluster.simulation.run(9000)
  t.equal(await start(), 0n)
  await cluster.simulation.run(2000)
  t.equal(await start(), 1n)
})

await t.test('clocks that move together, and a slow network, raise no alarm', async (t) => {
  const cluster = await Replicated.with([2], RETAINED, { ...PROPERTIES, 'broker.session.timeout.ms': '60000' })
  const { simulation } = cluster
  await produce(cluster, 2, 'a')
  for (const id of [2, 1, 3]) {
    cluster.node(id).clockSkewMs = WRONG_MS
    await simulation.run(600)
  }
  t.equal((await (await cluster.connect(2)).fetch('t', 1)).logStartOffset, 1n, 'the days have passed')
  for (const latencyMs of [450, 4000]) {
    simulation.network.latencyMs = [1, latencyMs]
    await simulation.run(60_000)
  }
  cluster.node(3).pause()
  await simulation.run(20_000)
  cluster.node(3).resume()
  await simulation.run(20_000)
  t.strictSame(alarmsOf(cluster), [0, 0, 0])
})

await t.test('a transaction times out although its start lies in the future', async (t) => {
  const world = await SimulatedBroker.start(t, { 'transaction.state.log.num.partitions': '1' })
  const client = await world.connect()
  await client.createTopic('t')
  await client.request('FindCoordinator', 3, { key: 'id', keyType: 1 })
  await world.simulation.run(1000)
  world.node.clockSkewMs = WRONG_MS
  const init = { transactionalId: 'id', transactionTimeoutMs: 30_000 }
  const { producerId, producerEpoch } = await client.request('InitProducerId', 2, init)
  await client.request('AddPartitionsToTxn', 3, {
    v3AndBelowTransactionalId: 'id',
    v3AndBelowProducerId: producerId,
    v3AndBelowProducerEpoch: producerEpoch,
    v3AndBelowTopics: [{ name: 't', partitions: [0] }],
  })
  world.node.clockSkewMs = 0
  const states: string[] = []
  for (let check = 0; check < 2; check++) {
    await world.simulation.run(29_000)
    const { transactionStates } = await client.request('DescribeTransactions', 0, { transactionalIds: ['id'] })
    states.push(transactionStates[0]!.transactionState)
  }
  t.strictSame(states, ['Ongoing', 'CompleteAbort'])
})

await t.test('a damaged saved time is ignored, and replaced', async (t) => {
  const cluster = await Replicated.with([2], {}, PROPERTIES)
  for (const isDamaged of [true, false]) {
    cluster.takeDown(2, 'kill')
    if (isDamaged) cluster.node(2).disk.flipBit('/data/milena-time', 6, 6)
    await cluster.startAll()
    await cluster.simulation.run(1000)
    t.equal(cluster.countLogged('the saved time is incomplete, and is not used'), 1)
  }
})

/** Node 1 returns alone after an hour. One delayed record is due by then, and another one 20 s later. */
async function aloneAfterAnHour(how: 'kill' | 'crash', errorMs: number): Promise<Replicated> {
  const cluster = await Replicated.with([1], { ...RETAINED, 'milena.delay.enable': 'true' }, PROPERTIES)
  await produce(cluster, 1, 'kept')
  const client = await cluster.connect(1)
  for (const [value, delayMs] of Object.entries({ due: 1_800_000, later: 3_622_000 })) {
    const headers = [{ key: DELIVER_AT_HEADER, value: Buffer.from(String(cluster.clientHost.clock.now() + delayMs)) }]
    await client.produce('t.delayed', batchOf([], { records: [{ key: null, value: Buffer.from(value), headers }] }))
  }
  await cluster.simulation.run(1000)
  // A lone node can record its progress only in a topic that needs no other replica.
  const topics = [{ name: MOVES_TOPIC, partitions: [{ partitionIndex: 0, replicas: [1] }] }]
  await client.request('AlterPartitionReassignments', 0, { topics, timeoutMs: 10_000 })
  await cluster.simulation.run(1000)
  for (const id of cluster.nodeIds) cluster.takeDown(id, how)
  await cluster.simulation.run(3_600_000)
  cluster.node(1).clockSkewMs = errorMs
  await cluster.startAll([1])
  await cluster.simulation.run(10_000)
  return cluster
}

for (const errorMs of [0, WRONG_MS]) {
  await t.test(`a lone node whose clock is ${errorMs} ms ahead takes its downtime from the uptime`, async (t) => {
    const cluster = await aloneAfterAnHour('kill', errorMs)
    t.strictSame(await cluster.valuesAt(1), ['kept', 'due'])
    await cluster.simulation.run(60_000)
    t.strictSame(await cluster.valuesAt(1), ['kept', 'due', 'later'])
    t.strictSame(alarmsOf(cluster), [Math.sign(errorMs), 0, 0])
  })
}

await t.test('a saved time of version 0 still guards against a wrong clock', async (t) => {
  const cluster = await Replicated.with([1], RETAINED, PROPERTIES)
  await produce(cluster, 1, 'kept')
  writeFile(cluster.node(1), '/data/milena-time', `0\n1\n00${cluster.node(1).wallClockMs()}\n`)
  for (const id of cluster.nodeIds) cluster.takeDown(id, 'kill')
  cluster.node(1).clockSkewMs = WRONG_MS
  await cluster.startAll([1])
  await cluster.simulation.run(10_000)
  t.strictSame(await cluster.valuesAt(1), ['kept'])
})

await t.test(
  'after a reboot, a lone node takes its clock once an operator with the same time confirms it',
  async (t) => {
    const cluster = await aloneAfterAnHour('crash', WRONG_MS)
    const client = new WireClient(cluster.clientHost, { bootstrap: cluster.bootstrap })
    const confirm = async (validateOnly: boolean) => {
      const { isMatching, lagMs } = await cluster.runUntilSettled(confirmClock(client, 1, { validateOnly }))
      await cluster.simulation.run(5000)
      const isAlarmed = /^milena_clock_alarm 1$/m.test((await get(cluster, 1, '/metrics')).text)
      return {
        isMatching,
        lagHours: Math.round(lagMs / 3_600_000),
        isAlarmed,
        count: (await cluster.valuesAt(1)).length,
      }
    }
    await cluster.simulation.run(60_000)
    t.strictSame(await confirm(false), { isMatching: false, lagHours: 241, isAlarmed: true, count: 1 })
    cluster.node(1).clockSkewMs = 0
    t.strictSame(await confirm(true), { isMatching: true, lagHours: 1, isAlarmed: true, count: 1 })
    const diagnose = async () =>
      (await cluster.runUntilSettled(examineProblems(client, [1], false))).find(({ subject }) => subject === 'clock')
    t.match(await diagnose(), { status: 'warning', message: /broker 1$/, remedy: /milena cluster confirm-clock/ })
    t.strictSame(await confirm(false), { isMatching: true, lagHours: 1, isAlarmed: false, count: 3 })
    t.equal(await diagnose(), undefined)
    cluster.node(1).clockSkewMs = WRONG_MS
    t.match(await confirm(true), { lagHours: 240, count: 3 }, 'a later jump is not trusted')
  },
)

await t.test('a client without Alter on the cluster cannot confirm a clock', async (t) => {
  const nodes = await Nodes.start(1, {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  })
  const client = new WireClient(nodes.simulation.node('client').host, { bootstrap: [{ host: 'node1', port: 9092 }] })
  await t.rejects(nodes.simulation.complete(confirmClock(client, 1)), /authoriz/i)
  await t.rejects(nodes.simulation.complete(confirmClock(client, 1, { validateOnly: true })), /authoriz/i)
})
