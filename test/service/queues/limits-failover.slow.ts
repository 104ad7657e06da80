// A rate limit counts the jobs that a worker has received but not started when their leader or the limits change.

import t from 'tap'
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
