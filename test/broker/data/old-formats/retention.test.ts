// Records of message format 0 have no timestamp, and age from the time of their append.

import { mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import t from 'tap'
import { loadConverter } from '../../../../broker/data/old-formats/old-formats.ts'
import { realHost } from '../../../../host/real/host.ts'
import { createStorageEnvironment } from '../../../../storage/environment.ts'
import { lastTime } from '../../../../storage/log/removal/retention.ts'
import { Segment } from '../../../../storage/segment/segment.ts'
import { SimulatedBroker } from '../../../harness/broker.ts'
import { message } from '../../../protocol/records/old-messages.ts'
import { EAGER, TieredCluster } from '../../tiering/harness.ts'

await loadConverter()

const OLD = { version: 2 }

t.test('a record without a timestamp does not expire with an older record of its segment', async (t) => {
  for (const restarts of [false, true]) {
    const world = await SimulatedBroker.start(t, { 'log.retention.check.interval.ms': '1000' })
    const client = await world.connect()
    await client.createTopic('mixed', 1, { 'retention.ms': '100000' })
    await client.produce('mixed', message(1, 'old', { timestamp: world.node.host.clock.now() }), OLD)
    await world.simulation.run(90_000)
    await client.produce('mixed', message(0, 'new'), OLD)
    if (restarts) {
      await world.stop()
      await world.restart()
    }
    for (const count of [1, 0]) {
      await world.simulation.run(60_000)
      t.equal((await (await world.connect()).fetch('mixed', 1)).read.length, count)
    }
  }
})

t.test('a record without a timestamp does not expire with an older record in the bucket', async (t) => {
  const cluster = await TieredCluster.start({ ...EAGER, 'remote.storage.enable': 'false' })
  const nowMs = cluster.nodes.node(1).wallClockMs()
  for (const timestamp of [nowMs - 90_000, -1]) await cluster.produce(1, { timestamp })
  t.equal(await cluster.configure({ 'remote.storage.enable': 'true', 'retention.ms': '100000' }), null)
  await cluster.evicted()
  await cluster.run(30_000)
  t.same(await cluster.consume(1), ['v1'])
})

t.test('a restart does not make records without a timestamp younger', async (t) => {
  const name = '00000000000000000000.log'
  const directory = mkdtempSync(`${tmpdir()}/milena-untimed-`)
  t.teardown(() => rmSync(directory, { recursive: true }))
  writeFileSync(`${directory}/${name}`, message(0, 'a'))
  utimesSync(`${directory}/${name}`, 5000, 5000)
  const segment = new Segment(createStorageEnvironment(realHost({ logLevel: 'error' })), directory, 0)
  t.equal(lastTime(segment), 5_000_000)
  segment.abandon()
})

t.test('the storage limit deletes older records before those without a timestamp', async (t) => {
  const limit = { 'milena.limit.storage.bytes': '5000000', 'milena.limit.storage.policy': 'delete' }
  const world = await SimulatedBroker.start(t, limit)
  const client = await world.connect()
  for (const topic of ['timed', 'untimed']) await client.createTopic(topic, 1, { 'segment.bytes': '1048576' })
  for (const magic of [1, 1, 1, 1, 1, 1, 0, 0, 0]) {
    const record = message(magic, new Uint8Array(600_000), { timestamp: world.node.host.clock.now() })
    await client.produce(magic === 1 ? 'timed' : 'untimed', record, OLD)
    await world.simulation.run(2000)
  }
  t.equal((await client.fetch('timed', 0)).read.length, 0)
  t.equal((await client.fetch('untimed', 0)).read[0]?.offset, 0)
})
