// A restore point can have a forwarder's intent together with the batch that it has led to.

import t from 'tap'
import { loadForwarders } from '../../../broker/delivery/delay/delay.ts'
import { inletName } from '../../../broker/metadata/derived-topics.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { DELAY_HEADER } from '../../../protocol/records/queue-headers.ts'
import { createReplicated, KEY_PATH, masterKey } from '../../harness/nodes.ts'
import { BACKUP, backupCoordinatorOf, RESTORE, restored } from './backup-steps.ts'
import { EAGER, TieredCluster, TOPIC } from './harness.ts'

await loadForwarders()

async function sendDelayed(cluster: TieredCluster, value: string, delayMs = 20) {
  const headers = [{ key: DELAY_HEADER, value: Buffer.from(String(delayMs)) }]
  const records = [{ key: null, value: Buffer.from(value), headers }]
  const timestamp = cluster.nodes.node(1).wallClockMs()
  return await (await cluster.client()).produce(inletName(TOPIC), buildBatch({ records, timestamp }))
}

t.test('a delayed record that is in the tier is not released again after a restore', async (t) => {
  const lost = await TieredCluster.start({ ...EAGER, 'milena.delay.enable': 'true' }, [1], BACKUP)
  await lost.run(2000)
  const values = ['first', 'second']
  // The intent of the second record stays stored until the forwarder's next checkpoint.
  for (const [offset, value] of values.entries()) {
    t.match(await sendDelayed(lost, value), { errorCode: 0 })
    await lost.until(() => lost.partition!.highWatermark > offset, 2000)
  }
  await lost.nodes.simulation.complete(backupCoordinatorOf(lost).takePoint())
  const cluster = await restored(lost, RESTORE)
  await sendDelayed(cluster, 'third')
  await cluster.run(1000)
  t.strictSame(await cluster.consume(), [...values, 'third'])
})

t.test('a partial point has the progress that belongs to its released records', async (t) => {
  const configs = { 'remote.storage.enable': 'false', 'milena.delay.enable': 'true' }
  const lost = await TieredCluster.start(configs, [1], BACKUP)
  await sendDelayed(lost, 'released', 15_000)
  await sendDelayed(lost, 'waiting', 3_600_000)
  await lost.run(2000)
  lost.nodes.writeFile(2, KEY_PATH, masterKey(1))
  await lost.restart(2, BACKUP)
  await createReplicated(await lost.client(), 'offline', [2])
  await lost.nodes.stop(2)
  await lost.run(20_000)
  t.strictSame(await lost.consume(), ['released'])
  await lost.nodes.stop(1)
  const cluster = await restored(lost, RESTORE)
  t.match(cluster.nodes.log(1), 'some records and positions are of an earlier time')
  cluster.nodes.node(1).clockSkewMs += 7_200_000
  await cluster.run(2000)
  t.strictSame(await cluster.consume(), ['released', 'waiting'])
})

/** Takes a point while the progress is unknown, after a record was released since the last complete one. */
async function restoredWithoutProgress(isInSavedInlet: boolean) {
  const configs = { 'remote.storage.enable': 'false', 'milena.delay.enable': 'true' }
  const lost = await TieredCluster.start(configs, [1], { ...BACKUP, 'remote.log.manager.task.interval.ms': '600000' })
  const { nodes } = lost
  const takePoint = () => nodes.simulation.complete(backupCoordinatorOf(lost).takePoint())
  await lost.until(() => Boolean(backupCoordinatorOf(lost).completeMs))
  if (isInSavedInlet) await sendDelayed(lost, 'delayed', 5000)
  await takePoint()
  if (!isInSavedInlet) await sendDelayed(lost, 'delayed')
  await lost.run(7000)
  // A new leader of the progress reports nothing until it has loaded it.
  nodes.services(1).delay.moves.readAll = () => undefined
  await takePoint()
  return await restored(lost, RESTORE)
}

t.test('a point without the progress neither repeats nor loses a released record', async (t) => {
  for (const isInSavedInlet of [true, false]) {
    const cluster = await restoredWithoutProgress(isInSavedInlet)
    t.match(cluster.nodes.log(1), 'some records and positions are of an earlier time')
    t.strictSame(await cluster.consume(), ['delayed'])
  }
})
