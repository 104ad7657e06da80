// Replicas whose files are damaged or gone. Node 2 leads at first.

import t from 'tap'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { batchOf } from '../../harness/broker.ts'
import { damageOnDisks } from '../../sim/cluster/stored-logs.ts'
import { dropDamage } from './dropped-damage.ts'
import { Replicated } from './replicated.ts'

const FOLDER = '/data/t-0'
const SEGMENT = `${FOLDER}/00000000000000000000.log`
const VALUES = Array.from({ length: 9 }, (_, index) => `value ${index} ${'x'.repeat(3000)}`)

async function filled(configs: Record<string, string> = {}, properties: Record<string, string> = {}) {
  const cluster = await Replicated.with([2, 3], configs, properties)
  cluster.expectsErrors = true
  const client = await cluster.connect(2)
  for (const value of VALUES) await client.produce('t', batchOf([value]))
  await cluster.simulation.run(1000)
  return cluster
}

async function stop(cluster: Replicated, id: number): Promise<void> {
  cluster.takeDown(id, 'stop')
  await cluster.runUntil(() => cluster.stateOf(id) === 'down')
}

function damage(cluster: Replicated, id: number, text: string): void {
  const { disk } = cluster.node(id)
  disk.flipBit(SEGMENT, Buffer.from(disk.bytes(SEGMENT)).indexOf(text), 0)
}

/** A process does not verify what it has written itself, so both replicas restart. Node 2 leads again. */
async function restartBoth(cluster: Replicated, whileStopped: () => void): Promise<void> {
  for (const id of [3, 2]) await stop(cluster, id)
  whileStopped()
  await cluster.startAll([2])
  await cluster.startAll([3])
  await cluster.until(({ isr }) => isr.length === 2)
}

function removeFolder(cluster: Replicated, id: number): void {
  const { disk } = cluster.node(id).restart()
  for (const { name } of disk.list(FOLDER)) disk.remove(`${FOLDER}/${name}`)
  disk.removeDirectory(FOLDER)
}

const fetchError = async (cluster: Replicated, id: number, offset: number) =>
  (await (await cluster.connect(id)).fetch('t', offset, { rackId: 'any' })).errorCode

await t.test('damage that a read finds is replaced in place, also when each replica has some', async (t) => {
  const cluster = await filled()
  await restartBoth(cluster, () => {
    damage(cluster, 2, 'value 1')
    damage(cluster, 3, 'value 4')
  })
  t.equal(await fetchError(cluster, 2, 1), ErrorCode.CORRUPT_MESSAGE)
  t.equal(await fetchError(cluster, 3, 4), ErrorCode.CORRUPT_MESSAGE)
  await cluster.simulation.run(3000)
  for (const id of [2, 3]) t.strictSame(await cluster.valuesAt(id), VALUES)
  t.equal((await cluster.state()).leaderId, 2)
})

await t.test('damage that recovery finds is replaced without a read', async (t) => {
  const cluster = await filled({}, { 'log.flush.offset.checkpoint.interval.ms': '500', 'milena.journal.size': '0' })
  cluster.takeDown(3, 'kill')
  damage(cluster, 3, 'value 2')
  await cluster.startAll()
  await cluster.simulation.run(3000)
  t.strictSame(cluster.node(3).disk.bytes(SEGMENT), cluster.node(2).disk.bytes(SEGMENT))
})

const WAITS = [['patch'], ['rewrite'], ['drop'], ['reassignment'], ['patch', 'stop'], ['rewrite', 'crash']] as const

