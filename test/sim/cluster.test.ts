// One run of the cluster campaign for each workload, most of them on voters. More of them: test/sim/crash.ts.

import { existsSync, readFileSync } from 'node:fs'
import t from 'tap'
import { seed } from '../host/implementations.ts'
import { BACKENDS, FAULTS, narrowed, runCampaign, WORKLOADS } from './cluster/campaign.ts'
import { CHECKERS, rulesAffectedBy } from './cluster/changed-rules.ts'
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
  groups: 'memberCommits',
  results: 'results',
}

const HOMES = ['voters', 'oneController', 'voters', 'threeEtcds', 'voters']

for (const [index, [name, count]] of Object.entries(EVIDENCE).entries()) {
  await t.test(
    `a cluster under faults keeps its promises to the ${name} workload (seed ${seed + index})`,
    async (t) => {
      const report = await runCampaign(seed + index, {
        backends: narrowed(BACKENDS, [HOMES[index % HOMES.length]!]),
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

await t.test('a broken rule runs again after a change to its code, its table or its checker', async (t) => {
  const rule = 'an old retry is a duplicate'
  for (const file of [MUTATIONS[rule].file, 'test/sim/cluster/mutations.ts', 'test/sim/cluster/retries.ts']) {
    t.ok(rulesAffectedBy([file]).includes(rule), file)
  }
  t.notOk(rulesAffectedBy(['test/sim/cluster/delay.ts', 'test/sim/recovery/record-audit.ts']).includes(rule))
  const [tested, { test }] = Object.entries(MUTATIONS).find(([, mutation]) => mutation.test !== undefined)!
  t.ok(rulesAffectedBy([test]).includes(tested))
  t.strictSame(rulesAffectedBy(['README.md']), [])
})

await t.test('the table of checkers has each workload, and names only files that exist', async (t) => {
  const missing = [
    ...Object.keys(WORKLOADS).filter((name) => !(name in CHECKERS)),
    ...Object.values(CHECKERS).flatMap((paths) => paths.filter((path) => !existsSync(new URL(path, import.meta.url)))),
  ]
  t.strictSame(missing, [])
})
