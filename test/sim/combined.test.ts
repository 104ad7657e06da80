// Cheap runs of the combined campaign. More of them: test/sim/crash.ts --kind combined.

import t from 'tap'
import { runCombined } from './combined/campaign.ts'
import { FEATURE_NAMES } from './combined/features.ts'
import { Meetings, RUNS_FOR_ALL_PAIRS } from './combined/meetings.ts'

t.setTimeout(180_000)

/** The seeds are fixed, because the cost of a run varies tenfold. */
const RUNS = [
  [2, 'oldFormats,compaction,encryption,severalDisks,directIo', 'oldMessages'],
  [4, 'mirror,shareGroups,replicatedSource,forced,faithful,sourceFault', 'copiedOffsets'],
] as const

for (const [seed, only, count] of RUNS) {
  await t.test(`every checker passes with --seed ${seed} --only ${only}`, async (t) => {
    t.ok((await runCombined(seed, { only: only.split(',') }))[count]! > 0)
  })
}

await t.test('a pair of features is missing once many runs have passed without it', async (t) => {
  const meetings = new Meetings()
  const without = (feature: string) => FEATURE_NAMES.filter((name) => name !== feature)
  for (let count = 1; count < RUNS_FOR_ALL_PAIRS; count++) meetings.add(without('mirror'))
  t.strictSame(meetings.missing(), [])
  meetings.add(without('delay'))
  t.strictSame(meetings.missing(), ['delay and mirror'])
})
