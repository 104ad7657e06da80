// The first heartbeat of a share group waits until the state of its partitions exists. The client times out meanwhile,
// and joins again on another connection.

import t from 'tap'
import { ShareMember, startQueue } from '../../../delivery/share/harness.ts'

/** Resolves to the topic ids that the client believes to be assigned after some more heartbeats. */
async function assignedAfterRetry({ world, client }, topics: string[]) {
  const abandoned = new ShareMember(client, 'g', 'member').heartbeat(['q'])
  const member = new ShareMember(await world.connect(), 'g', 'member')
  await world.simulation.complete(Promise.all([abandoned, member.heartbeat(topics)]))
  for (let count = 0; count < 3; count++) {
    await world.simulation.run(5000)
    await world.simulation.complete(member.heartbeat())
  }
  return member.assigned.map(({ topicId }) => topicId)
}

await t.test('a member gets the assignment that went to its abandoned heartbeat', async (t) => {
  const queue = await startQueue(t)
  t.same(await assignedAfterRetry(queue, ['q']), [queue.topicId])
})

await t.test('an abandoned heartbeat does not bring back an earlier subscription', async (t) => {
  t.same(await assignedAfterRetry(await startQueue(t), ['no-such-topic']), [])
})
