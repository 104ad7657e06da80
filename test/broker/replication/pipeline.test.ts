// A follower goes on fetching while it fsyncs.

import t from 'tap'
import { FetchTarget } from '../../../broker/data/fetch/fetch-target.ts'
import { MILENA_FEATURE } from '../../../broker/metadata/features.ts'
import { PrivateCalls } from '../../../broker/network/peers/private-calls.ts'
import { Follower } from '../../../broker/replication/follower/follower.ts'
import { Leader } from '../../../broker/replication/leader/leader.ts'
import { firstOffsetOf } from '../../../broker/replication/repair/log-filler.ts'
import { diskError } from '../../../host/simulated/disk-options.ts'
import { batchOf } from '../../harness/broker.ts'
import { fsyncsInARow, startOtherProducers } from '../../harness/fsyncs-in-a-row.ts'
import { creatableTopic } from '../../sim/placement.ts'
import { Replicated } from './replicated.ts'

const NODE_IDS = [1, 2, 3]
const KIB = 1024

/** Node 1 leads `t-0` and the four partitions of `others`. */
async function start(properties = {}) {
  const cluster = await Replicated.with(NODE_IDS, {}, properties)
  const { simulation } = cluster
  simulation.network.latencyMs = [0.05, 0.1]
  const client = await cluster.connect(1)
  const topics = [creatableTopic('others', 4, () => NODE_IDS)]
  await client.request('CreateTopics', 7, { topics, timeoutMs: 10_000, validateOnly: false })
  await simulation.run(600)
  const write = async (value = 'x') => t.equal((await client.produce('t', batchOf([value]))).errorCode, 0)
  const load = async (options = {}) =>
    startOtherProducers(simulation, [await cluster.connect(1)], 'others', [0, 1, 2, 3], options)
  const setFsyncMs = (ms: number, ids = NODE_IDS) => {
    for (const id of ids) cluster.node(id).disk.options.syncLatencyMs = [ms, ms]
  }
  return { cluster, simulation, client, write, load, setFsyncMs, nodes: NODE_IDS.map((id) => cluster.node(id)) }
}

/** Records the first argument of each call, or what `note` makes of it and of the called object. */
function watch(t, prototype, name: string, note = (argument, _object) => argument) {
  const seen = []
  const original = prototype[name]
  prototype[name] = function (argument) {
    seen.push(note(argument, this))
    return original.call(this, argument)
  }
  t.teardown(() => Object.assign(prototype, { [name]: original }))
  return seen
}

t.test('a write to three nodes waits for one fsync, also beside other producers', async (t) => {
  const { cluster, simulation, client, load, nodes } = await start()
  const write = () => client.produce('t', batchOf(['x']))
  const others = await load({ intervalMs: 2 })
  const beside = await fsyncsInARow(simulation, nodes, write, { fsyncMs: 10 })
  others.stop()
  await simulation.run(100)
  const alone = await fsyncsInARow(simulation, nodes, write, { fsyncMs: 10, rounds: 5 })
  t.ok(beside <= 1.2, `${beside.toFixed(2)} beside others`)
  t.ok(alone <= 1.05, `${alone.toFixed(2)} alone`)
  cluster.check()
})

t.test('a follower with a fast disk sends no reports', async (t) => {
  const { write, setFsyncMs } = await start()
  setFsyncMs(0.1)
  for (let count = 0; count < 30; count++) await write()
  const reports = watch(t, Leader.prototype, 'onFollowerReport')
  for (let count = 0; count < 10; count++) await write()
  t.strictSame(reports, [])
})

