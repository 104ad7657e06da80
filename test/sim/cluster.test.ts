// One run of the cluster campaign for each workload. More of them: test/sim/crash.ts.

import t from 'tap'
import { seed } from '../host/implementations.ts'
import { runCampaign, WORKLOADS } from './cluster/campaign.ts'

t.setTimeout(180_000)

const EVIDENCE = {
  records: 'records',
  trimmed: 'records',
  offsets: 'commits',
  transactions: 'transactions',
  share: 'accepted',
}

for (const [index, [name, count]] of Object.entries(EVIDENCE).entries()) {
  await t.test(
    `a cluster under faults keeps its promises to the ${name} workload (seed ${seed + index})`,
    async (t) => {
      const report = await runCampaign(seed + index, { workloads: { [name]: WORKLOADS[name]! } })
      t.ok(report[count]! > 0)
    },
  )
}
