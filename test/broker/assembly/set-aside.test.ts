// Records that were set aside follow the metadata: they go with their topic or their retention, and not before.

import t from 'tap'
import { Controller } from '../../../broker/controller/controller.ts'
import { holdDeletions } from '../../../broker/controller/restore-hold.ts'
import { listProblems } from '../../../client/admin/problems.ts'
import { WireClient } from '../../../client/connection/wire-client.ts'
import { METADATA_COPY } from '../../../storage/file-names.ts'
import { DESCRIPTION, encodeDescription } from '../../../storage/set-aside/description.ts'
import { batchOf } from '../../harness/broker.ts'
import { StoppedDisk } from '../../sim/stopped-disk.ts'
import { Replicated } from '../replication/replicated.ts'

/** Node 2 has cut a damaged batch, and its replica has since moved to node 3. */
async function withCut() {
  const cluster = await Replicated.with([2])
  cluster.expectsErrors = true
  const { disk } = cluster.node(2)
  const whileDown = async (act: () => unknown): Promise<void> => {
    cluster.takeDown(2, 'stop')
    await cluster.runUntil(() => cluster.stateOf(2) === 'down')
    await act()
    await cluster.startAll()
  }
  await (await cluster.connect(2)).produce('t', batchOf(['value']))
  await whileDown(() => disk.flipBit('/data/t-0/00000000000000000000.log', 65, 0))
  await cluster.reassign([3])
  await cluster.runUntil(() => !disk.names('/data').includes('t-0'))
  const deleteTopic = async () =>
    (await cluster.connect(1)).request('DeleteTopics', 5, { topicNames: ['t'], timeoutMs: 10_000 })
  const cutCount = async (afterMs = 1000): Promise<number> => {
    await cluster.simulation.run(afterMs)
    return disk.names('/data').filter((name) => name.endsWith('-stray')).length
  }
  return { cluster, disk, whileDown, deleteTopic, cutCount }
}

await t.test('they outlast a reassignment, and go with their topic', async (t) => {
  const { deleteTopic, cutCount } = await withCut()
  t.equal(await cutCount(), 1)
  await deleteTopic()
  t.equal(await cutCount(), 0)
})

const DAY_MS = 86_400_000
const KEPT_DAYS = [
  [{ 'retention.ms': '1000' }, 7],
  [{ 'retention.ms': String(30 * DAY_MS) }, 30],
  [{ 'retention.ms': '-1' }, Number.POSITIVE_INFINITY],
  [{ 'cleanup.policy': 'compact' }, Number.POSITIVE_INFINITY],
]

for (const [configs, days] of KEPT_DAYS) {
  await t.test(`with ${JSON.stringify(configs)} they stay for ${days} days`, async (t) => {
    const { cluster, whileDown, cutCount } = await withCut()
    await cluster.configure(configs)
    const countAfter = async (passedDays: number) => {
      await whileDown(() => {
        const disk = new StoppedDisk(cluster.node(2))
        const folder = `/data/${cluster
          .node(2)
          .disk.names('/data')
          .find((name) => name.endsWith('-stray'))}`
        const description = JSON.parse(
          Buffer.from(disk.read(`${folder}/${DESCRIPTION}`))
            .toString()
            .split('\n')[0],
        )
        const createdAtMs = cluster.clientHost.clock.now() - passedDays * DAY_MS
        disk.write(`${folder}/${DESCRIPTION}`, encodeDescription({ ...description, createdAtMs, highWatermark: 0 }))
      })
      return await cutCount(40_000)
    }
    t.equal(await countAfter(Math.min(days, 1000) - 1), 1)
    const client = new WireClient(cluster.clientHost, { bootstrap: cluster.bootstrap })
    const list = await cluster.runUntilSettled(listProblems(client, [2])).finally(() => client.close())
    t.equal(JSON.stringify(list).includes('set_aside_kept'), days > 7)
    t.equal(await countAfter(Math.min(days, 1000) + 1), Number.isFinite(days) ? 0 : 1)
  })
}

await t.test('they go if the topic was deleted while the broker was down', async (t) => {
  const { whileDown, deleteTopic, cutCount } = await withCut()
  await whileDown(deleteTopic)
  t.equal(await cutCount(), 0)
})

await t.test('an unconfirmed restore removes neither them nor the copy of an unfinished move', async (t) => {
  const { send } = Controller.prototype
  let controller!: Controller
  t.capture(Controller.prototype, 'send', function (...args) {
    controller = this
    return send.apply(this, args)
  })
  const { cluster, disk, whileDown, deleteTopic, cutCount } = await withCut()
  await cluster.runUntilSettled(controller.appendRestored(holdDeletions(controller.image)))
  await cluster.configure({ 'milena.set.aside.retention.ms': '1000' }, 2)
  const copy = `unknown-0.${'a'.repeat(32)}-future`
  await whileDown(async () => {
    await deleteTopic()
    new StoppedDisk(cluster.node(2)).write(`/data/${copy}/00000000000000000000.log`, 'records')
  })
  t.equal(await cutCount(20_000), 1)
  t.ok(disk.names('/data').includes(copy))
})

await t.test('only their retention removes them if the metadata could be from a backup', async (t) => {
  const { cluster, disk, whileDown, deleteTopic, cutCount } = await withCut()
  await whileDown(() => deleteTopic().then(() => disk.unlink(`/data/${METADATA_COPY}`)))
  t.equal(await cutCount(), 1)
  await cluster.configure({ 'milena.set.aside.retention.ms': '1000' }, 2)
  t.equal(await cutCount(20_000), 0)
})
