// A log has moved to another directory, and the controller has not heard of that.

import t from 'tap'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { batch, move, placesOf, TWO } from '../../../harness/log-dirs.ts'
import { formatAtVersion } from '../../../harness/metadata-version.ts'
import { seed } from '../../../host/implementations.ts'
import { RECORD_COUNT } from '../../controller/balance/balanced.ts'
import { Disks } from './disks.ts'

/** Node 2 moves the only replica of `t` while it is cut off. `faultOf` returns the fault of its disks meanwhile. */
async function moved({ faultOf = (_from, _node) => null, isFilled = true, metadataVersion = 0 } = {}) {
  const cluster = new Disks({ ...TWO, 'metadata.log.dir': '/m' }, seed)
  const { network } = cluster.simulation
  if (metadataVersion > 0) formatAtVersion(cluster.node(1).host.disk, '/m', metadataVersion)
  cluster.node(2).disk.options.capacity = 2 ** 30
  await cluster.startAll([1, 2])
  await cluster.create('t', [[2]])
  if (isFilled) await cluster.fill('t')
  await cluster.simulation.run(1000)
  const client = await cluster.connect(2)
  const [from] = await placesOf(client, 't')
  const to = from === '/a' ? '/b' : '/a'
  const { disk } = cluster.node(2)
  network.partition(cluster.machine(1), cluster.machine(2))
  disk.fault = faultOf(from, cluster.node(2))
  await move(client, 't', 0, to)
  await cluster.runUntil(() => cluster.logLines(2).some((line) => /a log has moved|a move .* has stopped/.test(line)))
  await cluster.simulation.run(10)
  disk.fault = null
  const heal = () => network.heal(cluster.machine(1), cluster.machine(2))
  const crash = () => {
    cluster.takeDown(2, 'crash')
    network.reset(cluster.machine(1), cluster.machine(2))
    heal()
  }
  return { cluster, client, from, to, heal, crash }
}

const renameFails = (from: string) => (call, path) => (call === 'rename' && path === `${from}/t-0` ? 'failed' : null)

await t.test('a log leaves a full disk with the help of its reserve', async (t) => {
  const faultOf = (from, { disk }) => {
    const reserveSize = () => disk.bytes(`${from}/.milena-reserve`).length
    const wholeSize = reserveSize()
    return (call, path) =>
      call === 'write' && path.startsWith(`${from}/`) && reserveSize() === wholeSize ? 'full' : null
  }
  const { client, to } = await moved({ faultOf })
  t.strictSame(await placesOf(client, 't'), [to])
})

await t.test('a topic can be deleted and created again while its move waits for the next start', async (t) => {
  for (const metadataVersion of [0, 14]) {
    const { cluster, heal, crash } = await moved({ faultOf: renameFails, metadataVersion })
    await (await cluster.connect(1)).request('DeleteTopics', 5, { topicNames: ['t'], timeoutMs: 100 })
    heal()
    await cluster.simulation.run(10_000)
    await cluster.create('t', [[2]])
    await cluster.fill('t')
    crash()
    await cluster.up(2)
    t.equal(await cluster.count(), RECORD_COUNT)
  }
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

await t.test('the operator chooses between two logs of an earlier release if the metadata names none', async (t) => {
  const { cluster, from, crash } = await moved({ metadataVersion: 14 })
  crash()
  const { disk } = cluster.node(2).restart()
  disk.rename(`${from}/${disk.list(from).find(({ name }) => name.endsWith('-delete')).name}`, `${from}/t-0`)
  await cluster.up(2)
  t.equal((await (await cluster.connect(2)).produce('t', batch('late'))).errorCode, ErrorCode.KAFKA_STORAGE_ERROR)
  t.match(cluster.logLines(2).join(), /two log directories, and the metadata names none/)
  await cluster.restartSwapped(2, `${from}/t-0`)
  t.equal(await cluster.count(), RECORD_COUNT)
})

await t.test('another replica leads if the new disk fails once the old log is given up', async (t) => {
  const cluster = new Disks({ ...TWO, 'metadata.log.dir': '/m' }, seed)
  await cluster.startAll([1, 2])
  await cluster.create('t', [[2, 1]], { 'min.insync.replicas': '1' })
  await cluster.fill('t')
  const client = await cluster.connect(2)
  cluster.node(2).disk.fault = (call, path) => (call === 'rename' && path.endsWith('-future') ? 'failed' : null)
  await move(client, 't', 0, (await placesOf(client, 't'))[0] === '/a' ? '/b' : '/a')
  await cluster.simulation.run(10_000)
  t.strictSame([(await cluster.partitions())[0]!.isr, await cluster.count()], [[1], RECORD_COUNT])
})

await t.test('an empty log that has moved is not taken for missing', async (t) => {
  const { cluster, crash } = await moved({ isFilled: false })
  await cluster.simulation.run(100)
  crash()
  await cluster.up(2)
  t.strictSame([await cluster.waiting(), await cluster.count()], [[], 0])
})
