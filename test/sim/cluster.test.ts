// A few seeds of each simulation of several brokers. More of them: test/sim/crash.ts.

import t from 'tap'
import { seed } from '../host/implementations.ts'
import { runRemoteShareGroup, runRemoteTransactions } from './remote-coordinators.ts'
import { runReplicationCrash } from './replication-crash.ts'

t.setTimeout(180_000)

// Of two consecutive seeds, one puts the coordinator on the controller's node and the other the partitions.
for (const at of [seed, seed + 1]) {
  await t.test(`transactions are exactly once with the coordinator on another broker (seed ${at})`, async (t) => {
    const { transactions } = await runRemoteTransactions(at)
    t.ok(transactions > 0)
  })

  await t.test(`a share group loses nothing with state and dead letters on another broker (seed ${at})`, async (t) => {
    const { accepted } = await runRemoteShareGroup(at)
    t.ok(accepted > 0)
  })
}

await t.test(`three replicas lose nothing that was acknowledged, and agree (seed ${seed})`, async (t) => {
  const { records } = await runReplicationCrash(seed)
  t.ok(records > 0)
})
