import t from 'tap'
import { BrokerConfig } from '../../../broker/config/broker-config.ts'
import type { Instance } from '../../../service/instances/definition.ts'
import { storagePerBroker } from '../../../service/instances/limits.ts'
import {
  availableBrokerCount,
  freePorts,
  place,
  placeOneMore,
  withoutSilentNodes,
} from '../../../service/instances/placement.ts'
import { evacuationMoves, problemWithout } from '../../../service/instances/runtime/evacuation.ts'
import { Relocation } from '../../../service/instances/runtime/relocation.ts'
import { statusOf } from '../../../service/instances/status.ts'
import { Nodes } from '../../harness/nodes.ts'
import { FakeService } from './fake-brokers.ts'

const zones = ['eu-de-01']

t.test('brokers go only to nodes that are up and have no directory of the instance', async (t) => {
  const nodes = await Nodes.start(4, {})
  await nodes.stop(2)
  const config = new BrokerConfig({ 'milena.etcd.endpoints': 'http://etcd:2379' })
  const services = { ...nodes.services(1), config }
  t.equal(availableBrokerCount(services, zones), 3)
  const brokers = place(services, [], { zones, count: 3, existing: [] })
  t.strictSame(
    brokers.map(({ nodeId }) => nodeId),
    [1, 3, 4],
  )
  t.throws(() => place(services, [], { zones, count: 4, existing: brokers }), /only 3 can take it/)
  const staying = brokers.slice(0, 1)
  const leaving = brokers
    .slice(1)
    .map((one) => ({ ...one, successorId: 100, phase: 'released', problem: null }) as const)
  t.equal(
    placeOneMore(services, [], { zones, brokers: staying, leaving: leaving.slice(0, 1) }, staying, 101)?.nodeId,
    4,
  )
  t.equal(placeOneMore(services, [], { zones, brokers: staying, leaving }, staying, 101), null)
  const short = { storageGb: 4, brokers, plannedBrokerCount: 4 } as unknown as Instance
  t.equal(storagePerBroker(config, short), 2 ** 30, 'the missing broker takes nothing from the others later')
})

t.test('no broker gets the port of the metrics', async (t) => {
  const services = (await Nodes.start(1, {})).services(1)
  const portsIn = (range: string) =>
    Object.values(freePorts({ ...services, config: new BrokerConfig({ 'milena.instances.ports': range }) }, []))
  t.strictSame(portsIn('9643-9645').sort(), [9643, 9645])
  t.throws(() => portsIn('9644-9645'), /are taken/)
})

t.test("a deleted instance's port serves clients again only after all the others", async (t) => {
  const service = await FakeService.start({ 'milena.instances.ports': '9400-9407' })
  const { api, nodes } = service
  const instances = `/v2/${api.projectId}/instances`
  const ports: number[] = []
  for (let count = 0; count < 12; count++) {
    await service.order({ name: `orders${count}` })
    const [{ instance_id, port }] = (await api.expect(200, 'GET', instances)).body.instances
    ports.push(port)
    await api.expect(204, 'DELETE', `${instances}/${instance_id}`)
    await nodes.simulation.run(5000)
  }
  t.equal(new Set(ports.slice(0, 8)).size, 8)
  t.strictSame(ports.slice(8), ports.slice(0, 4))
})

t.test('an order passes over a node that has died and is not fenced yet', async (t) => {
  const nodes = await Nodes.start(3, { 'broker.session.timeout.ms': '60000' })
  nodes.node(2).kill()
  const config = new BrokerConfig({ 'milena.etcd.endpoints': 'http://etcd:2379' })
  const services = { ...nodes.services(1), config }
  const live = await nodes.simulation.complete(withoutSilentNodes(services, zones))
  t.strictSame([availableBrokerCount(services, zones), availableBrokerCount(live, zones)], [3, 2])
  t.strictSame(
    place(live, [], { zones, count: 2, existing: [] }).map(({ nodeId }) => nodeId),
    [1, 3],
  )
})

t.test('a replacement passes over such a node too', async (t) => {
  const nodes = await Nodes.start(4, { 'broker.session.timeout.ms': '60000' })
  nodes.node(3).kill()
  const config = new BrokerConfig({
    'milena.etcd.endpoints': 'http://etcd:2379',
    'milena.auto.balance.delay.ms': '100',
  })
  const brokers = [1, 2].map((nodeId, id) => ({ id, nodeId, port: 9100, internalPort: 9101 }))
  const instance = { state: 'running', etcdName: 'one', zones, brokers }
  const updated = Promise.withResolvers<Instance>()
  const store = {
    all: () => [instance],
    brokersOf: () => brokers.map((one) => ({ ...one, state: one.id === 0 ? 'running' : 'unreachable' })),
    leavingBrokersOf: () => [],
    update: async (_id, change) => updated.resolve(change(instance)),
  }
  const services = { ...nodes.services(1), config, catalog: { isLeader: true, get: () => ({ value: instance }) } }
  const { worker } = new Relocation({ services } as never, store as never, {} as never, 'one')
  worker.wake()
  const replaced = await nodes.simulation.complete(updated.promise)
  t.strictSame(
    replaced.brokers.map(({ nodeId }) => nodeId),
    [1, 4],
  )
})

const partition = (index: number, replicas: number[], leader: number | null = replicas[0]!) => ({
  topic: 'orders',
  partition: index,
  leader,
  leaderEpoch: 0,
  replicas,
  isr: replicas,
  offlineReplicas: [],
})
const LEAVING = [{ id: 1, successorId: 100 }]

t.test('each replica of a leaving broker goes to its successor, if there is a leader to copy from', async (t) => {
  const partitions = [
    partition(0, [0, 1]),
    partition(1, [1, 2], 2),
    partition(2, [1], null),
    partition(3, [0, 2]),
    partition(4, [0, 100, 1]),
    partition(5, [0, 2, 100, 1]),
    partition(6, [0, 100, 1]),
  ]
  const reassignments = [{ topic: 'orders', partition: 6, from: [0, 1], to: [0, 100], adding: [100], removing: [1] }]
  t.strictSame(
    evacuationMoves({ partitions, reassignments }, LEAVING, [0, 2, 100]).map(({ partition, to }) => [partition, to]),
    [
      [0, [0, 100]],
      [1, [100, 2]],
      [4, [0, 100, 2]],
      [5, [0, 2, 100]],
    ],
  )
  const many = Array.from({ length: 200 }, (_, index) => partition(index + 7, [0, 1]))
  t.equal(evacuationMoves({ partitions: many, reassignments }, LEAVING, [0, 100]).length, 49)
  const withOffline = [...many, partition(6, [0, 100, 1], null)]
  t.equal(evacuationMoves({ partitions: withOffline, reassignments }, LEAVING, [0, 100]).length, 50)
})

t.test('the status is ERROR until a broker that is down holds nothing', async (t) => {
  const statusWith = (...partitions: ReturnType<typeof partition>[]) => {
    const leaving = [{ id: 1, nodeId: 2, problem: problemWithout({ partitions, reassignments: [] }, 1) }]
    return Object.values(statusOf({ state: 'running', leaving } as unknown as Instance, []))
  }
  t.strictSame(statusWith(partition(0, [0, 100])), ['RUNNING', null])
  t.strictSame(statusWith(partition(0, [0, 1])), [
    'ERROR',
    'broker 1 on node 2: its replicas are being rebuilt on another node',
  ])
  t.strictSame(statusWith(partition(0, [0, 1]), partition(1, [1], null)), [
    'ERROR',
    'broker 1 on node 2: partitions such as orders-1 have no other current copy, and wait for it',
  ])
})
