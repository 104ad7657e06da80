import t from 'tap'
import { FollowerSession } from '../../../broker/replication/follower/follower-session.ts'
import { Balanced } from '../controller/balance/balanced.ts'

t.test("a reassignment's new replica joins a large fetch session without a full fetch", async (t) => {
  const cluster = await Balanced.with(2, {})
  await cluster.create('wide', Array(60).fill([1, 2]))
  await cluster.create('moved', [[1]])
  await cluster.simulation.run(2000)
  const resets = t.capture(FollowerSession.prototype, 'reset', FollowerSession.prototype.reset)
  await cluster.reassign('moved', [[1, 2]])
  await cluster.simulation.run(2000)
  t.strictSame((await cluster.partitions()).find(({ topic }) => topic === 'moved')!.isr, [1, 2])
  t.equal(resets().length, 0)
})
