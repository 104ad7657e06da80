// The replicas and the min.insync.replicas of topics for which nobody has set any.

import t from 'tap'
import { Controller } from '../../../../broker/controller/controller.ts'
import { RESOURCE } from '../../../../broker/metadata/image.ts'
import { describeConfigs } from '../../../../client/admin/configs.ts'
import { createTopic } from '../../../../client/admin/topics.ts'
import { produceRecords } from '../../../../client/records/producer.ts'
import { registerAsOld } from '../../../harness/old-release.ts'
import { Balanced } from './balanced.ts'

const MIN_ISR = 'min.insync.replicas'
const FACTOR = 'default.replication.factor'

const create = (cluster: Balanced, name: string, more = {}) =>
  cluster.runUntilSettled(createTopic(cluster.client, { name, ...more })).then(() => cluster.simulation.run(50))

async function configsOf(cluster: Balanced, type: 'topic' | 'broker', name: string) {
  const entries = await cluster.runUntilSettled(describeConfigs(cluster.client, { type, name }))
  return Object.fromEntries(entries.map((entry) => [entry.name, entry]))
}

/** The number of replicas, and the minimum. */
const shapeOf = async (cluster: Balanced, name: string) =>
  `${(await cluster.replicas(name))[0]!.length}/${(await configsOf(cluster, 'topic', name))[MIN_ISR].value}`

const shapesOf = async (cluster: Balanced, ...names: string[]) => {
  const shapes: string[] = []
  for (const name of names) shapes.push(await shapeOf(cluster, name))
  return shapes
}

const write = (cluster: Balanced, topic: string) =>
  cluster.runUntilSettled(produceRecords(cluster.client, topic, [{ partition: 0, value: Buffer.from('v') }]))

async function stop(cluster: Balanced, id: number) {
  cluster.takeDown(id, 'stop')
  await cluster.runUntil(() => cluster.stateOf(id) === 'down')
}

async function restartController(cluster: Balanced, properties) {
  await stop(cluster, 1)
  cluster.own.set(1, properties)
  await cluster.startAll([1])
}

for (const [nodeCount, shape] of Object.entries({ 1: '1/1', 2: '2/1', 3: '3/2', 4: '3/2' })) {
  await t.test(`a topic of ${nodeCount} nodes has the replicas and the minimum ${shape} from its start`, async (t) => {
    const cluster = await Balanced.with(Number(nodeCount), {})
    await create(cluster, 'first')
    t.equal(await shapeOf(cluster, 'first'), shape)
    await cluster.simulation.run(2000)
    await (await cluster.connect(1)).request('Metadata', 4, {
      topics: [{ name: 'auto' }],
      allowAutoTopicCreation: true,
    })
    await cluster.simulation.run(500)
    t.strictSame(await shapesOf(cluster, 'first', 'auto'), [shape, shape])
    const ofBroker = await configsOf(cluster, 'broker', '1')
    t.equal(`${ofBroker[FACTOR].value}/${ofBroker[MIN_ISR].value}`, shape, 'the broker describes the same')
  })
}

await t.test('what a user has set stays', async (t) => {
  const cluster = await Balanced.with(3, { [FACTOR]: 2, [MIN_ISR]: 1 })
  await create(cluster, 'default')
  await create(cluster, 'triple', { replicationFactor: 3 })
  await cluster.simulation.run(2000)
  t.strictSame(await shapesOf(cluster, 'default', 'triple'), ['2/1', '3/1'])
  const plain = await Balanced.with(3, {})
  await create(plain, 'loose', { configs: { [MIN_ISR]: '1' } })
  await create(plain, 'strict', { replicationFactor: 2, configs: { [MIN_ISR]: '2' } })
  await plain.simulation.run(2000)
  t.strictSame(await shapesOf(plain, 'loose', 'strict'), ['3/1', '2/2'])
})

