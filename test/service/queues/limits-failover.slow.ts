// A rate limit counts the jobs that a worker has received but not started when their leader or the limits change.

import t from 'tap'
import { BROKER } from '../../../broker/api/local-client/local-client.ts'
import { SharePartition } from '../../../broker/delivery/share/share-partition.ts'
import { startReassignments } from '../../../client/admin/reassignments.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { jobsOf, start } from './limited-cluster.ts'

for (const [periodMs, rate] of [
  [1000, '1/s'],
  [3000, '1/3s'],
] as const) {
  await t.test(`a job that starts after its leader or limiter was replaced counts in a rate of ${rate}`, async (t) => {
    const { cluster, jobs, limited } = await start(3)
    const { simulation } = cluster.nodes
    const { queue, group } = await limited({ rate }, { partition_count: 3 })
    const { kafka_topic: topic } = await cluster.ok('GET', queue)
    const leaderOf = (index: number) =>
      cluster.nodes.services(1).metadata.image.topics.byName(topic)!.partitions[index]!.leader
    await jobs.send(queue, ...jobsOf('a', 90))
    const seen = new Set<number>()
    for (let round = 0; round < 6; round++) {
      await jobs.wait(12_000)
      const lastStartMs = simulation.nowMs + 5000
      const [job] = await cluster.receive(group, 'max_msgs=1&confirms_start=true&time_wait=20')
      if (round % 3 === 2) await cluster.ok('PUT', `${group}/limits`, { rate, concurrency: 100 + round })
      else await cluster.startNode(leaderOf(job!.partition))
      seen.add(job!.partition)
      t.equal((await cluster.receive(group, 'max_msgs=1&time_wait=20')).length, 1)
      t.ok(simulation.nowMs >= lastStartMs + periodMs, `round ${round}: ${simulation.nowMs - lastStartMs} ms`)
    }
    t.ok(seen.has(0) && seen.size > 1, `with and without the authority's partition: ${[...seen]}`)
  })
}

await t.test('frequent changes of the limits do not prolong the wait after a restart', async (t) => {
  const { cluster, jobs, limited, take } = await start(1)
  const { queue, group } = await limited({ rate: '10/s' })
  await jobs.send(queue, ...jobsOf('a', 50))
  await jobs.restart()
  const counts = []
  for (const count of [1, 2, 3, 4]) {
    await cluster.ok('PUT', `${group}/limits`, { rate: `${count}/s` })
    counts.push((await take(group)).length)
    await jobs.wait(2000)
  }
  t.strictSame([counts[0], counts[3]], [0, 4])
})

for (const [outcome, errorCode] of [
  ['fails', ErrorCode.NOT_LEADER_OR_FOLLOWER],
  ['comes too late', ErrorCode.NONE],
] as const) {
  await t.test(`the next leader undoes a stored lock if the response to its write ${outcome}`, async (t) => {
    const { cluster, jobs, limited } = await start(3)
    const { nodes } = cluster
    const limits = { concurrency: 1, rate: '100/s' }
    const { queue, group, topic } = await limited(limits, { partition_count: 1, max_attempts: 1 })
    await jobs.send(queue, ...jobsOf('a', 1))
    const { leader } = nodes.services(1).metadata.image.topics.partition(topic, 0)!
    const { saveLocks } = SharePartition.prototype
    const response = Promise.withResolvers<number>()
    let share: SharePartition | undefined
    const writes = t.capture(SharePartition.prototype, 'saveLocks', async function (offsets) {
      await saveLocks.call(this, offsets)
      share = this
      return response.promise
    })
    const receiving = cluster.begin('GET', `${group}/messages?time_wait=60`, undefined, { node: leader })
    await nodes.simulation.runUntil(() => share !== undefined)
    writes.restore()
    const to = [1, 2, 3].filter((id) => id !== leader)
    await cluster.complete(startReassignments(nodes.localClient(1).as(BROKER), [{ topic, partition: 0, to }]))
    await nodes.simulation.runUntil(() => share!.records === null)
    await jobs.wait(5100)
    response.resolve(errorCode)
    t.has((await cluster.complete(receiving)).body, [{ delivery_count: 1 }])
  })
}
