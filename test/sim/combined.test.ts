// How the combined campaign counts the features that have met. Its runs are in combined.slow.ts.

import t from 'tap'
import { FEATURE_NAMES } from './combined/features.ts'
import { Meetings, RUNS_FOR_ALL_PAIRS } from './combined/meetings.ts'

await t.test('a pair of features is missing once many runs have passed without it', async (t) => {
  const meetings = new Meetings()
  const without = (feature: string) => FEATURE_NAMES.filter((name) => name !== feature)
  for (let count = 1; count < RUNS_FOR_ALL_PAIRS; count++) meetings.add(without('mirror'))
  t.strictSame(meetings.missing(), [])
  meetings.add(without('delay'))
  t.strictSame(meetings.missing(), ['delay and mirror'])
})
