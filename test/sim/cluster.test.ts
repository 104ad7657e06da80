// One run of the cluster campaign for each workload, every other one on etcd. More of them: test/sim/crash.ts.

import { readFileSync } from 'node:fs'
import t from 'tap'
import { seed } from '../host/implementations.ts'
import { FAULTS, runCampaign, WORKLOADS } from './cluster/campaign.ts'
import { MUTATIONS, mutate } from './cluster/mutations.ts'
import { COMBINED_ROWS } from './combined/campaign.ts'
import { RECOVERY_ROWS } from './recovery/campaign.ts'

t.setTimeout(180_000)

const EVIDENCE = {
  records: 'records',
  trimmed: 'records',
  offsets: 'commits',
  transactions: 'transactions',
  share: 'accepted',
  queue: 'confirmed',
  delayed: 'released',
  retries: 'records',
  compacted: 'compactions',
}

for (const [index, [name, count]] of Object.entries(EVIDENCE).entries()) {
  await t.test(
    `a cluster under faults keeps its promises to the ${name} workload (seed ${seed + index})`,
    async (t) => {
      const report = await runCampaign(seed + index, {
        backends: { backend: [1, index % 2 === 0 ? 0 : 3] },
        workloads: { [name]: WORKLOADS[name]! },
      })
      t.ok(report[count]! > 0)
    },
  )
}

await t.test('every mutation of break-rules.ts still applies, and names rows of the campaign', async (t) => {
  for (const [rule, mutation] of Object.entries(MUTATIONS)) {
    const source = readFileSync(new URL(`../../${mutation.file}`, import.meta.url), 'utf8')
    t.not(mutate(source, mutation), source, rule)
    const rows = { recovery: RECOVERY_ROWS, combined: COMBINED_ROWS }[mutation.campaign] ?? null
    const [workloads, faults] = [rows ?? WORKLOADS, rows ?? FAULTS]
    t.ok(mutation.workloads.every((name) => name in workloads) && mutation.faults.every((name) => name in faults))
  }
})