t.test('a bulk topic on a disk that lags takes bounded memory, and holds up no other topic', async (t) => {
  const limit = 1024 * KIB
  const properties = { 'replica.fetch.response.max.bytes': String(limit), 'log.dirs': '/a,/b' }
  const { cluster, simulation, client, write } = await start(properties)
  const directoryOf = (name: string) => ['/a', '/b'].find((path) => cluster.node(2).host.disk.exists(`${path}/${name}`))
  await write()
  for (const index of [0, 1, 2, 3]) await client.produce('others', batchOf(['x']), { index })
  const index = [0, 1, 2, 3].find((index) => directoryOf(`others-${index}`) !== directoryOf('t-0'))!
  const { options } = cluster.node(2).disk.mount(directoryOf(`others-${index}`)!)
  options.hangs = 'sync'
  const fetches = watch(t, FetchTarget.prototype, 'ask')
  const batch = () => batchOf(['x'.repeat(100 * KIB)])
  for (let count = 0; count < 40; count++) await client.produce('others', batch(), { index, acks: 1 })
  await simulation.run(200)
  await write()
  const ahead = Math.max(...fetches.map(({ fetchOffset, receivedOffset }) => Number(receivedOffset - fetchOffset)))
  t.ok(ahead >= 2 && ahead * 100 * KIB <= limit, `${ahead} batches were in flight`)
  t.strictSame((await cluster.state()).isr.toSorted(), NODE_IDS)
  delete options.hangs
  t.equal((await client.produce('others', batch(), { index })).errorCode, 0)
  cluster.check()
})

t.test('under steady writes a follower stays in the ISR, and a restarted one joins it', async (t) => {
  const { cluster, simulation, setFsyncMs } = await start({ 'replica.lag.time.max.ms': '1000' })
  setFsyncMs(40)
  const writes = startOtherProducers(simulation, [await cluster.connect(1)], 't', [0], { intervalMs: 10 })
  await simulation.run(2500)
  const isrChanges = cluster.logLines(1).filter((line) => /ISR|in-sync/.test(line))
  t.strictSame([(await cluster.state()).isr.toSorted(), isrChanges], [NODE_IDS, []])
  cluster.takeDown(3, 'kill')
  await cluster.until(({ isr }) => isr.length === 2)
  await cluster.startAll()
  await cluster.until(({ isr }) => isr.length === 3, 5000)
  writes.stop()
  cluster.check()
})

t.test('a replica catches up while partitions that are in sync keep its disk busy', async (t) => {
  const properties = { 'replica.fetch.response.max.bytes': String(8 * KIB), 'replica.fetch.max.bytes': '1' }
  const { cluster, simulation, write, load, setFsyncMs } = await start(properties)
  await cluster.reassign([1, 2])
  for (let count = 0; count < 5; count++) await write()
  setFsyncMs(100, [3])
  const others = await load({ intervalMs: 15, valueSize: KIB })
  await simulation.run(100)
  await cluster.reassign(NODE_IDS)
  await t.resolves(cluster.until(({ isr }) => isr.length === 3, 1500))
  others.stop()
  cluster.check()
})

t.test('a follower whose disk hangs does not return to the ISR while it fetches', async (t) => {
  const cluster = await Replicated.with([1, 2], { 'min.insync.replicas': '2' }, { 'replica.lag.time.max.ms': '1000' })
  const client = await cluster.connect(1)
  await client.produce('t', batchOf(['x']))
  const { options } = cluster.node(2).disk
  options.hangs = 'sync'
  await client.produce('t', batchOf(['x']), { acks: 1 })
  await cluster.until(({ isr }) => isr.length === 1, 5000)
  await t.rejects(cluster.until(({ isr }) => isr.length === 2, 1500))
  delete options.hangs
  await cluster.until(({ isr }) => isr.length === 2, 5000)
  cluster.check()
})

t.test('a leader that runs Kafka gets neither a report nor a fetch ahead of an fsync', async (t) => {
  // The brokers register without the feature by which Milena is known afterwards.
  const { name } = MILENA_FEATURE
  MILENA_FEATURE.name = 'other.version'
  const { simulation, write, load, setFsyncMs } = await start().finally(() => (MILENA_FEATURE.name = name))
  await simulation.run(1000)
  const [fetches, reports] = [watch(t, FetchTarget.prototype, 'ask'), watch(t, Leader.prototype, 'onFollowerReport')]
  setFsyncMs(10)
  const others = await load()
  await simulation.run(200)
  await write()
  others.stop()
  t.ok(fetches.length > 10)
  t.strictSame([fetches.filter(({ receivedOffset }) => receivedOffset >= 0n), reports], [[], []])
})

