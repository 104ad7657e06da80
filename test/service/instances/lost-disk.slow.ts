// A broker of an instance is replaced if it has lost its disk, and stays if it is down for another reason.

import t from 'tap'
import { groupOffsets, setGroupOffsets } from '../../../client/admin/group-offsets.ts'
import { LOSSES } from '../../sim/instances/faults.ts'
import { GROUP, Service, TOPIC } from '../../sim/instances/service.ts'

/** An instance of two brokers on three nodes, which has acknowledged the records `saved` and `new`. */
async function runningInstance(): Promise<Service> {
  const service = await Service.withLostInstance({ brokerCount: 2 })
  await service.beginRestore()
  await service.until(() => service.instance.state === 'running')
  await service.write('new')
  return service
}

for (const name of ['brokenDisk', 'failingWrites', 'lostDirectory']) {
  await t.test(`${name}: the broker gets a successor, which copies the records`, async (t) => {
    const service = await runningInstance()
    const [lost, other] = service.nodeIds
    await LOSSES[name][1](service, lost).strike()
    await service.until(() => !service.nodeIds.includes(lost))
    await service.until(() => (service.instance.leaving[0]?.phase ?? 'released') === 'released')
    service.endBroker(other)
    t.strictSame(await service.eventually(() => service.read(), 60_000), ['saved', 'new'])
  })
}

await t.test('a broker that refuses to start keeps its place', async (t) => {
  const service = await runningInstance()
  const { nodeIds } = service
  service.endBroker(nodeIds[0])
  await service.simulation.run(90_000)
  t.equal(service.brokers[0].state, 'down')
  t.strictSame(service.nodeIds, nodeIds)
})

for (const index of [0, 1]) {
  await t.test(`groups commit while broker ${index + 1} of two is down`, async (t) => {
    const service = await runningInstance()
    const commit = (offset: bigint) =>
      service.use((client) => setGroupOffsets(client, GROUP, [{ topic: TOPIC, partition: 0, offset }]))
    await commit(1n)
    service.endBroker(service.nodeIds[index])
    await service.eventually(() => commit(2n), 60_000)
    t.match(await service.use((client) => groupOffsets(client, GROUP)), [{ offset: 2n }])
  })
}

await t.test('a directory that the operator has created survives a power failure', async (t) => {
  const service = await runningInstance()
  const [lost] = service.nodeIds
  const { strike, repair } = LOSSES.lostDirectory[1](service, lost)
  await strike()
  await service.until(() => service.brokers[0].state === 'down')
  await repair()
  await service.until(() => service.brokers[0].state === 'running')
  t.ok(service.nodes.node(lost).disk.isDurable(`${service.path}/data/meta.properties`, 0, 0))
})

await t.test("a replaced broker's directory that returns is set aside for the node's next broker", async (t) => {
  const service = await runningInstance()
  const [first, second] = service.nodeIds
  await LOSSES.lostDirectory[1](service, first).strike()
  await service.until(() => !service.nodeIds.includes(first) && service.instance.leaving.length === 0)
  const { disk } = service.nodes.node(first)
  disk.move('/lost', service.path)
  service.endBroker(second)
  service.nodes.node(second).disk.move(service.path, '/lost')
  await service.until(
    () => service.nodeIds.includes(first) && service.brokers.every(({ state }) => state === 'running'),
  )
  t.strictSame(await service.eventually(() => service.read(), 60_000), ['saved', 'new'])
  t.equal(disk.names(service.path).filter((name) => name.startsWith('before-restore')).length, 2)
})

await t.test('a broker whose disk fails before it has a directory gets a successor', async (t) => {
  const service = await Service.withLostInstance({ brokerCount: 2 })
  const [, second] = await service.beginRestore()
  const { disk } = service.nodes.node(second)
  disk.move(service.path, '/lost')
  disk.fault = (_, path) => (path.startsWith('/data-instances') ? 'failed' : null)
  await service.until(() => !service.nodeIds.includes(second))
  t.strictSame(await service.eventually(() => service.read(), 60_000), ['saved'])
})
