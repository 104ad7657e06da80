// Runs of the combined campaign that restore a cluster. The cheaper ones are in combined.test.ts.

import t from 'tap'
import { runCombined } from './combined/campaign.ts'

const RUNS = [
  [1, 'mirror,restore,standby,singleSource,planned,outage', 'copiedOffsets'],
  [3, 'delay,tiering,etcd,trimmedStream,restoredTiers,uncollected,outage,slowBucket', 'restoredRecords'],
] as const

for (const [seed, only, count] of RUNS) {
  await t.test(`every checker passes with --seed ${seed} --only ${only}`, async (t) => {
    t.ok((await runCombined(seed, { only: only.split(',') }))[count]! > 0)
  })
}
