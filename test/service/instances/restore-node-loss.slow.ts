// An instance loses a node or a disk while it is restored. The restore ends without an operator. The node that returns
// sets its old data aside, and the instance keeps all that it has acknowledged. test/sim/instances/restore.ts draws
// such faults at random.

import t from 'tap'
import { ANY_REVISION, remove } from '../../../broker/coordinator/catalog/entries.ts'
import { alterConfigs } from '../../../client/admin/configs.ts'
import { groupOffsets, setGroupOffsets } from '../../../client/admin/group-offsets.ts'
import { BROKER_REPORTS, reportKey } from '../../../service/instances/definition.ts'
import { LOSSES, powerFailure } from '../../sim/instances/faults.ts'
import { GROUP, NODES, Service, TOPIC } from '../../sim/instances/service.ts'

const commitOffset = (client) => setGroupOffsets(client, GROUP, [{ topic: TOPIC, partition: 0, offset: 0n }])

/** Lets the restore end without the node, which then returns. */
async function finishWithout(t, service: Service, id: number, { isConfirmed = false } = {}): Promise<void> {
  await service.until(() => service.instance.state === 'running')
  await service.write('new')
  if (isConfirmed) await service.post('confirmation')
  t.strictSame(await service.read(), ['saved', 'new'])
  await service.simulation.complete(service.launch(id))
  await expectWhole(t, service, id)
}

async function expectWhole(t, service: Service, id: number): Promise<void> {
  await service.until(() => service.brokers.every(({ state }) => state === 'running'))
  await service.simulation.run(10_000)
  t.strictSame(await service.read(), ['saved', 'new'])
  t.strictSame(service.oldDataOn(id), ['before-restore'])
  t.equal(service.brokers.length, 3)
}

await t.test("the first broker's node is lost before it has set its data aside", async (t) => {
  const service = await Service.withLostInstance()
  const [first] = await service.beginRestore()
  service.crash(first)
  await finishWithout(t, service, first, { isConfirmed: true })
})

await t.test("the first broker's node is lost while it writes the state", async (t) => {
  const service = await Service.withLostInstance()
  const [first] = await service.beginRestore()
  await service.until(() => service.writesState(first))
  t.not(service.brokers[0].report?.hasServed, true)
  service.crash(first)
  await finishWithout(t, service, first)
})

await t.test("the first broker's node is lost after it has served", async (t) => {
  const service = await Service.withLostInstance()
  const [first] = await service.beginRestore()
  await service.until(() => service.brokers[0].report?.hasServed === true)
  service.crash(first)
  await finishWithout(t, service, first)
})

for (const when of ['before it starts', 'while it writes the state']) {
  await t.test(`the first broker's disk breaks ${when}, and its node stays up`, async (t) => {
    const service = await Service.withLostInstance()
    const [first] = await service.beginRestore()
    if (when !== 'before it starts') await service.until(() => service.writesState(first))
    const { disk } = service.nodes.node(first)
    disk.fault = (_, path) => (path.startsWith(service.path) ? 'failed' : null)
    await service.until(() => service.instance.state === 'running')
    await service.write('new')
    t.strictSame(await service.read(), ['saved', 'new'])
    disk.fault = null
    await service.until(() => service.brokers.every(({ state }) => state === 'running'))
    t.strictSame(await service.read(), ['saved', 'new'])
    t.strictSame(service.oldDataOn(first), ['before-restore'])
  })
}

await t.test("another broker's node is lost", async (t) => {
  const service = await Service.withLostInstance()
  const [, second] = await service.beginRestore()
  service.crash(second)
  await finishWithout(t, service, second, { isConfirmed: true })
})

await t.test('the node returns during the restore, after another broker has begun it', async (t) => {
  const service = await Service.withLostInstance()
  const [first] = await service.beginRestore()
  service.crash(first)
  await service.until(() => service.brokers.filter(({ state }) => state === 'running').length === 2)
  const clusterOf = () => service.etcd.store.get(`/milena/${service.instance.etcdName}/cluster`)
  const cluster = clusterOf()
  await service.simulation.complete(service.launch(first))
  await service.until(() => service.instance.state === 'running')
  await service.write('new')
  await expectWhole(t, service, first)
  t.ok(cluster)
  t.equal(clusterOf(), cluster)
})

await t.test("the first broker's node is cut off, and its broker goes on with a replaced restore", async (t) => {
  const service = await Service.withLostInstance()
  const [first, ...others] = await service.beginRestore()
  await service.until(() => service.writesState(first))
  const { network } = service.simulation
  const peers = [...others.map((id) => `node${id}`), ...service.etcd.members]
  service.up.delete(first)
  for (const peer of peers) network.partition(`node${first}`, peer)
  await service.until(() => service.instance.state === 'running')
  await service.write('new')
  await service.post('confirmation')
  for (const peer of peers) network.heal(`node${first}`, peer)
  await service.simulation.run(30_000)
  await expectWhole(t, service, first)
})

await t.test('what the broker of a replaced restore has left in etcd does not hold up the new one', async (t) => {
  const service = await Service.withLostInstance()
  const [first, ...others] = await service.beginRestore()
  await service.until(() => service.writesState(first))
  service.up.delete(first)
  for (const id of others) service.simulation.network.partition(`node${first}`, `node${id}`)
  await service.until(() => service.brokers[0].nodeId !== first)
  await service.simulation.run(10_000)
  service.crash(first)
  for (const id of others) service.simulation.network.heal(`node${first}`, `node${id}`)
  await finishWithout(t, service, first)
})

