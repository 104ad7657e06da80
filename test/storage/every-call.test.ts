// A sample of each scenario's cases. every-call.slow.ts has the rest.

import t from 'tap'
import { atEveryCall } from '../sim/every-call.ts'
import { SCENARIOS } from './every-call/scenarios.ts'
import { compaction } from './every-call/swaps.ts'

for (const [fact, scenario] of SCENARIOS) {
  t.test(fact, (t) => t.resolves(atEveryCall(scenario, { maxSingleCases: 8, maxDoubleCases: 4 })))
}

t.test('no rename of a swap overtakes one that must precede it', async (t) => {
  const isTarget = (operation: string, path: string) => operation === 'rename' && path.endsWith('.swap')
  await t.resolves(atEveryCall({ ...compaction, isTarget }, { kinds: ['powerFailure'], draws: 12, maxDoubleCases: 0 }))
})