for (const [end, outage] of WAITS) {
  const through = outage === undefined ? '' : `, also through a second ${outage}`
  await t.test(`the retry of a batch that recovery has skipped waits for the ${end}${through}`, async (t) => {
    const isRepaired = end === 'patch' || end === 'rewrite'
    const properties = { 'log.flush.offset.checkpoint.interval.ms': '500', 'milena.journal.size': '0' }
    const cluster = await filled({ 'segment.bytes': '1048576' }, properties)
    const timestamp = cluster.node(2).wallClockMs()
    const send = async (value: string, producer = {}) =>
      (await cluster.connect(2)).produce('t', batchOf([value], { timestamp, ...producer }))
    const retry = () => send('retried', { producerId: 7n, producerEpoch: 0, baseSequence: 0 })
    const { baseOffset } = await retry()
    await send('later')
    await cluster.simulation.run(1000)
    await stop(cluster, 3)
    cluster.takeDown(2, 'kill')
    if (end === 'rewrite') shorten(cluster, 2, 'retried')
    else damage(cluster, 2, 'retried')
    const lead = async () => {
      await cluster.startAll([2])
      for (let count = 0; count < 400 && (await send('plain')).errorCode !== ErrorCode.NONE; count++) {
        await cluster.simulation.run(1000)
      }
    }
    await lead()
    if (outage !== undefined) {
      // The log rolls, so that the next start has no reason to scan the damaged segment.
      for (let count = 0; count < 3; count++) await send('x'.repeat(400_000))
      await cluster.simulation.run(1000)
      cluster.takeDown(2, outage)
      await cluster.runUntil(() => cluster.stateOf(2) === 'down')
      await lead()
    }
    await cluster.simulation.run(60_000)
    t.equal((await retry()).errorCode, ErrorCode.NOT_ENOUGH_REPLICAS)
    if (isRepaired) await cluster.startAll([3])
    else await (end === 'drop' ? dropDamage(cluster) : cluster.reassign([2]))
    await cluster.simulation.run(20_000)
    t.has(await retry(), { errorCode: ErrorCode.NONE, ...(isRepaired && { baseOffset }) })
  })
}

await t.test('producers do not wait for a repair from a replica that is only being added', async (t) => {
  const cluster = await filled({}, { 'log.flush.offset.checkpoint.interval.ms': '500', 'milena.journal.size': '0' })
  await cluster.reassign([2])
  await cluster.simulation.run(1000)
  cluster.takeDown(2, 'kill')
  damage(cluster, 2, 'value 1')
  await cluster.startAll([2])
  await cluster.reassign([2, 3])
  await cluster.simulation.run(5000)
  t.equal(await fetchError(cluster, 2, 1), ErrorCode.CORRUPT_MESSAGE)
  const batch = batchOf(['new'], { producerId: 7n, producerEpoch: 0, baseSequence: 0 })
  t.equal((await (await cluster.connect(2)).produce('t', batch)).errorCode, ErrorCode.NONE)
})

/** The batches no longer fit their place, as after a compaction: one of them has lost a byte. */
function shorten(cluster: Replicated, id: number, text: string): void {
  const bytes = Buffer.from(cluster.node(id).disk.bytes(SEGMENT))
  const position = bytes.indexOf(text)
  const file = cluster.node(id).restart().disk.open(SEGMENT, 'write')
  file.writeSync([bytes.subarray(position + 1)], position)
  file.truncate(bytes.length - 1)
  file.close()
}

await t.test('damage that cannot be replaced in place is repaired in a new segment, without an election', async (t) => {
  const cluster = await filled()
  await restartBoth(cluster, () => shorten(cluster, 2, 'value 1'))
  t.equal(await fetchError(cluster, 2, 1), ErrorCode.CORRUPT_MESSAGE)
  await cluster.simulation.run(2000)
  t.strictSame(await cluster.valuesAt(2), VALUES)
  t.equal((await cluster.state()).leaderId, 2)
})

await t.test('damage in records that a follower has yet to copy is repaired too', async (t) => {
  const properties = { 'milena.scrub.period.ms': '1000', 'replica.fetch.backoff.ms': '100' }
  const cluster = await filled({}, properties)
  cluster.simulation.network.partition('node2', 'node3')
  await cluster.simulation.run(100)
  for (const value of ['first', 'uncommitted'])
    await (await cluster.connect(2)).produce('t', batchOf([value]), { acks: 1 })
  damage(cluster, 2, 'uncommitted')
  await cluster.simulation.run(1000)
  cluster.simulation.network.heal('node2', 'node3')
  await cluster.until(({ isr }) => isr.length === 2)
  await cluster.simulation.run(20_000)
  for (const id of [2, 3]) t.strictSame((await cluster.valuesAt(id)).slice(0, VALUES.length), VALUES)
  t.equal(await damageOnDisks(cluster), undefined)
})

await t.test('a replica discards nothing that the others cannot serve', async (t) => {
  const cluster = await filled()
  await restartBoth(cluster, () => {
    shorten(cluster, 2, 'value 1')
    for (const text of ['value 1', 'value 5']) damage(cluster, 3, text)
  })
  const before = cluster.node(2).disk.bytes(SEGMENT)
  await fetchError(cluster, 2, 1)
  await cluster.simulation.run(10_000)
  t.strictSame(cluster.node(2).disk.bytes(SEGMENT), before)
  t.equal((await cluster.state()).leaderId, 2)
  t.equal(await fetchError(cluster, 3, 5), ErrorCode.NONE, 'what one replica has is repaired in the other')
})