await t.test("a later choice of the cluster's minimum reaches every topic that has none of its own", async (t) => {
  const cluster = await Balanced.with(3, {})
  await create(cluster, 'triple')
  await create(cluster, 'pair', { replicationFactor: 2 })
  await cluster.simulation.run(2000)
  for (const value of ['3', '1']) {
    await cluster.configure('', { [MIN_ISR]: value })
    await cluster.simulation.run(2000)
    t.strictSame(await shapesOf(cluster, 'triple', 'pair'), [`3/${value}`, `2/${value}`])
  }
})

await t.test('a topic with two replicas goes on with one, and gets the minimum of 2 with a third', async (t) => {
  const cluster = await Balanced.with(3, {})
  await cluster.simulation.run(2000)
  await cluster.create('pair', [[2, 3]])
  t.has((await configsOf(cluster, 'topic', 'pair'))[MIN_ISR], { value: '1', source: 'default' })
  cluster.takeDown(3, 'stop')
  await cluster.simulation.run(3000)
  await cluster.configure('pair', { [MIN_ISR]: null })
  const resources = [{ resourceType: RESOURCE.topic, resourceName: 'pair', configs: [] }]
  await (await cluster.connect(1)).request('AlterConfigs', 1, { resources, validateOnly: false })
  await cluster.simulation.run(100)
  t.equal(await shapeOf(cluster, 'pair'), '2/1', 'to delete the value is to ask for the default')
  await t.resolves(write(cluster, 'pair'))
  await cluster.startAll([3])
  await cluster.reassign('pair', [[2, 3, 1]])
  await cluster.reaches(() => shapeOf(cluster, 'pair'), '3/2')
})

await t.test('a topic grows with its cluster, unless its replicas were chosen', async (t) => {
  const cluster = await Balanced.with(2, {})
  await create(cluster, 'default')
  await create(cluster, 'pair', { replicationFactor: 2 })
  await create(cluster, 'single', { replicationFactor: 1 })
  await cluster.startAll([3])
  for (let round = 0; round < 40; round++) {
    for (const name of ['default', 'pair', 'single']) await write(cluster, name)
    t.equal(await shapeOf(cluster, 'pair'), '2/1')
    await cluster.simulation.run(100)
  }
  await cluster.reaches(() => shapesOf(cluster, 'default', 'pair'), ['3/2', '2/1'])
  t.equal((await cluster.replicas('single'))[0]!.length, 1)
  t.equal((await cluster.read('default')).length, 40)
})

await t.test('an existing topic gets the minimum of 2 only when its replicas are in sync', async (t) => {
  const cluster = await Balanced.with(1, {})
  await restartController(cluster, { [MIN_ISR]: 1 })
  await cluster.startAll([2, 3])
  await cluster.create('old', [[1, 2, 3]])
  await stop(cluster, 3)
  await restartController(cluster, {})
  await cluster.simulation.run(5000)
  await create(cluster, 'new')
  t.strictSame(await shapesOf(cluster, 'old', 'new'), ['3/1', '3/2'])
  await cluster.startAll([3])
  await cluster.reaches(() => shapesOf(cluster, 'old', 'new'), ['3/2', '3/2'])
})

await t.test("the cluster's minimum rises only once no broker of release 0.8 is left", async (t) => {
  const { send } = Controller.prototype
  let controller!: Controller
  t.capture(Controller.prototype, 'send', function (...args) {
    controller = this
    return send.apply(this, args)
  })
  const cluster = await Balanced.with(2, {})
  await registerAsOld(cluster.simulation, controller, [2])
  await cluster.startAll([3])
  const minimum = async () => (await configsOf(cluster, 'broker', '1'))[MIN_ISR].value
  await create(cluster, 'new')
  await cluster.simulation.run(2000)
  t.strictSame([await minimum(), await shapeOf(cluster, 'new')], ['1', '3/2'])
  await stop(cluster, 2)
  await cluster.startAll([2])
  await cluster.reaches(minimum, '2')
})