t.test('a follower whose reports do not arrive waits for its fsyncs instead', async (t) => {
  const { cluster, simulation, client, write, setFsyncMs, nodes } = await start()
  const { receive } = PrivateCalls.prototype
  let lostCount = 0
  PrivateCalls.prototype.receive = function (request, listener) {
    if (request.callName !== 'ReportDurable') return receive.call(this, request, listener)
    lostCount++
    return new Promise(() => {})
  }
  t.teardown(() => Object.assign(PrivateCalls.prototype, { receive }))
  setFsyncMs(10)
  await write()
  await simulation.run(2500)
  const count = await fsyncsInARow(simulation, nodes, () => client.produce('t', batchOf(['x'])), { rounds: 5 })
  t.ok(count <= 1.1, `${count.toFixed(2)} fsyncs in a row`)
  t.strictSame([lostCount, (await cluster.state()).isr.toSorted()], [2, NODE_IDS], 'each follower has lost one report')
  cluster.check()
})

t.test('records that arrive after a write has failed leave no gap in the log', async (t) => {
  const { cluster, simulation, client, write } = await start()
  cluster.expectsErrors = true
  const { disk } = cluster.node(2)
  // Slow writes go to the thread pool, where one can fail after the next fetch has left.
  Object.assign(disk.options, { cacheLatencyMs: [60, 60], writeLatencyMs: [60, 60] })
  await write('0')
  delete disk.options.cacheLatencyMs
  await client.produce('others', batchOf(['x'.repeat(512 * KIB)]))
  const isBeyondEnd = ({ batches }, { fetchOffset }) => batches.length > 0 && firstOffsetOf(batches)! > fetchOffset
  const gaps = watch(t, Follower.prototype, 'take', isBeyondEnd)
  const failures = watch(t, Follower.prototype, 'onFailed')
  const fetches = watch(t, Leader.prototype, 'onFollowerFetch', (fetch, { topic }) => ({ topic, ...fetch }))
  disk.fault = (operation, path) => (operation === 'write' && path.includes('t-0') ? diskError('full', path) : null)
  await client.produce('t', batchOf(['1']), { acks: 1 })
  for (let ms = 0; ms < 400 && failures.length === 0; ms++) await simulation.run(1)
  t.equal(failures.length, 1, 'the write has failed')
  const last = fetches.findLast(({ topic, brokerId }) => topic === 't' && brokerId === 2)
  t.match(last, { fetchOffset: 1, receivedOffset: 2 }, 'a fetch from behind its record is waiting')
  disk.fault = null
  await write('2')
  await simulation.run(1000)
  t.notOk(gaps.includes(true), 'the response to that fetch is dropped')
  t.strictSame(await cluster.valuesAt(2), ['0', '1', '2'])
})

t.test('DeleteRecords does not wait for the fetches of idle followers to time out', async (t) => {
  const { simulation, client, write } = await start({ 'replica.fetch.wait.max.ms': '5000' })
  await write()
  await simulation.run(11_000)
  const topics = [{ name: 't', partitions: [{ partitionIndex: 0, offset: -1n }] }]
  const response = await client.request('DeleteRecords', 2, { topics, timeoutMs: 1000 })
  t.match(response.topics[0]!.partitions, [{ errorCode: 0, lowWatermark: 1n }])
})

t.test("a consumer's fetch begins at its fetch offset, whatever it claims to have received", async (t) => {
  const { client, write } = await start()
  await write()
  const partitions = [{ partition: 0, fetchOffset: 0n, receivedOffset: 1n, partitionMaxBytes: KIB }]
  const request = {
    maxWaitMs: 0,
    minBytes: 1,
    topics: [{ topic: 't', partitions }],
    forgottenTopicsData: [],
    rackId: '',
  }
  const { responses } = await client.request('Fetch', 12, { ...request, isolationLevel: 0 })
  t.ok(responses[0]!.partitions[0]!.records!.length > 0)
})
