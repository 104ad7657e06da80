// Consume-transform-produce chains (chain-workload.ts): each input yields exactly one committed output.

import { ChainWorkload } from '../chain-workload.ts'
import { createTopics, type Stage, type Workload } from './workload.ts'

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
    check: () => chains.check(),
    async drain() {
      chains.finish()
      await cluster.runUntil(() => chains.isDone)
      chains.readAgain()
      await cluster.runUntil(() => chains.isDone)
    },
    verify: () => ({ transactions: chains.verify().transactions }),
  }
}
