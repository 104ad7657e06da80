// A leader that runs but cannot commit hands over, says why, and leads again only when it is well.

import t from 'tap'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { batchOf, SimulatedBroker } from '../../../harness/broker.ts'
import { seed } from '../../../host/implementations.ts'
import { FaultyCluster } from '../../../sim/faulty-cluster.ts'
import { Replicated } from '../replicated.ts'

const BOUND_MS = 15_000
const HTTP = { 'milena.http.listeners': 'http://0.0.0.0:9644' }

/** Node 1 is the controller, and has no replica. Node 2 leads. */
async function start(properties = {}, configs = {}) {
  const cluster = await Replicated.with(
    [2, 3, 1],
    { 'min.insync.replicas': '2', ...configs },
    { ...HTTP, ...properties },
  )
  await cluster.startAll([4])
  await cluster.reassign([2, 3, 4])
  await cluster.until(({ replicas }) => !replicas.includes(1))
  cluster.expectsErrors = true
  await write(cluster)
  return cluster
}

async function tryWrite(cluster, value = 'x') {
  const { leaderId } = await cluster.state()
  const client = await cluster.connect(leaderId)
  // The value does not fit into the block that a full disk has already given to the file.
  const records = batchOf([value.padEnd(5000)], { timestamp: cluster.clientHost.clock.now() })
  const topicData = [{ name: 't', partitionData: [{ index: 0, records }] }]
  const { responses } = await client.request('Produce', 9, { acks: -1, timeoutMs: 500, topicData })
  client.close()
  await cluster.simulation.run(200)
  return responses[0].partitionResponses[0].errorCode === ErrorCode.NONE
}

/** Retries until a write is acknowledged, and throws if that takes longer than the bound. */
async function write(cluster, value = 'x') {
  const endMs = cluster.simulation.nowMs + BOUND_MS
  while (!(await tryWrite(cluster, value))) {
    if (cluster.simulation.nowMs > endMs) throw new Error(`no write succeeds: ${JSON.stringify(await cluster.state())}`)
  }
}

/** A write that has timed out may be stored too, so repeated values are left out. */
const valuesAt = async (cluster, id) => [...new Set((await cluster.valuesAt(id)).map((value) => value.trim()))]

async function get(cluster, id, path) {
  const { body } = await cluster.simulation.complete(cluster.node(id).http.request(9644, 'GET', path))
  return Buffer.concat(body).toString()
}

async function described(cluster) {
  const client = await cluster.connect(1)
  const { topics } = await client.request('Metadata', 12, { topics: [{ name: 't' }], allowAutoTopicCreation: false })
  client.close()
  return topics[0].partitions[0]
}

async function electPreferred(cluster) {
  const request = { electionType: 0, topicPartitions: [{ topic: 't', partitions: [0] }], timeoutMs: 5000 }
  const { replicaElectionResults } = await (await cluster.connect(1)).request('ElectLeaders', 2, request)
  return replicaElectionResults[0].partitionResult[0].errorCode
}

const onDisk = (set) => (cluster, id) => {
  const { disk } = cluster.node(id)
  set(disk)
  return () => {
    delete disk.options.capacity
    delete disk.options.hangs
    disk.fault = null
  }
}
const failing = (call, reason) =>
  onDisk((disk) => Object.assign(disk, { fault: (one) => (one === call ? reason : null) }))

const DISK_FAULTS = {
  'a full disk': ['disk_full', onDisk((disk) => Object.assign(disk.options, { capacity: disk.usedSize }))],
  'an exceeded quota': ['disk_full', failing('write', 'full')],
  'a lack of file descriptors': ['disk_failing', failing('open', 'exhausted'), { 'segment.ms': '1' }],
  'an fsync that hangs': ['disk_hung', onDisk((disk) => Object.assign(disk.options, { hangs: 'sync' }))],
}

const NETWORK_FAULTS = {
  'a firewall in front of it': [
    'unreachable',
    ({ simulation: { network } }) => {
      const ends = ['node3', 'node4'].map((from) => network.block(from, { host: 'node2', port: 9092 }))
      return () => ends.map((end) => end())
    },
  ],
  'the loss of what it sends to its followers': ['unreachable', (cluster) => cut(cluster, [2, 3], [2, 4])],
  'the loss of what its followers send': ['unreachable', (cluster) => cut(cluster, [3, 2], [4, 2])],
}

function cut({ simulation: { network } }, ...links) {
  for (const [from, to] of links) network.cut(`node${from}`, `node${to}`)
  return () => links.map(([from, to]) => network.heal(`node${from}`, `node${to}`))
}

