// A few runs of the combined campaign. More of them: test/sim/crash.ts --kind combined.

import t from 'tap'
import { runCombined } from './combined/campaign.ts'

/** The seeds are fixed, because the cost of a run varies tenfold. */
const RUNS = [
  [2, 'oldFormats,compaction,encryption,severalDisks', 'oldMessages'],
  [4, 'mirror,shareGroups,replicatedSource,forced,faithful,sourceFault', 'copiedOffsets'],
  [1, 'mirror,restore,standby,singleSource,planned,outage', 'copiedOffsets'],
  [3, 'delay,tiering,voters,trimmedStream,restoredTiers,uncollected,outage,slowBucket', 'restoredRecords'],
] as const

for (const [seed, only, count] of RUNS) {
  await t.test(`every checker passes with --seed ${seed} --only ${only}`, async (t) => {
    t.ok((await runCombined(seed, { only: only.split(',') }))[count]! > 0)
  })
}
