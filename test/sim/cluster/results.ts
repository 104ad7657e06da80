// Jobs with results over REST (../queues/results.ts). Each call goes to a random node, whatever its state.

import { JobsWithResults } from '../queues/results.ts'
import { logIn, startQueue } from './queue.ts'
import type { Stage, StartWorkload, Workload } from './workload.ts'

const DRAIN_LIMIT_MS = 300_000

export const startResults: StartWorkload = Object.assign(start, { properties: startQueue.properties })

async function start({ cluster, pace }: Stage): Promise<Workload> {
  const random = cluster.simulation.random.fork()
  const { call } = await logIn(cluster, () => random.pick(cluster.nodeIds))
  const jobs = new JobsWithResults({ call, random, pause: () => new Promise((resolve) => pace.later(resolve)) })
  await cluster.runUntilSettled(jobs.start())
  cluster.watch(jobs.run())
  return {
    eventsPerOperation: 400,
    // The clients throw through `cluster.watch`.
    check() {},
    async drain() {
      let isDrained = false
      cluster.watch(jobs.drain().then(() => (isDrained = true)))
      await cluster.runUntil(() => isDrained, DRAIN_LIMIT_MS)
    },
    verify: () => jobs.counts,
  }
}