const LOSSES: Record<string, (cluster: Replicated) => void> = {
  'its folder': (cluster) => removeFolder(cluster, 2),
  'its last batch': (cluster) => damage(cluster, 2, 'value 8'),
}

for (const [what, lose] of Object.entries(LOSSES)) {
  await t.test(`Jepsen, NATS: the last leader does not lead again after losing ${what}`, async (t) => {
    const cluster = await filled({ 'min.insync.replicas': '2' })
    for (const id of [3, 2]) await stop(cluster, id)
    lose(cluster)
    // A first start that cannot tell the controller rewrites the checkpoints that prove the loss.
    cluster.simulation.network.partition('node1', 'node2')
    cluster.beginStart(2)
    await cluster.simulation.run(6000)
    cluster.takeDown(2, 'kill')
    cluster.simulation.network.heal('node1', 'node2')
    await cluster.startAll([2])
    await cluster.simulation.run(1000)
    t.equal((await cluster.state()).leaderId, -1)
    await cluster.startAll()
    await cluster.until(({ leaderId, isr }) => leaderId === 3 && isr.length === 2)
    await cluster.simulation.run(1000)
    t.strictSame(await cluster.valuesAt(2), VALUES)
    t.notOk(cluster.node(2).host.disk.exists('/data/.milena-lost-records'))
  })
}

await t.test('after a blackout the last leader is not elected if its last committed batch has rotted', async (t) => {
  const properties = { 'replica.high.watermark.checkpoint.interval.ms': '300', 'milena.journal.size': '0' }
  const cluster = await filled({ 'min.insync.replicas': '2' }, properties)
  cluster.takeDown(3, 'kill')
  await cluster.until(({ isr }) => isr.length === 1)
  cluster.takeDown(2, 'crash')
  await cluster.startAll([3])
  damage(cluster, 2, 'value 8')
  await cluster.startAll()
  await cluster.until(({ isr }) => isr.length === 2)
  await cluster.simulation.run(1000)
  for (const id of [2, 3]) t.strictSame(await cluster.valuesAt(id), VALUES)
})

await t.test('a broker whose only disk fails gives up its leaderships', async (t) => {
  const cluster = await filled()
  cluster.node(2).disk.fault = (operation) => (operation === 'sync' ? 'failed' : null)
  const { errorCode } = await (await cluster.connect(2)).produce('t', batchOf(['a']))
  t.equal(errorCode, ErrorCode.KAFKA_STORAGE_ERROR)
  await cluster.until(({ leaderId }) => leaderId === 3, 1000)
  await cluster.simulation.run(3000)
  t.strictSame((await cluster.state()).isr, [3])
  t.equal((await (await cluster.connect(3)).produce('t', batchOf(['b']))).errorCode, ErrorCode.NONE)
})

await t.test('a leader whose damage is above the high watermark follows again after its repair', async (t) => {
  const properties = { 'replica.fetch.max.bytes': '1', 'replica.lag.time.max.ms': '30000' }
  const cluster = await Replicated.with([2, 3], { 'segment.ms': '1' }, properties)
  cluster.expectsErrors = true
  const client = await cluster.connect(2)
  const send = async (value: string, acks: number) => {
    const records = batchOf([value], { timestamp: cluster.clientHost.clock.now() })
    const topicData = [{ name: 't', partitionData: [{ index: 0, records }] }]
    await client.request('Produce', 9, { acks, timeoutMs: 10_000, transactionalId: null, topicData })
    await cluster.simulation.run(3)
  }
  for (const value of ['a', 'b', 'c']) await send(value, -1)
  cluster.node(3).pause()
  // The large records push the damaged one out of the leader's memory.
  for (const value of ['first', 'damaged', ...Array(40).fill('x'.repeat(900_000))]) await send(value, 1)
  const { disk } = cluster.node(2)
  const path = `${FOLDER}/00000000000000000004.log`
  disk.flipBit(path, Buffer.from(disk.bytes(path)).indexOf('damaged'), 0)
  cluster.node(3).resume()
  await cluster.until(({ leaderId }) => leaderId === 3)
  await cluster.until(({ isr }) => isr.length === 2)
  t.strictSame(await cluster.valuesAt(2), ['a', 'b', 'c', 'first'])
})
