import t from 'tap'
import { removeThrottles, setThrottles } from '../../../client/admin/throttles.ts'
import { AUDIT_TOPIC } from '../../../protocol/internal-topics.ts'
import { Balanced } from '../../broker/controller/balance/balanced.ts'

const LEADERS = 'leader.replication.throttled.replicas'
const FOLLOWERS = 'follower.replication.throttled.replicas'
const SENT = 'leader.replication.throttled.rate'
const FETCHED = 'follower.replication.throttled.rate'

const cluster = await Balanced.with(3, { 'milena.audit.enable': true })
await cluster.create('t', [[1], [1]])
await cluster.create('other', [[1]])
await cluster.reaches(async () => (await cluster.replicas(AUDIT_TOPIC)).length, 1)

async function throttle(topic: string, bytesPerSecond: number): Promise<void> {
  const move = { topic, partition: 0, from: [1], to: [2] }
  await cluster.runUntilSettled(setThrottles(cluster.client, [move], bytesPerSecond))
  await cluster.simulation.run(50)
}

async function remove(): Promise<boolean> {
  const wereRemoved = await cluster.runUntilSettled(removeThrottles(cluster.client))
  await cluster.simulation.run(50)
  return wereRemoved
}

async function everything() {
  const found = []
  for (const subject of ['t', 'other', 1, 2, 3]) found.push(await cluster.configs(subject))
  return found
}

t.test('a reserved topic is throttled like any other, on the brokers of the move', async (t) => {
  await throttle(AUDIT_TOPIC, 5000)
  t.match(await cluster.configs(AUDIT_TOPIC), { [LEADERS]: /^0:1,/, [FOLLOWERS]: /^0:2,/ })
  const rates = { [FETCHED]: '5000', [SENT]: '5000' }
  t.strictSame(await everything(), [{}, {}, rates, rates, {}])
  t.equal(await remove(), true)
  t.strictSame([await cluster.configs(AUDIT_TOPIC, [LEADERS, FOLLOWERS]), await everything()], [{}, Array(5).fill({})])
})

t.test('the clean-up keeps the lists of other tools, and restores their rates', async (t) => {
  await cluster.configure('t', { [LEADERS]: '1:1,0:1', [FOLLOWERS]: '*' })
  await cluster.configure('other', { [FOLLOWERS]: '0:3' })
  await cluster.configure(1, { [SENT]: '777' })
  await cluster.configure(3, { [FETCHED]: '5000' })
  const before = await everything()
  t.equal(await remove(), false)
  await throttle('t', 5000)
  await throttle('other', 6000)
  t.match(await cluster.configs(1), { [SENT]: '6000' })
  t.equal(await remove(), true)
  t.strictSame(await everything(), before)
})

t.test('a rate that someone has changed meanwhile stays', async (t) => {
  await throttle('other', 5000)
  await cluster.configure(2, { [FETCHED]: '888' })
  await remove()
  t.strictSame(await cluster.configs(2), { [FETCHED]: '888' })
})
