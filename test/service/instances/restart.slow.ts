import { setTimeout } from 'node:timers/promises'
import t from 'tap'
import type { Instance } from '../../../service/instances/definition.ts'
import { MAX_CATCH_UP_MS, RestartOrder } from '../../../service/instances/runtime/restart-order.ts'
import { type BrokerView, InstanceStore } from '../../../service/instances/store.ts'
import { Balanced } from '../../broker/controller/balance/balanced.ts'
import { SERVICE } from '../rest-client.ts'
import { FakeService } from './fake-brokers.ts'

async function ordered(service: FakeService, order: object = {}) {
  await service.order(order)
  const store = new InstanceStore(service.nodes.services(1))
  const { id } = store.all()[0]!
  const path = `/v2/${service.api.projectId}/instances/action`
  const restart = async () =>
    (await service.api.expect(200, 'POST', path, { action: 'restart', instances: [id] })).body.results[0]
  return { store, id, restart }
}

/** Importing the supervisor and issuing certificates take real time. */
async function untilStarted(service: FakeService, count: number): Promise<void> {
  for (let round = 0; round < 500 && service.brokers.length < count; round++) {
    await setTimeout(20)
    await service.run(0.1)
  }
}

t.test('a restart halts at a broker that fails to start, and goes on when that is back', async (t) => {
  const service = await FakeService.start()
  const { store, id, restart } = await ordered(service)
  await service.startNode(2, SERVICE)
  const added = { id: 1, nodeId: 2, port: 9500, internalPort: 9501 }
  await service.nodes.simulation.complete(store.update(id, (one) => ({ ...one, brokers: [...one.brokers, added] })))
  await untilStarted(service, 2)
  await service.run(2)
  const second = service.brokers[1]!
  service.startsAs = 'stopped'
  await restart()
  await untilStarted(service, 3)
  service.brokers[2]!.kill()
  await service.run(MAX_CATCH_UP_MS / 1000 + 10)
  t.strictSame([second.isRunning, store.get(id)!.tasks.at(-1)!.status], [true, 'FAILED'])
  service.startsAs = 'well'
  // A scripted broker does not say whether it is in sync, so the wait for that lasts until its limit.
  await service.run(MAX_CATCH_UP_MS / 1000 - 10)
  t.equal(second.isRunning, true)
  await service.run(200)
  await untilStarted(service, service.brokers.length + 1)
  t.strictSame([second.isRunning, service.brokers.filter(({ isRunning }) => isRunning).length], [false, 2])
})

t.test('a restart is refused while the disk key is disabled', async (t) => {
  const service = await FakeService.start()
  const kms = (action: string, body: object) =>
    service.api.expect(200, 'POST', `/v1.0/${service.api.projectId}/kms/${action}`, body)
  const { key_id } = (await kms('create-key', { key_alias: 'disk' })).body.key_info
  const { restart } = await ordered(service, { disk_encrypted_enable: true, disk_encrypted_key: key_id })
  await kms('disable-key', { key_id })
  t.match(await restart(), { result: 'failed', reason: /is disabled/ })
  await service.run(2)
  t.equal(service.brokers[0]!.isRunning, true)
})

t.test('a broker waits for the replicas of earlier brokers, but not for those that are being added', async (t) => {
  const cluster = await Balanced.with(3, {})
  await cluster.create('t', [[1, 2]])
  await cluster.create('moving', [[1]])
  await cluster.fill('moving')
  await cluster.reassign('moving', [[1, 2]], 1)
  const turn = new RestartOrder(cluster.clientHost, { service: async () => cluster.client })
  const brokers = [1, 2, 3].map((id) => ({ id, state: 'running', report: { generation: 2 } }) as BrokerView)
  const hasCome = () => cluster.runUntilSettled(turn.mayStop({ generation: 2 } as Instance, brokers, 3))
  cluster.takeDown(2, 'stop')
  await cluster.runUntil(() => cluster.stateOf(2) === 'down')
  t.equal(await hasCome(), false)
  await cluster.startAll([2])
  await cluster.reaches(hasCome, true)
  t.strictSame(await cluster.moving(), ['moving-0>2'])
})