for (const [name, [fault, inject, configs]] of Object.entries({ ...DISK_FAULTS, ...NETWORK_FAULTS })) {
  await t.test(`a leader hands over after ${name}`, async (t) => {
    const cluster = await start({}, configs)
    const end = inject(cluster, 2)
    await write(cluster, 'during')
    await cluster.simulation.run(20_000)
    t.has(await described(cluster), { leaderId: 3, isrNodes: [3, 4], offlineReplicas: [2] })
    t.match(cluster.logLines(2).join('\n'), /this broker is unhealthy/)
    t.match(await get(cluster, 2, '/readyz'), /^unhealthy: /m)
    t.ok((await get(cluster, 2, '/metrics')).includes(`milena_broker_unhealthy{fault="${fault}"} 1`), fault)
    t.ok((await get(cluster, 3, '/metrics')).includes('\nmilena_unhealthy_brokers 1'))
    t.equal(await get(cluster, 3, '/readyz'), 'ready\n')
    t.equal(await electPreferred(cluster), ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE)

    end()
    await cluster.until(({ isr }) => isr.length === 3)
    t.equal(await get(cluster, 2, '/readyz'), 'ready\n')
    t.equal(await electPreferred(cluster), ErrorCode.NONE)
    await cluster.simulation.run(100)
    await write(cluster, 'after')
    t.same(await valuesAt(cluster, 2), ['x', 'during', 'after'])
  })
}

for (const [name, [, inject, configs]] of Object.entries(DISK_FAULTS)) {
  await t.test(`a follower leaves the ISR after ${name}`, async (t) => {
    const cluster = await start({}, configs)
    inject(cluster, 3)
    await write(cluster)
    t.has(await cluster.state(), { leaderId: 2, isr: [2, 4] })
  })

  await t.test(`leadership does not circle after ${name} on all replicas`, async (t) => {
    const cluster = await start({}, configs)
    const ends = new Map([2, 3, 4].map((id) => [id, inject(cluster, id)]))
    const before = await described(cluster)
    const endMs = cluster.simulation.nowMs + 45_000
    while (cluster.simulation.nowMs < endMs) {
      if (await tryWrite(cluster)) throw new Error('a write succeeds')
      await cluster.simulation.run(1500)
    }
    const { leaderId, leaderEpoch } = await described(cluster)
    t.ok(leaderEpoch - before.leaderEpoch <= 2, `${leaderEpoch - before.leaderEpoch} elections`)
    t.same(await valuesAt(cluster, leaderId), ['x'], 'reads are served')

    for (const [id, end] of ends) if (id !== leaderId) end()
    await write(cluster)
    t.not((await cluster.state()).leaderId, leaderId, 'the two that have recovered take over')
  })
}

await t.test('an fsync that waits for space is reported as a full disk, and not as a hung one', async (t) => {
  // The fsync of a rolled segment also writes the leader epochs.
  const cluster = await start({ 'milena.journal.size': '0' }, { 'segment.ms': '1' })
  const { disk } = cluster.node(2)
  disk.fault = (call, path) => {
    if (call !== 'write' || !path.includes('leader-epoch')) return null
    disk.options.capacity = disk.usedSize
    return 'full'
  }
  await write(cluster)
  await cluster.simulation.run(20_000)
  t.match(cluster.logLines(2).join('\n'), 'an fsync could not be completed and will be retried')
  const metrics = await get(cluster, 2, '/metrics')
  t.same(metrics.match(/(?<=^milena_broker_unhealthy\{fault=")\w+(?="\} 1)/gm), ['disk_full'])
})

await t.test('a log that an fsync has taken offline moves its leadership', async (t) => {
  const cluster = await start({ 'milena.journal.size': '0' })
  const end = failing('sync', 'full')(cluster, 2)
  t.notOk(await tryWrite(cluster))
  end()
  await write(cluster)
  await cluster.simulation.run(30_000)
  t.match(await get(cluster, 2, '/readyz'), 't-0 is offline until a restart')
  t.equal((await cluster.state()).leaderId, 3)
})

await t.test('a leader that has lost one follower drops it, and stays healthy', async (t) => {
  const cluster = await start()
  cut(cluster, [2, 3])
  await write(cluster)
  t.has(await described(cluster), { leaderId: 2, isrNodes: [2, 4], offlineReplicas: { length: 0 } })

  cut(cluster, [2, 4])
  await write(cluster)
  t.has(await cluster.state(), { leaderId: 4, isr: [4, 3] }, 'after the loss of the other one, those two go on')
})

await t.test('a leader that has already dropped its followers hands over to an eligible replica', async (t) => {
  const cluster = await start({ 'replica.lag.time.max.ms': '1000' })
  cut(cluster, [2, 3], [2, 4])
  t.notOk(await tryWrite(cluster))
  await cluster.until(({ isr }) => isr.length === 1)
  await write(cluster)
  t.same((await cluster.state()).isr.toSorted(), [3, 4])
})

