import t from 'tap'
import { loadForwarders } from '../../../../broker/delivery/delay/delay.ts'
import { produceRecords } from '../../../../client/records/producer.ts'
import { Balanced, DELAY_MS, RATE, SLOW } from './balanced.ts'

await loadForwarders()

const rotations = (ids: number[], count: number) =>
  Array.from({ length: count }, (_, index) => ids.map((_, place) => ids[(index + place) % ids.length]!))

t.test('a new node gets its share of replicas and leaders, inlets follow, and then nothing moves', async (t) => {
  const cluster = await Balanced.with(3)
  await cluster.create('t', rotations([1, 2, 3], 4), { 'milena.delay.enable': 'true' })
  await cluster.startAll([4])
  await cluster.reaches(() => cluster.load('t'), { replicas: [3, 3, 3, 3], leaders: [1, 1, 1, 1] })
  await cluster.reaches(() => cluster.replicas('t.delayed'), await cluster.replicas('t'))
  const { startedCount } = cluster
  await cluster.simulation.run(3 * DELAY_MS)
  t.equal(cluster.startedCount, startedCount)
})

t.test('a new node takes replicas only from its own rack, if each rack has a whole copy', async (t) => {
  const cluster = await Balanced.with(4, undefined, { racks: 'abcc' })
  await cluster.create('t', rotations([1, 2, 3], 4))
  await cluster.reaches(() => cluster.load('t'), { replicas: [4, 4, 2, 2], leaders: [1, 1, 1, 1] })
  const { startedCount } = cluster
  await cluster.create('another', [[1, 2, 3]])
  await cluster.simulation.run(2 * DELAY_MS)
  t.equal(cluster.startedCount, startedCount)
})

t.test('a drained node stays empty until a user gives it a replica, also if balancing was off', async (t) => {
  const cluster = await Balanced.with(3, {})
  await cluster.create('t', rotations([1, 3], 2))
  await cluster.create('other', rotations([1, 2], 6))
  await cluster.reassign('t', rotations([1, 2], 2))
  await cluster.configure('', { 'milena.auto.balance.enable': 'true' })
  await cluster.simulation.run(3 * DELAY_MS)
  t.strictSame([cluster.startedCount, await cluster.configs(3)], [0, {}])
  await cluster.reassign('t', [[1, 3]])
  await cluster.reaches(async () => (await cluster.load('other')).replicas, [4, 4, 4])
})

t.test("a user's placement and choice of leaders are not undone", async (t) => {
  const cluster = await Balanced.with(3)
  await cluster.create('other', rotations([1, 2, 3], 3))
  await cluster.create('t', [
    [1, 2],
    [2, 3],
    [3, 1],
  ])
  await cluster.reassign('t', [null, [1, 2], [1, 2]])
  await cluster.simulation.run(3 * DELAY_MS)
  t.strictSame(await cluster.replicas('t'), Array(3).fill([1, 2]))
})

t.test('a partition with fewer replicas than min.insync.replicas accepts writes while it is moved', async (t) => {
  const cluster = await Balanced.with(1, { ...SLOW, 'min.insync.replicas': 2 })
  await cluster.create('t', [[1], [1]])
  for (const partition of [0, 1]) await cluster.fill('t', partition)
  await cluster.startAll([2])
  await cluster.reaches(() => cluster.moving(), ['t-0>2'])
  await cluster.runUntilSettled(produceRecords(cluster.client, 't', [{ partition: 0, value: Uint8Array.of(1) }]))
  t.strictSame(await cluster.moving(), ['t-0>2'])
  await cluster.configure('', { 'milena.auto.balance.enable': 'false', [RATE]: '1000000000' })
  await cluster.reaches(() => cluster.replicas('t'), [[2], [1]])
})
