// Work that does not advance, and jobs that keep failing, are listed with their reasons until they go on.

import t from 'tap'
import { BROKER } from '../../../broker/api/local-client/local-client.ts'
import { follow } from '../../../cli/commands/cluster-run.ts'
import { alterConfigs } from '../../../client/admin/configs.ts'
import { startReassignments } from '../../../client/admin/reassignments.ts'
import { createTopic } from '../../../client/admin/topics.ts'
import { WireClient } from '../../../client/connection/wire-client.ts'
import { produceRecords } from '../../../client/records/producer.ts'
import { KEY_PATH, masterKey, Nodes, WITH_KEY } from '../../harness/nodes.ts'
import { openTransaction } from '../../harness/open-transaction.ts'

async function setUp(count: number, properties = {}, configs = {}) {
  const nodes = await Nodes.start(count, properties)
  const kafka = nodes.localClient(1).as(BROKER)
  const run = (promise) => nodes.simulation.complete(promise)
  const record = { key: Buffer.from('key'), value: Buffer.alloc(2000) }
  const produce = () => run(produceRecords(kafka, 'orders', [record]))
  await run(createTopic(kafka, { name: 'orders', assignments: [[1]], configs }))
  await produce()
  const listedAfter = async (seconds: number, only = /./): Promise<string[]> => {
    await nodes.simulation.run(seconds * 1000)
    const all = (await run(nodes.services(1).problems.ofCluster())).filter(({ name }) => only.test(name))
    return all.map(({ name, subject, part, detail }) => `${name} ${subject.id} (${part}) ${detail}`.trim())
  }
  return { nodes, kafka, run, produce, listedAfter }
}

await t.test('a reassignment says why its target does not get in sync', async (t) => {
  const { nodes, kafka, run, listedAfter } = await setUp(2)
  const waits = (reason: string) => [`reassignment_waiting orders (broker 2) ${reason}`]
  await nodes.stop(2)
  const moves = [{ topic: 'orders', partition: 0, from: [1], to: [2], bytes: null }]
  await run(startReassignments(kafka, moves, { throttle: null }))
  const warnings: string[] = []
  const output = { warn: (line: string) => warnings.push(line), progress: () => {} }
  const client = new WireClient(nodes.simulation.node('client').host, { bootstrap: [{ host: 'node1', port: 9092 }] })
  const command = follow({ output, kafka: async () => client }, moves, new AbortController().signal)
  t.strictSame(await listedAfter(20, /reassignment/), waits('it is down'))
  const unblock = nodes.simulation.network.block('node2', { host: 'node1', port: 9092 })
  await nodes.start(2, {})
  t.match(await listedAfter(100, /reassignment/), waits('it does not catch up with broker 1'))
  const { disk } = nodes.node(2)
  disk.options.capacity = disk.usedSize
  unblock()
  t.match(await listedAfter(40, /reassignment/), waits('its disk is full'))
  delete disk.options.capacity
  t.strictSame(await listedAfter(40), [])
  t.strictSame([await run(command), warnings[0]], [true, 'moves wait for broker 2: it is down'])
})

await t.test('a move between disks waits if it is slower than the producers, and fails on a full disk', async (t) => {
  const { nodes, kafka, run, produce, listedAfter } = await setUp(1, { 'log.dirs': '/data/a,/data/b' })
  const throttle = (rate: string) =>
    run(alterConfigs(kafka, { type: 'broker', name: '1' }, { 'replica.alter.log.dirs.io.max.bytes.per.second': rate }))
  await throttle('10')
  for (let count = 0; count < 5; count++) await produce()
  const { path } = nodes.services(1).replicas.directories.find((one) => !one.log('orders', 0))
  const dirs = [{ path, topics: [{ name: 'orders', partitions: [0] }] }]
  const move = () => run(kafka.toBroker(1, 'AlterReplicaLogDirs', { dirs }))
  await move()
  t.strictSame(await listedAfter(80), ['move_waiting orders (broker 1)'])
  const { disk } = nodes.node(1)
  disk.options.capacity = 1
  await nodes.simulation.run(200_000)
  delete disk.options.capacity
  t.match(await listedAfter(100), [/^move_failed orders \(broker 1\) ./])
  await throttle('1000000')
  await move()
  t.strictSame(await listedAfter(5), [])
})

await t.test('a journal that has found no space is listed until the broker restarts', async (t) => {
  const { nodes, produce, listedAfter } = await setUp(1, { 'milena.journal.after.syncs': '10' })
  const { disk } = nodes.node(1)
  disk.options.capacity = disk.usedSize + 100_000
  for (let count = 0; count < 15; count++) await produce()
  delete disk.options.capacity
  t.match(await listedAfter(20), [/^journal_off 1 \(\/data.*\) ./])
  await nodes.stop(1)
  await nodes.start(1, {})
  t.strictSame(await listedAfter(20), [])
})

await t.test('a hold on a log is listed once it has stood still for 15 minutes', async (t) => {
  const properties = { 'transaction.max.timeout.ms': '3600000' }
  const { kafka, run, listedAfter } = await setUp(1, properties)
  const end = await run(openTransaction(kafka, 'writer', 'orders', 1, 3_600_000))
  await run(alterConfigs(kafka, { type: 'topic', name: 'orders' }, { 'cleanup.policy': 'compact' }))
  t.strictSame(await listedAfter(850), [])
  t.strictSame(await listedAfter(200), ['log_held orders (until an open transaction ends)'])
  await run(end(true))
  t.strictSame(await listedAfter(1), [])
})

await t.test('a job of the broker is listed with its error while it fails', async (t) => {
  const { nodes, listedAfter } = await setUp(1, { ...WITH_KEY, 'milena.encryption.enable': 'true' })
  nodes.writeFile(1, KEY_PATH, 'no key')
  t.match(await listedAfter(200), [/^job_failing 1 \(maintaining the encryption keys\) .*key/])
  nodes.writeFile(1, KEY_PATH, masterKey(1))
  t.strictSame(await listedAfter(10), [])
})

await t.test('a compaction that hangs is listed, and one that is throttled is not', async (t) => {
  const configs = { 'cleanup.policy': 'compact', 'segment.ms': '1', 'min.cleanable.dirty.ratio': '0' }
  for (const hangs of [false, true]) {
    const { nodes, produce, listedAfter } = await setUp(1, { 'log.cleaner.io.max.bytes.per.second': '1' }, configs)
    const { replicas, host } = nodes.services(1)
    if (hangs) replicas.directories[0].persistRecoveryPoint = () => new Promise(() => {})
    await nodes.simulation.run(1000)
    await produce()
    t.strictSame(await listedAfter(1000), hangs ? ['job_hung 1 (compacting)'] : [])
    t.ok([...host.failures.attempts.values()].some(({ job }) => job === 'compacting'))
  }
})