await t.test('a leader does not hand over to a replica that lacks committed records', async (t) => {
  const cluster = await start({}, { 'min.insync.replicas': '1' })
  for (const id of [3, 4]) await cluster.stop(id)
  for (const value of 'abcd') await write(cluster, value.repeat(900_000))
  await cluster.configure({ 'leader.replication.throttled.replicas': '*' })
  await cluster.configure({ 'leader.replication.throttled.rate': '1' }, 2)
  for (const id of [3, 4]) await cluster.start(id)
  DISK_FAULTS['a full disk'][1](cluster, 2)
  await tryWrite(cluster)
  await cluster.simulation.run(BOUND_MS)
  t.match(await get(cluster, 2, '/readyz'), /disk/)
  t.has(await cluster.state(), { leaderId: 2, isr: [2] })
})

await t.test('an idle leader that nobody can reach hands over too', async (t) => {
  const cluster = await start()
  NETWORK_FAULTS['a firewall in front of it'][1](cluster)
  await cluster.until(({ leaderId }) => leaderId === 3, BOUND_MS)
  t.same((await cluster.state()).isr, [3, 4])
})

await t.test('a broker that returns behind a firewall is not elected', async (t) => {
  const cluster = await start()
  await cluster.stop(2)
  for (const from of ['node1', 'node3', 'node4']) cluster.simulation.network.block(from, { host: 'node2', port: 9092 })
  await cluster.start(2)
  await cluster.simulation.run(4000)
  t.equal(await electPreferred(cluster), ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE)
})

await t.test('a leader does not hand over to followers that are frozen and not fenced yet', async (t) => {
  const cluster = await start({ 'broker.session.timeout.ms': '12000' })
  for (const id of [3, 4]) cluster.node(id).pause()
  await cluster.simulation.run(20_000)
  t.has(await cluster.state(), { leaderId: 2, isr: [2] })
  t.equal(await get(cluster, 2, '/readyz'), 'ready\n')
})

await t.test('slow disks and a pause of all machines are no fault', async (t) => {
  const cluster = await start()
  const before = await described(cluster)
  for (const id of [2, 3, 4]) cluster.node(id).disk.options.syncLatencyMs = [1000, 2000]
  for (let count = 0; count < 30; count++) await tryWrite(cluster)
  for (const id of cluster.nodeIds) cluster.node(id).pause()
  await cluster.simulation.run(20_000)
  for (const id of cluster.nodeIds) cluster.node(id).resume()
  await cluster.simulation.run(10_000)
  t.same(await described(cluster), before)
  t.notMatch(cluster.log().join('\n'), /unhealthy/)
})

await t.test('a node that starts on a full disk is not elected, and leads no new topic', async (t) => {
  const cluster = await start()
  await cluster.stop(2)
  const { disk } = cluster.node(2)
  disk.options.capacity = disk.usedSize + 32 * 1024
  await cluster.start(2)
  await cluster.simulation.run(5000)
  t.equal(await electPreferred(cluster), ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE)
  await (await cluster.connect(1)).createTopic('new', 8)
  const created = (await cluster.partitions()).filter(({ topic }) => topic === 'new')
  t.same([...new Set(created.map(({ leaderId }) => leaderId))].sort(), [1, 3, 4])
})

await t.test('a single node with a full disk keeps its partitions, and reports only that', async (t) => {
  const world = await SimulatedBroker.start(t, HTTP)
  const client = await world.connect()
  await client.createTopic('t')
  world.node.disk.options.capacity = world.node.disk.usedSize
  await world.simulation.run(10_000)
  const { topics } = await client.request('Metadata', 12, { topics: null, allowAutoTopicCreation: false })
  t.has(topics[0].partitions[0], { leaderId: 1, offlineReplicas: { length: 0 } })
  const { body } = await world.simulation.complete(world.node.http.request(9644, 'GET', '/readyz'))
  t.equal(Buffer.concat(body).toString(), 'the disk is full: /data\n')
})

await t.test('a controller on etcd gives way to brokers that it has lost one after the other', async (t) => {
  const cluster = new FaultyCluster({}, seed, { etcdMembers: 1 })
  await cluster.startAll([1, 2, 3])
  const first = cluster.controllerId
  const [one, other] = cluster.nodeIds.filter((id) => id !== first)
  cut(cluster, [first, one])
  await cluster.simulation.run(5000)
  t.equal(cluster.controllerId, first)
  cut(cluster, [first, other])
  await cluster.simulation.run(10_000)
  t.ok([one, other].includes(cluster.controllerId))

  cut(cluster, [one, other])
  await cluster.simulation.run(15_000)
  const electionCount = cluster.countLogged('this node is the controller')
  await cluster.simulation.run(60_000)
  t.equal(cluster.countLogged('this node is the controller'), electionCount, 'with all cut off, the role stays')
})
