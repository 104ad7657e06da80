// Consume-transform-produce chains (chain-workload.ts): each input yields exactly one committed output.

import { ChainWorkload } from '../chain-workload.ts'
import { createTopics, type Stage, type Workload } from './workload.ts'

/** Enough for a transaction on a healthy cluster. */
const MAX_LINE_UP_BURSTS = 15
/**
 * The backlog grows with the length of the run, so a rate is demanded and not a total time. Two chains that fence each
 * other and read one small tiered segment per transaction reach about 500 on the slowest network.
 */
const MIN_OUTPUTS_PER_MINUTE = 100

export async function startTransactions(stage: Stage): Promise<Workload> {
  const { cluster, placement, pace } = stage
  await createTopics(stage, { __consumer_offsets: 1, __transaction_state: 1 })
  const random = cluster.simulation.random.fork()
  const hostOf = (name: string) => (name === 'creator' ? cluster.clientHost : cluster.applicationHost)
  const chains = new ChainWorkload(hostOf, cluster.bootstrap, random, true, false, pace)
  await cluster.runUntilSettled(chains.start(placement))
  await cluster.runUntil(() => chains.transactions > 0 || chains.isDone)
  return {
    eventsPerOperation: 500,
    // Otherwise a fault stops the chain at a write, and hardly any marker finds its leader gone.
    async lineUp(burst) {
      if (random.chance(0.5)) return undefined
      const { promise, resolve } = Promise.withResolvers<void>()
      let isLinedUp = false
      chains.beforeEnd = () => {
        isLinedUp = true
        return promise
      }
      for (let left = MAX_LINE_UP_BURSTS; left > 0 && !isLinedUp; left--) await burst()
      return () => {
        chains.beforeEnd = null
        resolve()
      }
    },
    check: () => chains.check(),
    async drain() {
      chains.finish()
      while (!chains.isDone) {
        const goal = chains.seenCount + MIN_OUTPUTS_PER_MINUTE
        await cluster.runUntil(() => chains.isDone || chains.seenCount >= goal, 60_000)
      }
      chains.readAgain()
      await cluster.runUntil(() => chains.isDone)
    },
    verify: () => ({ transactions: chains.verify().transactions }),
  }
}
