// A log has moved to another directory, and the controller has not heard of that.

import t from 'tap'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { batch, move, placesOf, TWO } from '../../../harness/log-dirs.ts'
import { formatAtVersion } from '../../../harness/metadata-version.ts'
import { seed } from '../../../host/implementations.ts'
import { RECORD_COUNT } from '../../controller/balance/balanced.ts'
import { Disks } from './disks.ts'

/** Node 2 moves the only replica of `t` while it is cut off. `failing` is the call that fails to delete the old log. */
async function moved({ failing = '', reason = 'failed', isFilled = true, metadataVersion = 0 } = {}) {
  const cluster = new Disks({ ...TWO, 'metadata.log.dir': '/m' }, seed)
  const { network } = cluster.simulation
  if (metadataVersion > 0) formatAtVersion(cluster.node(1).host.disk, '/m', metadataVersion)
  await cluster.startAll([1, 2])
  await cluster.create('t', [[2]])
  if (isFilled) await cluster.fill('t')
  await cluster.simulation.run(1000)
  const client = await cluster.connect(2)
  const [from] = await placesOf(client, 't')
  const to = from === '/a' ? '/b' : '/a'
  const { disk } = cluster.node(2)
  network.partition(cluster.machine(1), cluster.machine(2))
  disk.fault = (call, path) => (call === failing && [from, `${from}/t-0`].includes(path) ? reason : null)
  await move(client, 't', 0, to)
  await cluster.runUntil(() => cluster.logLines(2).some((line) => line.includes('a log has moved')))
  disk.fault = null
  const heal = () => network.heal(cluster.machine(1), cluster.machine(2))
  const crash = () => {
    cluster.takeDown(2, 'crash')
    network.reset(cluster.machine(1), cluster.machine(2))
    heal()
  }
  return { cluster, client, to, heal, crash }
}

for (const fault of [{ failing: 'rename' }, { failing: 'sync' }, { failing: 'rename', reason: 'full' }]) {
  await t.test(`a start has all acknowledged records if the old log stayed: ${Object.values(fault)}`, async (t) => {
    const { cluster, client, crash } = await moved(fault)
    const { errorCode } = await client.produce('t', batch('late'))
    crash()
    await cluster.up(2)
    t.equal(await cluster.count(), RECORD_COUNT + (errorCode === ErrorCode.NONE ? 1 : 0))
  })
}

await t.test('a log that has left a failed disk takes records once the controller knows', async (t) => {
  const { cluster, client, to, heal, crash } = await moved({ failing: 'rename' })
  t.equal((await client.produce('t', batch('early'))).errorCode, ErrorCode.KAFKA_STORAGE_ERROR)
  heal()
  await cluster.fill('t')
  crash()
  await cluster.up(2)
  t.strictSame([await placesOf(await cluster.connect(2), 't'), await cluster.count()], [[to], 2 * RECORD_COUNT])
})

await t.test('a topic can be deleted and created again while its moved log waits', async (t) => {
  const { cluster, heal } = await moved({ failing: 'rename' })
  await (await cluster.connect(1)).request('DeleteTopics', 5, { topicNames: ['t'], timeoutMs: 100 })
  heal()
  await cluster.simulation.run(10_000)
  await cluster.create('t', [[2]])
  await cluster.fill('t')
  t.equal(await cluster.count(), RECORD_COUNT)
})

await t.test('a start without the new disk waits for it', async (t) => {
  const { cluster, client, to, crash } = await moved()
  t.equal((await client.produce('t', batch('late'))).errorCode, ErrorCode.NONE)
  crash()
  cluster.swap(2, to)
  await cluster.up(2)
  t.strictSame(await cluster.waiting(), ['missing'])
  await cluster.restartSwapped(2, to)
  t.equal(await cluster.count(), RECORD_COUNT + 1)
})

await t.test('a log that has left a failed disk stays closed if the metadata records no directories', async (t) => {
  const { cluster, client, heal, crash } = await moved({ failing: 'rename', metadataVersion: 14 })
  heal()
  await cluster.simulation.run(15_000)
  t.equal((await client.produce('t', batch('late'))).errorCode, ErrorCode.KAFKA_STORAGE_ERROR)
  crash()
  await cluster.up(2)
  t.equal(await cluster.count(), RECORD_COUNT)
})

await t.test('an empty log that has moved is not taken for missing', async (t) => {
  const { cluster, crash } = await moved({ isFilled: false })
  await cluster.simulation.run(100)
  crash()
  await cluster.up(2)
  t.strictSame([await cluster.waiting(), await cluster.count()], [[], 0])
})