for (const [what, resource] of [
  ['a topic', { type: 'topic', name: TOPIC }],
  ['every topic, even that of the offsets,', { type: 'broker', name: '' }],
] as const) {
  await t.test(`the restore ends although ${what} needs all three brokers, and the lost one is replaced`, async (t) => {
    const prepare = async (client) => {
      await alterConfigs(client, resource, { 'min.insync.replicas': '3' })
      await commitOffset(client)
    }
    const service = await Service.withLostInstance({ prepare })
    const [, second] = await service.beginRestore()
    await service.until(() => service.brokers[1].state === 'running')
    service.crash(second)
    await service.simulation.complete(service.launch(4))
    await service.until(() => service.instance.state === 'running')
    await service.until(() => service.instance.leaving?.[0]?.phase === 'released')
    await service.write('new')
    t.strictSame(await service.read(), ['saved', 'new'])
    t.match(await service.use((client) => groupOffsets(client, GROUP)), [{ topic: TOPIC, offset: 0n }])
  })
}

await t.test('a node that returns after its broker has been replaced keeps the old data', async (t) => {
  const service = await Service.withLostInstance()
  const [, second] = await service.beginRestore()
  service.crash(second)
  await service.until(() => service.instance.state === 'running')
  await service.write('new')
  await service.simulation.complete(service.launch(4))
  await service.until(() => service.instance.leaving?.[0]?.phase === 'released')
  await service.simulation.complete(service.launch(second))
  await service.until(() => service.instance.leaving.length === 0)
  await expectWhole(t, service, second)
})

await t.test('a broker that has served and is replaced leaves the data from before the restore', async (t) => {
  const service = await Service.withLostInstance()
  const [, second] = await service.beginRestore()
  await service.until(() => service.instance.state === 'running')
  await service.write('new')
  service.crash(second)
  await service.simulation.complete(service.launch(4))
  await service.until(() => service.instance.leaving?.[0]?.phase === 'released')
  await service.simulation.complete(service.launch(second))
  await service.until(() => service.instance.leaving.length === 0)
  await expectWhole(t, service, second)
  t.notOk(service.nodes.node(second).host.disk.exists(`${service.path}/data`))
})

await t.test("the power fails during the restore and after it, and the first broker's node misses it", async (t) => {
  const service = await Service.withLostInstance()
  const [first, ...others] = await service.beginRestore()
  await service.until(() => service.writesState(first))
  for (const id of NODES) service.crash(id)
  await service.simulation.complete(Promise.all(others.map((id) => service.launch(id))))
  await service.until(() => service.instance.state === 'running')
  await service.write('new')
  for (const id of others) service.crash(id)
  await service.simulation.complete(Promise.all(NODES.map((id) => service.launch(id))))
  await service.simulation.run(10_000)
  await expectWhole(t, service, first)
})

await t.test('the restore ends although a broker that has served has lost its directory', async (t) => {
  const service = await Service.withLostInstance()
  const [first] = await service.beginRestore()
  await service.until(() => service.brokers[0].report?.hasServed === true)
  service.crash(first)
  service.nodes.node(first).restart().disk.rename(service.path, '/lost')
  await service.simulation.complete(service.launch(first))
  await service.until(() => service.instance.state === 'running')
  await service.write('new')
  t.strictSame(await service.read(), ['saved', 'new'])
})

await t.test('a broker keeps its restored data, even if no report says that it has served', async (t) => {
  const service = await Service.withLostInstance()
  const [, second] = await service.beginRestore()
  await service.until(() => service.instance.state === 'running')
  await service.write('new')
  service.nodes.writeFile(second, `${service.path}/data/restored.txt`, '')
  service.nodes.node(second).host.disk.syncDirectory(`${service.path}/data`)
  service.crash(second)
  const { catalog } = service.nodes.services([...service.up][0]!)
  const key = reportKey(service.id, service.brokers[1].id)
  await service.until(() => service.brokers[1].state === 'unreachable')
  await service.simulation.complete(catalog.write([remove(BROKER_REPORTS, key, ANY_REVISION)]))
  await service.simulation.complete(service.launch(second))
  await expectWhole(t, service, second)
  t.ok(service.nodes.node(second).host.disk.exists(`${service.path}/data/restored.txt`))
})

await t.test('the second of two brokers is lost before it has copied the internal topics', async (t) => {
  const service = await Service.withLostInstance({ brokerCount: 2, prepare: commitOffset })
  const [, second] = await service.beginRestore()
  await service.until(() => service.hasSecondRegistration)
  service.crash(second)
  await service.until(() => service.instance.leaving?.[0]?.phase === 'released')
  await service.write('new')
  t.strictSame(await service.read(), ['saved', 'new'])
  await service.eventually(() => service.use(commitOffset), 60_000)
})

await t.test("the first broker's node is cut off after it has served, and still reaches the bucket", async (t) => {
  const service = await Service.withLostInstance()
  const [first] = await service.beginRestore()
  await service.until(() => service.brokers[0].report?.hasServed === true)
  await LOSSES.cutOffNode[1](service, first).strike()
  await service.until(() => service.instance.state === 'running')
  await service.write('new')
  t.strictSame(await service.read(), ['saved', 'new'])
})

for (const place of [0, 1]) {
  await t.test(`the power fails once two brokers have the internal topics, and broker ${place} is lost`, async (t) => {
    const service = await Service.withLostInstance({ brokerCount: 2, prepare: commitOffset })
    const lost = (await service.beginRestore())[place]
    await service.until(() => service.hasCopiedState)
    await powerFailure(service)
    service.crash(lost)
    await service.until(() => service.instance.state === 'running')
    await service.eventually(() => service.write('new'), 60_000)
    t.strictSame(await service.read(), ['saved', 'new'])
  })
}
